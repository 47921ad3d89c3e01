// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	orderedKeys     = 32
	orderedMessages = 1600
)

// replicas is a set of services that share a topic with two partitions and a backlog. The first replica's
// handlers block until the gate channel is closed, so it still has prefetched messages when its keys are reassigned.
type replicas struct {
	*service // the first replica
	kind     string
	rules    []host.Rule

	open      func() // unblocks the handlers
	gate      chan struct{}
	waiting   atomic.Int64 // the number of blocked handlers
	cancelled atomic.Int64 // the number of blocked handlers that were cancelled with ErrReassigned
	lapsed    atomic.Int64 // the number of cancellations due to a late ownership confirmation, as on a busy machine

	mu   sync.Mutex
	last map[string]int // the number of the last handled message, by key
}

func startReplicas(t *testing.T, kind string, o serviceOptions, rules ...host.Rule) *replicas {
	r := &replicas{kind: kind, rules: rules, gate: make(chan struct{}), last: map[string]int{}}
	r.open = sync.OnceFunc(func() { close(r.gate) })
	r.service = r.add(t, "a", o, r.gate)
	t.Cleanup(r.open)
	r.b.CreatePartitioned(r.topic("t"), 2)
	r.b.CreateSubscription(r.topic("t"), sub)
	var keys []string
	for i := range orderedKeys {
		keys = append(keys, fmt.Sprint("order ", i))
	}
	messages := numbered(orderedMessages, keys...)
	r.put("t", messages[:orderedKeys]...)
	r.Start()
	r.Eventually("each key has a handler at the gate", func() bool { return r.waiting.Load() == orderedKeys })
	// Key_Shared needs batches that have one key each.
	r.putWith(lib.ProducerOptions{BatchingMaxMessages: 10, DisableBatching: kind == settings.TypeKeyShared}, "t", messages[orderedKeys:]...)
	return r
}

// add creates a replica without starting it. The replica has MaxAttempts(1), so any failure is dead-lettered.
func (r *replicas) add(t *testing.T, name string, o serviceOptions, gate <-chan struct{}) *service {
	s := newService(t, o)
	rules := append([]host.Rule{host.Workers(orderedKeys), host.ByKey(), host.LocalRetries(), host.MaxAttempts(1)}, r.rules...)
	host.Handle(s.subscription("t", settings.SubscribeOptions{Type: r.kind, ConsumerName: name}), func(ctx context.Context, m *host.Message[[]byte]) error {
		if gate != nil {
			if err := r.wait(ctx); err != nil {
				return err
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.last[m.Header("partition-key")], _ = strconv.Atoi(string(m.Value))
		return nil
	}, s.withDeadLetter(rules...)...)
	return s
}

func (r *replicas) wait(ctx context.Context) error {
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	select {
	case <-r.gate:
	case <-ctx.Done():
	}
	if cause := context.Cause(ctx); errors.Is(cause, host.ErrReassigned) {
		if strings.Contains(cause.Error(), "may no longer own") {
			r.lapsed.Add(1)
		}
		r.cancelled.Add(1)
	}
	return ctx.Err()
}

// join starts a second replica, whose handlers do not block.
func (r *replicas) join() *service {
	s := r.add(r.t, "b", serviceOptions{}, nil)
	s.Start()
	return s
}

func (r *replicas) awaitEmpty(partitions ...int) {
	for _, i := range partitions {
		r.b.AwaitBacklog(r.topic(fmt.Sprint("t-partition-", i)), sub, 0)
	}
}

// finish unblocks the handlers, shuts down the replicas, and checks that each key's newest message was handled last.
func (r *replicas) finish(running ...*service) {
	r.open()
	r.awaitEmpty(0, 1)
	for _, s := range running {
		s.Eventually("no message is in flight", func() bool { return s.counters().InWork == 0 })
		if n := s.counters().DeadLettered; n > 0 {
			r.t.Errorf("%d messages used an attempt", n)
		}
	}
	endAll(running...)
	for i := orderedMessages - orderedKeys; i < orderedMessages; i++ {
		if key := fmt.Sprint("order ", i%orderedKeys); r.last[key] != i {
			r.t.Errorf("%s ends on message %d, want %d", key, r.last[key], i)
		}
	}
}

var sharedByKey = []string{settings.TypeFailover, settings.TypeKeyShared}

func TestFailoverCancelsTheHandlersOfAPartitionThatMoves(t *testing.T) {
	t.Parallel()
	for name, rule := range map[string]host.Rule{"KeepOrder": host.KeepOrder(), "AllowReordering": host.AllowReordering()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startReplicas(t, settings.TypeFailover, serviceOptions{}, rule)
			second := r.join()
			r.awaitEmpty(1) // Pulsar assigns partition 1 to the second consumer in name order
			r.mu.Lock()
			moved := int64(len(r.last))
			r.mu.Unlock()
			r.Eventually("the moved keys' handlers are cancelled", func() bool { return r.waiting.Load() == orderedKeys-moved })
			if got := r.cancelled.Load() - r.lapsed.Load(); got > moved || r.cancelled.Load() < moved {
				t.Errorf("%d handlers were cancelled, want %d", got, moved)
			}
			if name != "KeepOrder" { // order is guaranteed only with that rule
				r.open()
				r.awaitEmpty(0)
				endAll(r.service, second)
				return
			}
			r.finish(r.service, second)
		})
	}
}

