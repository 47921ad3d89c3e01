// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// Verdict records a verdict that a plugin sent for a delivery.
type Verdict struct {
	Number  uint64 // a sequence number that increases across all queues
	Message Message
	Kind    core.VerdictKind
	Attempt uint32        // number of times the message has been delivered
	Delay   time.Duration // the delay of a requeue
	Reason  string        // the reason given for a reject
	Status  SettleStatus  // the broker's response
	At      time.Time
}

// KeepVerdicts makes the broker record all verdicts, including releases but not
// extensions. Call it before a plugin connects.
func (b *Broker) KeepVerdicts() { b.keepVerdicts = true }

// Verdicts returns the recorded verdicts of a subscription, in order. A cumulative ack
// appears once for each delivery that it covers.
func (v View) Verdicts(subscription string) []Verdict {
	var vs []Verdict
	for _, name := range v.b.queueNames {
		if name == subscription || v.b.matches(subscription, name) {
			vs = append(vs, v.b.queues[name].verdicts...)
		}
	}
	slices.SortFunc(vs, func(a, b Verdict) int { return cmp.Compare(a.Number, b.Number) })
	return vs
}

// Verdicts locks the broker and returns the recorded verdicts of a subscription, in
// order.
func (b *Broker) Verdicts(subscription string) []Verdict {
	return withView(b, func(v View) []Verdict { return v.Verdicts(subscription) })
}

// Pending counts the undelivered and unsettled messages in queues that have ever had a
// subscription. A delivery without acks counts until the host releases it.
func (v View) Pending() int {
	n := 0
	for _, name := range v.b.queueNames {
		if q := v.b.queues[name]; q != nil && v.b.wasSubscribed(name) {
			n += q.pending()
		}
	}
	for _, c := range v.b.consumers {
		n += len(c.unreleased)
	}
	return n
}

func (b *Broker) wasSubscribed(queue string) bool {
	if b.subscribed[queue] {
		return true
	}
	for name := range b.subscribed {
		if b.matches(name, queue) {
			return true
		}
	}
	return false
}

// LimitReached reports whether Limit, LimitRedeliveries or Halt has stopped the broker.
func (v View) LimitReached() bool { return v.b.limitReached }

// LoopingMessage returns the message that exceeded LimitRedeliveries, if any.
func (v View) LoopingMessage() (m Message, ok bool) {
	if v.b.loopingRecord == nil {
		return m, false
	}
	return v.b.loopingRecord.msg, true
}

func (b *Broker) checkRedeliveryLimit(r *record) {
	if b.redeliveryLimit == 0 {
		return
	}
	n := uint64(r.deliveries)
	if count, ok := r.msg.Header(countHeader); ok {
		copies, _ := strconv.ParseUint(count, 10, 32) // ignore a malformed count
		n = max(n, copies)
	}
	if n >= b.redeliveryLimit && !b.limitReached {
		b.limitReached, b.loopingRecord = true, r
	}
}

// Names returns the queue names in order of creation.
func (v View) Names() []string { return v.b.queueNames }

// CatchUpAll applies CatchUp to all current and future queues.
func (b *Broker) CatchUpAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.catchUpAll = true
	b.dispatch()
}

// SyncWithHost keeps a host from appearing idle while work remains. It has two effects:
//
//   - CatchUp and End wait until a queue has no undelivered or unsettled messages.
//   - If a published message is delivered immediately, its receipt waits until the host
//     has that delivery.
//
// The transports must use transport.ReportHandoffs.
func (b *Broker) SyncWithHost() { b.syncWithHost = true }

func (b *Broker) recordVerdict(r *record, kind core.VerdictKind, it *wire.Item, status SettleStatus) {
	if !b.keepVerdicts || kind == core.VerdictExtend {
		return
	}
	b.verdictCount++
	v := Verdict{Number: b.verdictCount, Message: r.msg, Kind: kind, Attempt: r.deliveries, Status: status, At: time.Now()}
	switch kind {
	case core.VerdictRequeue:
		v.Delay = it.Dur
	case core.VerdictReject:
		v.Reason = it.Text
	}
	r.queue.verdicts = append(r.queue.verdicts, v)
	b.notify()
}

func (b *Broker) handleReleased(p *peer, f *wire.Frame) {
	c := b.consumer(p, f.Sub)
	if c == nil {
		return
	}
	for i := range f.Items {
		r := c.unsettled[f.Items[i].ID]
		if r == nil {
			r = c.unreleased[f.Items[i].ID]
			if r == nil {
				continue
			}
			delete(c.unreleased, f.Items[i].ID)
		}
		r.released = true
		b.recordVerdict(r, core.VerdictRelease, &f.Items[i], SettleDone)
	}
}
