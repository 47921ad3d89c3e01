// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

// conn is the connected endpoint.
type conn struct {
	endpoint *endpoint
	log      *slog.Logger
	stdin    *stdinReader
	writer   *writer

	mu         sync.Mutex
	reportLink func(pluginapi.LinkState)
	downReason string // why the output failed; empty while it works
}

// Subscribe starts a subscription to a stream key.
func (c *conn) Subscribe(_ context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	if !streamkey.Valid(r.Name) {
		return nil, keyFault("subscribe", r.Name)
	}
	return c.stdin.subscribe(c, r)
}

// Publish prints messages in order. With the loopback setting, it delivers a message to
// this endpoint's subscriptions for its key instead, if there are any. A printed
// message is confirmed once the operating system has its whole line. For the receipt of
// a loopback message, see [delayedReceipt].
func (c *conn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	for i := range msgs {
		m := &msgs[i]
		done := func(r pluginapi.Receipt) { done(i, r) }
		looped, f := false, c.validate(m)
		if f == nil && c.endpoint.settings.Loopback {
			looped, f = c.stdin.loopBack(m.Message, m.Purpose, done)
		}
		switch {
		case f != nil:
			done(pluginapi.Refused(f))
		case !looped:
			c.print(m, done)
		}
	}
}

// validate returns a fault if m can be neither printed nor looped back.
func (c *conn) validate(m *pluginapi.Outgoing) *core.Fault {
	switch {
	case !streamkey.Valid(m.Message.Name):
		return keyFault("publish", m.Message.Name)
	case m.DeliverAfter > 0:
		return fault.Permanent(core.FaultUnsupported, "publish to %s: a pipe cannot delay messages", m.Message.Name)
	case len(m.Message.Headers) > MaxPublishHeaders:
		return fault.Permanent(core.FaultTooLarge, "publish to %s: %d headers, the limit is %d", m.Message.Name, len(m.Message.Headers), MaxPublishHeaders)
	case m.Message.Size() > MaxPublish:
		return fault.Permanent(core.FaultTooLarge, "publish to %s: payload and headers of %d bytes, the limit is %d",
			m.Message.Name, m.Message.Size(), MaxPublish)
	}
	return nil
}

// print queues a message to be written to standard output.
//
// It removes the stream-sequence header from application messages, because the next
// reader assigns a new number anyway. A message without other headers can then be
// printed as is, without the base64 encoding of package envelope. Copies and dead
// letters keep the header, for compatibility with the RustStream framework. A message
// with an empty payload keeps it too, because a line needs either a payload or a
// header.
func (c *conn) print(m *pluginapi.Outgoing, done func(pluginapi.Receipt)) {
	message := m.Message
	if m.Purpose == pluginapi.PurposeApplication && len(message.Payload) > 0 {
		message.Headers = envelope.WithoutSequence(message.Headers)
	}
	if f := c.writer.enqueue(message, m.Purpose, done); f != nil {
		done(pluginapi.Refused(f))
	}
}

// onOutputFailure aborts all subscriptions and reports the link as down. The writer
// calls it when the output has failed permanently.
func (c *conn) onOutputFailure(f *core.Fault) {
	c.stdin.abort(f)
	c.mu.Lock()
	c.downReason = f.Message
	link := c.reportLink
	c.mu.Unlock()
	if link != nil {
		link(pluginapi.LinkState{Reason: f.Message})
	}
}

// ReportLink reports the link as down once the output has failed.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) {
	c.mu.Lock()
	c.reportLink = report
	down := c.downReason
	c.mu.Unlock()
	report(pluginapi.LinkState{Up: down == "", Reason: down})
}

// Close stops reading and flushes queued output until ctx ends.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	return nil, errors.Join(c.stdin.close(ctx), c.writer.close(ctx))
}
