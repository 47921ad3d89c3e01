// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// consumer reads a subscription through the plugin API, without a host. The test decides
// the order of its verdicts.
type consumer struct {
	*service
	pluginapi.Subscription
	void  map[any]bool // the handles of deliveries that were voided and will be redelivered
	close func() error
}

// subscribe subscribes to one of the test's topics, from its first message.
func (s *service) subscribe(short string, o settings.SubscribeOptions) *consumer {
	s.t.Helper()
	return s.subscribeWith(settings.Settings{}, short, o)
}

// subscribeWith is like the method subscribe, but takes endpoint settings.
func (s *service) subscribeWith(set settings.Settings, short string, o settings.SubscribeOptions) *consumer {
	s.t.Helper()
	o.Subscription, o.InitialPosition = sub, settings.PositionEarliest
	set.URL, set.Token = settings.URL(s.b.PlainURL()), core.NewSecret(s.b.Token("admin"))
	conn := connection(s.t, s.b, set, pluginapi.Usage{})
	subscription, err := conn.Subscribe(s.t.Context(), registration(s.t, s.topic(short), o))
	if err != nil {
		s.t.Fatal(err)
	}
	subscription.Profiles()
	c := &consumer{s, subscription, map[any]bool{}, sync.OnceValue(func() error { return subscription.Close(context.Background()) })}
	s.t.Cleanup(func() { c.close() })
	return c
}

// receive returns the deliveries of one Receive call, and records its voids.
func (c *consumer) receive(timeout time.Duration) ([]pluginapi.Delivery, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	b, err := c.Receive(ctx, servicetest.AmpleRoom)
	for _, v := range b.Voids {
		for _, h := range v.Handles {
			c.void[h] = v.Returns
		}
	}
	return b.Deliveries, err
}

// expect receives messages with these payloads, in this order.
func (c *consumer) expect(payloads ...string) (ds []pluginapi.Delivery) {
	c.t.Helper()
	var got []string
	for len(ds) < len(payloads) {
		more, err := c.receive(waittest.Timeout)
		if err != nil {
			c.t.Fatalf("got %q and %v, want %q", got, err, payloads)
		}
		for _, d := range more {
			ds, got = append(ds, d), append(got, string(d.Message.Payload))
		}
	}
	if !slices.Equal(got, payloads) {
		c.t.Fatalf("got %q, want %q", got, payloads)
	}
	return ds
}

func (c *consumer) settle(kind core.VerdictKind, delay time.Duration, ds ...pluginapi.Delivery) {
	c.t.Helper()
	for _, d := range ds {
		r := c.Settle(c.t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: kind, Delay: delay}})[0]
		if r.Status != pluginapi.ResultDone {
			c.t.Errorf("%v of %q: got %+v", kind, d.Message.Payload, r)
		}
	}
}

func (c *consumer) ack(ds ...pluginapi.Delivery) {
	c.t.Helper()
	c.settle(core.VerdictAck, 0, ds...)
}

// finish acks the last deliveries, and checks that nothing else is delivered.
func (c *consumer) finish(ds ...pluginapi.Delivery) {
	c.t.Helper()
	c.ack(ds...)
	c.awaitBacklog(0)
	c.put("t", texts("last")...)
	c.expect("last")
}

// putBatch publishes the messages a to e as one batch, and returns their deliveries.
func (c *consumer) putBatch() []pluginapi.Delivery {
	c.t.Helper()
	c.putWith(lib.ProducerOptions{}, "t", texts("a", "b", "c", "d", "e")...)
	return c.expect("a", "b", "c", "d", "e")
}

func TestBatchesWithoutIndexAcks(t *testing.T) {
	t.Parallel()
	testBatches(t, broker.Broker(t), false)
}

// testBatches settles the messages of a batch separately. indexAcks is true if the
// broker stores acks for parts of a batch.
func testBatches(t *testing.T, b *pulsarbroker.Broker, indexAcks bool) {
	run := func(name string, kinds []string, f func(*testing.T, *consumer, settings.SubscribeOptions, []pluginapi.Delivery)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachType(t, kinds, func(t *testing.T, o settings.SubscribeOptions) {
				c := newService(t, serviceOptions{broker: b}).subscribe("t", o)
				f(t, c, o, c.putBatch())
			})
		})
	}
	kinds := []string{settings.TypeShared, settings.TypeKeyShared, settings.TypeExclusive}
	run("acks in any order", kinds, func(_ *testing.T, c *consumer, _ settings.SubscribeOptions, ds []pluginapi.Delivery) {
		c.finish(ds[3], ds[0], ds[4], ds[1], ds[2])
	})
	run("only the retried message returns", kinds, func(t *testing.T, c *consumer, o settings.SubscribeOptions, ds []pluginapi.Delivery) {
		c.ack(ds[0], ds[1], ds[2], ds[4])
		d := ds[3]
		for attempt := 2; attempt <= 3; attempt++ {
			c.settle(core.VerdictRequeue, 0, d)
			d = c.expect("d")[0]
			if int(d.Attempt) != nthAttempt(o, attempt) {
				t.Errorf("got attempt %d, want %d", d.Attempt, nthAttempt(o, attempt))
			}
		}
		c.finish(d)
	})
	run("acks of the others keep the count", counting, func(t *testing.T, c *consumer, _ settings.SubscribeOptions, ds []pluginapi.Delivery) {
		d := ds[0]
		for i, others := range [][]pluginapi.Delivery{ds[1:4], ds[4:], nil} {
			c.settle(core.VerdictRequeue, 0, d)
			c.ack(others...)
			d = c.expect("a")[0]
			if int(d.Attempt) != i+2 {
				t.Errorf("got attempt %d, want %d", d.Attempt, i+2)
			}
		}
		c.finish(d)
	})
	run("the unacked part survives a restart", kinds, func(t *testing.T, c *consumer, o settings.SubscribeOptions, ds []pluginapi.Delivery) {
		c.ack(ds[0], ds[2], ds[4])
		if err := c.close(); err != nil {
			t.Fatal(err)
		}
		want := []string{"a", "b", "c", "d", "e"}
		if indexAcks {
			want = []string{"b", "d"}
		}
		next := c.subscribe("t", o)
		next.finish(next.expect(want...)...)
	})
}

