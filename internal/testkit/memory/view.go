// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Totals counts the messages of one or more queues by state.
type Totals struct {
	Published int // messages accepted from tests and plugins
	Queued, Outstanding, Acked, Rejected,
	DeadLettered, Sent, Lost int
	Deliveries int // the number of deliveries, including redeliveries
	Duplicates int // messages with the same payload and retry count header as an earlier one
}

// Settled returns the number of acked, rejected and dead-lettered messages.
func (t Totals) Settled() int { return t.Acked + t.Rejected + t.DeadLettered }

// Check returns an error if the counts by state do not add up to Published.
func (t Totals) Check() error {
	if sum := t.Queued + t.Outstanding + t.Settled() + t.Sent + t.Lost; sum != t.Published {
		return fmt.Errorf("memory broker totals do not match: %d published, %d accounted for: %v", t.Published, sum, t)
	}
	return nil
}

// String lists the nonzero counts.
func (t Totals) String() string {
	var b strings.Builder
	for _, n := range []struct {
		name string
		n    int
	}{
		{"published", t.Published}, {"queued", t.Queued}, {"outstanding", t.Outstanding}, {"acked", t.Acked},
		{"rejected", t.Rejected}, {"dead-lettered", t.DeadLettered}, {"sent", t.Sent}, {"lost", t.Lost},
		{"deliveries", t.Deliveries}, {"duplicates", t.Duplicates},
	} {
		if n.n != 0 {
			fmt.Fprintf(&b, "%s=%d ", n.name, n.n)
		}
	}
	return strings.TrimSpace(b.String())
}

// View gives read access to a locked broker. It is valid only during the callback that
// receives it.
type View struct{ b *Broker }

// Totals sums the counts of the named queues, or of all queues if none is named.
func (v View) Totals(queues ...string) Totals {
	if len(queues) == 0 {
		queues = v.b.queueNames
	}
	var a Totals
	for _, name := range queues {
		if q := v.b.queues[name]; q != nil {
			a.add(q.totals)
		}
	}
	return a
}

func (t *Totals) add(o Totals) {
	for s := Queued; s <= Lost; s++ {
		*t.counter(s) += *o.counter(s)
	}
	t.Published += o.Published
	t.Deliveries += o.Deliveries
	t.Duplicates += o.Duplicates
}

func (t *Totals) counter(s State) *int {
	return [...]*int{&t.Queued, &t.Outstanding, &t.Acked, &t.Rejected, &t.DeadLettered, &t.Sent, &t.Lost}[s]
}

// Published returns all messages published to a queue, in order.
func (v View) Published(queue string) []Message {
	var ms []Message
	for _, r := range v.b.records(queue) {
		ms = append(ms, r.msg)
	}
	return ms
}

// All returns every message of a queue with its state.
func (v View) All(queue string) []Settlement {
	var ss []Settlement
	for _, r := range v.b.records(queue) {
		ss = append(ss, Settlement{
			Message: r.msg, State: r.state, Deliveries: r.deliveries, Reason: r.reason,
			LostInTransit: r.lostInTransit, Released: r.released, Delayed: r.delayAlarm != nil,
		})
	}
	return ss
}

// Subscriptions returns the number of open subscriptions that read a queue.
func (v View) Subscriptions(queue string) int {
	n := 0
	for _, c := range v.b.consumers {
		if c.matches(queue) {
			n++
		}
	}
	return n
}

// HeldReceipts returns the number of receipts that HoldReceipts is withholding.
func (v View) HeldReceipts(queue string) int {
	if q := v.b.queues[queue]; q != nil && q.faults.heldReceipts != nil {
		return len(q.faults.heldReceipts.items)
	}
	return 0
}

func (b *Broker) records(queue string) []*record {
	if q := b.queues[queue]; q != nil {
		return q.records
	}
	return nil
}

func withView[T any](b *Broker, f func(v View) T) T {
	b.mu.Lock()
	defer b.mu.Unlock()
	return f(View{b})
}

// Totals locks the broker and sums the counts of the named queues, or of all queues if
// none is named.
func (b *Broker) Totals(queues ...string) Totals {
	return withView(b, func(v View) Totals { return v.Totals(queues...) })
}

// Published locks the broker and returns all messages published to a queue, in order.
func (b *Broker) Published(queue string) []Message {
	return withView(b, func(v View) []Message { return v.Published(queue) })
}

// All locks the broker and returns every message of a queue with its state.
func (b *Broker) All(queue string) []Settlement {
	return withView(b, func(v View) []Settlement { return v.All(queue) })
}

// Wait blocks until done returns true. It calls done immediately and after every
// change. The broker is locked during the call, so done must not call its methods. If
// ctx ends first, the error includes description and the broker's totals.
func (b *Broker) Wait(ctx context.Context, description string, done func(v View) bool) error {
	for {
		b.mu.Lock()
		ok, closed, changed := done(View{b}), b.closed, b.changed
		b.mu.Unlock()
		if ok {
			return nil
		}
		if closed {
			return fmt.Errorf("wait for %s: %w", description, errClosed)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w; %v", description, context.Cause(ctx), b.Totals())
		}
	}
}

// WaitPublished waits until n messages have been published to a queue.
func (b *Broker) WaitPublished(ctx context.Context, queue string, n int) error {
	return b.Wait(ctx, fmt.Sprintf("%d messages in %s", n, queue), func(v View) bool {
		return len(v.b.records(queue)) >= n
	})
}

// WaitSettled waits until n messages of a queue have been settled.
func (b *Broker) WaitSettled(ctx context.Context, queue string, n int) error {
	return b.Wait(ctx, fmt.Sprintf("%d settled in %s", n, queue), func(v View) bool {
		return v.Totals(queue).Settled() >= n
	})
}

// WaitDelivered waits until a queue has had n deliveries, including redeliveries.
func (b *Broker) WaitDelivered(ctx context.Context, queue string, n int) error {
	return b.Wait(ctx, fmt.Sprintf("%d deliveries of %s", n, queue), func(v View) bool {
		return v.Totals(queue).Deliveries >= n
	})
}

// Pending locks the broker and counts the undelivered and unsettled messages in queues
// that have ever had a subscription.
func (b *Broker) Pending() int { return withView(b, View.Pending) }

// Connected reports whether a generation of an endpoint's plugin is connected.
func (v View) Connected(endpoint string, generation uint64) bool {
	return slices.ContainsFunc(v.b.peers, func(p *peer) bool { return p.endpoint == endpoint && p.generation == generation })
}
