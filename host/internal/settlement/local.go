// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/batch"
	"github.com/longshore-go/longshore/host/internal/local"
	"github.com/longshore-go/longshore/host/internal/stream"
)

// maxStoring bounds a subscription's queued writes. The window does not, because a delivery that
// the broker takes back returns its credit while a failing journal keeps its write.
const maxStoring = 4096

// LocalRoute returns the route of local retries, which wait in the journal or else in place.
func LocalRoute(stored bool) core.Route {
	return core.Route{
		To: core.Destination{Endpoint: "journal", Name: "local-retries"}, State: core.RouteOpen, Local: true, Store: stored,
		Caps: core.Publishing{Headers: core.HeadersNativeBytes},
	}
}

// KeyBlocked reports whether a new message with the ordering key must wait in the journal, behind an
// earlier one. The caller holds the lock.
func (e *Executor) KeyBlocked(key string, l *local.Lookup) bool {
	return e.o.Local != nil && e.o.Local.Blocked(key, l)
}

// Ask starts the lookup that KeyBlocked needs with a shared journal, and otherwise returns nil. The
// caller holds the lock.
func (e *Executor) Ask(key string) *local.Lookup { return e.o.Local.Ask(key) }

// Congested reports whether no delivery may start until the journal has caught up. The caller
// holds the lock.
func (e *Executor) Congested() bool { return e.storing >= maxStoring }

// Divert stores a delivery whose key is blocked, without running its handler. Its result is
// that of Settle.
func (s *Settlement) Divert() (reusable bool) {
	s.Open()
	s.run.generation, s.run.id = s.item.Generation(), s.item.ID
	past := new(stream.Past)
	if s.decision.Source.Counts == core.CountNone {
		past.Attempts = s.Delivery.Attempt.Copies
	}
	return s.divert(past)
}

// divert stores the delivery as a local retry that is due at once.
func (s *Settlement) divert(past *stream.Past) (reusable bool) {
	d, r := &s.decision, &s.run
	r.effects |= diverted | planned
	if !d.Retry.Local {
		d.Retry, d.profile = LocalRoute(true), nil
	}
	d.Outcome, d.Void, d.Spent = core.Outcome{Kind: core.OutcomeRetryAfter}, s.item.Void(), false
	core.Decide(&core.Policy{Local: true}, &d.Case, &d.plan)
	s.item.Past = past
	r.cursor = d.plan.Start()
	return s.advance(core.ResultDone)
}

// fromPlugin reports whether the transport delivered the message.
func (s *Settlement) fromPlugin() bool { return s.item.Origin == stream.FromPlugin }

// stored reports whether the delivery is a local retry from the journal.
func (s *Settlement) stored() bool { return s.item.Origin == stream.FromStoredRetry }

// replayed reports whether the delivery is a stored dead letter.
func (s *Settlement) replayed() bool { return s.item.Origin == stream.FromDeadLetter }

// retriesLocally reports whether the plan ends in a local retry.
func (s *Settlement) retriesLocally() bool {
	d := &s.decision
	return slices.ContainsFunc(d.plan.Steps[:d.plan.N], func(step core.Step) bool {
		return step.Do == core.ActRedeliver || step.To == core.TargetRetry && d.Retry.Local || step.Do == core.ActRequeue && s.stored()
	})
}

// recallPast continues the count, and the trace, of a local retry.
func (s *Settlement) recallPast(past *stream.Past) {
	d := &s.Delivery
	if s.decision.Source.Counts == core.CountNone {
		d.Attempt.Copies = past.Attempts
	} else {
		d.Attempt.Native = saturate(past.Attempts + 1)
		if s.e.o.Policy.MaxAttempts > 0 {
			d.Attempt.Native = min(d.Attempt.Native, s.e.o.Policy.MaxAttempts) // the limit may have been lowered
		}
	}
	if past.Span != "" {
		d.Trace = &Trace{Failed: past.Span}
	}
}

// notePast leaves what the next local attempt must know with the item.
func (s *Settlement) notePast(firstFailure time.Time, history []dlq.Attempt) {
	if s.item.Past == nil {
		s.item.Past = new(stream.Past)
	}
	*s.item.Past = stream.Past{Attempts: s.Delivery.Number, FirstFailure: firstFailure, Span: s.Delivery.Span(), History: history}
}

