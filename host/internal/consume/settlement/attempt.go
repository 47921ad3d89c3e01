// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/internal/fate"
)

// overcountAllowance is how far over the attempt limit restarts and lost connections may push a broker's
// delivery count. With a higher count, the message itself probably crashes the host, or its handler exceeds
// an ack timeout that the transport has not declared.
const overcountAllowance = 20

// attempt holds the facts about one delivery: where it comes from, which attempt it is, and whether its
// handler may run. It is independent of plans and waits.
type attempt struct {
	Delivery Delivery
	// Key is the delivery's ordering key.
	Key string
	// SnoozeTime is the total length of Delivery.Snoozes.
	SnoozeTime time.Duration

	e         *Executor
	item      *stream.Item       // the delivery; nil once the plugin has answered its verdict; written with the lock held
	caps      *core.Capabilities // the item's capabilities
	admission admission
	cancel    func(cause error) // cancels the handler; nil before Run and after it has been called
	ticket    *copies.Ticket
	mark      crash.Mark

	deliveries uint32 // the broker's delivery count, before correctCount
	corrected  bool   // correctCount has made this the last attempt
}

// admission says whether the handler may run, or else why not.
type admission uint8

const (
	admitted  admission = iota
	overLimit           // the broker's count is over the attempt limit
	crashing            // the message is known to crash the host
	handled             // the handler has succeeded before, and only its stored publishes are left
	withdrawn           // shutdown began, or the message went to another replica, while it waited to run
	passing             // the message is republished instead, because it would reach its delivery limit waiting for its key
)

// read fills in Delivery from the item.
func (a *attempt) read() {
	d, in := &a.Delivery, a.item.Delivery()
	d.Message, d.Scope, d.Identity, d.Position = in.Message, in.Scope, in.Identity, in.Position
	d.Received, a.deliveries = a.item.Received, in.Attempt
	if a.replayed() {
		d.MessageID = a.item.Local.MessageID // an edited dead letter keeps its ID
	}
	if a.e.o.Inbox {
		d.FirstIdentity, d.Carry, d.Replayed = in.Identity, in.Carry, a.replayed()
		if a.replayed() && a.item.Local.Identity != nil {
			d.FirstIdentity = a.item.Local.Identity
		}
	}
	if in.Undecodable != nil {
		d.Undecodable = errtext.SanitizeFault(in.Undecodable)
	}
	if in.PublishedAt != 0 {
		d.Published = time.Unix(0, in.PublishedAt)
	}
}

// count sets the attempt number in Delivery and in c, which must already have the source and the routes.
func (a *attempt) count(c *core.Case) {
	e, d := a.e, &a.Delivery
	if a.caps.Counts == core.CountNative {
		d.Attempt.Native = a.deliveries
	} else if e.o.Policy.Backoff {
		d.Returned, _ = e.history.returns.get(d.Identity)
	}
	var badCount bool
	if h := d.Message.Headers; len(h) > 0 {
		d.Attempt.Copies, badCount = h.Count()
		if h.Has(core.JournalHeader) {
			a.ticket = e.Redeem(a.item)
			d.Message.Headers = h.Without(core.JournalHeader)
		}
	}
	e.history.recallSpan(d)
	if past := a.item.Past; past != nil {
		a.recallPast(past)
	} else if a.caps.Counts == core.CountNative && a.fromPlugin() {
		a.correctCount()
	}
	c.Attempt = d.Attempt
	d.Number = d.Attempt.Number(c.Source, c.Retry.State != core.RouteNone)
	d.Last = e.rules.IsLast(d.Number)
	if badCount {
		e.log.badCount(d)
	}
}

// IsLastRetry reports whether a queued item has used an attempt, and has only one left. That includes a local
// retry whose time limit has passed.
func (e *Executor) IsLastRetry(item *stream.Item) bool {
	var number uint64
	switch {
	case item.Handled():
	case item.Past != nil:
		if first := item.Past.FirstFailure; !first.IsZero() && e.rules.IsLate(time.Since(first)) {
			return true
		}
		number = item.Past.Attempts + 1
	case !e.o.Policy.Local:
		in := item.Delivery()
		copies, _ := in.Message.Headers.Count()
		number = core.Attempt{Native: in.Attempt, Copies: copies}.Number(*item.Caps, copies > 0)
	}
	return number > 1 && e.rules.IsLast(number)
}

