// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
)

// wait is something that a detached settlement waits for. Each kind decides for itself which
// events end it. Its methods need the lock.
type wait interface {
	on(e event)
	// listPending calls add for each thing that the wait depends on, at once or after the lock is
	// released. p has the wait's ID.
	listPending(p Pending, add func(Pending))
}

// event is something that may end a wait early.
type event uint8

const (
	alarmRang   event = iota // the wait's alarm has fired
	takenBack                // the broker redelivers the message
	reassigning              // a handover or the ownership of the key may have changed
	draining                 // shutdown has reached the phase Draining or Cancelled
	abandoned                // shutdown can wait no longer, so every wait must end
)

// waiter holds a settlement's current wait. Several events can race to end it. The first one to do so
// under the lock owns the settlement, and the others do nothing.
type waiter struct {
	s        *Settlement
	detached bool   // the settlement has left its worker
	current  wait   // nil between waits
	token    uint64 // identifies the current wait; never reused, so a late event cannot end a newer one
	alarm    clock.Alarm
	due      time.Time // zero if the alarm is not set
}

// await starts a wait and applies the events that came before it. due is zero unless the wait is a delay.
func (w *waiter) await(next wait, due time.Time) (token uint64) {
	e := w.s.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	w.dropFrame()
	token = w.start(next)
	if !due.IsZero() {
		w.setAlarm(due)
	}
	if w.s.item != nil {
		if !due.IsZero() {
			w.s.item.MarkWaiting()
		}
		w.Voided()
		w.notify(reassigning)
	}
	w.notifyOf(e.Phase())
	return token
}

// claim ends the wait with the given token. It returns false if that has already ended.
func (w *waiter) claim(token uint64) bool {
	w.s.e.Lock.Lock()
	defer w.s.e.Lock.Unlock()
	if w.current == nil || w.token != token {
		return false
	}
	w.end()
	return true
}

func (w *waiter) onAlarm() {
	w.s.e.Lock.Lock()
	defer w.s.e.Lock.Unlock()
	if !w.due.IsZero() && !time.Now().Before(w.due) { // otherwise the alarm belongs to an earlier wait
		w.notify(alarmRang)
	}
}

// The remaining methods need the lock.

// Voided implements stream.Watcher.
func (w *waiter) Voided() {
	if item := w.s.item; item != nil && item.Void() == core.VoidReturns {
		w.notify(takenBack)
	}
}

// Answered implements stream.Watcher.
func (w *waiter) Answered(r core.Result, f *core.Fault) {
	if verdict, ok := w.current.(verdictWait); ok {
		verdict.answered(r, f)
	}
}

// AssumeSettled implements stream.Watcher.
func (w *waiter) AssumeSettled() bool {
	verdict, ok := w.current.(verdictWait)
	return ok && verdict.assumeSettled()
}

func (w *waiter) notify(e event) {
	if w.current != nil {
		w.current.on(e)
	}
}

func (w *waiter) notifyOf(phase Phase) {
	switch {
	case phase == Closed:
		w.notify(abandoned)
	case phase >= Draining:
		w.notify(draining)
	}
}

// start detaches the settlement from its worker.
func (w *waiter) start(next wait) (token uint64) {
	if item := w.s.item; item != nil {
		item.Watcher = w
		item.SetRunning(false)
	}
	w.detached, w.current = true, next
	w.token++
	return w.token
}

// dropFrame frees the delivery's memory. The memory is needed only while the handler's publishes are pending.
func (w *waiter) dropFrame() {
	if s := w.s; s.item != nil {
		s.dropBorrowed()
		s.item.DropFrame()
	}
}

func (w *waiter) setAlarm(due time.Time) {
	w.due = due
	w.s.e.Clock.Set(&w.alarm, due)
}

func (w *waiter) end() {
	if !w.due.IsZero() {
		w.s.e.Clock.Unset(&w.alarm)
	}
	w.current, w.due = nil, time.Time{}
}

// endWith ends the wait, and resumes the plan with r as the result of its step.
func (w *waiter) endWith(r core.Result) {
	w.end()
	w.s.e.Lock.After(func() { w.s.resume(r) })
}
