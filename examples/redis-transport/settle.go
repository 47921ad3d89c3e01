// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// maxSettle limits the verdicts per call, because a script blocks the server.
const maxSettle = 512

// Settle applies verdicts in order.
func (s *subscription) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	results := make([]pluginapi.Result, 0, len(vs))
	for part := range slices.Chunk(vs, maxSettle) {
		results = append(results, s.settle(ctx, part)...)
	}
	return results
}

// settle applies one batch of verdicts.
func (s *subscription) settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	results := make([]pluginapi.Result, len(vs))
	steps := make([]any, 0, 3*len(vs))
	for _, v := range vs {
		x := v.Handle.(*lease)
		steps = append(steps, x.id, x.count, s.step(v))
	}
	asked := time.Now()
	there, err := s.runSettle(ctx, steps)
	if err == nil && len(there) != len(vs) {
		err = errAnswer
	}
	for i := range vs {
		switch {
		case err != nil:
			results[i] = pluginapi.Result{Status: pluginapi.ResultFailed, Fault: s.conn.fault(err)}
		case there[i] == 0:
			results[i] = pluginapi.Result{Status: pluginapi.ResultStale}
		default:
			results[i] = pluginapi.Result{Status: pluginapi.ResultDone}
		}
		s.settled(vs[i], results[i].Status, asked)
	}
	s.wake()
	return results
}

// step translates a verdict for settle.lua: an ack, or a new idle time. An entry is
// due when its idle time reaches hold.
func (s *subscription) step(v pluginapi.Verdict) any {
	left := v.Delay // until it is due
	switch v.Kind {
	case core.VerdictAck:
		return "ack"
	case core.VerdictExtend:
		left = v.Hold
	}
	return (s.hold - left).Milliseconds()
}

// settled updates the leases to match the server. After a failed verdict, the entry
// stays pending until its hold expires.
func (s *subscription) settled(v pluginapi.Verdict, status pluginapi.ResultStatus, asked time.Time) {
	x := v.Handle.(*lease)
	switch {
	case status == pluginapi.ResultStale:
		s.leases.end(x, false)
	case status != pluginapi.ResultDone:
	case v.Kind == core.VerdictAck:
		s.leases.end(x, true)
	case v.Kind == core.VerdictExtend:
		s.leases.move(x, asked.Add(v.Hold), true)
	case v.Kind == core.VerdictRequeue:
		s.leases.move(x, time.Now().Add(v.Delay+time.Millisecond), false) // the server counts whole milliseconds
	}
}

// AckLate acks voided deliveries. XACK works by id, whichever consumer holds the
// entry.
func (s *subscription) AckLate(ctx context.Context, handles []any) []pluginapi.Result {
	vs := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		vs[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictAck}
	}
	return s.Settle(ctx, vs)
}
