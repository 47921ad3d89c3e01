// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	forever = time.Duration(math.MaxInt64 / 2)
	// aftermath is how long the hosts may take to recover from a fault. It allows for a journal call in flight
	// to fail and be retried.
	aftermath = 4 * time.Second
	// destinationAftermath also covers the delay before a failed publish is repeated.
	destinationAftermath = aftermath + 5*time.Second
	// suspectAfter is how many disconnects make the host treat an in-flight publish as their cause.
	suspectAfter = 4
)

// span is a period of the run, including both ends.
type span struct{ from, to time.Duration }

func (s span) overlaps(other span) bool { return s.from <= other.to && other.from <= s.to }

// injectedFault is one occurrence of a fault. Its span includes the recovery time.
type injectedFault struct {
	fault
	span
	ended time.Duration // when the fault itself ended
}

// beginFault records that a fault begins now. The returned function records its end.
func (w *world) beginFault(f fault) (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &injectedFault{f, span{w.now(), forever}, forever}
	w.injected = append(w.injected, s)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		s.ended = w.now()
		s.to = w.now() + aftermath
		if f.queue != "" {
			s.to = w.now() + destinationAftermath
		}
	}
}

// life holds the key times in one message's history.
type life struct {
	published time.Duration
	began     time.Duration // its first handler run, or its publish time if it never ran or a host processed it earlier
	started   time.Duration // its first handler run; forever if there is none
	stored    time.Duration // when it first entered the journal; forever if it never did
	safe      time.Duration // the earliest time at which a host may ack it; forever if there is none
	last      time.Duration // the time of its last event
}

func (l *life) whole() span { return span{l.published, l.last} }

// excuses decides for each message which guarantees may be broken because of a fault. A fault affects only
// the messages that were in flight when it happened.
type excuses struct {
	w     *world
	lives map[string]*life

	revived map[string]bool // the messages that had an effect after their handler had given up
}

// newExcuses works out from the history which messages the faults affected. The caller holds w.mu while it
// uses the result.
func (w *world) newExcuses(events []history.Event) *excuses {
	x := &excuses{w: w, lives: make(map[string]*life), revived: revivedIn(events)}
	for _, m := range w.messages {
		x.lives[m.name()] = &life{published: m.at, began: forever, started: forever, stored: forever, safe: forever, last: m.at}
	}
	for _, e := range events {
		l := x.lives[e.Message]
		if l == nil || e.Kind == history.Published || e.Kind == history.Exhausted {
			continue
		}
		l.last = max(l.last, e.At)
		switch {
		case e.Kind == history.Started:
			l.began, l.started = min(l.began, e.At), min(l.started, e.At)
		case e.At < l.began: // a host handled the message without running it, perhaps right after it was published
			l.began = l.published
		}
		if e.Kind == history.Stored {
			l.stored = min(l.stored, e.At)
		}
		if w.makesSafe(e) {
			l.safe = min(l.safe, e.At)
		}
	}
	for _, l := range x.lives {
		if l.began == forever {
			l.began = l.published
		}
	}
	return x
}

// makesSafe reports whether the host may ack a message after an event.
func (w *world) makesSafe(e history.Event) bool {
	succeeded := e.Kind == history.Finished && e.Outcome == history.Succeeded && !w.Inbox
	return succeeded || e.Kind == history.Stored || e.Kind == history.Effect || e.Kind == history.DeadLettered
}

// hadFault reports whether a matching fault overlaps a period.
func (x *excuses) hadFault(during span, matches func(fault) bool) bool {
	return slices.ContainsFunc(x.w.injected, func(s *injectedFault) bool { return s.overlaps(during) && matches(s.fault) })
}

// isDisrupted reports whether a process, a connection or the journal failed during a period.
func (x *excuses) isDisrupted(during span) bool {
	return x.hadFault(during, fault.disrupts)
}

// disrupts reports whether a fault breaks a process, a connection or the journal, rather than only delaying
// or reassigning messages.
func (f fault) disrupts() bool {
	return f.queue == "" && !f.hidden && !slices.Contains([]faultKind{pause, rebalance, hang, largeHang, dependency, moving}, f.kind)
}

func (f fault) breaksConnection() bool {
	return slices.Contains([]faultKind{cutOff, disconnect, killPlugin, outage, lostAcks}, f.kind)
}

// delaysReceipts reports whether a fault stops all receipts while the connection seems to work.
func (f fault) delaysReceipts() bool { return f.kind == freeze || f.kind == cutOff }

