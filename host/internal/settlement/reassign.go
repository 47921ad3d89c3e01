// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/lograte"
)

// The methods in this file need the lock, except CancelIfReassigned and onOwnershipAlarm.

// ErrReassigned is the cause with which a handler is cancelled when its message is moving to
// another replica.
var ErrReassigned = errors.New("the message is being reassigned")

var (
	errHandoverTimeout = fmt.Errorf("%w: a rebalance cannot wait any longer for its handler", ErrReassigned)
	errOwnershipEnded  = fmt.Errorf("%w: this replica may no longer own its key", ErrReassigned)
)

// ownershipWatch fires when the ownership of a running delivery may have run out.
type ownershipWatch struct {
	alarm clock.Alarm
	due   time.Time
	set   bool
}

// Run notes that a handler is about to get the delivery. cancel cancels that handler.
func (s *Settlement) Run(cancel func(cause error)) {
	s.cancel = cancel
	if until, limited := s.item.OwnedUntil(); limited {
		s.e.watchOwnership(until)
	}
}

// CancelIfReassigned calls the function that was passed to Run, if that is due. It does not wait
// for the timer, which after a freeze may fire later than the worker wakes.
func (s *Settlement) CancelIfReassigned() {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	if err := s.reassigned(); err != nil && s.cancel != nil {
		s.cancel(err)
		s.cancel = nil
	}
}

func (e *Executor) watchOwnership(until time.Time) {
	if w := &e.ownership; !w.set || until.Before(w.due) {
		w.set, w.due = true, until
		e.Clock.Set(&w.alarm, until)
	}
}

func (e *Executor) onOwnershipAlarm() {
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.ownership.set = false
	e.StopReassigned()
}

// StopReassigned cancels the handlers, and ends the waits, of deliveries that are moving to
// another replica.
func (e *Executor) StopReassigned() {
	var cancelled int
	var cause error
	for _, s := range e.active {
		switch {
		case s.item == nil:
		case s.detached:
			s.stopWaitIfReassigned()
		case s.cancel != nil:
			if err := s.reassigned(); err != nil {
				s.cancel(err)
				s.cancel, cause = nil, err
				cancelled++
			}
		}
	}
	if cancelled > 0 {
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelWarn, core.LogReassigned,
				"handlers were cancelled; their messages run again, at no cost in attempts", "count", cancelled, "error", cause)
		})
	}
}

// reassigned returns why the delivery's handler must be cancelled. If there is no reason yet, it
// returns nil and keeps watching.
func (s *Settlement) reassigned() error {
	switch until, limited := s.item.OwnedUntil(); {
	case s.item.Overdue():
		return errHandoverTimeout
	case !limited:
	case time.Now().Before(until):
		s.e.watchOwnership(until)
	default:
		return errOwnershipEnded
	}
	return nil
}

// stopWaitIfReassigned ends a wait that must not outlast a handover, or the ownership of the key.
func (s *Settlement) stopWaitIfReassigned() {
	switch item, w := s.item, &s.wait; {
	case w.fence != nil && (item.Overdue() || item.Void() == core.VoidReturns):
		w.fence.Withdraw()
	case w.fence != nil && item.Void() == core.VoidGone:
		w.fence.Lift()
	case w.kind == waitSends:
		w.sends.releaseIfReassigned()
	case !item.Leaving():
	case w.kind == waitHold, w.kind == waitCopy && (item.Overdue() || s.run.step.Do == core.ActKeep):
		s.interrupt(core.ResultCut)
	}
}
