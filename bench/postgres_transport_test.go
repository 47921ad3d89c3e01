// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkHeldSnapshot measures how much the postgres transport slows down while another
// session holds a snapshot, as a backup does, so that vacuum can remove nothing.
//
// One service publishes the messages of package workload and consumes them with a handler that
// does no work. It measures two rates on a new database, takes the snapshot, passes 1,000,000
// messages and measures again. The flow rate is that of publishing and consuming at the same time.
// The drain rate is that of consuming a backlog, so the cost of publishing cannot hide a slowdown.
// Each ratio is the rate with the snapshot, divided by the rate without it.
func BenchmarkHeldSnapshot(b *testing.B) {
	pg := newPGServer(b)
	measure := func(rules ...host.Rule) variant {
		return variant{"default", func(s *sample) {
			url, measured := pg.reset(s), s.n/10
			l := s.startLoop(url, rules...)
			l.flow(measured / 2) // warm-up
			flow, drain := l.flow(measured), l.drain(measured)
			s.holdSnapshot(url)
			l.flow(s.n)
			heldFlow, heldDrain := l.flow(measured), l.drain(measured)
			s.ReportMetric(flow, "flow-msg/s")
			s.ReportMetric(drain, "drain-msg/s")
			s.ReportMetric(heldFlow/flow, "flow-ratio")
			s.ReportMetric(heldDrain/drain, "drain-ratio")
		}}
	}
	compareOnce(b, "unordered", 1_000_000, measure())
	compareOnce(b, "keep-order", 1_000_000, measure(host.ByKey(), host.KeepOrder()))
}

// A loop is a service that consumes what it publishes.
type loop struct {
	*service
	publisher *host.Publisher[[]byte]
	published int
	handled   atomic.Int64
	gate      sync.RWMutex // the benchmark locks it to pause the handlers
}

func (s *sample) startLoop(url string, rules ...host.Rule) *loop {
	journal := host.WithJournal(s.pgJournal(postgres.Pool(s, url)))
	l := &loop{service: s.service(s.plugin("postgres"), map[string]any{"url": url}, journal)}
	l.publisher = host.To[[]byte](l.host, l.endpoint.To("orders"))
	sub := l.endpoint.Subscription("orders", host.Options(map[string]any{"group": "orders"}))
	host.Handle(sub, func(context.Context, *host.Message[[]byte]) error {
		l.gate.RLock()
		defer l.gate.RUnlock()
		l.handled.Add(1)
		return nil
	}, append(rules, host.Workers(workload.Workers))...)
	l.start()
	return l
}

// flow publishes and consumes n messages concurrently, with a small backlog, and returns the rate.
func (l *loop) flow(n int) float64 {
	const maxBacklog = 5000
	start := time.Now()
	l.publishOrders(n, maxBacklog)
	return l.rateSince(start, n)
}

// drain returns the rate at which a backlog of n messages is handled.
func (l *loop) drain(n int) float64 {
	func() {
		l.gate.Lock()
		defer l.gate.Unlock()
		l.publishOrders(n, n)
	}()
	return l.rateSince(time.Now(), n)
}

func (l *loop) publishOrders(n, maxBacklog int) {
	hasRoom := func() bool { return l.published-int(l.handled.Load()) < maxBacklog }
	l.check(publishAll(l.ctx, n, func(int) (*host.Pending, error) {
		if !hasRoom() { // check first, because s.await is too slow to call for every message
			l.await("room in the backlog", hasRoom)
		}
		order, key := workload.Message(l.published)
		l.published++
		return l.publisher.PublishAsync(l.ctx, order, host.WithHeader("partition-key", key))
	}, func([]byte) {}))
}

// rateSince waits until every message is handled, and returns the rate of n messages since start.
func (l *loop) rateSince(start time.Time, n int) float64 {
	l.await("the handler", func() bool { return int(l.handled.Load()) >= l.published })
	return float64(n) / time.Since(start).Seconds()
}