// recallPast restores the attempt count and the trace of a local retry.
func (a *attempt) recallPast(past *stream.Past) {
	d := &a.Delivery
	if a.caps.Counts == core.CountNone {
		d.Attempt.Copies = past.Attempts
	} else {
		d.Attempt.Native = saturate(past.Attempts + 1)
		if limit := a.e.o.Policy.MaxAttempts; limit > 0 {
			d.Attempt.Native = min(d.Attempt.Native, limit) // the limit may have been lowered
		}
	}
	if past.Span != "" {
		d.Trace = &Trace{Failed: past.Span}
	}
}

// correctCount lowers the broker's delivery count, which includes deliveries that a restart or a lost connection
// interrupted. A message is then over the limit only if this process has run its last attempt. Without a
// journal, a very high count is not lowered, because nothing else would stop a message that crashes the host.
func (a *attempt) correctCount() {
	e, d := a.e, &a.Delivery
	if e.o.Crashes == nil && (!a.caps.Overcounts || !a.mayBeOvercounted(a.deliveries)) {
		return
	}
	// With local retries, the journal counts the failures. The broker's count then matters only if a handler
	// keeps missing a fixed ack timeout, because the journal never sees those results.
	local := e.o.Policy.Local
	if count := uint64(d.Attempt.Native); e.rules.IsLast(count) && (!local || stream.AckTimeout(a.caps) > 0) {
		if _, made := e.history.lastAttempts.get(a.identity()); made && e.rules.IsOver(count) {
			return
		}
		d.Attempt.Native, a.corrected = e.rules.MaxAttempts, true
	}
	if local {
		d.Attempt.Native = 1
	}
}

// mayBeOvercounted reports whether restarts and lost connections could explain the broker's count.
// The source's last delivery never qualifies, because one more would lose the message.
func (a *attempt) mayBeOvercounted(count uint32) bool {
	limit := a.caps.MaxDeliveries
	return uint64(count) <= uint64(a.e.o.Policy.MaxAttempts)+overcountAllowance && (limit == 0 || count < limit)
}

// noteLastAttempt records that the message has had its last attempt, in case the broker redelivers it.
// It ignores a success whose ack may be lost, and a failure that the journal counts.
func (a *attempt) noteLastAttempt(failed bool) {
	if !a.corrected {
		return
	}
	timeout := stream.AckTimeout(a.caps)
	timedOut := timeout > 0 && time.Since(a.Delivery.Received) >= fate.UsableAckTimeout(timeout)
	if timedOut || !a.e.o.Policy.Local && (failed || !a.mayBeOvercounted(a.deliveries+1)) {
		a.e.history.lastAttempts.update(a.identity(), increment)
	}
}

func (a *attempt) identity() []byte {
	if len(a.Delivery.Identity) > 0 {
		return a.Delivery.Identity
	}
	return []byte(a.Delivery.ID())
}

// fromPlugin reports whether the transport delivered the message.
func (a *attempt) fromPlugin() bool { return a.item.Origin == stream.FromPlugin }

// stored reports whether the delivery is a local retry from the journal.
func (a *attempt) stored() bool { return a.item.Origin == stream.FromStoredRetry }

// replayed reports whether the delivery is a stored dead letter.
func (a *attempt) replayed() bool { return a.item.Origin == stream.FromDeadLetter }

// leaving reports whether the host is shutting down, or the broker has taken the message back.
func (a *attempt) leaving() bool {
	return a.e.Phase() >= Draining || a.item.Void() == core.VoidReturns
}

// recycleItem gives the item back to the stream. The lock is held.
func (a *attempt) recycleItem() {
	if a.item != nil {
		a.item.Recycle()
		a.item = nil
	}
}

func saturate(n uint64) uint32 { return uint32(min(n, math.MaxUint32)) }