// storeLocally runs an ActStore that concerns local retries, if it is one, and reports whether
// that waits.
func (s *Settlement) storeLocally() (handled, waits bool) {
	e, r := s.e, &s.run
	var key string
	if s.OwnsKey {
		key = s.Key
	}
	var add func(fence *local.Fence, done func(error))
	switch dead := r.step.To == core.TargetDead && s.decision.Dead.Store; {
	case dead && s.stored():
		s.item.Local.Letter = letterOf(r.copy) // it replaces the entry when that is acked
		return true, false
	case dead && e.o.LetterReservesKey && key != "" && r.copy != nil:
		letter := letterOf(r.copy)
		add = func(fence *local.Fence, done func(error)) { e.o.Local.AddDeadLetter(*letter, key, fence, done) }
	case r.step.To == core.TargetRetry && s.decision.Retry.Local:
		entry := local.NewEntry(s.item.Delivery(), s.item.Past, key)
		entry.Due = time.Now().Add(r.step.Delay)
		// A redelivered run of diverted messages repeats in full. Skipping those that are still stored
		// could make an older one the key's last.
		if !r.effects.has(diverted) {
			entry.Key = journalKey(s, s.decision.Retry.To, entry.Message.Payload)
		}
		e.Lock.Lock()
		canWait := s.item.Backlogged()
		e.Lock.Unlock()
		add = func(fence *local.Fence, done func(error)) { e.o.Local.Add(entry, canWait, fence, done) }
	default:
		return false, false
	}
	// Once the write is queued, the journal blocks the key. The next message can follow it there
	// without waiting for the commit.
	s.OwnsKey = false
	fence := s.fenceWrite()
	token := s.await(waitLocal, time.Time{}, nil)
	add(fence, func(err error) {
		e.Lock.Lock()
		e.storing--
		if e.storing == maxStoring-1 {
			e.Dispatcher.Wake()
		}
		e.Lock.Unlock()
		switch {
		case !s.claim(token):
		case errors.Is(err, batch.ErrWithdrawn):
			s.resume(core.ResultStaleReturns)
		default:
			s.onWritten(err)
		}
	})
	e.Lock.Lock()
	e.storing++
	if key != "" {
		e.Dispatcher.ReleaseKey(key, true)
	}
	e.Lock.Unlock()
	return true, true
}

// fenceWrite returns the fence of the write that the settlement is about to wait for, or nil if
// it needs none.
func (s *Settlement) fenceWrite() *local.Fence {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	if _, limited := s.item.OwnedUntil(); limited {
		s.wait.fence = s.e.o.Local.NewFence()
	}
	return s.wait.fence
}

// redeliver ends an attempt whose message stays unacked, and gives that back to the dispatcher.
// The next attempt counts as a delivery of its own.
func (s *Settlement) redeliver() (reusable bool) {
	e, r := s.e, &s.run
	if p := &e.o.Policy; e.Phase() != Running && !s.item.Returns() && p.MaxAttempts == 0 && !p.Elapsed {
		// Shutdown waits for a message that would be lost, but its retries must end.
		r.record(core.ResultCut, e.o.Observe != nil)
		e.Lock.Lock()
		e.abandoned.Settlements++
		e.Lock.Unlock()
		return s.finish()
	}
	r.record(core.ResultDone, e.o.Observe != nil)
	if e.o.Observe != nil {
		e.o.Observe(&s.decision.Case, &s.decision.plan, r.trace)
	}
	return s.requeue(r.step.Delay)
}

// requeue gives the delivery back to the dispatcher, to run again after a delay.
func (s *Settlement) requeue(delay time.Duration) (reusable bool) {
	e := s.e
	keyErr, summary := s.Delivery.KeyErr, s.summary()
	e.Lock.Lock()
	item := s.item
	s.item = nil
	item.Redeliver()
	e.tally.add(ResultRetried, false)
	if summary != nil {
		e.report(summary, ResultRetried, false)
	}
	e.Dispatcher.Redeliver(s, item, delay, keyErr)
	s.OwnsKey = false
	e.deactivate(s)
	e.Lock.Unlock()
	return s.reset()
}
