// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/local"
	"github.com/longshore-go/longshore/host/internal/publish"
)

// wait is what a detached settlement waits for. Several events can race to end it: the
// one that ends it under the lock owns the settlement, and the others find nothing.
type wait struct {
	kind  waitKind
	token uint64 // never repeats, so a late event cannot end a newer wait
	alarm clock.Alarm
	due   time.Time     // zero if the alarm is not set
	task  *publish.Task // of waitCopy; only its Done ends that wait
	sends *sends        // of waitSends
	fence *local.Fence  // of waitLocal, if the write depends on owning the key
}

type waitKind uint8

const (
	waitNone    waitKind = iota
	waitSends            // receipts of the handler's publishes
	waitCopy             // publishing the copy
	waitHold             // a delay, with the delivery unsettled
	waitAnswer           // the plugin's answer to a verdict
	waitJournal          // a journal write
	waitLocal            // a write of a local retry, which only its fence can withdraw
)

// await starts a wait and applies the events that came before it.
func (s *Settlement) await(kind waitKind, due time.Time, task *publish.Task) (token uint64) {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	token = s.startWait(kind, due)
	s.wait.task = task
	s.Voided()
	if s.item != nil {
		s.stopWaitIfReassigned()
	}
	switch phase := s.e.Phase(); {
	case phase == Closed:
		s.abandon()
	case phase >= Draining:
		s.drain()
	}
	return token
}

// claim ends the wait with the given token. It returns false if that has already ended.
func (s *Settlement) claim(token uint64) bool {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	if s.wait.kind == waitNone || s.wait.token != token {
		return false
	}
	s.endWait()
	return true
}

func (s *Settlement) onAlarm() {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	switch w := &s.wait; {
	case w.due.IsZero() || time.Now().Before(w.due): // it fired for an earlier wait
	case w.kind == waitSends:
		w.sends.onAlarm()
	default:
		s.interrupt(core.ResultDone)
	}
}

// The remaining methods need the lock.

// Voided implements stream.Watcher. A message that the broker redelivers needs no copy.
func (s *Settlement) Voided() {
	if s.item == nil || s.item.Void() != core.VoidReturns {
		return
	}
	switch s.wait.kind {
	case waitHold, waitCopy:
		s.interrupt(core.ResultStaleReturns)
	case waitJournal:
		s.run.copy.Withdraw()
	case waitSends:
		s.wait.sends.release()
	}
}

// Answered implements stream.Watcher.
func (s *Settlement) Answered(r core.Result, f *core.Fault) {
	if s.wait.kind != waitAnswer {
		return
	}
	s.endWait()
	s.e.Lock.After(func() {
		s.e.Lock.Lock()
		s.recycleItem()
		s.e.Lock.Unlock()
		s.onAnswer(r, f)
	})
}

// AssumeSettled implements stream.Watcher. If a copy is still to follow, assuming that
// the ack arrived risks a duplicate, while assuming the opposite risks a loss.
func (s *Settlement) AssumeSettled() bool {
	r := &s.run
	if s.wait.kind != waitAnswer || r.effects.has(published) || r.step.End || r.step.Do != core.ActAck && r.step.Do != core.ActReject {
		return false
	}
	s.Answered(core.ResultDone, nil)
	return true
}

// drain ends the waits that shutdown makes pointless: holding a message that returns
// anyway, endless tries, and a copy that only this process would read.
func (s *Settlement) drain() {
	switch s.wait.kind {
	case waitSends:
		s.wait.sends.release()
	case waitHold:
		switch waiting := s.run.copy; {
		case s.item != nil && s.item.Returns(), waiting != nil && waiting.Loopback() && !s.decision.Journal:
			s.interrupt(core.ResultCut)
		case waiting != nil && (waiting.Loopback() || waiting.Retains == core.RetainTransport && s.e.Phase() == Cancelled):
			s.interrupt(core.ResultDone) // storing or publishing it early beats losing it
		}
	case waitCopy:
		if s.run.step.Do == core.ActKeep || s.run.copy.Loopback() && !s.run.effects.has(saved) {
			s.interrupt(core.ResultCut)
		}
	}
}

// abandon ends any wait.
func (s *Settlement) abandon() {
	switch w := &s.wait; w.kind {
	case waitNone:
	case waitCopy:
		s.e.Lock.After(w.task.Abandon)
	case waitSends:
		s.e.Lock.After(w.sends.abandon)
		s.endWait()
	default:
		// An unanswered ack may still take effect, so its copy must be accounted for.
		if s.e.Phase() == Closed || !s.AssumeSettled() {
			s.interrupt(core.ResultCut)
		}
	}
}

func (s *Settlement) interrupt(r core.Result) {
	if task := s.wait.task; task != nil {
		s.e.Lock.After(func() { task.Interrupt(r) })
		return
	}
	s.endWait()
	s.e.Lock.After(func() { s.resume(r) })
}

// startWait detaches s from its worker. Only the handler's publishes still need the frame.
func (s *Settlement) startWait(kind waitKind, due time.Time) uint64 {
	s.detached = true
	if s.item != nil {
		s.item.Watcher = s
		if kind != waitSends {
			s.dropBorrowed()
			s.item.DropFrame()
		}
	}
	w := &s.wait
	w.kind, w.due = kind, due
	w.token++
	if !due.IsZero() {
		s.e.Clock.Set(&w.alarm, due)
	}
	return w.token
}

func (s *Settlement) endWait() {
	w := &s.wait
	if !w.due.IsZero() {
		s.e.Clock.Unset(&w.alarm)
	}
	w.kind, w.due, w.task, w.sends, w.fence = waitNone, time.Time{}, nil, nil, nil
}
