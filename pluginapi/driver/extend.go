// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// extensionsPerLease is how often a buffered delivery is extended within one lease period. The host assumes
// that a delivery arrives with a full lease, and first extends it when half of that has passed.
const extensionsPerLease = 10

// extendBuffered extends the leases of deliveries that are waiting for room at the host, until ctx ends.
// Otherwise a pause would cost each message an attempt, possibly its last. If the source supports refunds
// (requeues that cost no attempt), it refunds them instead. That happens well before the host requeues
// the earlier messages of their keys.
func (r *reader) extendBuffered(ctx context.Context) {
	buf, s := r.buffer, &stream{reader: r}
	interval := max(buf.caps.MaxHold/extensionsPerLease, time.Millisecond)
	for backoff.Sleep(ctx, interval) {
		// Lock before reading the buffer, so that no extension is sent after the host's verdict for that delivery.
		buf.settling.Lock()
		switch {
		case buf.caps.Refunds:
			s.settle(ctx, buf.beginRefunds(interval))
			buf.endRefunds()
		case !r.hostSilent():
			s.settle(ctx, buf.extensions(buf.caps.MaxHold-interval)) // MaxHold is an exclusive limit
		}
		buf.settling.Unlock()
	}
}

// extensions returns an extend verdict for each buffered delivery.
func (buf *receiveBuffer) extensions(leaseTime time.Duration) []pluginapi.Verdict {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	verdicts := make([]pluginapi.Verdict, len(buf.next.Deliveries))
	for i, d := range buf.next.Deliveries {
		verdicts[i] = pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictExtend, Hold: leaseTime}
	}
	return verdicts
}

// beginRefunds empties the buffer if its oldest delivery is older than age, and returns a refund (a requeue
// that costs no attempt) for each delivery. Fetching stops until endRefunds, so that no message overtakes them.
func (buf *receiveBuffer) beginRefunds(age time.Duration) (verdicts []pluginapi.Verdict) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if len(buf.next.Deliveries) == 0 || time.Since(buf.filledAt) < age {
		return nil
	}
	for _, d := range buf.next.Deliveries {
		verdicts = append(verdicts, refund(d.Handle))
	}
	clear(buf.next.Deliveries)
	buf.next.Deliveries, buf.refunding = buf.memory, true
	return verdicts
}

func (buf *receiveBuffer) endRefunds() {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.refunding = false
	monitor.Signal(buf.toPoll)
}

func refund(handle any) pluginapi.Verdict {
	return pluginapi.Verdict{Handle: handle, Kind: core.VerdictRequeue, Refund: true}
}

// extendAll extends all active leases after an outage, because the host's next extensions could be too late.
func (r *reader) extendAll(ctx context.Context) {
	buf := r.buffer
	buf.settling.Lock()
	defer buf.settling.Unlock()
	hold := buf.caps.MaxHold - buf.caps.MaxHold/extensionsPerLease
	var verdicts []pluginapi.Verdict
	buf.mu.Lock()
	for _, e := range buf.ledger.leased() {
		if e.inWork() {
			verdicts = append(verdicts, pluginapi.Verdict{Handle: e, Kind: core.VerdictExtend, Hold: hold})
		}
	}
	buf.mu.Unlock()
	(&stream{reader: r}).settle(ctx, verdicts)
}

// warnOfExtension logs a failed extension, at most once per lease period. buf.settling is held.
func (buf *receiveBuffer) warnOfExtension(err error) {
	if time.Since(buf.extensionWarnedAt) >= buf.caps.MaxHold {
		buf.extensionWarnedAt = time.Now()
		buf.log.Warn("a lease was not extended, so its message may be redelivered", "error", err)
	}
}
