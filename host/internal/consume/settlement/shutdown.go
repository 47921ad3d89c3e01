// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// The methods in this file need the lock, except Phase, CanStore, noteCancelled and endRun.

// MaxNamed is how many deliveries Abandoned lists by name.
const MaxNamed = 16

// Phase is how far a subscription's shutdown has come.
type Phase uint32

// The phases, in order.
const (
	Running   Phase = iota
	Draining        // only deliveries that would otherwise be lost, or that a handover needs, are started or stored
	Cancelled       // handlers are cancelled, and only their successes still count
	TimedOut        // nothing more is stored
	Closed          // all waits are abandoned
)

// Abandoned is the work that a shutdown timeout cut off.
type Abandoned struct {
	Endpoint     string
	Subscription string
	Running      []string // the name and position of each delivery whose handler was cut off
	Handlers     int      // handlers that did not return
	Cancelled    int      // cancelled handlers that returned without success
	Unhandled    int      // deliveries that were never started and are not redelivered
	Settlements  int      // unfinished plans
	Lost         int      // messages lost with those plans
}

// Empty reports whether nothing was cut off.
func (a Abandoned) Empty() bool {
	return a.Handlers == 0 && a.Cancelled == 0 && a.Unhandled == 0 && a.Settlements == 0
}

func (a *Abandoned) name(item *stream.Item) {
	if len(a.Running) < MaxNamed {
		a.Running = append(a.Running, item.String())
	}
}

// Phase returns the current phase.
func (e *Executor) Phase() Phase { return Phase(e.phase.Load()) }

// Enter advances shutdown to phase p, unless it is already that far.
func (e *Executor) Enter(p Phase) {
	if p <= e.Phase() {
		return
	}
	e.stop()
	e.phase.Store(uint32(p))
	for _, s := range e.active {
		s.waiter.notifyOf(p)
	}
	e.Lock.Notify()
}

// noteCancelled counts a handler that shutdown has cancelled, and that has not succeeded.
func (e *Executor) noteCancelled(item *stream.Item) {
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.abandoned.Cancelled++
	e.abandoned.name(item)
}

// Abandon gives up on all active settlements and returns what shutdown has cut off.
// Lost is complete only once the lock has been released; see TakeLost.
func (e *Executor) Abandon() Abandoned {
	e.warnOfHandBacks()
	a := e.abandoned
	e.abandoned = Abandoned{Lost: a.Lost}
	a.Endpoint, a.Subscription = e.Sender.Endpoint, e.Sender.Subscription
	for _, s := range e.active {
		if s.waiter.detached {
			a.Settlements++
			s.waiter.notify(abandoned)
		} else if s.item != nil {
			a.Handlers++
			a.name(s.item)
			s.item.GiveBack()
		}
	}
	return a
}

// TakeLost returns how many messages shutdown has lost since the last call.
func (e *Executor) TakeLost() int {
	n := e.abandoned.Lost + e.abandoned.Unhandled
	e.abandoned.Lost, e.abandoned.Unhandled = 0, 0
	return n
}

// Unwanted reports whether a queued item must not be started.
func (e *Executor) Unwanted(item *stream.Item) bool {
	// A retry that is no follower has no unfinished predecessor, so only a later one can have stopped its line.
	if line := item.Line(); line != nil && line.Stopped && item.Local.Follower {
		return true
	}
	phase := e.Phase()
	switch {
	case item.Void() == fate.VoidReturns, phase >= TimedOut, item.ID > e.lastWanted:
		return true
	case item.Leaving():
		return phase == Cancelled || item.LeftToNextOwner()
	case !item.Returns():
		return phase == Cancelled && !e.CanStore()
	}
	return phase != Running && !e.canRescue(item)
}

