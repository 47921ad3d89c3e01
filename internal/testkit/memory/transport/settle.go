// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

// voidTimeout limits the wait in waitForVoids.
const voidTimeout = time.Second

// Settle sends verdicts to the broker.
func (s *subscription) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.link.panicIfRequested(memory.PanicSettle)
	results := make([]pluginapi.Result, len(vs))
	f := &wire.Frame{Kind: wire.Settle, Sub: s.id}
	var indexes []int
	s.mu.Lock()
	for i := range vs {
		v := &vs[i]
		results[i] = pluginapi.Result{Status: pluginapi.ResultStale}
		d, ok := v.Handle.(*delivery)
		if _, live := s.unsettled[d]; !ok || !live {
			continue
		}
		if v.Kind == core.VerdictRelease {
			delete(s.unsettled, d)
			results[i].Status = pluginapi.ResultDone
			continue
		}
		it := wire.Item{ID: d.id, Kind: uint8(v.Kind), Dur: v.Delay, Text: v.Reason}
		if v.Kind == core.VerdictExtend {
			it.Dur = v.Hold
		}
		f.Items = append(f.Items, it)
		indexes = append(indexes, i)
	}
	s.mu.Unlock()
	if len(indexes) == 0 {
		return results
	}
	reply, err := s.link.call(ctx, f)
	if err != nil || len(reply.Items) != len(indexes) {
		s.waitForVoids(ctx)
		return results
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for n, i := range indexes {
		results[i] = toResult(&reply.Items[n])
		if vs[i].Kind == core.VerdictExtend {
			continue
		}
		d := vs[i].Handle.(*delivery)
		delete(s.unsettled, d)
		if vs[i].Kind == core.VerdictAck && results[i].Status == pluginapi.ResultDone && s.hasCumulativeAcks() {
			s.forgetAckedBefore(d)
		}
	}
	return results
}

// forgetAckedBefore forgets the earlier deliveries that a cumulative ack of d covers.
// The caller holds s.mu.
func (s *subscription) forgetAckedBefore(d *delivery) {
	for o := range s.unsettled {
		if o.hostDelivery.Scope == d.hostDelivery.Scope && o.id < d.id {
			delete(s.unsettled, o)
		}
	}
}

// waitForVoids waits until Receive has reported the deliveries that a disconnect invalidated.
// The host then learns of them before it gets the results of the interrupted verdicts.
func (s *subscription) waitForVoids(ctx context.Context) {
	s.mu.Lock()
	reported := s.voidsReported
	s.mu.Unlock()
	if reported == nil {
		return
	}
	monitor.AwaitFor(ctx, reported, voidTimeout)
}

// Release forgets deliveries and reports them to the broker, which stops counting
// them as pending.
func (s *subscription) Release(handles []any) {
	f := &wire.Frame{Kind: wire.Released, Sub: s.id}
	s.mu.Lock()
	for _, h := range handles {
		if d, ok := h.(*delivery); ok {
			delete(s.unsettled, d)
			f.Items = append(f.Items, wire.Item{ID: d.id})
		}
	}
	s.mu.Unlock()
	if len(f.Items) > 0 {
		_ = s.link.send(f) // fails only after a disconnect, which voids the deliveries anyway
	}
}

func toResult(it *wire.Item) pluginapi.Result {
	r := pluginapi.Result{Fault: it.Fault}
	switch it.Kind {
	case wire.StatusDone:
		r.Status = pluginapi.ResultDone
	case wire.StatusStale:
		r.Status = pluginapi.ResultStale
	case wire.StatusUnsupported:
		r.Status = pluginapi.ResultUnsupported
	default:
		r.Status = pluginapi.ResultFailed
	}
	return r
}

type lateAckSubscription struct{ *subscription }

// AckLate acks voided deliveries by their message position.
func (s lateAckSubscription) AckLate(ctx context.Context, handles []any) []pluginapi.Result {
	results := make([]pluginapi.Result, len(handles))
	f := &wire.Frame{Kind: wire.Settle, Sub: s.id}
	for i, h := range handles {
		results[i].Status = pluginapi.ResultStale
		if d, ok := h.(*delivery); ok {
			f.Items = append(f.Items, wire.Item{ID: d.id, Kind: uint8(core.VerdictAck), Flag: true, Position: d.hostDelivery.Position})
		}
	}
	reply, err := s.link.call(ctx, f)
	if err != nil || len(reply.Items) != len(handles) {
		return results
	}
	for i := range results {
		results[i] = toResult(&reply.Items[i])
	}
	return results
}
