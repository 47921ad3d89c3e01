// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"log/slog"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// quickStream is a subscription stream without a plugin. It reads frames from a channel and counts verdicts.
type quickStream struct {
	ctx    context.Context
	frames chan *frame.Deliveries
	acked  chan uint64
}

func (s *quickStream) Send(r *frame.SubscribeRequest) error {
	var n uint64
	for _, run := range r.Settle {
		if run.First != 0 { // ID 0 is a barrier request, not a real delivery
			n += run.Count
		}
	}
	if n > 0 {
		s.acked <- n
	}
	return nil
}

func (s *quickStream) CloseSend() error { return nil }

func (s *quickStream) Recv(r *frame.SubscribeResponse) error {
	select {
	case r.Deliveries = <-s.frames:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// quickFixture drives a consumer without a plugin.
type quickFixture struct {
	s        *quickStream
	consumer *Consumer
	waiting  *copies.Scheduler
	next     uint64
	items    []frame.Delivery
}

func newQuickFixture(tb testing.TB, caps core.Capabilities, size int, change ...func(*Options)) *quickFixture {
	timers := clock.New()
	log := slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithCancel(context.Background())
	q := &quickFixture{
		s:       &quickStream{ctx: ctx, frames: make(chan *frame.Deliveries, 8), acked: make(chan uint64, 1024)},
		waiting: copies.New(copies.Options{Logger: log, Clock: timers}),
	}
	o := Options{Endpoint: "in", Subscription: "jobs", Clock: timers}
	o.Copies = q.waiting
	o.Handle = func(context.Context, *settlement.Delivery) settlement.HandlerResult {
		return settlement.HandlerResult{Outcome: acked}
	}
	for _, f := range change {
		f(&o)
	}
	q.consumer = NewConsumer(o)
	q.consumer.Attach(stream.Attachment{Stream: q.s, Cancel: cancel, Profiles: []core.Capabilities{caps}, Number: 1})
	q.consumer.Grant()
	payload := make([]byte, size)
	headers := core.Headers{
		{Name: "content-type", Value: []byte("application/json")},
		{Name: "x-tenant", Value: []byte("acme")},
		{Name: "traceparent", Value: make([]byte, 55)},
	}
	for range frame.MaxItems {
		item := frame.Delivery{
			Message:  core.Message{Name: "orders", Headers: headers, Payload: payload},
			Identity: []byte("12345678"),
		}
		item.Attempt = nativeAttempt([]core.Capabilities{caps}, &item)
		q.items = append(q.items, item)
	}
	tb.Cleanup(func() {
		if err := q.consumer.Close(context.Background()); err != nil {
			tb.Error(err)
		}
		timers.Close()
	})
	return q
}

// roundTrip delivers a frame of n messages and waits until the host has settled them.
func (q *quickFixture) roundTrip(n int) {
	d := frame.DeliveriesOf(n)
	for i := range n {
		q.next++
		item := q.items[i]
		item.ID = q.next
		d.Items = append(d.Items, item)
	}
	q.s.frames <- d
	for left := uint64(n); left > 0; {
		left -= <-q.s.acked
	}
}

// Receiving and settling a message allocates nothing, whether or not the source has acks. The small
// tolerance covers the frame itself and goroutine wake-ups.
func TestAckDoesNotAllocate(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	for name, caps := range map[string]core.Capabilities{"acks": kindA, "counts": kindC, "no acks": kindU} {
		t.Run(name, func(t *testing.T) {
			const n = 64
			q := newQuickFixture(t, caps, 512)
			q.roundTrip(n)
			got := testing.AllocsPerRun(500, func() { q.roundTrip(n) }) / n
			if got > 0.02 {
				t.Errorf("%.3f allocations per delivery, want none", got)
			}
		})
	}
}

func BenchmarkAck(b *testing.B) {
	for name, n := range map[string]int{"frame=1": 1, "frame=64": 64, "frame=256": 256} {
		b.Run(name, func(b *testing.B) {
			q := newQuickFixture(b, kindA, 512)
			b.ReportAllocs()
			for b.Loop() {
				q.roundTrip(n)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/delivery")
		})
	}
}

// quickPublish is a publish stream that confirms every message at once.
type quickPublish struct {
	ctx      context.Context
	receipts chan []frame.Receipt
}

func (s *quickPublish) Send(p *frame.Publishes) error {
	rs := make([]frame.Receipt, len(p.Items))
	for i := range p.Items {
		rs[i] = frame.Receipt{ID: p.Items[i].ID, Status: frame.ReceiptConfirmed}
	}
	p.Release()
	s.receipts <- rs
	return nil
}

func (s *quickPublish) CloseSend() error { return nil }

func (s *quickPublish) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	select {
	case more := <-s.receipts:
		return append(rs, more...), nil
	case <-s.ctx.Done():
		return rs, s.ctx.Err()
	}
}

func BenchmarkSend(b *testing.B) {
	ctx, cancel := context.WithCancel(context.Background())
	box := publish.New(publish.Options{Endpoint: "in"})
	box.Attach(&quickPublish{ctx: ctx, receipts: make(chan []frame.Receipt, 64)}, 1, cancel)
	b.Cleanup(box.Close)
	q := newQuickFixture(b, kindA, 512, func(o *Options) {
		o.PublishWindows = func(string) *publish.Window { return box }
		o.Handle = func(_ context.Context, d *settlement.Delivery) settlement.HandlerResult {
			return settlement.HandlerResult{
				Outcome:   core.Outcome{Kind: core.OutcomeAck},
				Publishes: []settlement.Publish{{To: core.Destination{Endpoint: "in", Name: "next"}, Message: d.Message}},
			}
		}
	})
	b.ReportAllocs()
	for b.Loop() {
		q.roundTrip(64)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*64), "ns/delivery")
}