// Without KeepOrder no ownership runs out, so only the failover itself can cancel a handler.
func TestFailoverCancelsHandlersDuringAShutdown(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, settings.TypeFailover, serviceOptions{}, host.AllowReordering())
	r.Cancel()
	waittest.Until(t, "the first replica shuts down", func() bool { return strings.Contains(r.Log.String(), "host is shutting down") })
	second := r.join()
	waittest.Until(t, "the moved keys' handlers are cancelled", func() bool { return r.cancelled.Load() > 0 })
	r.open()
	r.ExpectCleanExit()
	r.awaitEmpty(0, 1)
	endAll(second)
}

func TestFailoverCancelsHandlersAfterAnUnloadWithoutKeepOrder(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, settings.TypeFailover, serviceOptions{}, host.AllowReordering())
	r.b.Unload(r.topic("t"))
	r.Eventually("all handlers are cancelled", func() bool { return r.cancelled.Load() >= orderedKeys })
	r.open()
	r.awaitEmpty(0, 1)
	endAll(r.service)
}

func TestKeySharedMovesKeysOnlyOnceTheyAreFinished(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, settings.TypeKeyShared, serviceOptions{}, host.KeepOrder())
	r.finish(r.service, r.join())
	if n := r.cancelled.Load() - r.lapsed.Load(); n > 0 {
		t.Errorf("%d handlers were cancelled", n)
	}
}

// The second replica takes a partition and leaves without finishing it.
func TestDroppedMessagesReturnWhenAPartitionComesBack(t *testing.T) {
	t.Parallel()
	// Pulsar 4.0 sends no notice if a consumer leaves during its own activation. Only the admin API reveals that.
	withAdmin := func(set *settings.Settings) { set.AdminURL = settings.URL(broker.Broker(t).WebURL()) }
	r := startReplicas(t, settings.TypeFailover, serviceOptions{set: withAdmin}, host.KeepOrder())
	second := r.subscribe("t", settings.SubscribeOptions{Type: settings.TypeFailover, ConsumerName: "b"})
	r.Eventually("handlers are cancelled", func() bool { return r.cancelled.Load() > 0 })
	if _, err := second.receive(waittest.Timeout); err != nil {
		t.Fatal(err)
	}
	if err := second.close(); err != nil {
		t.Fatal(err)
	}
	r.finish(r.service)
}

func TestScaleInKeepsKeyOrder(t *testing.T) {
	t.Parallel()
	forEachType(t, sharedByKey, func(t *testing.T, o settings.SubscribeOptions) {
		r := startReplicas(t, o.Type, serviceOptions{}, host.KeepOrder())
		second := r.join()
		r.Cancel()
		r.open()
		r.ExpectCleanExit()
		r.finish(second)
	})
}

