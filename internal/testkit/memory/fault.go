// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// SettleStatus is the broker's response to a verdict.
type SettleStatus uint8

// The settle statuses.
const (
	SettleDone   = SettleStatus(wire.StatusDone)
	SettleStale  = SettleStatus(wire.StatusStale)
	SettleFailed = SettleStatus(wire.StatusFailed)
)

// SettleFault overrides the broker's response to verdicts.
type SettleFault struct {
	Kind    core.VerdictKind   // verdicts to match; unspecified matches all
	Only    func(Message) bool // messages to match; nil matches all
	Times   int                // number of verdicts to affect; 0 means all
	Status  SettleStatus       // the response
	Applied bool               // apply the verdict anyway
	Fault   *core.Fault        // error for SettleFailed; defaults to a transient fault
}

// PublishStatus is the response to a publish that a fault is injected into.
type PublishStatus uint8

// The publish statuses.
const (
	PublishRefused = PublishStatus(wire.StatusRefused)
	PublishUnknown = PublishStatus(wire.StatusUnknown)
)

// PublishFault overrides the broker's response to publishes.
type PublishFault struct {
	Only    func(Message) bool // messages to match; nil matches all
	Times   int                // number of publishes to affect; 0 means all
	Status  PublishStatus      // the response
	Applied bool               // store the message anyway
	Fault   *core.Fault        // error to report; defaults to a transient fault
}

type faults struct {
	settles        []*SettleFault
	publishes      []*PublishFault
	heldReceipts   *heldReceipts
	dropsLeft      int // number of upcoming deliveries to drop
	duplicatesLeft int
	delays         []deliveryDelay
	reorderCount   int // number of messages to collect and then deliver in reverse
}

// FailSettles injects a fault into the next verdicts for a queue's messages. Multiple
// faults are used up in order. The returned function removes the fault.
func (b *Broker) FailSettles(queue string, f SettleFault) (cancel func()) {
	if f.Fault == nil && f.Status == SettleFailed {
		f.Fault = newFault(core.FaultUnavailable, true, "injected settle failure")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queue(queue)
	q.faults.settles = append(q.faults.settles, &f)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		q.faults.settles = without(q.faults.settles, &f)
	}
}

// FailPublishes injects a fault into the next publishes to a queue. Multiple faults are
// used up in order. The returned function removes the fault.
func (b *Broker) FailPublishes(queue string, f PublishFault) (cancel func()) {
	if f.Fault == nil {
		f.Fault = newFault(core.FaultUnavailable, true, "injected publish failure")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queue(queue)
	q.faults.publishes = append(q.faults.publishes, &f)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		q.faults.publishes = without(q.faults.publishes, &f)
	}
}

// Heal removes all delivery, settle and publish faults from a queue. It does not
// release held receipts.
func (b *Broker) Heal(queue string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queue(queue)
	q.faults = faults{heldReceipts: q.faults.heldReceipts}
	b.dispatch()
}

// takeSettleFault counts one use of the first fault that matches a verdict, and returns
// it or nil.
func (f *faults) takeSettleFault(kind core.VerdictKind, m Message) *SettleFault {
	for _, s := range f.settles {
		if s.Kind != core.VerdictUnspecified && s.Kind != kind || s.Only != nil && !s.Only(m) {
			continue
		}
		if s.Times > 0 {
			s.Times--
			if s.Times == 0 {
				f.settles = without(f.settles, s)
			}
		}
		return s
	}
	return nil
}

// takePublishFault counts one use of the first fault that matches a publish, and
// returns it or nil.
func (f *faults) takePublishFault(m Message) *PublishFault {
	for _, s := range f.publishes {
		if s.Only != nil && !s.Only(m) {
			continue
		}
		if s.Times > 0 {
			s.Times--
			if s.Times == 0 {
				f.publishes = without(f.publishes, s)
			}
		}
		return s
	}
	return nil
}

func without[T comparable](list []T, v T) []T {
	var rest []T
	for _, o := range list {
		if o != v {
			rest = append(rest, o)
		}
	}
	return rest
}

type heldReceipts struct {
	peers []*peer
	items []wire.Item
}

func (h *heldReceipts) add(p *peer, it wire.Item) {
	h.peers = append(h.peers, p)
	h.items = append(h.items, it)
}

// HoldReceipts withholds the receipts of messages published to a queue until release is
// called. The messages are still stored.
func (b *Broker) HoldReceipts(queue string) (release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queue(queue)
	h := &heldReceipts{}
	q.faults.heldReceipts = h
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if q.faults.heldReceipts == h {
			q.faults.heldReceipts = nil
		}
		for i, p := range h.peers {
			p.send(&wire.Frame{Kind: wire.Receipts, Items: h.items[i : i+1]})
		}
		h.peers, h.items = nil, nil
	}
}

// Pause stops deliveries of a queue until Resume.
func (b *Broker) Pause(queue string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).paused = true
}

// Resume restarts deliveries after Pause.
func (b *Broker) Resume(queue string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).paused = false
	b.dispatch()
}

// Void expires the leases of a queue's unacked deliveries now, as if their MaxHold had
// run out, and returns how many it expired. The messages are delivered again if
// redeliver is set, and lost otherwise. A non-nil filter selects the messages.
func (b *Broker) Void(queue string, redeliver bool, filter func(Message) bool) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	var rs []*record
	for _, r := range b.queue(queue).records {
		if r.state == Outstanding && (filter == nil || filter(r.msg)) {
			rs = append(rs, r)
		}
	}
	b.void(rs, redeliver, "injected void")
	b.dispatch()
	return len(rs)
}

// Report sends the queue's subscriptions an error that belongs to no delivery.
func (b *Broker) Report(queue string, f *core.Fault, position string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.consumers {
		if c.matches(queue) {
			c.peer.send(&wire.Frame{Kind: wire.Report, Sub: c.subID, Fault: f, Text: position})
		}
	}
}

// End ends the queue's subscriptions once they have read all messages. If cause is not
// nil, they end immediately with that error.
func (b *Broker) End(queue string, cause *core.Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cause == nil {
		b.queue(queue).endWhenDrained = true
		b.dispatch()
		return
	}
	for _, c := range b.consumers {
		if c.matches(queue) && !c.ended {
			c.ended = true
			c.peer.send(&wire.Frame{Kind: wire.End, Sub: c.subID, Fault: cause})
		}
	}
}

// CatchUp makes the queue's subscriptions report CaughtUp whenever they have read all
// messages. They stay open.
func (b *Broker) CatchUp(queue string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).reportsCaughtUp = true
	b.dispatch()
}
