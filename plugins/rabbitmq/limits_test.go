// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

const consumerTimeout = 2 * time.Second

// These subtests restart and reconfigure a broker. They share one broker, because it is slow to start.
func TestBrokerLimits(t *testing.T) {
	t.Parallel()
	server := daemon.Start(t, rabbitmqbroker.Config{}.Setup)
	t.Run("confirmed messages outlast a restart", func(t *testing.T) { testRestart(fixtureAt(t, server.URL), server) })
	t.Run("forwards wait for a memory alarm while acks continue", func(t *testing.T) { testAlarm(fixtureAt(t, server.URL), server) })

	rabbitmqbroker.Eval(t, server, fmt.Sprintf(
		"application:set_env(rabbit, consumer_timeout, %d), application:set_env(rabbit, channel_tick_interval, 200).", consumerTimeout.Milliseconds()))
	for name, test := range map[string]func(*fixture){
		"the consumer timeout voids deliveries":        testConsumerTimeout,
		"a longer job finishes on a quorum queue":      func(f *fixture) { testLongJob(f, "quorum") },
		"a longer job finishes on a classic queue":     func(f *fixture) { testLongJob(f, "classic") },
		"a pause costs one delivery at most":           testPause,
		"a probing circuit breaker loses no message":   testProbingBreaker,
		"a missing dead-letter queue loses no message": testMissingDeadLetterQueue,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(fixtureAt(t, server.URL))
		})
	}
}

func testRestart(f *fixture, server *daemon.Server) {
	queue := f.queue("q", "quorum")
	servicetest.Expect(f.t, "receipt", f.publish(f.connect(), servicetest.Message(queue, "a")), "confirmed")
	f.check(server.Process.Stop())
	f.check(server.Start())
	servicetest.Expect(f.t, "delivery", servicetest.Texts(f.receive(f.subscribe(queue, settings.SubscribeOptions{}), 1)), queue+" a")
}

func testAlarm(f *fixture, server *daemon.Server) {
	const n = 20
	work, out, dead, plain := f.queue("work", "quorum"), f.queue("out", "quorum"), f.queue("dead", "quorum"), f.queue("plain", "quorum")
	f.inject("", work, numbered(n)...)
	f.inject("", plain, numbered(2)...)
	rabbitmqbroker.Eval(f.t, server, "vm_memory_monitor:set_vm_memory_high_watermark({absolute, 1000000}).")
	s, in := f.service()
	s.Handle(in.Subscription(work), servicetest.Always(nil), host.Forward(in.To(out)), host.MaxAttempts(2), host.DeadLetterTo(in.To(dead)))
	blocked := make(chan struct{})
	s.Handle(in.Subscription(plain, host.Options(settings.SubscribeOptions{Prefetch: 1})), func(*host.Message[[]byte]) error {
		<-blocked
		return nil
	})
	s.Launch()
	s.Eventually("health shows the alarm", func() bool {
		endpoints := s.Health().Endpoints
		return len(endpoints) > 0 && strings.Contains(endpoints[0].Reason, "blocked publishing: low on memory")
	})
	s.AwaitFailing(out, "")
	close(blocked)
	f.awaitReady(plain, 0) // the second message is delivered only after the first is acked

	rabbitmqbroker.Eval(f.t, server, "vm_memory_monitor:set_vm_memory_high_watermark(0.6).")
	s.AwaitRuns(n + 2)
	f.awaitReady(out, n)
	s.Stop() // fails if a handler ran twice
	f.awaitReady(dead, 0)
	for i := range n {
		servicetest.Expect(f.t, "forward", []string{string(f.get(out).Body)}, fmt.Sprint(i))
	}
}

func testConsumerTimeout(f *fixture) {
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(1)...)
	sub := f.subscribe(queue, settings.SubscribeOptions{})
	f.receive(sub, 1)
	f.awaitVoid(sub)
	if got := f.receive(sub, 1)[0].Attempt; got < 2 {
		f.t.Errorf("the redelivery has attempt %d", got)
	}
}

