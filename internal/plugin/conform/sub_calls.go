// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Credit sets the window.
func (s *Sub) Credit(messages, bytes uint64) {
	c := frame.Credit{Messages: messages, Bytes: bytes}
	s.mu.Lock()
	s.windows = append(s.windows, c)
	s.mu.Unlock()
	s.sendRequest(&frame.SubscribeRequest{Credit: &c})
}

func (s *Sub) sendRequest(r *frame.SubscribeRequest) {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	if err := s.t.sendWithTimeout(s.cancel, func() error { return s.stream.Send(r) }); err != nil {
		s.t.failf(fixKeepReading, "could not send on the Subscribe stream: %v", err)
	}
}

// Take returns the next n deliveries. A timeout ends the case.
func (s *Sub) Take(n int) []*Delivery {
	if !s.waitFor(func() bool { return len(s.queue) >= n || s.streamDone }) || s.queueLen() < n {
		s.t.abortf(s.t.withCaseFix(fixIfManyMiss), "only %d of %d expected deliveries arrived within %v%s", s.queueLen(), n, s.t.Subject.Wait, s.stateSuffix())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ds := s.queue[:n:n]
	s.queue = s.queue[n:]
	return ds
}

// Next returns the next delivery.
func (s *Sub) Next() *Delivery { return s.Take(1)[0] }

func (s *Sub) queueLen() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queue)
}

// stateSuffix describes the stream's end and reported errors, to be appended to a
// failure message.
func (s *Sub) stateSuffix() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b strings.Builder
	if s.streamDone {
		fmt.Fprintf(&b, "; the stream has ended (%v)", s.err)
	}
	if s.ended != nil {
		fmt.Fprintf(&b, "; the plugin ended the subscription%s", faultSuffix(convert.ToFault(s.ended.GetFault())))
	}
	for _, r := range s.reports {
		fmt.Fprintf(&b, "; the plugin reported %q", r.GetFault().GetMessage())
	}
	return b.String()
}

// TakeKeys takes deliveries until every key has arrived. It returns the first delivery
// of each key, and all other deliveries in arrival order.
func (s *Sub) TakeKeys(keys []string) (first map[string]*Delivery, more []*Delivery) {
	first = map[string]*Delivery{}
	missing := map[string]bool{}
	for _, k := range keys {
		missing[k] = true
	}
	s.mustAwaitAll(keys, func(d *Delivery) {
		if missing[d.Key] {
			delete(missing, d.Key)
			first[d.Key] = d
		} else {
			more = append(more, d)
		}
	})
	return first, more
}

