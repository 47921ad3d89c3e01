// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"bytes"
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Settle applies acks and requeues without waiting for the broker.
func (in *Intake) Settle(_ context.Context, verdicts []pluginapi.Verdict) []pluginapi.Result {
	results := make([]pluginapi.Result, len(verdicts))
	in.mu.Lock()
	defer in.unlock()
	for i, v := range verdicts {
		status := pluginapi.ResultDone
		switch d, ok := v.Handle.(*delivery); {
		case !ok || d.entry == nil || v.Kind != core.VerdictAck && v.Kind != core.VerdictRequeue:
			status = pluginapi.ResultUnsupported
		case v.Kind == core.VerdictAck:
			status = in.ack(d)
		case d.outstanding():
			in.retry(d)
		case d.rewound: // a rewind has already queued the message again
			in.voids = slices.DeleteFunc(in.voids, func(void *delivery) bool { return void == d })
		default:
			status = pluginapi.ResultStale
		}
		results[i].Status = status
	}
	return results
}

// AckLate acks void deliveries. That works because the broker takes acks by message id.
func (in *Intake) AckLate(ctx context.Context, handles []any) []pluginapi.Result {
	verdicts := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		verdicts[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictAck}
	}
	return in.Settle(ctx, verdicts)
}

func (in *Intake) ack(d *delivery) pluginapi.ResultStatus {
	e, l := d.entry, d.entry.lane
	if d.acked || l.removed || e.epoch != l.epoch {
		return pluginapi.ResultStale
	}
	if !d.outstanding() {
		e = l.entry(d.id) // look the entry up again, because d's original entry may have been forgotten
		l.expectDuplicates()
	}
	s := e.slot(d.id)
	d.acked, s.acked = true, true
	if s.id == nil {
		s.id = d.id
	}
	l.scheduleAck(e)
	// If the host already holds a redelivery of this message, leave that delivery for the host to settle.
	if c := s.current; c != nil && (c == d || !c.outstanding()) {
		in.setState(c, finished)
	}
	l.order.advance()
	return pluginapi.ResultDone
}

// retry ends d and arranges for its message to be redelivered.
func (in *Intake) retry(d *delivery) {
	switch {
	case d.slot().acked:
		in.setState(d, finished)
	case in.config.Profile.Rewinds:
		in.rewind(d)
	default:
		d.entry.retried = true
		in.setState(d, finished)
		d.entry.scheduleNack(d.id)
	}
}

// rewind queues d again, with the partition's later deliveries. On exclusive and
// failover subscriptions, a nack can make the broker reorder messages or stall.
func (in *Intake) rewind(d *delivery) {
	again := []*delivery{d}
	for e := in.inFlight.Front(); e != nil; e = e.Next() {
		if later, _ := e.Value.(*delivery); later.entry.lane == d.entry.lane && later.arrival > d.arrival && later.state == delivered {
			later.rewound = true
			again = append(again, later)
		}
	}
	in.voids = append(in.voids, again[1:]...)
	for _, old := range again {
		if !old.slot().acked {
			in.enqueue(&delivery{entry: old.entry, id: old.id, content: old.content, size: old.size, arrival: old.arrival})
		}
		in.setState(old, finished)
	}
	in.unsorted = true
}

// Release leaves deliveries unacked until the ack timeout or a disconnect.
func (in *Intake) Release(handles []any) {
	in.mu.Lock()
	defer in.unlock()
	for _, h := range handles {
		switch d, ok := h.(*delivery); {
		case !ok || !d.outstanding():
		case in.config.Profile.MaxHold > 0 && d.state == delivered:
			in.setState(d, released)
		default:
			in.setState(d, finished)
		}
	}
}

// Hold suspends the ack timeout of deliveries that wait for a delayed retry.
func (in *Intake) Hold(handles []any) {
	in.mu.Lock()
	defer in.unlock()
	for _, h := range handles {
		if d, ok := h.(*delivery); ok && d.state == delivered {
			in.setState(d, held)
			d.content.Message.Payload = bytes.Clone(d.content.Message.Payload) // lets the rest of the batch's buffer be freed
		}
	}
}

// RetryAll retries every outstanding delivery, without reporting voids. A seek voids
// all deliveries, even those of partitions that did not move.
func (in *Intake) RetryAll() {
	in.mu.Lock()
	defer in.unlock()
	for l := range in.lanes {
		l.each(func(d *delivery) {
			if d.outstanding() {
				in.retry(d)
			}
		})
	}
	in.voids = nil
}
