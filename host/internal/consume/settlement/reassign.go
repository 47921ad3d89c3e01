// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// The methods in this file need the lock, except CancelIfReassigned and onOwnershipAlarm.

// ErrReassigned is the cause with which a handler is cancelled when its message is being reassigned to
// another replica.
var ErrReassigned = errors.New("the message is being reassigned")

var (
	errHandoverTimeout = fmt.Errorf("%w: a rebalance cannot wait any longer for its handler", ErrReassigned)
	errTaken           = fmt.Errorf("%w: the broker may have given it to another replica", ErrReassigned)
	errOwnershipEnded  = fmt.Errorf("%w: this replica may no longer own its key", ErrReassigned)
	errMoving          = fmt.Errorf("%w: its endpoint is moving to another broker", ErrReassigned)
)

// ownershipWatch fires when the ownership of a running delivery may have run out.
type ownershipWatch struct {
	alarm clock.Alarm
	due   time.Time
	set   bool
}

// Run notes that a handler is about to get the delivery. cancel cancels that handler.
func (a *attempt) Run(cancel func(cause error)) {
	a.cancel, a.overrunNoted = cancel, false
	a.item.SetRunning(true)
	if until, limited := a.item.OwnedUntil(); limited {
		a.e.watchOwnership(until)
	}
}

// CancelIfReassigned cancels a handler that is about to start, if a move has begun or its message may now belong to
// another replica. It does not wait for the timer, which after a process freeze may fire later than the worker wakes.
func (a *attempt) CancelIfReassigned() {
	a.e.Lock.Lock()
	defer a.e.Lock.Unlock()
	err := a.reassigned()
	if a.e.tally.moving {
		err = errMoving
	}
	if err != nil && a.cancel != nil {
		a.cancel(err)
		a.cancel = nil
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

// StopReassigned cancels the handlers, and ends the waits, of deliveries that are being reassigned to
// another replica.
func (e *Executor) StopReassigned() {
	var cancelled int
	var cause error
	for _, s := range e.active {
		switch {
		case s.item == nil:
		case s.waiter.detached:
			s.waiter.notify(reassigning)
		case s.cancel != nil:
			s.noteOverrun()
			if err := s.reassigned(); err != nil {
				s.cancel(err)
				s.cancel, cause = nil, err
				cancelled++
			}
		}
	}
	if cancelled > 0 {
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelWarn, fate.LogReassigned,
				"handlers were cancelled; their messages run again, at no cost in attempts", "count", cancelled, "error", cause)
		})
	}
}

// reassigned returns why the delivery's handler must be cancelled. If there is no reason yet, it
// returns nil and keeps watching.
func (a *attempt) reassigned() error {
	switch until, limited := a.item.OwnedUntil(); {
	case a.item.Overdue():
		return errHandoverTimeout
	case a.item.Taken():
		return errTaken
	case !limited:
	case time.Now().Before(until):
		a.e.watchOwnership(until)
	default:
		return errOwnershipEnded
	}
	return nil
}
