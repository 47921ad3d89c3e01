// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// copyWait publishes a retry copy or dead letter while the original is unsettled. Only the completion of
// its task ends the wait, so other events interrupt the task.
type copyWait struct {
	s    *Settlement
	task *publish.Task
}

// publishCopy runs a core.ActPublish or core.ActKeep step. ActKeep retries the publish until shutdown.
func publishCopy(s *Settlement) (waits bool) {
	if s.offloaded() {
		return false
	}
	r, w := &s.run, &copyWait{s: s}
	var deadline time.Time
	if r.step.Do == core.ActPublish {
		deadline = time.Now().Add(w.timeout())
	} else if s.fateOf(fate.Case{Blame: fate.BlameDependency}).Refuge == fate.WaitInQueue {
		w.redirectToSource()
	}
	w.task = s.e.o.Copies.NewTask(r.copy, deadline, w.onPublished)
	w.task.Message.DeliverAfter, w.task.ResendUnknown = r.step.Delay, r.step.Again
	s.waiter.await(w, time.Time{})
	w.task.Start()
	return true
}

func (w *copyWait) timeout() time.Duration {
	s, timeout := w.s, w.s.e.o.PublishTimeout
	if ack := stream.AckTimeout(s.caps); ack > 0 {
		timeout = min(timeout, max(fate.UsableAckTimeout(ack)-time.Since(s.Delivery.Received), publish.MinTry))
	}
	if f := s.fateOf(fate.Case{Blame: fate.BlameDestination, Handled: true}); f.Urgent && f.Refuge == fate.WaitInJournal {
		timeout = min(timeout, f.Patience) // after this time, the copy is parked in the journal
	}
	return timeout
}

// redirectToSource sends a copy that cannot be published to the subscription's own address
// instead, before the source's delivery limit discards the message.
func (w *copyWait) redirectToSource() {
	s, r := w.s, &w.s.run
	r.step.To = core.TargetRetry
	r.copy.Endpoint, r.copy.Out.Message.Name = s.e.Sender.Endpoint, s.caps.Address
	r.copy.Out.Purpose, r.copy.Out.DedupID = uint8(transportpb.Purpose_PURPOSE_RETRY), ""
}

func (w *copyWait) onPublished(o publish.Outcome) {
	s, r := w.s, &w.s.run
	s.e.Lock.Lock()
	s.waiter.end()
	s.e.Lock.Unlock()
	if o.Fault != nil || o.Result == core.ResultDone {
		r.fault = o.Fault
	}
	if o.Unrouted {
		r.unrouted = true
		r.copy.LogUnrouted()
	}
	r.recordResends(o.Resent, s.e.o.Observe != nil)
	switch keep := r.step.Do == core.ActKeep; {
	case keep && o.Result == core.ResultDone:
		r.notePublished()
		verdictWait{s}.ask(frame.VerdictRun{Kind: core.VerdictAck})
	case keep && o.Result == core.ResultCut: // ActKeep retries until shutdown, so being cut off is not a failure
		if !r.saved && !s.item.Returns() {
			r.noteCopy(copyLost)
			r.copy.LogLost(r.fault)
		}
		r.final.Kind = core.VerdictRelease
		s.resume(core.ResultDone)
	default:
		s.resume(o.Result)
	}
}

func (w *copyWait) on(e event) {
	s, endless := w.s, w.s.run.step.Do == core.ActKeep
	switch e {
	case takenBack: // a message that the broker redelivers needs no copy
		w.interrupt(core.ResultStaleReturns)
	case reassigning:
		if s.item.Leaving() && (endless || s.item.Overdue()) {
			w.interrupt(core.ResultCut)
		}
	case draining:
		if endless || s.run.copy.Loopback() && !s.run.saved { // after shutdown, nothing would read an in-process queue
			w.interrupt(core.ResultCut)
		}
	case abandoned:
		s.e.Lock.After(w.task.Abandon)
	}
}

func (w *copyWait) interrupt(r core.Result) { w.s.e.Lock.After(func() { w.task.Interrupt(r) }) }

func (w *copyWait) listPending(p Pending, add func(Pending)) {
	d := &w.s.decision
	p.For, p.To, p.Fault = AwaitsCopy, d.route().To, w.s.run.fault
	if d.route() == &d.Dead {
		p.For = AwaitsDeadLetter
	}
	w.s.e.Lock.After(func() { // the task has a lock of its own
		p.Fault = cmp.Or(w.task.Fault(), p.Fault)
		add(p)
	})
}
