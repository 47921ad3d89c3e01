// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"log/slog"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// This file decides what follows a refused reply, for handlers, the outbox and stored copies alike. A requester
// chooses its own address, so waiting or retrying would let one requester delay all the others.

// replyFate is what follows the receipt of a publish.
type replyFate uint8

const (
	replyOrdinary replyFate = iota // the receipt has its usual meaning
	replyDropped                   // the requester has left, so the reply counts as sent
	replyRejected                  // the reply is forbidden or invalid, so it is not retried
)

// RejectsReply reports whether r says that out is a forbidden or invalid reply to a reply-to address.
func (w *Window) RejectsReply(out *frame.Outgoing, r frame.Receipt) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.replyFate(out, r) == replyRejected
}

// The remaining methods need the lock.

func (w *Window) replyFate(out *frame.Outgoing, r frame.Receipt) replyFate {
	switch {
	case out.Purpose != uint8(transportpb.Purpose_PURPOSE_REPLY), r.Status != frame.ReceiptRefused, r.Fault == nil:
		return replyOrdinary
	case w.o.IsReplyTo != nil && w.o.IsReplyTo(out.Message.Name):
		return replyOrdinary
	case w.outage.disconnected && !r.Fault.Transient:
		// A permanent fault may then concern the connection, as when a login is denied. A transient one
		// still counts, because Mosquitto can disconnect a client right after forbidding its publish.
		return replyOrdinary
	}
	switch r.Fault.Code {
	case core.FaultNotFound:
		return replyDropped
	case core.FaultDenied, core.FaultInvalid:
		return replyRejected
	}
	return replyOrdinary
}

// dropReply logs a reply whose requester has left, and marks it as dropped.
func (w *Window) dropReply(p *Item, r frame.Receipt) {
	p.dropped = true
	m := &p.Out.Message
	attrs := []any{ // cloned, because the message's buffer is reused
		"reply", strings.Clone(errtext.OneLine(m.Name, errtext.Short)),
		"correlation_id", strings.Clone(errtext.OneLine(m.Headers.Value("correlation-id"), errtext.Short)),
		"error", errtext.Fault(r.Fault), "fix", "raise the requester's timeout, or reply sooner",
	}
	w.mu.After(func() {
		lograte.Log(w.o.Log, slog.LevelWarn, fate.LogReply, "reply dropped: the reply-to address does not exist", attrs...)
	})
}

// forSender returns the receipt that p's sender gets. A dropped reply is confirmed to its sender, which has
// nothing left to do, but the counters and the meter record the refusal.
func (p *Item) forSender(r frame.Receipt) frame.Receipt {
	if p.dropped {
		return frame.Receipt{ID: r.ID, Status: frame.ReceiptConfirmed}
	}
	return r
}
