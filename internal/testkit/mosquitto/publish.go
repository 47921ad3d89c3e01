// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Message is a message for mosquitto_pub or from mosquitto_sub.
type Message struct {
	Topic         string
	Payload       []byte
	QoS           int
	Retain        bool
	ContentType   string
	ResponseTopic string
	Correlation   string
	Properties    []Property // the user properties, in order
	Expiry        uint32     // message expiry interval in seconds; 0 means none
	Text          bool       // the received message is marked as UTF-8 text; Publish ignores this field
}

// Property is a user property.
type Property struct{ Name, Value string }

// String shows a message as "topic payload name=value ...", with content-type,
// reply-to and correlation-id before the user properties.
func (m Message) String() string {
	text := m.Topic + " " + string(m.Payload)
	for _, p := range append([]Property{
		{"content-type", m.ContentType}, {"reply-to", m.ResponseTopic}, {"correlation-id", m.Correlation},
	}, m.Properties...) {
		if p.Value != "" {
			text += " " + p.Name + "=" + p.Value
		}
	}
	return text
}

func (b *Broker) publishArgs(m Message) []string {
	args := []string{"-t", b.Name(m.Topic), "-q", fmt.Sprint(m.QoS)}
	if m.Retain {
		args = append(args, "-r")
	}
	property := func(words ...string) { args = append(append(args, "-D", "publish"), words...) }
	for name, value := range map[string]string{"content-type": m.ContentType, "response-topic": m.ResponseTopic, "correlation-data": m.Correlation} {
		if value != "" {
			property(name, value)
		}
	}
	for _, p := range m.Properties {
		property("user-property", p.Name, p.Value)
	}
	if m.Expiry > 0 {
		property("message-expiry-interval", fmt.Sprint(m.Expiry))
	}
	return args
}

// Publish publishes each message with its own mosquitto_pub process, which waits for
// the PUBACK or PUBCOMP.
func (b *Broker) Publish(ms ...Message) {
	b.tb.Helper()
	for _, m := range ms {
		payloadFlag := "-s"
		if len(m.Payload) == 0 {
			payloadFlag = "-n"
		}
		b.runPublisher(m.Payload, append(b.publishArgs(m), payloadFlag)...)
	}
}

// PublishAll publishes payloads in order with one mosquitto_pub process, and waits
// until the broker has them. The payloads must not contain newlines.
func (b *Broker) PublishAll(m Message, payloads ...string) {
	b.tb.Helper()
	b.runPublisher([]byte(strings.Join(payloads, "\n")), append(b.publishArgs(m), "-l")...)
}

func (b *Broker) runPublisher(stdin []byte, args ...string) {
	b.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, findProgram(b.tb, "mosquitto_pub"), append(b.clientArgs(b.uniqueName("pub")), args...)...)
	cmd.Stdin = bytes.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		b.tb.Fatalf("mosquitto_pub %s: %v: %s\n%s", strings.Join(args, " "), err, out, b.log)
	}
}
