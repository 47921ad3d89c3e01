// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// settle applies the verdicts in f in order and replies with their results.
func (b *Broker) settle(p *peer, f *wire.Frame) {
	results := &wire.Frame{Kind: wire.Results, Req: f.Req, Sub: f.Sub, Items: make([]wire.Item, len(f.Items))}
	c := b.consumer(p, f.Sub)
	for i := range f.Items {
		it := &f.Items[i]
		status, fault := wire.StatusStale, (*core.Fault)(nil)
		if c != nil {
			status, fault = b.handleVerdict(c, it)
		}
		results.Items[i] = wire.Item{ID: it.ID, Kind: status, Fault: fault}
	}
	p.send(results)
}

// handleVerdict applies one verdict, or the fault that a test injected for it.
func (b *Broker) handleVerdict(c *consumer, it *wire.Item) (uint8, *core.Fault) {
	if it.Flag {
		return b.ackLate(c, it), nil
	}
	r := c.unsettled[it.ID]
	if r == nil {
		return wire.StatusStale, nil
	}
	kind := core.VerdictKind(it.Kind)
	if injected := r.queue.faults.takeSettleFault(kind, r.msg); injected != nil {
		if injected.Applied {
			b.applyVerdict(c, r, kind, it)
		}
		r.released = r.released || r.state == Outstanding && kind != core.VerdictExtend
		b.recordVerdict(r, kind, it, injected.Status)
		return uint8(injected.Status), injected.Fault
	}
	if kind == core.VerdictAck && c.profiles[r.profile].Ack == core.AckCumulative {
		return b.ackUpTo(c, r, it), nil
	}
	status := b.applyVerdict(c, r, kind, it)
	b.recordVerdict(r, kind, it, SettleStatus(status))
	return status, nil
}

// ackLate acks a voided delivery whose message is queued and has not been redelivered.
func (b *Broker) ackLate(c *consumer, it *wire.Item) uint8 {
	if len(it.Position) != 8 {
		return wire.StatusStale
	}
	for _, q := range b.queuesOf(c) {
		for _, r := range q.records {
			if r.msg.ID == positionID(it.Position) && r.state == Queued && r.deliveryID == it.ID {
				b.finish(r, Acked, "late")
				return wire.StatusDone
			}
		}
	}
	return wire.StatusStale
}

func (b *Broker) applyVerdict(c *consumer, r *record, kind core.VerdictKind, it *wire.Item) uint8 {
	profile := c.profiles[r.profile]
	switch kind {
	case core.VerdictAck:
		b.finish(r, Acked, "")
	case core.VerdictRequeue:
		delaySupported := profile.Requeue == core.RequeueDelayed && (profile.MaxDelay == 0 || it.Dur < profile.MaxDelay)
		if profile.Requeue == core.RequeueNone || it.Dur > 0 && !delaySupported {
			return wire.StatusUnsupported
		}
		b.requeue(r, profile.Order, it.Dur)
	case core.VerdictReject:
		switch profile.Reject {
		case core.RejectDrops:
			b.finish(r, Rejected, it.Text)
		case core.RejectDeadLetters:
			b.finish(r, DeadLettered, it.Text)
			m := r.msg
			m.Publisher = "broker"
			b.appendMessage(b.queue(r.msg.Queue+DeadSuffix), m)
		default:
			return wire.StatusUnsupported
		}
	case core.VerdictExtend:
		if !profile.Extend || it.Dur >= profile.MaxHold {
			return wire.StatusUnsupported
		}
		b.setAckDeadline(r, profile, it.Dur)
	default:
		return wire.StatusUnsupported
	}
	return wire.StatusDone
}

// ackUpTo acks a delivery and all earlier ones in its scope.
func (b *Broker) ackUpTo(c *consumer, last *record, it *wire.Item) uint8 {
	for _, r := range c.outstanding() {
		if r.msg.Scope == last.msg.Scope && r.deliveryID <= last.deliveryID {
			b.finish(r, Acked, "")
			b.recordVerdict(r, core.VerdictAck, it, SettleDone)
		}
	}
	return wire.StatusDone
}
