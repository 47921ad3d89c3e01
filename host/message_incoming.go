// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// Incoming is an untyped view of a delivery, used by middleware and tracers.
// [*Message] implements it. Other packages can implement it only by embedding an
// Incoming, and the host then uses the embedded value.
type Incoming interface {
	Name() string                // the topic, key or queue that it was read from
	Header(name string) string   // the last value of a header (case-insensitive), or ""
	Headers() core.Headers       // all headers in the order received
	Payload() []byte             // the bytes as received
	Attempt() uint64             // 1 for the first delivery, 0 if unknown
	Last() bool                  // whether this is the last attempt that MaxAttempts allows
	Endpoint() string            // the name of the subscription's endpoint
	Subscription() string        // the subscription's name
	Published() time.Time        // the publish time, or zero if unknown
	Position() []byte            // see Message.Position; nil if unknown
	Snoozes() int                // how many times the delivery was snoozed
	OnNotAcked(undo func(error)) // see Message.OnNotAcked

	envelope() *envelope
}

// envelope is the untyped part of a Message.
type envelope struct {
	receivedMessage
	self         any                  // the enclosing *Message
	delivery     *settlement.Delivery // nil once the handler has returned
	subscription *Subscription
	ctx          context.Context //nolint:containedctx // the handler's context, for PublishWith

	// replaced holds the payloads from Replace or ReplaceAll.
	replaced    [][]byte
	newHeaders  *core.Headers // set by ReplaceHeaders; a pointer keeps the envelope smaller than a slice would
	reply       any           // what the handler of HandleReply returned
	undo        []func(error)
	buffer      atomic.Pointer[publishBuffer] // nil until PublishWith is called
	guard       *nextGuard                    // nil without middleware
	inbox       shared.InboxTx                // nil without the Inbox rule
	batch       []*settlement.Delivery        // nil outside a batch
	index       int                           // the message's position in its batch
	hasReplaced bool                          // Replace or ReplaceAll was called
	hasReply    bool                          // the handler has returned a reply
	cloned      bool                          // created by Message.Clone
}

// envelopeOf returns m's envelope, or nil if m is nil or embeds a nil.
func envelopeOf(m Incoming) (e *envelope) {
	defer func() {
		if recover() != nil {
			e = nil
		}
	}()
	return m.envelope()
}

// reset clears the envelope for reuse. For speed, it clears the rarely used fields only
// if one is set.
func (e *envelope) reset() {
	if e.hasReplaced || e.hasReply || e.undo != nil || e.newHeaders != nil {
		*e = envelope{self: e.self, subscription: e.subscription}
		return
	}
	e.receivedMessage, e.delivery, e.ctx, e.batch = receivedMessage{}, nil, nil, nil
}

func (e *envelope) name() string          { return e.message.Name }
func (e *envelope) headers() core.Headers { return e.message.Headers }
func (e *envelope) payload() []byte       { return e.message.Payload }

func (e *envelope) runUndo(why error) { runUndo(e.subscription, e.undo, why) }

// runUndo runs OnNotAcked callbacks, shielding the engine's goroutine from panics
// and runtime.Goexit.
func runUndo(from *Subscription, undo []func(error), why error) {
	for _, f := range undo {
		if p, _ := guard.Isolate(func() { f(why) }); p != nil {
			from.endpoint.host.options.logger.Error("OnNotAcked callback panicked", "endpoint", from.endpoint.name,
				"subscription", from.name, "panic", p.Value, "stack", p.Stack)
		}
	}
}

func (e *envelope) undoUnlessAcked(result *settlement.HandlerResult) {
	if len(e.undo) > 0 && result.Outcome.Kind != core.OutcomeAck {
		e.runUndo(result.Err)
	}
}
