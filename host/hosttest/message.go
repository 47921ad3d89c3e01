// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/pluginapi"
)

// Message is a message that a test delivers or the service has published.
type Message struct {
	Payload []byte
	Headers core.Headers
	// Name is the name to deliver the message under, if different from the
	// subscription's. For a published message it is the destination.
	Name string
	// Scope is the message's partition or session. It defaults to the partition-key
	// header.
	Scope string
	// Profile is the index of the capability set to deliver the message with; see
	// [Broker.Source].
	Profile int
	// Undecodable makes the transport report that it could not read the message.
	Undecodable error

	// The broker sets the remaining fields.
	ID          uint64            // increases across all of the broker's messages
	Endpoint    string            // the endpoint that published it
	Purpose     pluginapi.Purpose // whether it is an application message, a retry, a dead letter or a reply
	DedupID     string
	Delay       time.Duration // the requested delivery delay
	Options     []byte        // transport-specific options, as JSON
	PublishedAt time.Time
}

// Text returns a message with this payload.
func Text(payload string) Message { return Message{Payload: []byte(payload)} }

// JSON returns a message whose payload is v encoded as JSON. It panics if encoding
// fails.
func JSON(v any) Message {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("hosttest: message of %T: %v", v, err))
	}
	return Message{Payload: b}
}

// Encode returns the message that [host.PublishTx] would publish for v, with a message-id header. Use it
// for keys, CloudEvents and protobuf. It panics if encoding fails or an option is invalid.
func Encode[T any](v T, opts ...host.SendOption) Message {
	var tx capturingTx
	to := core.Destination{Endpoint: transportName, Name: "Encode"}
	if err := host.PublishTx(context.Background(), &tx, to, v, opts...); err != nil {
		panic(fmt.Sprintf("hosttest: message of %T: %v", v, err))
	}
	return Message{Payload: tx.message.Payload, Headers: tx.message.Headers}
}

type capturingTx struct{ message core.Message }

func (t *capturingTx) Enqueue(_ context.Context, c host.Copy, _ time.Duration) error {
	t.message = c.Message.Clone()
	return nil
}

// With returns a copy of m with a header added.
func (m Message) With(header, value string) Message {
	m.Headers = append(slices.Clip(m.Headers), core.Header{Name: header, Value: []byte(value)})
	return m
}

// Header returns the last value of the named header, or "" if it is absent. Names
// are case-insensitive.
func (m Message) Header(name string) string {
	v, _ := m.Headers.Get(name)
	return string(v)
}

// Text returns the payload.
func (m Message) Text() string { return string(m.Payload) }

// String returns the start of the payload.
func (m Message) String() string { return excerpt(m.Payload) }

// Deliver appends messages to a subscription's queue and returns their IDs. They
// are delivered as soon as a host reads the queue.
func (b *Broker) Deliver(subscription string, ms ...Message) []uint64 {
	in := make([]memory.Message, len(ms))
	for i, m := range ms {
		in[i] = memory.Message{
			Payload: slices.Clone(m.Payload), Headers: m.Headers, DeliverAs: m.Name, Scope: m.Scope, Profile: uint32(m.Profile),
		}
		if m.Undecodable != nil {
			in[i].Undecodable = &core.Fault{Code: core.FaultInvalid, Message: m.Undecodable.Error()}
		}
	}
	return b.queues.Publish(subscription, in...)
}

// Published returns the messages published to name so far, in order, including
// replies, retry copies and dead letters.
func (b *Broker) Published(name string) []Message {
	return published(b.queues.Published(name))
}

func published(in []memory.Message) []Message {
	var ms []Message
	for _, m := range in {
		if m.Publisher != "" {
			ms = append(ms, fromMemory(m))
		}
	}
	return ms
}

func fromMemory(m memory.Message) Message {
	out := Message{
		Payload: m.Payload, Headers: m.Headers, Name: m.Queue, Scope: m.Scope, Profile: int(m.Profile),
		ID: m.ID, Endpoint: m.Publisher, Purpose: pluginapi.Purpose(m.Purpose), DedupID: m.DedupID, Delay: m.DeliverAfter,
		Options: m.Options, PublishedAt: m.PublishedAt,
	}
	if m.DeliverAs != "" {
		out.Name = m.DeliverAs
	}
	if m.DuplicateOf != 0 {
		out.ID = m.DuplicateOf
	}
	if m.Undecodable != nil {
		out.Undecodable = m.Undecodable
	}
	return out
}

// Respond answers requests to name with the Payload and Headers that f returns.
// Without a responder, a request is delivered to matching subscriptions with a
// reply-to header. The first message published to that address, as by
// host.HandleReply, is the reply.
//
// f runs on its own goroutine and may block. In a synctest bubble, a [Service]
// waits for it during cleanup, up to [WaitLimit].
func (b *Broker) Respond(name string, f func(Message) Message) {
	b.queues.Respond(name, func(m memory.Message) memory.Message {
		answer := f(fromMemory(m))
		return memory.Message{Queue: name, Payload: answer.Payload, Headers: answer.Headers}
	})
}