func TestFailoverConsumerIsReplacedOnceIfItStartsAfterAGap(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		skipFirst, chunked bool
		wantReplacements   int
	}{
		"no gap":          {},
		"skipped message": {skipFirst: true, wantReplacements: 1},
		"lasting gap":     {chunked: true, wantReplacements: 1}, // a chunked message has its last chunk's position, which looks like a gap
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := proxy.Start(t, broker.Broker(t).Address())
			if tt.skipFirst {
				p.Drop(proxy.ToClient, proxy.Message, 1)
			}
			s := newService(t, serviceOptions{url: p.URL()})
			s.putWith(lib.ProducerOptions{DisableBatching: true, EnableChunking: tt.chunked, ChunkMaxMessageSize: 3}, "t", texts("first", "second")...)
			o := settings.SubscribeOptions{Type: settings.TypeFailover, InitialPosition: settings.PositionEarliest}
			handled := make(chan string, 2)
			s.Handle(s.subscription("t", o), func(m *host.Message[[]byte]) error {
				handled <- string(m.Value)
				return nil
			}, host.ByKeyFunc(func(core.Message) string { return "key" }), host.KeepOrder(), host.LocalRetries())
			s.Start()
			for _, want := range []string{"first", "second"} {
				if got := waittest.Receive(t, handled); got != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
			s.Cancel()
			s.ExpectCleanExit()
			if got := len(s.Log.Lines("may have skipped older messages")); got != tt.wantReplacements {
				t.Errorf("got %d replacements, want %d", got, tt.wantReplacements)
			}
		})
	}
}

var failovers = flag.Int("failovers", 4, "how many failovers to run during publishes")

// The broker's rewind races with its reads, so only some failovers deliver messages out of order.
func TestFailoverDuringPublishesKeepsKeyOrder(t *testing.T) {
	t.Parallel()
	for round := range *failovers {
		t.Run(strconv.Itoa(round), failOverDuringPublishes)
	}
}

func failOverDuringPublishes(t *testing.T) {
	t.Parallel()
	const total, beforeFailover = 1000, 200
	s := newService(t, serviceOptions{})
	s.b.CreatePartitioned(s.topic("t"), 1)
	first, err := s.raw.Subscribe(lib.ConsumerOptions{Topic: s.topic("t"), SubscriptionName: sub, Type: lib.Failover, Name: "a"})
	if err != nil {
		t.Fatal(err)
	}
	var next, early atomic.Int64
	s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeFailover, ConsumerName: "b"}), func(m *host.Message[[]byte]) error {
		n, err := strconv.ParseInt(string(m.Value), 10, 64)
		if n > next.Load() {
			early.Add(1)
		}
		next.CompareAndSwap(n, n+1)
		return err
	}, host.ByKey(), host.KeepOrder(), host.LocalRetries())
	s.Start()
	go func() {
		defer first.Close()
		for range beforeFailover {
			if _, err := first.Receive(t.Context()); err != nil {
				return
			}
		}
	}()

	producer, err := s.raw.CreateProducer(lib.ProducerOptions{Topic: s.topic("t"), DisableBatching: true, SendTimeout: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	pace := time.Tick(time.Millisecond)
	for i, m := range numbered(total, "key") {
		if i%3 == 0 {
			<-pace
		}
		producer.SendAsync(t.Context(), m, func(lib.MessageID, *lib.ProducerMessage, error) {})
	}
	s.Eventually("all messages are handled", func() bool { return next.Load() == total || early.Load() > 0 })
	if early.Load() > 0 {
		t.Error("a message overtook an older one")
	}
	s.Cancel()
	s.ExpectCleanExit()
}

func TestUnloadKeepsKeyOrder(t *testing.T) {
	t.Parallel()
	forEachType(t, sharedByKey, func(t *testing.T, o settings.SubscribeOptions) {
		r := startReplicas(t, o.Type, serviceOptions{}, host.KeepOrder())
		second := r.join()
		r.b.Unload(r.topic("t"))
		r.Eventually("all handlers are cancelled", func() bool { return r.cancelled.Load() >= orderedKeys })
		r.open()
		r.b.Unload(r.topic("t"))
		r.finish(r.service, second)
	})
}

// The proxy stalls, so the first replica never learns that the broker has dropped it, as if it were frozen.
func TestSilentReplicaStopsHandlingKeysThatMayHaveMoved(t *testing.T) {
	t.Parallel()
	forEachType(t, sharedByKey, func(t *testing.T, o settings.SubscribeOptions) {
		p := proxy.Start(t, broker.Broker(t).Address())
		r := startReplicas(t, o.Type, serviceOptions{url: p.URL()}, host.KeepOrder())
		p.Stall(proxy.ToServer, proxy.ToClient)
		r.b.Unload(r.topic("t"))
		second := r.join()
		r.awaitEmpty(0, 1)
		r.Eventually("all handlers are cancelled", func() bool { return r.cancelled.Load() >= orderedKeys })
		r.open()
		p.Resume()
		r.finish(r.service, second)
	})
}

// Without the plugin's help, the library would wait a whole operation_timeout for the ack's confirmation
// before it reconnects.
func TestUnloadDoesNotWaitForAnIgnoredAck(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL(), set: func(set *settings.Settings) { set.OperationTimeout = core.Duration(10 * time.Minute) }})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.Start()
	p.Record(proxy.Ack)
	p.Drop(proxy.ToServer, proxy.Ack, 1)
	s.put("t", texts("before")...)
	s.expectRuns(1, "before")
	p.AwaitThat("the ack is dropped", func() bool { return len(p.Recorded()) > 0 })
	s.b.Unload(s.topic("t"))
	s.expectRuns(1, "before")
	s.stop(0)
}