// Discard ends an unwanted item. If the broker will redeliver it, it gets no verdict, so that a broker
// with a delivery count can tell that no handler ran. seen means that a handler has snoozed the
// item, or was cancelled.
func (e *Executor) Discard(item *stream.Item, snoozes int, seen bool) {
	result, why := ResultReleased, yielded
	if item.Void() == fate.VoidReturns {
		result, why = ResultStale, stale
	} else if !item.Returns() && e.Phase() != Closed {
		if item.ID <= e.lastWanted { // the error that stopped the subscription covers the later ones
			e.abandoned.Unhandled++
			e.abandoned.name(item)
		}
		item.Settle(frame.VerdictRun{Kind: core.VerdictRelease})
	}
	if !seen {
		e.noteHandBack(item, item.Delivery().Attempt)
		if item.Counted() {
			e.tally.add(result, false)
		}
		item.Recycle()
		e.Lock.Notify()
		return
	}
	e.noteHandBack(item, 0) // record it now, because its key is about to be released
	s := e.Get()            // a handler has run, so Options.Finished must be called
	s.Begin(item)
	e.Lock.After(func() {
		s.Open()
		s.Delivery.Snoozes, s.run.interruption = snoozes, why
		ending{s}.finish()
	})
}

// handBacks records the messages that shutdown leaves to the source.
type handBacks struct {
	oldest     map[string]uint64 // the lowest delivery ID returned for each ordering key
	endangered int               // how many returned messages have at most one delivery left
}

// CanStore reports whether a journal can keep the subscription's messages.
func (e *Executor) CanStore() bool { return e.rules.Journal }

// NeedsRescue reports whether a queued item must be stored, because a few more restarts would make the source
// discard it. A crash gives no warning, so a redelivered item does not wait for a shutdown. So must a redelivery
// after an overrun; see overrun.go.
func (e *Executor) NeedsRescue(item *stream.Item) bool {
	if e.followsOverrun(item) {
		return true
	}
	if item.Caps.MaxDeliveries == 0 || !item.Returns() {
		return false
	}
	a := attempt{e: e, item: item, caps: item.Caps, deliveries: item.Delivery().Attempt}
	if a.deliveries <= 1 && e.Phase() == Running {
		return false
	}
	return a.fateOf(fate.Failure{Blame: fate.BlameNobody, Leaving: true}).Action == fate.WaitInJournal
}

// RequeueRunning gives the dispatcher a replacement for each running delivery that the source would not
// redeliver. It does not wait for the handlers, which may ignore their cancellation.
func (e *Executor) RequeueRunning() {
	for _, s := range e.active {
		if s.item != nil && s.item.Running() && !s.item.Returns() {
			ownsKey := s.OwnsKey
			s.OwnsKey = false
			e.Dispatcher.Requeue(s.item.Replace(), s.Key, ownsKey)
		}
	}
}

// endRun keeps RequeueRunning from replacing a delivery whose handler has returned. Both could otherwise
// store the message, the second time after later ones of its key.
func (s *Settlement) endRun() {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	s.item.SetRunning(false)
}

// canRescue reports whether shutdown may store an item. It may not if an earlier item of its key went back
// to the broker.
func (e *Executor) canRescue(item *stream.Item) bool {
	oldest, ok := e.handBacks.oldest[item.OrderKey]
	return item.Rescued && (!ok || item.ID < oldest)
}

// countsReturn reports whether the source counts a delivery that goes back unhandled.
func countsReturn(item *stream.Item) bool {
	return item.Origin == stream.FromPlugin && item.Void() == fate.VoidLive && item.Caps.Overcounts && !item.Caps.Refunds
}

// noteHandBack records that shutdown leaves an item to the source. deliveries is the source's delivery count,
// or 0 if a later call supplies it.
func (e *Executor) noteHandBack(item *stream.Item, deliveries uint32) {
	limit, h := item.Caps.MaxDeliveries, &e.handBacks
	if limit == 0 || item.Origin != stream.FromPlugin || e.Phase() == Running {
		return
	}
	if countsReturn(item) && deliveries > 0 && deliveries >= limit-1 {
		h.endangered++
	}
	if oldest, ok := h.oldest[item.OrderKey]; item.OrderKey != "" && (!ok || item.ID < oldest) {
		if h.oldest == nil {
			h.oldest = make(map[string]uint64)
		}
		h.oldest[item.OrderKey] = item.ID
	}
}

// warnOfHandBacks logs the returned messages that are close to the source's delivery limit.
func (e *Executor) warnOfHandBacks() {
	if count := e.handBacks.endangered; count > 0 {
		e.handBacks.endangered = 0
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelWarn, fate.LogUnsettled, "unfinished messages went back with at most one delivery left before the broker gives them up",
				"count", count, "fix", "raise the broker's delivery limit, or use local retries with a journal")
		})
	}
}
