// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// verdictWait waits for the plugin's answer to a verdict.
type verdictWait struct{ s *Settlement }

// sendVerdict runs a step that is a verdict. It waits only if something depends on the answer.
func sendVerdict(s *Settlement) (waits bool) {
	r := &s.run
	if s.item == nil {
		return false
	}
	v := frame.VerdictRun{Kind: core.VerdictRelease, Delay: r.step.Delay}
	switch r.step.Do {
	case core.ActAck:
		v.Kind = core.VerdictAck
	case core.ActRequeue:
		v.Kind = core.VerdictRequeue
		v.LastError = planner{&s.attempt, &s.decision, r}.lastError()
	case core.ActReject:
		v.Kind, v.Reason = core.VerdictReject, r.rejectReason()
	}
	if s.e.o.Observe == nil && !r.published() && s.ticket == nil && s.decision.ignoresAnswer(&r.step) {
		r.final = v
		return false
	}
	verdictWait{s}.ask(v)
	return true
}

func (w verdictWait) ask(v frame.VerdictRun) {
	s := w.s
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	s.waiter.dropFrame()
	s.waiter.start(w)
	if r, sent := s.item.Ask(v); !sent {
		w.answered(r, s.run.fault)
	}
}

func (w verdictWait) resume(r core.Result, f *core.Fault) {
	s := w.s
	s.e.Lock.Lock()
	s.recycleItem()
	s.e.Lock.Unlock()
	s.run.fault = f
	if s.run.step.Do == core.ActKeep { // the ack belongs to the ActKeep step
		if r == core.ResultFailed || r == core.ResultStaleReturns {
			s.e.log.line(slog.LevelWarn, core.LogDouble, &s.Delivery, &s.decision, &s.run)
		} else {
			s.run.verdict = core.ActAck
		}
		r = core.ResultDone
	}
	s.resume(r)
}

// The remaining methods need the lock.

func (w verdictWait) answered(r core.Result, f *core.Fault) {
	w.s.waiter.end()
	w.s.e.Lock.After(func() { w.resume(r, f) })
}

// assumeSettled ends the wait as a success if a copy is still to follow. Assuming that the ack
// arrived then risks a duplicate, while assuming the opposite risks a loss.
func (w verdictWait) assumeSettled() bool {
	r := &w.s.run
	if r.published() || r.step.End || r.step.Do != core.ActAck && r.step.Do != core.ActReject {
		return false
	}
	w.answered(core.ResultDone, nil)
	return true
}

func (w verdictWait) on(e event) {
	// An unconfirmed ack may still take effect, so try to keep the copy that replaces the message.
	if e == abandoned && (w.s.e.Phase() == Closed || !w.assumeSettled()) {
		w.s.waiter.endWith(core.ResultCut)
	}
}

func (w verdictWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsAnswer
	add(p)
}