// The subscription does not declare the broker's timeout, which the first job exceeds.
func testLongJob(f *fixture, queueType string) {
	const n = 11
	queue := f.queue("q", queueType)
	f.inject("", queue, numbered(n)...)
	s, in := f.service()
	var finished sync.Map
	s.Handle(in.Subscription(queue, host.Options(settings.SubscribeOptions{QueueType: queueType})), func(m *host.Message[[]byte]) error {
		if string(m.Value) == "0" {
			time.Sleep(2 * consumerTimeout)
		}
		finished.Store(string(m.Value), nil)
		return nil
	})
	s.Start()
	s.Eventually("the long job is stored", func() bool { return len(s.Log.Lines("redelivered messages now run from the journal")) > 0 })
	for i := range n {
		s.Eventually(fmt.Sprint("message ", i, " is handled"), func() bool {
			_, ok := finished.Load(fmt.Sprint(i))
			return ok
		})
	}
	s.Eventually("no message is left", func() bool {
		h := s.Health()
		return h.Waiting == 0 && h.Endpoints[0].Subscriptions[0].Counters.InWork == 0 && f.inspect(queue).Messages == 0
	})
	s.Cancel()
	s.ExpectCleanExit()
}

func testPause(f *fixture) {
	const n = 10
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(n)...)
	s, in := f.service()
	sub := in.Subscription(queue)
	s.Handle(sub, func(*host.Message[[]byte]) error {
		sub.Pause()
		return nil
	})
	s.Start()
	s.AwaitRuns(1)
	s.Eventually("the broker takes the prefetch back", func() bool { return len(s.Log.Lines("the broker closed the channel")) > 0 })
	s.Eventually("the subscription has opened again", s.Ready)
	if q := f.inspect(queue); q.Consumers != 0 || q.Messages < n-1 {
		f.t.Errorf("got %d consumers and %d ready messages, want none and %d", q.Consumers, q.Messages, n-1)
	}
	sub.Resume()
	s.AwaitRuns(1)
	s.Stop()
}

// No message is lost if the circuit breaker stays open long enough to exceed the queue's delivery limit.
// The subscription is lossy and has no journal, so that its retries wait unacked and have no limit.
func testProbingBreaker(f *fixture) {
	const n, defaultDeliveries = 5, 21
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(n)...)
	s, in := f.attach(servicetest.NewLossy(f.t))
	var healed atomic.Bool
	var handled sync.Map
	s.Handle(in.Subscription(queue), func(m *host.Message[[]byte]) error {
		if !healed.Load() {
			return errFailed
		}
		handled.Store(string(m.Value), nil)
		return nil
	}, host.Backoff(host.Constant(time.Millisecond)), host.CircuitBreaker(host.Circuit{Of: 2, Pause: 50 * time.Millisecond, Longest: 50 * time.Millisecond}))
	s.Start()
	for timeouts := range defaultDeliveries + 2 {
		s.Eventually("the consumer timeout has passed again", func() bool { return len(s.Log.Lines("the broker closed the channel")) > timeouts })
	}
	healed.Store(true)
	for i := range n {
		s.Eventually(fmt.Sprint("message ", i, " is handled"), func() bool {
			_, ok := handled.Load(fmt.Sprint(i))
			return ok
		})
	}
	s.Cancel()
	s.ExpectCleanExit()
}

// No message is lost if the dead-letter queue is missing long enough to exceed the source queue's delivery limit.
// With a journal, the messages would wait there instead.
func testMissingDeadLetterQueue(f *fixture) {
	const n, defaultDeliveries = 10, 21
	queue, dead := f.queue("q", "quorum"), f.prefix+"dead"
	f.inject("", queue, numbered(n)...)
	s, in := f.attach(servicetest.NewWithoutJournal(f.t, host.WithPublishLimit(time.Second)))
	options := settings.SubscribeOptions{ConsumerTimeout: core.Duration(consumerTimeout)}
	s.Handle(in.Subscription(queue, host.Options(options)), servicetest.Always(errFailed), host.MaxAttempts(1), host.DeadLetterTo(in.To(dead)))
	s.Start()
	s.AwaitFailing(dead, "no such queue")
	s.Eventually("the messages are past the delivery limit", func() bool {
		return s.Health().Endpoints[0].Subscriptions[0].Counters.Received > n*defaultDeliveries
	})
	f.queue("dead", "quorum")
	for found := make(map[string]bool); len(found) < n; {
		found[string(f.get(dead).Body)] = true
	}
	s.Cancel()
	s.ExpectCleanExit()
}
