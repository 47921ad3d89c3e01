// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"context"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Settle acks deliveries. An ack made while disconnected counts as done, and is
// sent when the broker redelivers the packet. A QoS 1 message is delivered again
// instead if an earlier one was.
func (rc *Receiver) Settle(_ context.Context, verdicts []pluginapi.Verdict) []pluginapi.Result {
	rc.in.mu.Lock()
	defer rc.in.unlock()
	rc.results = rc.results[:0]
	for i := range verdicts {
		rc.results = append(rc.results, pluginapi.Result{Status: rc.apply(&verdicts[i])})
	}
	return rc.results
}

func (rc *Receiver) apply(v *pluginapi.Verdict) pluginapi.ResultStatus {
	h, ok := v.Handle.(*handle)
	switch {
	case !ok || v.Kind != core.VerdictAck:
		return pluginapi.ResultUnsupported
	case h.receiver != rc:
		return pluginapi.ResultStale
	case h.fate == fateHanded:
		rc.in.settle(h)
		return pluginapi.ResultDone
	case h.fate == fateGone:
		// Report success. After ResultStale, the host would expect a redelivery and skip the retry copy.
		return pluginapi.ResultDone
	default:
		return pluginapi.ResultStale
	}
}

// Release gives up deliveries without acking them.
func (rc *Receiver) Release(handles []any) {
	rc.in.mu.Lock()
	defer rc.in.unlock()
	for _, x := range handles {
		if h, ok := x.(*handle); ok && h.receiver == rc && h.fate == fateHanded {
			h.release()
		}
	}
}

// settle marks one delivery as acked. It acks the packet once all its deliveries are acked.
func (in *Intake) settle(h *handle) {
	e := h.entry
	h.detach(fateOver)
	if len(e.handles) == 0 && !e.released {
		in.ack(e)
	}
}

// ack sends e's ack as soon as it can. By default it ignores the ack order that section 4.6
// requires, so that one slow message does not block the others.
func (in *Intake) ack(e *entry) {
	e.state = stateSettled
	// On a new link the identifier may belong to another message, so wait until the
	// broker has sent this one again.
	if in.live == nil || e.link != in.number || e.follows {
		return
	}
	if !in.c.OrderedAcks {
		in.sendAck(e)
		return
	}
	for len(in.order) > 0 {
		oldest := in.order[0]
		current := in.ids[oldest.id] == oldest // false if the entry was voided, or an older one has its identifier
		if oldest.follows || current && oldest.state == stateUnsettled {
			return
		}
		in.order = in.order[1:] // remove the entry first, because sendAck may re-enter this method
		if current && oldest.state == stateSettled {
			in.sendAck(oldest)
		}
	}
}

// sendAck sends PUBACK or PUBREC. If the link has ended, e waits for its redelivery.
func (in *Intake) sendAck(e *entry) {
	if e.qos == 2 {
		e.state = stateReceived
		in.send(packet.Ack{Type: packets.PUBREC, ID: e.id})
	} else if in.send(packet.Ack{Type: packets.PUBACK, ID: e.id}) {
		in.flight--
		in.complete(e)
	}
}

func (in *Intake) send(a packet.Ack) bool {
	in.unflushed = true
	return in.live.Ack(a)
}