// abbreviate joins the first few names and counts the rest.
func abbreviate(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// TakeAfter waits until the delay passes or the stream ends, and then takes all queued
// deliveries.
func (s *Sub) TakeAfter(delay time.Duration) []*Delivery {
	ctx, cancel := context.WithTimeout(s.t.Ctx, delay)
	defer cancel()
	eventually(ctx, s.nextChange, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.streamDone
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	ds := s.queue
	s.queue = nil
	return ds
}

// Settle sends verdicts without waiting for their results.
func (s *Sub) Settle(runs ...frame.VerdictRun) []*verdict {
	var sent []*verdict
	s.sendMu.Lock() // keeps s.verdicts in the order sent
	defer s.sendMu.Unlock()
	s.mu.Lock()
	for _, r := range runs {
		for id := r.First; id < r.First+max(r.Count, 1); id++ {
			v := &verdict{id: id, kind: r.Kind, wantResult: r.WantResult}
			s.verdicts = append(s.verdicts, v)
			sent = append(sent, v)
			d := s.deliveryByID(id)
			if d == nil {
				continue
			}
			v.voided = d.void
			if r.Kind != core.VerdictExtend && !d.hasVerdict {
				d.hasVerdict = true
				if !d.void {
					s.unsettled--
					s.unsettledBytes -= d.size
				}
			}
		}
	}
	s.mu.Unlock()
	err := s.t.sendWithTimeout(s.cancel, func() error { return s.stream.Send(&frame.SubscribeRequest{Settle: runs}) })
	if err != nil {
		s.t.failf(fixKeepReading, "could not send verdicts: %v", err)
	}
	return sent
}

// SettleAndWait sends verdicts and returns the result of each.
func (s *Sub) SettleAndWait(runs ...frame.VerdictRun) []frame.SettleResult {
	for i := range runs {
		runs[i].WantResult = true
	}
	sent := s.Settle(runs...)
	answered := func() bool {
		for _, v := range sent {
			if !v.resolved {
				return false
			}
		}
		return true
	}
	if !s.waitFor(func() bool { return answered() || s.streamDone }) {
		s.t.Fatalf("the results of %d verdicts did not arrive within %v%s", len(sent), s.t.Subject.Wait, s.stateSuffix())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !answered() {
		s.t.abortf(fixStreamOpen, "the Subscribe stream ended before the results of %d verdicts arrived: %v", len(sent), s.err)
	}
	out := make([]frame.SettleResult, len(sent))
	for i, v := range sent {
		out[i] = v.result
	}
	return out
}

// SettleOne sends one verdict and returns its result.
func (s *Sub) SettleOne(run frame.VerdictRun) frame.SettleResult { return s.SettleAndWait(run)[0] }

// SettleStatus sends a verdict for d and returns the status of its result.
func (s *Sub) SettleStatus(d *Delivery, kind core.VerdictKind) frame.SettleStatus {
	return s.SettleOne(frame.VerdictRun{First: d.ID, Kind: kind}).Status
}

// MustSettle sends a verdict for d and fails the case unless the result is DONE.
func (s *Sub) MustSettle(d *Delivery, kind core.VerdictKind) {
	if r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: kind}); r.Status != frame.SettleDone {
		s.t.Errorf("%v of delivery %d returned %s instead of DONE: %v", kind, d.ID, statusName(r.Status), r.Fault)
	}
}

// statusName formats a result status as the protocol spells it.
func statusName(s frame.SettleStatus) string {
	return strings.TrimPrefix(transportpb.SettleStatus(s).String(), "SETTLE_STATUS_")
}

// Barrier makes a round trip to the plugin. Afterwards, all earlier deliveries and
// results have arrived, and the plugin is using the latest window.
func (s *Sub) Barrier() {
	s.mu.Lock()
	before := len(s.windows)
	s.mu.Unlock()
	if r := s.SettleOne(frame.VerdictRun{Kind: core.VerdictRelease}); r.Status != frame.SettleStale {
		s.t.failf(fixUnknownID, "RELEASE of delivery 0, which does not exist, returned %s instead of STALE", statusName(r.Status))
	}
	s.mu.Lock()
	if before > 0 {
		s.windows = s.windows[before-1:]
	}
	s.mu.Unlock()
}

// Stop sends the "stop" message and waits for the plugin's "ended" message.
func (s *Sub) Stop() { s.stop(&transportpb.SubscribeStop{}) }

func (s *Sub) stop(request *transportpb.SubscribeStop) {
	s.sendRequest(&frame.SubscribeRequest{Stop: request})
	if !s.waitFor(func() bool { return s.ended != nil || s.streamDone }) {
		s.t.abortf(fixEnded, "the plugin did not answer stop with an ended message within %v", s.t.Subject.Wait)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended == nil {
		s.t.abortf(fixEnded, "the plugin answered stop by closing the stream, want an ended message: %v", s.err)
	}
}

// HalfClose closes the sending side and waits for the plugin to end the stream.
func (s *Sub) HalfClose() {
	s.mu.Lock()
	s.halfClosed = true
	s.mu.Unlock()
	s.sendMu.Lock()
	err := s.stream.CloseSend()
	s.sendMu.Unlock()
	if err != nil {
		s.t.failf(fixStreamOpen, "could not half-close the Subscribe stream: %v", err)
	}
	if !s.waitFor(func() bool { return s.streamDone }) {
		s.t.abortf(fixHalfClose, "the Subscribe stream did not end within %v after the host's half-close", s.t.Subject.Wait)
	}
}

// End closes the subscription gracefully, with Stop and HalfClose.
func (s *Sub) End() {
	s.Stop()
	s.HalfClose()
}

// Cancel aborts the stream, as a host crash would.
func (s *Sub) Cancel() {
	s.mu.Lock()
	s.canceled = true
	s.mu.Unlock()
	s.cancel()
	s.wg.Wait()
}

// Finish acks each delivery, or releases it if its profile has no acks.
func (s *Sub) Finish(ds ...*Delivery) {
	runs := make([]frame.VerdictRun, 0, len(ds))
	for _, d := range ds {
		kind := core.VerdictAck
		if d.Caps.Ack == core.AckNone {
			kind = core.VerdictRelease
		}
		runs = append(runs, frame.VerdictRun{First: d.ID, Kind: kind})
	}
	if len(runs) > 0 {
		s.Settle(runs...)
	}
}

func (s *Sub) deliveries() []*Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.received)
}

func (s *Sub) takeQueued() []*Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	ds := s.queue
	s.queue = nil
	return ds
}

// deliveryByID returns nil if the plugin has sent no such delivery. The caller holds s.mu.
func (s *Sub) deliveryByID(id uint64) *Delivery {
	if id == 0 || id > uint64(len(s.received)) {
		return nil
	}
	return s.received[id-1]
}
