// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Message is a delivery with its decoded payload. A handler may keep it and its
// bytes, and read them from any goroutine, unless [ReuseBuffers] is set. Forwards and
// retries read the same bytes, so use [Message.Clone] to get a copy to modify. Tests
// may construct a Message directly, in which case it has a Value and no metadata.
type Message[T any] struct {
	Value T // the decoded payload

	e envelope
}

// Name returns the topic, key or queue that the message was read from.
func (m *Message[T]) Name() string { return m.e.name() }

// Header returns the last value of the named header, or "" if it is absent. Names
// are case-insensitive.
func (m *Message[T]) Header(name string) string {
	v, _ := lookupHeader(m.e.headers(), name)
	return v
}

// Key returns the message's key, which is its partition-key header, or "" if it has none. Pass it
// to [WithKey] to publish under the same key. [ByKeyFunc] does not affect it.
func (m *Message[T]) Key() string { return m.Header(headerPartitionKey) }

// Headers returns all headers in the order received, repeats included.
func (m *Message[T]) Headers() core.Headers { return m.e.headers() }

// Payload returns the bytes as received.
func (m *Message[T]) Payload() []byte { return m.e.payload() }

// Attempt returns the attempt number, starting at 1, or 0 if it is unknown.
func (m *Message[T]) Attempt() uint64 { return m.e.attempt }

// Last reports whether this is the last attempt that [MaxAttempts] allows.
func (m *Message[T]) Last() bool { return m.e.last }

// Endpoint returns the name of the subscription's endpoint.
func (m *Message[T]) Endpoint() string {
	if m.e.subscription == nil {
		return ""
	}
	return m.e.subscription.endpoint.name
}

// Subscription returns the name of the subscription that received the message.
func (m *Message[T]) Subscription() string {
	if m.e.subscription == nil {
		return ""
	}
	return m.e.subscription.name
}

// Published returns the publish time reported by the transport, or the zero time if
// it is unknown.
func (m *Message[T]) Published() time.Time {
	if m.e.published == 0 {
		return time.Time{}
	}
	return time.Unix(0, m.e.published)
}

// Position returns the message's transport-specific position, for use with
// [AtPosition], or nil if the transport reports none.
func (m *Message[T]) Position() []byte { return m.e.position }

// Snoozes returns how many times this delivery was postponed with [Snooze].
func (m *Message[T]) Snoozes() int { return int(m.e.snoozes) }

// Replace sets the payload that [Forward] publishes if the handler returns nil.
// Retries and dead letters keep the original payload. payload must not change until
// the publish is confirmed, so do not pass a buffer that the handler reuses.
//
// A changed payload that is valid UTF-8 is forwarded without the received charset.
// To declare one, set the content type with [Message.ReplaceHeaders].
//
// If the message is a tombstone, an empty payload forwards a tombstone. Any other
// payload is forwarded without [core.NullHeader].
func (m *Message[T]) Replace(payload []byte) { m.ReplaceAll(payload) }

// ReplaceAll is like [Message.Replace], but [Forward] publishes one message per payload, in
// order. Without payloads the message is only acked. If one publish fails, the retry
// duplicates the others. With several payloads, a [core.IDHeader] and a CloudEvent's id get the
// suffixes "/1", "/2" and so on.
func (m *Message[T]) ReplaceAll(payloads ...[]byte) { m.e.replaced, m.e.hasReplaced = payloads, true }

// ReplaceHeaders sets headers of the messages that [Forward] publishes, in place of the
// received ones with the same names. A nil value removes the header. A later call
// undoes an earlier one. Retries and dead letters keep the original headers.
//
// A newly added content-type or trace header is optional. It is omitted if the
// destination would refuse it, or if adding it would make the transport wrap the
// payload in an envelope.
func (m *Message[T]) ReplaceHeaders(headers ...core.Header) {
	m.e.newHeaders = new(core.Headers(headers))
}

// OnNotAcked registers undo to be called if the delivery does not end in an ack.
// That happens when the handler or its middleware fails after this call, or when a
// publish for [Forward] or [HandleReply] is not confirmed. Use it to roll back a
// record of completed work, as deduplication middleware does.
//
// undo is called once, with the reason, on an arbitrary goroutine. It must not
// block. Panics in it are logged. OnNotAcked must be called before the handler
// returns.
func (m *Message[T]) OnNotAcked(undo func(error)) {
	if undo != nil {
		m.e.undo = append(m.e.undo, undo)
	}
}

// Clone returns a copy that shares no bytes with the original. A Value of
// type []byte or core.Message is copied deeply. Other values are already decoded
// and are shared with the original.
func (m *Message[T]) Clone() *Message[T] {
	c := &Message[T]{Value: m.Value}
	c.e.self, c.e.subscription, c.e.cloned = c, m.e.subscription, true
	c.e.receivedMessage = m.e.receivedMessage
	c.e.copyBytes()
	switch v := any(m.Value).(type) {
	case []byte:
		c.Value = any(cloneBytes(v)).(T)
	case core.Message:
		c.Value = any(v.Clone()).(T)
	}
	return c
}

func (m *Message[T]) envelope() *envelope { return &m.e }

func cloneBytes(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}