// Startup must subscribe only once. Pulsar 4.0 can ignore a consumer that joins while another is being activated.
func TestFailoverStartsWithOneConsumerAtTheLatestMessage(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL()})
	o := settings.SubscribeOptions{Type: settings.TypeFailover, InitialPosition: settings.PositionLatest}
	s.Handle(s.subscription("t", o), servicetest.Always(nil))
	s.b.CreateSubscription(s.topic("t"), "other") // makes the broker retain the old message
	s.put("t", texts("old")...)
	s.Start()
	s.put("t", texts("new")...)
	s.expectRuns(1, "new")
	if n := p.Count(proxy.ToServer, proxy.Subscribe); n != 1 {
		t.Errorf("got %d consumers, want 1", n)
	}
	s.stop(0)
}

func TestFailoverConsumerThatIsNeverMadeActiveIsReplaced(t *testing.T) {
	t.Parallel()
	var delivered, replaced atomic.Bool
	p := proxy.StartChanging(t, broker.Broker(t).Address(), func(kind int, frame []byte) {
		switch {
		case kind == proxy.Message:
			delivered.Store(true)
		case kind == proxy.CloseConsumer && delivered.Load():
			replaced.Store(true)
		case kind == proxy.ActiveChange && !replaced.Load():
			frame[len(frame)-1] = 0 // clear the is_active field
		}
	})
	s := newService(t, serviceOptions{url: p.URL()})
	var handled atomic.Int64
	s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeFailover}), func(m *host.Message[[]byte]) error {
		n, err := strconv.ParseInt(string(m.Value), 10, 64)
		handled.CompareAndSwap(n, n+1) // count only the messages that arrive in order
		return err
	}, host.ByKey(), host.KeepOrder(), host.LocalRetries())
	s.Start()
	s.put("t", numbered(10, "key")...)
	s.Eventually("all messages are handled", func() bool { return handled.Load() == 10 })
	if !replaced.Load() {
		t.Error("the first consumer handled the messages, want it replaced")
	}
	s.Cancel()
	s.ExpectCleanExit()
}

// The proxy drops the only message, so the consumer is made active and then receives nothing.
func TestFailoverConsumerThatIsActiveButReceivesNothingIsReplaced(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string][]host.Rule{"default": nil, "KeepOrder": {host.ByKey(), host.KeepOrder()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := proxy.Start(t, broker.Broker(t).Address())
			p.Drop(proxy.ToClient, proxy.Message, 1)
			s := newService(t, serviceOptions{url: p.URL()})
			s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeFailover}), servicetest.Always(nil), rules...)
			s.b.CreateSubscription(s.topic("t"), sub)
			s.put("t", texts("stuck")...)
			s.Start()
			s.awaitLog("Pulsar consumer is being recreated", "does not deliver the backlog")
			s.expectRuns(1, "stuck")
			s.stop(0)
		})
	}
}

func TestFailoverConsumerThatOnlyTheAdminAPICallsActiveIsReplaced(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	p := proxy.StartChanging(t, b.Address(), func(kind int, frame []byte) {
		if kind == proxy.ActiveChange {
			frame[len(frame)-1] = 0 // clear the is_active field
		}
	})
	p.Drop(proxy.ToClient, proxy.Message, 1)
	s := newService(t, serviceOptions{url: p.URL(), set: func(set *settings.Settings) { set.AdminURL = settings.URL(b.WebURL()) }})
	s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeFailover}), servicetest.Always(nil))
	s.b.CreateSubscription(s.topic("t"), sub)
	s.put("t", texts("stuck")...)
	s.Start()
	s.awaitLog("Pulsar consumer is being recreated", "lists this consumer as active")
	s.b.AwaitBacklog(s.topic("t"), sub, 0)
	s.Cancel()
	s.ExpectCleanExit()
}
