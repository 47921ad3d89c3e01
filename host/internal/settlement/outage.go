// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// A delivery waits out an outage unacked if its source allows that. This file decides when it must
// leave the source instead, and moves it at no cost in attempts.

const (
	// outageCheck is how often a delivery that may have to leave its source looks for an outage.
	outageCheck = time.Second
	// overflowPatience is how long an outage may stop the intake of a source that drops its overflow.
	overflowPatience = time.Second
	// spareDeliveries is how many deliveries before a broker's limit a message is renewed. A timeout
	// can cost it one more while it is in the prefetch.
	spareDeliveries = 2
)

// MayOutwait reports whether the delivery can wait for as long as an outage lasts. It cannot if
// that would make the source drop new messages.
func (s *Settlement) MayOutwait() bool { return !s.e.o.DropsOverflow || s.e.o.Local != nil }

// MustLeaveSource reports whether a delivery that an outage has snoozed must be passed to Settle
// instead.
func (s *Settlement) MustLeaveSource() bool {
	return s.leavesSource() && (s.e.o.DropsOverflow || time.Since(s.item.Received) >= s.patience())
}

// leavesSource reports whether the delivery has somewhere to go if it cannot wait unacked.
func (s *Settlement) leavesSource() bool {
	return s.patience() > 0 || s.fromPlugin() && s.e.o.Local != nil && !s.item.Returns()
}

// patience returns how long an outage may last before the delivery leaves its source, or 0 if it
// stays.
func (s *Settlement) patience() time.Duration {
	o, c := &s.e.o, s.item.Caps
	switch {
	case !s.fromPlugin(), s.run.effects.has(renewed), s.item.Void() == core.VoidReturns, o.Local == nil && !s.nearDeliveryLimit():
		return 0
	case o.DropsOverflow:
		return overflowPatience
	case c.MaxHold > 0 && !stream.Extends(c):
		// The messages in the plugin's prefetch age too, so most of the ack timeout is left to them.
		return min(o.PublishTimeout, c.MaxHold/4)
	}
	return 0
}

// endOutlastedWaits makes all deliveries whose patience has run out leave their source, in the order
// of their arrival. The lock is held.
func (e *Executor) endOutlastedWaits() {
	var outlasted []*Settlement
	for _, s := range e.active {
		if d := s.wait.sends; d != nil && d.queued.Load() && d.outlasts(s.patience()) {
			outlasted = append(outlasted, s)
		}
	}
	slices.SortFunc(outlasted, func(a, b *Settlement) int { return cmp.Compare(a.run.id, b.run.id) })
	for _, s := range outlasted {
		e.Lock.After(s.wait.sends.timeOut)
		s.endWait()
	}
}

// nearDeliveryLimit reports whether a few more ack timeouts would make the source discard the
// message, which a new copy at its own address would prevent.
func (s *Settlement) nearDeliveryLimit() bool {
	c := &s.decision.Source
	return c.MaxDeliveries > 0 && c.Address != "" && !c.FansOut && c.MaxHold > 0 && !stream.Extends(c) &&
		uint64(s.deliveries)+spareDeliveries >= uint64(c.MaxDeliveries)
}

// leaveSource moves the delivery to the journal, or else renews it. unsent are the publishes that
// are left if the handler has succeeded. Its result is that of Settle.
//
// Storing the publishes as a local retry keeps key order and crash safety without a second store. A
// replica of an older release that claims the entry just runs the handler again.
func (s *Settlement) leaveSource(unsent []Publish) (reusable bool) {
	if s.e.o.Local == nil {
		s.renew()
		return false
	}
	return s.divert(&stream.Past{Attempts: max(s.Delivery.Number, 1) - 1, Span: s.Delivery.Span(), Publishes: encodePublishes(unsent)})
}

// renew publishes the message to the subscription's own address and then acks it, which starts
// the broker's count of deliveries again.
func (s *Settlement) renew() {
	r := &s.run
	if r.result.Failed != nil { // the handler runs again, so it must learn that this run is void
		r.result.Failed(&s.Delivery, errRenewed)
	}
	r.effects |= renewed
	r.result = HandlerResult{Outcome: plainAck, Publishes: []Publish{{
		To:      core.Destination{Endpoint: s.e.Sender.Endpoint, Name: s.decision.Source.Address},
		Message: s.Delivery.Message, Purpose: uint8(transportpb.Purpose_PURPOSE_RETRY), WithCarry: true, Fixed: true,
	}}}
	sendAll(s)
}

// renewCopy is like renew, for a copy or dead letter that cannot be published. It sends that to the
// subscription's own address instead.
func (s *Settlement) renewCopy() {
	r := &s.run
	r.step.To = core.TargetRetry
	r.copy.Endpoint, r.copy.Out.Message.Name = s.e.Sender.Endpoint, s.decision.Source.Address
	r.copy.Out.Purpose, r.copy.Out.DedupID = uint8(transportpb.Purpose_PURPOSE_RETRY), ""
}

var errRenewed = errors.New("an outage has outlasted the broker's delivery limit, so the message goes back to its queue")
