// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// answering is a quickStream that also returns a result for every verdict.
type answering struct {
	quickStream
	answers chan []frame.SettleResult
}

func (s *answering) Send(r *frame.SubscribeRequest) error {
	rs := make([]frame.SettleResult, 0, len(r.Settle))
	for _, run := range r.Settle {
		rs = append(rs, frame.SettleResult{First: run.First, Count: run.Count, Status: frame.SettleDone})
	}
	if len(rs) > 0 {
		s.answers <- rs
	}
	return nil
}

func (s *answering) Recv(r *frame.SubscribeResponse) error {
	select {
	case r.Settled = <-s.answers:
		return nil
	case r.Deliveries = <-s.frames:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// memoryFixture is a consumer for measuring the memory of delayed copies.
type memoryFixture struct {
	stream   *answering
	consumer *Consumer
	waiting  *copies.Scheduler
	sent     int
	empty    int64 // heap bytes before any copy was added
}

func newMemoryFixture(o Options) *memoryFixture {
	log := slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithCancel(context.Background())
	o.Clock = clock.New()
	f := &memoryFixture{
		stream: &answering{
			quickStream: quickStream{ctx: ctx, frames: make(chan *frame.Deliveries)},
			answers:     make(chan []frame.SettleResult, 1024),
		},
		waiting: copies.New(copies.Options{Logger: log, Clock: o.Clock, Messages: math.MaxInt, Bytes: math.MaxInt64}),
	}
	o.Endpoint, o.Subscription, o.Copies = "in", "jobs", f.waiting
	o.PublishWindows = func(string) *publish.Window { return nil }
	o.RetryTo = open("jobs", stored)
	f.consumer = NewConsumer(o)
	f.consumer.Attach(stream.Attachment{Stream: f.stream, Cancel: cancel, Profiles: []core.Capabilities{kindA}, Number: 1})
	f.consumer.Grant()
	f.empty = heapInUse()
	return f
}

// fill adds n copies with payloads of the given size and one header.
func (f *memoryFixture) fill(tb testing.TB, n, size int) {
	payload := make([]byte, size)
	for end := f.sent + n; f.sent < end; {
		n := max(min(end-f.sent, frame.MaxItems, 4<<20/max(size, 1)), 1)
		d := frame.DeliveriesOf(n)
		for i := range n {
			d.Items = append(d.Items, frame.Delivery{ID: uint64(f.sent + i + 1), Message: core.Message{
				Name: "jobs", Payload: payload, Headers: core.Headers{{Name: "x-tenant", Value: []byte("acme")}},
			}})
		}
		f.stream.frames <- d
		f.sent += n
		waittest.Until(tb, "the copies are scheduled", func() bool { return f.waiting.Len() == f.sent })
	}
}

// perCopy returns the real heap use of one copy, and the size that the scheduler counts for it.
func (f *memoryFixture) perCopy() (heap, counted float64) {
	n := float64(f.sent)
	counted = float64(f.waiting.Bytes()) / n
	return float64(heapInUse()-f.empty) / n, counted
}

func (f *memoryFixture) close(tb testing.TB) {
	if err := f.consumer.Close(context.Background()); err != nil {
		tb.Error(err)
	}
	f.waiting.Close(context.Background())
	f.consumer.o.Clock.Close()
}

// BenchmarkWaitingCopies measures the memory of a delayed copy with a 100-byte payload and one header:
//
//	go test -run xxx -bench WaitingCopies -benchtime 1000000x ./host/internal/consume/engine
func BenchmarkWaitingCopies(b *testing.B) {
	f := newMemoryFixture(Options{Config: dispatch.Config{Handle: func(context.Context, *settlement.Delivery) settlement.HandlerResult {
		return settlement.HandlerResult{Outcome: later(time.Hour)}
	}}})
	b.ResetTimer()
	f.fill(b, b.N, 100)
	b.StopTimer()
	heap, counted := f.perCopy()
	b.ReportMetric(heap, "heap-B/copy")
	b.ReportMetric(counted, "counted-B/copy")
	f.close(b)
}

// The scheduler's estimate of a delayed copy's memory is between one and two times its real heap use.
func TestDelayedCopyMemoryEstimate(t *testing.T) {
	if raceEnabled {
		t.Skip("it measures memory")
	}
	told := func(*settlement.Finished) {}
	keep := func(*settlement.HandlerResult, *fate.Plan) bool { return true }
	n := 0
	tests := map[string]struct {
		o      settlement.Options
		result settlement.HandlerResult
		sizes  []int
	}{
		"plain":       {result: settlement.HandlerResult{}, sizes: []int{0, 100, 1000, 4000, 5000, 100_000}},
		"with a hook": {o: settlement.Options{Finished: told}, result: settlement.HandlerResult{Err: context.Canceled, Stack: strings.Repeat("s", 2000)}, sizes: []int{100}},
		"kept":        {o: settlement.Options{Finished: told, Keep: keep}, sizes: []int{100, 1000, 100_000}},
		"own targets": {o: settlement.Options{Policy: fate.Policy{RetryTo: true}}, sizes: []int{100}},
	}
	for name, tt := range tests {
		for _, size := range tt.sizes {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				o := Options{Options: tt.o}
				o.Handle = func(context.Context, *settlement.Delivery) settlement.HandlerResult {
					result := tt.result
					result.Outcome = later(time.Hour)
					result.Stack = strings.Clone(result.Stack)
					return result
				}
				if o.Policy.RetryTo {
					o.RetryFunc = func(*settlement.Delivery) (fate.Route, error) {
						n++
						return open(fmt.Sprint("topic", n), stored), nil
					}
				}
				f := newMemoryFixture(o)
				f.fill(t, min(10_000, 32<<20/max(size, 1)), size)
				heap, counted := f.perCopy()
				t.Logf("heap %.0f, counted %.0f", heap, counted)
				if heap > counted {
					t.Errorf("a copy takes %.0f bytes and is counted as %.0f", heap, counted)
				}
				if counted > 2*heap {
					t.Errorf("a copy takes %.0f bytes only and is counted as %.0f", heap, counted)
				}
				f.close(t)
				checkQuotaFree(t, f.waiting)
			})
		}
	}
}
