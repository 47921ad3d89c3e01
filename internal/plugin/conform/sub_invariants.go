// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// checkIdentity checks that a message is not redelivered while an earlier delivery of
// it is neither settled nor voided. The caller holds s.mu.
func (s *Sub) checkIdentity(d *Delivery) {
	if len(d.Identity) == 0 {
		return
	}
	if s.identities == nil {
		s.identities = map[string]*Delivery{}
	}
	// An identity may be unique only within its name and scope.
	id := d.Message.Name + "\x00" + d.Scope + "\x00" + string(d.Identity)
	if original := s.identities[id]; original != nil && !original.hasVerdict && !original.void {
		s.t.failf(fixVoidFirst, "delivery %d has the same identity as delivery %d, which is unsettled and was not voided", d.ID, original.ID)
	}
	s.identities[id] = d
}

// handleSought handles the reply to a seek. The caller holds s.mu.
func (s *Sub) handleSought(r *transportpb.Sought) {
	s.seekReplies = append(s.seekReplies, r)
	if r.GetFault() != nil {
		return
	}
	switch next := uint64(len(s.received)) + 1; {
	case r.GetNext() > next:
		s.t.failf(fixIDs, "sought.next is %d, but the plugin has sent only %d deliveries; it may be at most one higher", r.GetNext(), len(s.received))
	default:
		s.markVoid(func(d *Delivery) bool { return d.ID < r.GetNext() }, false)
	}
}

// markVoid marks the selected deliveries as void and returns their credit. The caller
// holds s.mu.
func (s *Sub) markVoid(selected func(d *Delivery) bool, returns bool) {
	for _, v := range s.verdicts[s.firstPending:] {
		if d := s.deliveryByID(v.id); d != nil && selected(d) {
			v.voided = true
		}
	}
	for _, d := range s.received {
		if !selected(d) || d.void {
			continue
		}
		if !d.hasVerdict {
			s.unsettled--
			s.unsettledBytes -= d.size
		}
		d.void, d.lastIDAtVoid, d.voidTime, d.willRedeliver = true, uint64(len(s.received)), time.Now(), returns
	}
}

// checkPayload checks that d is unchanged and belongs to this case. The caller holds
// s.mu.
func (s *Sub) checkPayload(d *Delivery) {
	switch t := s.t; {
	case d.Undecodable != nil || d.Key == "":
	case t.isCorrupt(d.Key, d.Message.Payload):
		t.failf(fixPayload, "delivery %d of message %s has a payload (%d bytes) that differs from the one sent", d.ID, d.Key, len(d.Message.Payload))
	case t.Info != nil && !t.Info.SharedNames && !t.ownsKey(d.Key):
		t.failf(fixRouting, "delivery %d is message %s, which was sent to a different subscription", d.ID, d.Key)
	}
}

// handleEnd records the end of the stream and checks that it was expected.
func (s *Sub) handleEnd(err error) {
	s.streamDone = true
	switch {
	case s.canceled || !s.p.isUnexpected(err) && !errors.Is(err, io.EOF):
		s.err = err
	case errors.Is(err, io.EOF):
		if s.started && !s.halfClosed {
			s.t.failf(fixStreamOpen, "the Subscribe stream ended before the host half-closed it")
		}
		if n := s.pendingResults(); n > 0 && s.halfClosed {
			s.t.failf(fixHalfClose, "the Subscribe stream ended with %d requested verdict results missing", n)
		}
	default:
		s.err = err
		if s.started {
			s.t.failf(s.t.withCaseFix(fixIfManyFail), "the Subscribe stream failed while it should have stayed open: %v", err)
		}
	}
}

// pendingResults counts the requested results that have not arrived.
func (s *Sub) pendingResults() int {
	n := 0
	for _, v := range s.verdicts[s.firstPending:] {
		if v.wantResult && !v.resolved {
			n++
		}
	}
	return n
}

// handleResponse handles one message from the plugin. The caller holds s.mu.
func (s *Sub) handleResponse(r *frame.SubscribeResponse) {
	if !s.started && r.Started == nil {
		s.t.failf(fixStarted, "got another message on the Subscribe stream before the started message")
	}
	switch {
	case r.Started != nil:
		if s.started {
			s.t.failf(fixStarted, "got a second started message, want exactly one")
		}
		s.started, s.profiles = true, convert.ToProfiles(r.Started.GetProfiles())
		s.confirmsOwnership = r.Started.GetConfirmsOwnership()
		if len(s.profiles) == 0 {
			s.t.failf(fixStarted, "the started message has no profiles, want at least one")
		}
	case r.Deliveries != nil:
		for i := range r.Deliveries.Items {
			s.handleDelivery(&r.Deliveries.Items[i])
		}
		r.Deliveries.Release()
	case r.Settled != nil:
		for _, result := range r.Settled {
			s.handleResult(result)
		}
	case r.Void != nil:
		s.handleVoid(r.Void)
	case r.Sought != nil:
		s.handleSought(r.Sought)
	case r.CaughtUp:
		s.caughtUp = append(s.caughtUp, len(s.received))
	case r.Report != nil:
		s.reports = append(s.reports, r.Report)
	case r.Ended != nil:
		if s.ended != nil {
			s.t.failf(fixEnded, "got a second ended message, want at most one")
		}
		s.ended = r.Ended
	case r.Handover != nil:
		s.handleHandover(r.Handover)
	case r.Ownership != nil:
		s.handleOwnership(r.Ownership)
	}
}