func TestUnloadRedeliversUnackedMessagesOnce(t *testing.T) {
	t.Parallel()
	forEachType(t, all, func(t *testing.T, o settings.SubscribeOptions) {
		c := newService(t, serviceOptions{}).subscribe("t", o)
		c.put("t", texts("running", "delayed")...)
		ds := c.expect("running", "delayed")
		c.settle(core.VerdictRequeue, time.Hour, ds[1])
		c.b.Unload(c.topic("t"))
		again := c.expect("running", "delayed")
		if !c.void[ds[0].Handle] {
			t.Error("the first delivery is not void")
		}
		c.finish(again...)
	})
}

func TestFailoverVoidsTheDeliveriesOfTheFormerConsumer(t *testing.T) {
	t.Parallel()
	const partition = "t-partition-1" // Pulsar assigns this partition to the consumer whose name sorts second
	s := newService(t, serviceOptions{})
	s.b.CreatePartitioned(s.topic("t"), 2)
	first := s.subscribe(partition, settings.SubscribeOptions{Type: settings.TypeFailover, ConsumerName: "a"})
	s.put(partition, texts("acked", "late", "delayed")...)
	ds := first.expect("acked", "late", "delayed")
	first.ack(ds[0])
	first.settle(core.VerdictRequeue, time.Hour, ds[2])
	s.b.AwaitBacklog(s.topic(partition), sub, 2)

	second := s.subscribe(partition, settings.SubscribeOptions{Type: settings.TypeFailover, ConsumerName: "b"})
	second.ack(second.expect("late", "delayed")[1])
	if more, err := first.receive(waittest.Timeout); err != nil || len(more) > 0 || !first.void[ds[1].Handle] {
		t.Fatalf("got %d deliveries, %v; want only voids", len(more), err)
	}
	first.Subscription.(pluginapi.LateAcker).AckLate(t.Context(), []any{ds[1].Handle})
	s.b.AwaitBacklog(s.topic(partition), sub, 0)
}

// The plugin remembers the acks of a retried message and of part of a batch, to filter
// out duplicates. A seek must deliver those messages again.
func TestSeekForgetsAcks(t *testing.T) {
	t.Parallel()
	forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
		c := newService(t, serviceOptions{}).subscribe("t", o)
		c.put("t", texts("retried")...)
		c.settle(core.VerdictRequeue, 0, c.expect("retried")...)
		c.ack(c.expect("retried")...)
		c.ack(c.putBatch()[:2]...)
		c.awaitBacklog(1)
		if err := c.Subscription.(pluginapi.Seeker).Seek(t.Context(), pluginapi.Position{Kind: pluginapi.PositionBeginning}); err != nil {
			t.Fatal(err)
		}
		c.finish(c.expect("retried", "a", "b", "c", "d", "e")...)
	})
}

// This test is not parallel, because it measures the heap.
func TestDelayedRetriesDoNotKeepTheirPayloads(t *testing.T) {
	c := newService(t, serviceOptions{}).subscribe("t", settings.SubscribeOptions{Type: settings.TypeShared})
	payloads := slices.Repeat([]string{strings.Repeat("x", 64<<10)}, 500)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // a second collection empties the sync.Pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	c.put("t", texts(payloads...)...)
	c.settle(core.VerdictRequeue, time.Hour, c.expect(payloads...)...)
	if grown := heap() - before; grown > 8<<20 {
		t.Errorf("retries with 32 MB of payloads take %d MB", grown>>20)
	}
}

func TestAckFromBeforeAnotherConsumersSeekDoesNotSkipTheReplay(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	first := s.subscribe("t", settings.SubscribeOptions{})
	s.put("t", texts("x")...)
	old := first.expect("x")[0]
	second := s.subscribe("t", settings.SubscribeOptions{})
	if err := second.Subscription.(pluginapi.Seeker).Seek(t.Context(), pluginapi.Position{Kind: pluginapi.PositionBeginning}); err != nil {
		t.Fatal(err)
	}
	if err := second.close(); err != nil {
		t.Fatal(err)
	}
	replayed := first.expect("x")
	if got := first.Subscription.(pluginapi.LateAcker).AckLate(t.Context(), []any{old.Handle})[0].Status; got != pluginapi.ResultStale {
		t.Errorf("got %v for the old ack, want it to be stale", got)
	}
	first.finish(replayed...)
}
