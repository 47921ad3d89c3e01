// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/crash"
)

var errCrashes = fmt.Errorf("the host crashed %d times while it was handling this message", crash.Limit)

// Isolate follows Open. It marks a message that may crash the host, and waits while a message must
// run alone. The caller calls leave, unless it is nil, when the handler has returned. If run is
// false the handler must not run, and the caller settles an empty result.
//
// For the member of a batch, leave is nil unless the message must run alone.
func (s *Settlement) Isolate(inBatch bool) (leave func(), run bool) {
	watch := s.e.o.Crashes
	if !watch.Active() {
		return nil, true
	}
	var crashes int
	var err error
	suspect := s.suspect(watch) && watch.CanMark()
	if suspect {
		crashes, err = watch.Crashes(s.e.running, s.Delivery.ID())
	}
	if crashes >= crash.Limit {
		s.run.effects |= crashed
		return nil, false
	}
	alone := crashes == crash.Limit-1
	if err == nil {
		leave, err = watch.Enter(s.e.running, alone)
	}
	// The waits can be long, so the message may belong to another replica by now.
	run = (err == nil || !s.item.Returns()) && s.item.Void() != core.VoidReturns && !s.takenOver()
	if run && suspect && err == nil {
		s.mark = watch.Mark(s.Delivery.ID(), crashes)
		run = !s.takenOver()
	}
	if !run {
		s.run.effects |= interrupted | yielded
	}
	switch {
	case leave == nil:
	case alone: // the next message must not start while a crash would count against this one
		return s.unmarkBefore(leave), run
	case inBatch: // a batch can gather for long, so EnterBatch counts its call instead
		leave()
		return nil, run
	}
	return leave, run
}

// unmarkBefore returns a function that deletes the delivery's mark and then calls leave.
func (s *Settlement) unmarkBefore(leave func()) func() {
	mark := s.mark
	s.mark = crash.Mark{}
	return func() {
		mark.Delete()
		leave()
	}
}

// EnterBatch waits, before the call of a batch handler, while a message must run alone. The caller
// calls leave, unless it is nil, when the handler has returned.
func (e *Executor) EnterBatch() (leave func()) {
	if e.o.Crashes.Active() {
		leave, _ = e.o.Crashes.Enter(e.running, false) // at shutdown the batch runs at once
	}
	return leave
}

// takenOver reports whether another replica may have claimed the delivery since this one did.
func (s *Settlement) takenOver() bool {
	return s.stored() && s.item.Local.LeasedUntil != nil && !time.Now().Before(s.item.Local.LeasedUntil())
}

// suspect reports whether a host that crashed may have been handling the message. A broker can
// return it much later, so a count over the limit makes it a suspect at any time.
func (s *Settlement) suspect(watch *crash.Watch) bool {
	if !s.item.Returns() && s.ticket == nil || s.replayed() { // replays count their own crashes
		return false
	}
	count, limit := s.item.Delivery().Attempt, s.e.o.Policy.MaxAttempts
	if s.stored() && s.item.Local.Recovered || limit > 0 && count > limit {
		return true
	}
	d := crash.Delivery{
		Scope: s.Delivery.Scope, Received: s.item.Received, Stored: s.stored(),
		Redelivered: s.fromPlugin() && count > 1, Unsettled: s.item.Caps.Unsettled,
	}
	return watch.Suspect(d) || watch.AnyMarked() && watch.Marked(s.Delivery.ID())
}

// crashPolicy prepares the dead letter of a message that crashes the host, and returns its
// policy. Without a dead-letter destination the message goes to the store, so it is never lost.
func (s *Settlement) crashPolicy() *core.Policy {
	d := &s.decision
	if d.Dead.State != core.RouteOpen {
		d.Dead, d.profile = StoreRoute(), nil
	}
	s.Delivery.ID()
	s.e.log.line(slog.LevelError, core.LogCrash, &s.Delivery, d, &s.run)
	return &core.Policy{DeadLetter: true}
}