// handleDelivery checks a delivery's id, profile and credit, and queues it for the
// case.
func (s *Sub) handleDelivery(from *frame.Delivery) {
	d := &Delivery{Delivery: cloneDelivery(from), At: time.Now(), size: int64(frame.Weight(&from.Message))}
	d.Key = keyOf(d.Message.Payload)
	if want := uint64(len(s.received)) + 1; d.ID != want {
		s.t.failf(fixIDs, "delivery ids must be sequential from 1: got %d, want %d", d.ID, want)
	}
	if s.ended != nil {
		s.t.failf(fixEnded, "delivery %d arrived after the ended message, which must follow all deliveries", d.ID)
	}
	if int(d.Profile) < len(s.profiles) {
		d.Caps = s.profiles[d.Profile]
	} else {
		s.t.failf(fixProfile, "delivery %d has profile index %d, but the started message lists only %d profiles", d.ID, d.Profile, len(s.profiles))
	}
	if d.Caps.Counts == core.CountNative && d.Attempt == 0 {
		s.t.failf(fixAttempt, "delivery %d has attempt 0, but a native count must start at 1", d.ID)
	}
	switch w := s.largestWindow(); {
	case len(s.windows) == 0:
		s.t.failf(fixCredit, "delivery %d arrived before the host granted any credit", d.ID)
	case uint64(s.unsettled) >= w.Messages:
		s.t.failf(fixCredit, "delivery %d exceeded the window: it arrived while %d were unsettled and the window was %d messages", d.ID, s.unsettled, w.Messages)
	case uint64(s.unsettledBytes) >= w.Bytes:
		s.t.failf(fixCredit, "delivery %d exceeded the window: it arrived while %d bytes were unsettled and the window was %d bytes", d.ID, s.unsettledBytes, w.Bytes)
	}
	s.checkIdentity(d)
	s.checkNotHandedOver(d)
	s.checkPayload(d)
	s.unsettled++
	s.unsettledBytes += d.size
	s.received = append(s.received, d)
	s.queue = append(s.queue, d)
}

// largestWindow returns the largest window that the plugin may still be using.
func (s *Sub) largestWindow() frame.Credit {
	var w frame.Credit
	for _, c := range s.windows {
		w.Messages, w.Bytes = max(w.Messages, c.Messages), max(w.Bytes, c.Bytes)
	}
	return w
}

func cloneDelivery(d *frame.Delivery) frame.Delivery {
	c := *d
	c.Message = d.Message.Clone()
	c.Identity, c.Position, c.Carry = slices.Clone(d.Identity), slices.Clone(d.Position), slices.Clone(d.Carry)
	return c
}

// handleResult matches a result to its verdicts and checks that results keep verdict
// order.
func (s *Sub) handleResult(r frame.SettleResult) {
	if pending := len(s.verdicts) - s.firstPending; r.Count > uint64(pending) {
		s.t.failf(fixResults, "got a result for %d deliveries starting at %d, but only %d verdicts are pending", r.Count, r.First, pending)
		return
	}
	for id := r.First; id < r.First+max(r.Count, 1); id++ {
		at := slices.IndexFunc(s.verdicts[s.firstPending:], func(v *verdict) bool { return v.id == id && !v.resolved })
		if at < 0 {
			s.t.failf(fixResults, "got a result for delivery %d, which has no pending verdict", id)
			continue
		}
		for _, v := range s.verdicts[s.firstPending : s.firstPending+at] {
			if v.wantResult && !v.resolved {
				s.t.failf(fixResults, "the result for delivery %d arrived before the one for %d, whose verdict was sent earlier", id, v.id)
				break // report only the first violation; there may be thousands
			}
			v.resolved = true
		}
		v := s.verdicts[s.firstPending+at]
		v.resolved, v.result = true, r
		s.recordLateRemoval(v)
		if r.Status == frame.SettleDone && !v.wantResult && !v.voided {
			s.t.failf(fixResults, "got the result DONE for delivery %d, although its verdict did not set want_result", id)
		}
		for s.firstPending < len(s.verdicts) && s.verdicts[s.firstPending].resolved {
			s.firstPending++
		}
	}
}

// handleVoid marks the deliveries that v selects as void.
func (s *Sub) handleVoid(v *transportpb.Void) {
	s.voids = append(s.voids, v)
	selected := func(d *Delivery) bool {
		switch {
		case v.GetAll():
			return true
		case v.GetCount() > 0:
			return d.ID >= v.GetFirst() && d.ID-v.GetFirst() < v.GetCount()
		default:
			return d.Scope == v.GetScope()
		}
	}
	if n := v.GetCount(); n > 0 && (v.GetFirst() == 0 || v.GetFirst()+n-1 > uint64(len(s.received))) {
		s.t.failf(fixIDs, "a void names deliveries %d to %d, but the plugin sent only ids 1 to %d", v.GetFirst(), v.GetFirst()+n-1, len(s.received))
	}
	s.markVoid(selected, v.GetReturns())
}
