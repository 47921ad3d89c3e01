// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"bufio"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// markerPrefix starts the topics on which Drain publishes its markers.
const markerPrefix = "kit/marker/"

// maxLineSize limits a line of mosquitto_sub's output. It is large enough for a 64 MiB
// message, printed both in hex and as a JSON string.
const maxLineSize = 512 << 20

// Subscriber is a mosquitto_sub process that stops with the test. Its methods fail the
// test on error, so call them only from the test's goroutine.
type Subscriber struct {
	b      *Broker
	marker string
	cmd    *exec.Cmd
	exited chan struct{}

	mu       sync.Mutex
	received []Message
	arrived  chan struct{} // signalled when a message has been received
}

// Subscribe subscribes to filters and waits until the broker has the subscriptions.
// args are passed to mosquitto_sub, and -i sets the client id.
func (b *Broker) Subscribe(qos int, filters []string, args ...string) *Subscriber {
	b.tb.Helper()
	id := b.uniqueName("sub")
	for i, arg := range args {
		if arg == "-i" {
			id = args[i+1]
			args = slices.Concat(args[:i], args[i+2:])
			break
		}
	}
	s := &Subscriber{b: b, marker: markerPrefix + b.uniqueName("rest"), exited: make(chan struct{}), arrived: make(chan struct{}, 1)}
	// When it has a backlog, the broker can exceed the client's receive maximum, which
	// makes mosquitto_sub exit. Use the largest receive maximum to avoid that.
	all := append(b.clientArgs(id), "-D", "connect", "receive-maximum", "65535", "-q", fmt.Sprint(qos), "-F", `%x\t%j`, "-t", b.Name(s.marker))
	for _, f := range filters {
		all = append(all, "-t", b.Name(f))
	}
	s.cmd = exec.Command(findProgram(b.tb, "mosquitto_sub"), append(all, args...)...)
	s.cmd.SysProcAttr = childproc.Attributes()
	s.cmd.Stderr = b.tb.Output()
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		b.tb.Fatal(err)
	}
	started := make(chan error, 1)
	go func() {
		defer close(s.exited)
		defer childproc.Pin()()
		err := s.cmd.Start()
		started <- err
		if err == nil {
			s.readLoop(b.tb, out)
			_ = s.cmd.Wait() // the process is killed, so its exit status does not matter
		}
	}()
	if err := <-started; err != nil {
		b.tb.Fatalf("start mosquitto_sub: %v", err)
	}
	b.tb.Cleanup(s.Close)
	for _, f := range append([]string{s.marker}, filters...) {
		b.Await(1, fmt.Sprintf("%s %d %s", id, qos, f))
	}
	return s
}

// Close kills the client, so it sends no DISCONNECT.
func (s *Subscriber) Close() {
	_ = s.cmd.Process.Kill() // fails only if the process has already exited
	<-s.exited
}

func (s *Subscriber) readLoop(tb testing.TB, out io.Reader) {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, maxLineSize)
	for lines.Scan() {
		m, err := parse(lines.Text())
		if err != nil {
			tb.Errorf("mosquitto_sub printed %q: %v", lines.Text(), err)
			break
		}
		m.Topic = strings.TrimPrefix(m.Topic, s.b.prefix)
		s.mu.Lock()
		s.received = append(s.received, m)
		s.mu.Unlock()
		monitor.Signal(s.arrived)
	}
	_, _ = io.Copy(io.Discard, out)
}

// parse parses an output line: the payload in hex, a tab, and the message as JSON.
func parse(line string) (Message, error) {
	payload, text, ok := strings.Cut(line, "\t")
	var l struct {
		Topic      string `json:"topic"`
		QoS        int    `json:"qos"`
		Retain     int    `json:"retain"`
		Properties struct {
			User        properties `json:"user-properties"`
			ContentType string     `json:"content-type"`
			Correlation string     `json:"correlation-data"`
			Response    string     `json:"response-topic"`
			Expiry      uint32     `json:"message-expiry-interval"`
			Format      int        `json:"payload-format-indicator"`
		} `json:"properties"`
	}
	bytes, err := hex.DecodeString(payload)
	if !ok || err != nil {
		return Message{}, errors.New("no payload in front")
	}
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		return Message{}, fmt.Errorf("parse a message: %w", err)
	}
	p := l.Properties
	return Message{
		Topic: l.Topic, Payload: bytes, QoS: l.QoS, Retain: l.Retain == 1, ContentType: p.ContentType, ResponseTopic: p.Response,
		Correlation: p.Correlation, Properties: p.User, Expiry: p.Expiry, Text: p.Format == 1,
	}, nil
}

// properties decodes a JSON object, keeping its order and duplicate names.
type properties []Property

// UnmarshalJSON implements json.Unmarshaler.
func (ps *properties) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(strings.NewReader(string(text)))
	if _, err := d.Token(); err != nil { // skip the opening brace
		return fmt.Errorf("parse user properties: %w", err)
	}
	for d.More() {
		var p Property
		for _, word := range []*string{&p.Name, &p.Value} {
			t, err := d.Token()
			if err != nil {
				return fmt.Errorf("parse user properties: %w", err)
			}
			*word = fmt.Sprint(t)
		}
		*ps = append(*ps, p)
	}
	return nil
}

// Messages waits for the next n messages. A QoS 2 message arrives only after its
// PUBREL, so later messages can overtake it.
func (s *Subscriber) Messages(n int) []Message {
	s.b.tb.Helper()
	var got []Message
	s.readUntil(func(m Message) bool {
		got = append(got, m)
		return len(got) == n
	}, n == 0)
	return got
}

// Strings is like Messages, but formats each with [Message.String].
func (s *Subscriber) Strings(n int) []string {
	s.b.tb.Helper()
	return toStrings(s.Messages(n))
}

// Drain returns all remaining messages that the broker has for this client. It
// publishes a marker and reads up to it.
func (s *Subscriber) Drain() []string {
	s.b.tb.Helper()
	s.b.Publish(Message{Topic: s.marker, QoS: 2})
	var got []Message
	s.readUntil(func(m Message) bool {
		if m.Topic == s.marker {
			return true
		}
		if !strings.HasPrefix(m.Topic, markerPrefix) { // a # filter also matches other subscribers' markers
			got = append(got, m)
		}
		return false
	}, false)
	return toStrings(got)
}

func toStrings(ms []Message) []string {
	var out []string
	for _, m := range ms {
		out = append(out, m.String())
	}
	return out
}

// readUntil passes each received message to isLast until that returns true. If done is
// already true, readUntil returns at once.
func (s *Subscriber) readUntil(isLast func(Message) bool, done bool) {
	s.b.tb.Helper()
	timer := time.NewTimer(waittest.Timeout)
	defer timer.Stop()
	ended := s.exited
	for !done {
		s.mu.Lock()
		for len(s.received) > 0 && !done {
			m := s.received[0]
			s.received = s.received[1:]
			done = isLast(m)
		}
		s.mu.Unlock()
		switch {
		case done:
			return
		case ended == nil:
			s.b.tb.Fatal("mosquitto_sub exited before the expected messages arrived")
		}
		select {
		case <-s.arrived:
		case <-ended:
			ended = nil // check for messages once more before failing
		case <-timer.C:
			s.b.tb.Fatalf("timed out waiting for messages from mosquitto_sub\n%s", s.b.log)
		}
	}
}
