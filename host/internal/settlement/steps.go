// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/batch"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// UsableHold returns how much of a lease that cannot be extended may be spent. The rest
// is for the verdict to arrive.
func UsableHold(c *core.Capabilities) time.Duration { return c.MaxHold - c.MaxHold/20 }

// execute makes the plan and starts it. It returns what Settle does.
func (s *Settlement) execute() bool {
	s.Report(&s.run.result)
	s.decide()
	return s.advance(core.ResultDone)
}

// resume continues the plan after a wait.
func (s *Settlement) resume(r core.Result) {
	s.run.record(r, s.e.o.Observe != nil)
	s.advance(r)
}

// advance runs steps until the plan ends or a step waits. A waiting step calls resume
// later, so nothing may touch s after starting one.
func (s *Settlement) advance(r core.Result) (reusable bool) {
	for {
		step, ok := s.run.cursor.Next(r)
		if !ok {
			return s.finish()
		}
		s.run.step, r = step, core.ResultDone
		switch step.Do {
		case core.ActLog:
			s.e.log.step(&s.Delivery, &s.decision, &s.run)
		case core.ActAck, core.ActRequeue, core.ActReject, core.ActRelease:
			if s.sendVerdict() {
				return false
			}
		case core.ActHold:
			s.await(waitHold, time.Now().Add(step.Delay), nil)
			return false
		case core.ActPublish, core.ActKeep:
			if !s.offloaded() {
				s.publish()
				return false
			}
		case core.ActForget:
			// The ack failed. A row with a key stays, because the redelivery may already rely on it.
			if s.run.copy.Key == "" {
				s.writeJournal()
				return false
			}
		case core.ActStore:
			if s.store() {
				return false
			}
		case core.ActPark:
			s.writeJournal()
			return false
		case core.ActRedeliver:
			return s.redeliver()
		case core.ActPublishLater:
			return s.handOver()
		case core.ActStop:
			// The next message of the key must not overtake this one, and no handover can pass it.
			if s.OwnsKey || s.decision.Source.Unsettled == core.UnsettledOnRebalance {
				s.e.Lock.Lock()
				s.e.Dispatcher.Halt()
				s.e.Lock.Unlock()
			}
			s.e.fail(s.run.result.Err)
		}
		s.run.record(r, s.e.o.Observe != nil)
	}
}

// store runs ActStore and reports whether it waits.
func (s *Settlement) store() (waits bool) {
	if handled, waits := s.storeLocally(); handled {
		return waits
	}
	if s.run.copy == nil { // a replayed message is still stored
		return false
	}
	s.writeJournal()
	return true
}

// offloaded reports whether the copy is in a store that publishes it by itself.
func (s *Settlement) offloaded() bool { return s.run.effects.has(saved) && s.e.o.Copies.Offloads() }

// sendVerdict reports whether it waits, which it does only if something depends on the
// answer.
func (s *Settlement) sendVerdict() (waits bool) {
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
	case core.ActReject:
		v.Kind, v.Reason = core.VerdictReject, r.rejectReason()
	}
	if s.e.o.Observe == nil && !r.effects.has(published) && s.ticket == nil && s.decision.ignoresAnswer(&r.step) {
		r.final = v
		return false
	}
	s.ask(v)
	return true
}

func (s *Settlement) ask(v frame.VerdictRun) {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	s.startWait(waitAnswer, time.Time{})
	if r, sent := s.item.Ask(v); !sent {
		s.Answered(r, s.run.fault)
	}
}

func (s *Settlement) onAnswer(r core.Result, f *core.Fault) {
	s.run.fault = f
	if s.run.step.Do == core.ActKeep { // the ack is part of that step
		if r == core.ResultFailed || r == core.ResultStaleReturns {
			s.e.log.line(slog.LevelWarn, core.LogDouble, &s.Delivery, &s.decision, &s.run)
		} else {
			s.run.effects |= settled
		}
		r = core.ResultDone
	}
	s.resume(r)
}

// publish publishes the copy while the original is unsettled. ActKeep tries for as long
// as the process lives.
func (s *Settlement) publish() {
	r := &s.run
	var deadline time.Time
	if r.step.Do == core.ActPublish {
		timeout := s.e.o.PublishTimeout
		if c := &s.decision.Source; c.MaxHold > 0 && !c.Extend {
			timeout = min(timeout, max(UsableHold(c)-time.Since(s.Delivery.Received), publish.MinTry))
		}
		deadline = time.Now().Add(timeout)
	}
	if r.step.Do == core.ActKeep && s.nearDeliveryLimit() {
		s.renewCopy()
	}
	task := s.e.o.Copies.NewTask(r.copy, deadline, s.onPublished)
	task.Message.DeliverAfter, task.ResendUnknown = r.step.Delay, r.step.Again
	s.await(waitCopy, time.Time{}, task)
	task.Start()
}

func (s *Settlement) onPublished(o publish.Outcome) {
	s.e.Lock.Lock()
	s.endWait()
	s.e.Lock.Unlock()
	r := &s.run
	if o.Fault != nil || o.Result == core.ResultDone {
		r.fault = o.Fault
	}
	if o.Unrouted {
		r.effects |= unrouted
		r.copy.LogUnrouted()
	}
	r.recordResends(o.Resent, s.e.o.Observe != nil)
	switch keep := r.step.Do == core.ActKeep; {
	case keep && o.Result == core.ResultDone:
		r.effects |= publishedTo(r.step.To)
		s.ask(frame.VerdictRun{Kind: core.VerdictAck})
	case keep && o.Result == core.ResultCut: // shutdown is the planned end of this step
		if !r.effects.has(saved) && !s.item.Returns() {
			r.effects |= lost
			r.copy.LogLost(r.fault)
		}
		r.final.Kind = core.VerdictRelease
		s.resume(core.ResultDone)
	default:
		s.resume(o.Result)
	}
}

func (s *Settlement) writeJournal() {
	store, action, record := s.e.o.Copies.Store(), s.run.step.Do, s.run.copy
	reason := errtext.Fault(s.run.fault)
	if action == core.ActStore {
		record.Due = time.Now().Add(s.run.step.Delay)
	}
	token := s.await(waitJournal, time.Time{}, nil)
	done := func(err error) {
		switch {
		case !s.claim(token):
		case errors.Is(err, batch.ErrWithdrawn):
			s.resume(core.ResultStaleReturns)
		case err != nil && action == core.ActPark && s.e.Phase() >= Draining && s.item != nil && s.item.Returns():
			s.resume(core.ResultCut) // the plan's last resort may be an ack, which shutdown must not cause
		default:
			s.onWritten(err)
		}
	}
	switch action {
	case core.ActStore:
		store.Save(record, func(id string, err error) {
			if err == nil {
				record.ID = id
			}
			done(err)
		})
	case core.ActPark:
		store.Park(record, reason, done)
	default:
		store.Remove(record, done)
	}
}

func (s *Settlement) onWritten(err error) {
	if err == nil {
		s.resume(core.ResultDone)
		return
	}
	s.run.fault = &core.Fault{Code: core.FaultInternal, Message: err.Error()}
	s.resume(core.ResultFailed)
}

func (e *Executor) fail(err error) {
	if err == nil {
		err = errors.New("the handler asked for it")
	}
	if e.o.Failed != nil {
		e.failed.Do(func() { e.o.Failed(err) })
	}
}