func (x *excuses) isBroken(queue string, during span) bool {
	return queue != "" && x.hadFault(during, func(f fault) bool { return f.queue == queue })
}

// mayDuplicate reports whether a fault allows a message to be completed twice. That includes a dead letter
// that is published again because its receipt was lost.
func (x *excuses) mayDuplicate(name string) bool {
	l := x.lives[name]
	inFlight := span{l.began, l.last}
	handedOver := slices.ContainsFunc(x.w.owners.handovers, func(h *tenure) bool {
		return h.mayHave(x.w.byName[name]) && h.handover().overlaps(inFlight) && x.mayLeaveGap(h)
	})
	return handedOver || x.isDisrupted(inFlight) || x.isBroken(deadQueue, inFlight) ||
		x.publishMayCostAttempts(name) || x.mayHaveTimedOut(name) || x.mayHaveBeenRepublished(name)
}

// mayLeaveGap reports whether a handover may have left a message unacked. Cumulative acks stop at that
// message, so the next owner repeats the later ones.
func (x *excuses) mayLeaveGap(h *tenure) bool {
	w, during := x.w, h.handover()
	waits := func(f fault) bool { return f.kind != rebalance }
	if during.to-during.from > w.Handover/2 || x.hadFault(during, waits) {
		return true
	}
	return slices.ContainsFunc(w.messages, func(m message) bool {
		l, f := x.lives[m.name()], w.failures[m.name()]
		tripped := w.Breaker && f != nil && f.first <= during.to
		mayWait := w.runs[m.name()] > 0 || !m.hasHandler() && w.deadLettersUndecodable()
		return tripped || h.mayHave(m) && mayWait && l.began <= during.to && !x.isSafeBy(m.name(), during)
	})
}

// isSafeBy reports whether the partition's old owner finished a message before the handover ended. A message
// that has failed may have had several owners, so its last event must be in time too.
func (x *excuses) isSafeBy(name string, handover span) bool {
	l, f := x.lives[name], x.w.failures[name]
	return l.safe <= handover.to && (f == nil || l.last <= handover.to || x.w.stored[name] && !f.snoozed)
}

// mayHaveTimedOut reports whether a fixed ack timeout may have expired for a message. A host with a journal
// must not let that happen merely because a destination is broken.
func (x *excuses) mayHaveTimedOut(name string) bool {
	w, l := x.w, x.lives[name]
	switch s := w.source(); {
	case !s.hasFixedAckTimeout(), w.deliveries[name] < 2:
		return false
	case s.Unsettled == core.UnsettledOnTimeout && x.isDisrupted(l.whole()): // after a lost connection, this source redelivers only at the ack timeout
		return true
	case l.last-l.published < s.MaxHold/2:
		return false
	}
	quick := w.load.Slow == 0 && w.load.Snoozes == 0 && w.load.Longest < 100*time.Millisecond && w.endless.Message == "" && !w.Breaker && w.Rate+w.SharedRate == 0
	return w.Journal == "none" || !quick || !w.hasOnly(destinationFaults...)
}

// mayHaveBeenRepublished reports whether the host may have republished a message to its queue. A host without a
// journal does that during a destination outage, when the message is two deliveries from the broker's limit.
func (x *excuses) mayHaveBeenRepublished(name string) bool {
	w, l := x.w, x.lives[name]
	limit := w.source().MaxDeliveries
	return w.Journal == "none" && limit > 0 && w.deliveries[name]+2 >= limit && x.isBroken(w.outputOf(name), span{l.began, l.last})
}

// publishMayCostAttempts reports whether failed publishes may have used up some of a message's attempts.
func (x *excuses) publishMayCostAttempts(name string) bool {
	w, l := x.w, x.lives[name]
	inFlight := (span{l.began, l.last})
	switch {
	case w.Output == "reply":
		return x.isDisrupted(inFlight)
	case w.outputTimesOut():
		return x.hadFault(inFlight, fault.delaysReceipts)
	}
	return (w.cannotWait() || x.mayHaveBrokenConnections(l)) && x.isBroken(w.outputOf(name), span{l.began, forever})
}

// mayHaveBrokenConnections reports whether a publish may have been in flight during enough disconnects
// for the host to treat that publish as their cause.
func (x *excuses) mayHaveBrokenConnections(l *life) bool {
	lost := 0
	for _, s := range x.w.injected {
		if s.breaksConnection() && s.overlaps(span{l.began, l.last}) {
			lost++
		}
	}
	return lost >= suspectAfter
}
