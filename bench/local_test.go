// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	cryptorand "crypto/rand"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

// BenchmarkLocalRetries uses the SQLite journal. The cost of a retry is measured on MQTT, with random
// delays. The latency of new messages during a burst of retries is measured with a 20 ms handler.
func BenchmarkLocalRetries(b *testing.B) {
	broker := mosquitto.Start(b, mosquitto.Config{Quiet: true, Lines: []string{"set_tcp_nodelay true"}})
	c := mqttCase{broker.URL(), 1}
	compare(b, "retry-cost", 30_000,
		variant{"default", func(s *sample) { c.retryCost(s, host.LocalRetries()) }},
		variant{"copies", func(s *sample) { c.retryCost(s) }})

	compare(b, "wait-in-burst", 40,
		variant{"default", func(s *sample) { waitInBurst(s, 20_000) }},
		variant{"no-retries", func(s *sample) { waitInBurst(s, 0) }})

	keyed := func(rules ...host.Rule) func(*sample) {
		return func(s *sample) {
			handle[[]byte](source.Options{Size: payloadSize}, append(rules, host.Workers(8), host.ByKey())...)(s.journaled())
		}
	}
	compare(b, "keep-order", 400_000, variant{"default", keyed(host.KeepOrder())}, variant{"by-key-alone", keyed()})

	var next atomic.Int64
	compareOnce(b, "waiting", 1_000_000,
		variant{"default", func(s *sample) { waitingLocally(s, host.LocalRetries()) }},
		variant{"one-key", func(s *sample) {
			waitingLocally(s, host.KeepOrder(), host.ByKeyFunc(func(core.Message) string { return "hot" }))
		}},
		variant{"distinct-keys", func(s *sample) {
			waitingLocally(s, host.KeepOrder(), host.ByKeyFunc(func(core.Message) string { return strconv.FormatInt(next.Add(1), 10) }))
		}})

	compare(b, "drain-one-key", 100_000, variant{"default", drainOneKey})
}

func (s *sample) journaled() *service { return s.synthetic(host.WithJournal(s.journal(s.TempDir()))) }

// retryCost reports the CPU time that one failure with a random delay adds to a message.
func (c mqttCase) retryCost(s *sample, rules ...host.Rule) {
	var fail atomic.Bool
	var succeeded atomic.Int64
	topic, m := cryptorand.Text(), s.meter(payloadSize)
	svc := s.service(s.plugin("mqtt"), c.settings(), host.WithJournal(s.journal(s.TempDir())))
	host.Handle(svc.endpoint.Subscription(topic), func(_ context.Context, m *host.Message[[]byte]) error {
		if fail.Load() && m.Attempt() == 1 {
			return host.RetryAfter(rand.N(2*time.Second), nil)
		}
		succeeded.Add(1)
		return nil
	}, rules...)
	svc.start()
	pass := func() time.Duration {
		before := m.read()
		c.feed(s, topic)
		s.await("every message to succeed", func() bool { return int(succeeded.Load()) >= s.n })
		s.await("the journal to be empty", func() bool { return svc.host.Health().Waiting == 0 })
		succeeded.Store(0)
		return m.read().cpu - before.cpu
	}
	healthy := pass()
	fail.Store(true)
	s.ReportMetric(float64(pass()-healthy)/float64(s.n), "cpu-ns/retry")
}

// waitInBurst reports how long new messages wait for a handler while retries are due, in units
// of the handler's duration. With such a slow handler, the prefetch window is one message.
func waitInBurst(s *sample, due int) {
	const work = 20 * time.Millisecond
	j := s.journal(s.TempDir())
	retry := localretry.Entry{Endpoint: "bench", Subscription: "orders", Message: core.Message{Payload: payload}, Due: time.Now(), Attempts: 1}
	s.check(j.WriteLocal(s.ctx, localretry.Batch{Add: slices.Repeat([]localretry.Entry{retry}, due)}))
	svc, waits := s.synthetic(host.WithJournal(j)), make(chan time.Duration, s.n)
	host.Handle(svc.generate(source.Options{Size: payloadSize, Every: core.Duration(7 * work / 2)}), func(_ context.Context, m *host.Message[[]byte]) error {
		if m.Attempt() == 1 {
			waits <- time.Since(m.Published())
		}
		time.Sleep(work)
		return nil
	}, host.LocalRetries())
	svc.start()
	s.await("the new messages", func() bool { return len(waits) == s.n })
	var longest time.Duration
	for range s.n {
		longest = max(longest, <-waits)
	}
	s.ReportMetric(float64(longest)/float64(work), "max-wait-calls")
}

// waitingLocally reports the memory of a host whose messages all wait in the journal.
func waitingLocally(s *sample, rules ...host.Rule) {
	defer s.peakMemory()()
	svc, start := s.journaled(), time.Now()
	host.Handle(svc.generate(source.Options{Size: payloadSize, NoNacks: true}), func(context.Context, *host.Message[[]byte]) error {
		return host.RetryAfter(time.Hour+rand.N(time.Hour), nil)
	}, rules...)
	svc.start()
	s.await("all messages to be stored", func() bool { return svc.host.Health().Waiting == s.n })
	s.ReportMetric(float64(s.n)/time.Since(start).Seconds(), "msg/s")
}

// drainOneKey measures the rate of handling a stored backlog whose messages all have the same key.
func drainOneKey(s *sample) {
	j, m := s.journal(s.TempDir()), s.meter(payloadSize)
	held := localretry.Entry{Endpoint: "bench", Subscription: "orders", Message: core.Message{Payload: payload}, Due: time.Now(), OrderKey: "hot"}
	s.check(j.WriteLocal(s.ctx, localretry.Batch{Add: slices.Repeat([]localretry.Entry{held}, s.n)}))
	svc := s.synthetic(host.WithJournal(j))
	host.Handle(svc.endpoint.Subscription("orders"), count[[]byte](m), host.ByKey(), host.KeepOrder())
	svc.start()
	m.report()
}
