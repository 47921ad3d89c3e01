// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// topicBroker is a driver.Session with faults that a test can inject.
type topicBroker struct {
	faults sync.Map      // the injected faults, keyed by topic or destination
	ticks  chan struct{} // each value sent here delivers a message on the topic "ticks"
	sent   atomic.Int64
	counts core.CountMode
	limit  atomic.Uint32 // the delivery limit of the topic "ticks"
}

func (b *topicBroker) attach(s *rig.Service, optional bool) *host.Endpoint {
	d := driver.Driver[struct{}]{
		Name: "topics", Version: "1",
		Capabilities: core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Unsettled: core.UnsettledOnDisconnect, Counts: b.counts},
		Publishing:   core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes},
		Dial:         func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return b, b.fault("dial") },
	}
	return s.Endpoint("e", host.Plugin{InProcess: d.Transport(), Optional: optional}, nil)
}

func (b *topicBroker) fault(topic string) error {
	f, _ := b.faults.Load(topic)
	err, _ := f.(error)
	return err
}

func (b *topicBroker) Read(_ context.Context, sub *driver.Subscription) error {
	if err := b.fault(sub.Name); err != nil {
		return err
	}
	if sub.Name == "ticks" {
		sub.Capabilities.MaxDeliveries = b.limit.Load()
	}
	return sub.Poll(func(ctx context.Context, _ pluginapi.Room) error {
		var ticks chan struct{}
		if sub.Name == "ticks" {
			ticks = b.ticks
		}
		select {
		case <-ticks:
			sub.Put(pluginapi.Delivery{Message: core.Message{Name: sub.Name}, Attempt: 1})
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
		return b.fault(sub.Name)
	})
}

func (b *topicBroker) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		b.sent.Add(1)
		done(i, pluginapi.Confirmed())
	}
}

func (b *topicBroker) Settle(context.Context, []pluginapi.Verdict, func(int, error)) {}
func (b *topicBroker) Close(context.Context) error                                   { return nil }

func (b *topicBroker) FindDestination(ctx context.Context, to pluginapi.Target) error {
	if to.Name == "silent" {
		<-ctx.Done()
		return ctx.Err()
	}
	return b.fault(to.Name)
}

func TestEachNewReasonOfASubscriptionThatIsDownIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := new(topicBroker), rig.NewService(t)
		host.Handle(b.attach(s, false).Subscription("orders"), rig.Acks)
		s.Serve(t)
		for _, reason := range []string{"the queue was deleted", "the queue has another type"} {
			b.faults.Store("orders", &core.Fault{Code: core.FaultConflict, Message: reason, Transient: true})
			time.Sleep(5 * time.Minute)
			if got := s.Log.Lines("level=WARN", "L-STREAM", "subscription=orders", reason); len(got) != 1 {
				t.Errorf("got %q, want one line with %q", got, reason)
			}
		}
	})
}

func TestDeletedTopicAffectsOnlyItsSubscription(t *testing.T) {
	for _, test := range []struct {
		name  string
		fault *core.Fault
		crash bool
	}{
		{"while the plugin runs", &core.Fault{Code: core.FaultNotFound, Message: "no such topic", Transient: true}, false},
		{"when the plugin restarts", &core.Fault{Code: core.FaultNotFound, Message: "no such topic"}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := memjournal.New()
				b, s := &topicBroker{ticks: make(chan struct{}, 100)}, rig.NewService(t, host.WithJournal(db.Open("a", nil)))
				e := b.attach(s, false)
				host.Handle(e.Subscription("deleted"), rig.Acks)
				host.Handle(e.Subscription("ticks"), rig.Acks, host.Forward(e.To("out")))
				s.Serve(t)

				b.faults.Store("deleted", test.fault)
				if test.crash {
					s.Crash("e")
				}
				time.Sleep(time.Minute)
				for range cap(b.ticks) {
					b.ticks <- struct{}{}
				}
				synctest.Wait()
				if got := b.sent.Load(); got != 100 {
					t.Errorf("got %d forwards without delay, want 100", got)
				}
				rig.Outbox{T: t, DB: db}.Commit(rig.Dest("e", "events"), "1", "2", "3")
				time.Sleep(2 * time.Second)
				if got := b.sent.Load() - 100; got != 3 {
					t.Errorf("got %d messages from the outbox, want 3", got)
				}
				if health := s.Health(); health.Ready || health.Endpoints[0].State != host.EndpointUp {
					t.Errorf("got ready %v and an endpoint that is %s, want not ready and up", health.Ready, health.Endpoints[0].State)
				}
				if len(s.Log.Lines("subscription=deleted", "L-STREAM", "no such topic")) == 0 {
					t.Error("the log does not name the subscription and the cause")
				}

				b.faults.Delete("deleted")
				if err := s.WaitReady(t.Context()); err != nil {
					t.Fatal(err)
				}
				s.ShutDown(t)
			})
		})
	}
}

func TestTransientFaultAtTheFirstReadIsRetriedUntilTheConnectTimeout(t *testing.T) {
	noLeader := &core.Fault{Code: core.FaultTimeout, Message: "no leader", Transient: true}
	for _, test := range []struct {
		name         string
		fault, other error
		outage       time.Duration
		want         string // the startup error
		within       time.Duration
	}{
		{name: "short outage", fault: noLeader, outage: 20 * time.Second, within: 22 * time.Second},
		{name: "broken connection", fault: errors.New("connection reset"), outage: 5 * time.Second, within: 10 * time.Second},
		{name: "long outage", fault: noLeader, outage: time.Hour, want: "no leader", within: 30 * time.Second},
		{name: "another fails permanently", fault: noLeader, other: &core.Fault{Code: core.FaultNotFound, Message: "no topic"}, outage: time.Hour, want: "no topic"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, s, began := new(topicBroker), rig.NewService(t), time.Now()
				e := b.attach(s, false)
				host.Handle(e.Subscription("in"), rig.Acks)
				host.Handle(e.Subscription("other"), rig.Acks)
				b.faults.Store("in", test.fault)
				b.faults.Store("other", test.other)
				defer time.AfterFunc(test.outage, func() { b.faults.Delete("in") }).Stop()
				s.Launch(t)
				err := s.WaitReady(t.Context())
				if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
					t.Errorf("got %v, want the error %q", err, test.want)
				}
				if took := time.Since(began); took > test.within {
					t.Errorf("startup took %v, want at most %v", took, test.within)
				}
			})
		})
	}
}

func TestNewDeliveryLimitStopsOnlyASubscriptionWhosePolicyDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := &topicBroker{ticks: make(chan struct{}, 10), counts: core.CountNative}, rig.NewService(t)
		e := b.attach(s, false)
		host.Handle(e.Subscription("ticks"), rig.Acks, host.MaxAttempts(5), host.Forward(e.To("out")))
		host.Handle(e.Subscription("other"), rig.Acks)
		s.Serve(t)
		reconnect := func() {
			b.faults.Store("ticks", errors.New("connection reset"))
			time.Sleep(2 * time.Second)
			b.faults.Delete("ticks")
		}
		for i, step := range []struct {
			limit   uint32
			then    func()
			handled int64
			reason  string
		}{
			{10, reconnect, 1, ""},
			{3, reconnect, 1, "after 3 deliveries"},
			{2, func() { s.Crash("e") }, 1, "after 2 deliveries"},
			{5, func() {}, 4, ""},
		} {
			b.limit.Store(step.limit)
			step.then()
			time.Sleep(time.Minute)
			b.ticks <- struct{}{}
			time.Sleep(time.Second)
			health := s.Health()
			ticks, other := health.Endpoints[0].Subscriptions[0], health.Endpoints[0].Subscriptions[1]
			if health.Ready != (step.reason == "") || !strings.Contains(ticks.Reason, step.reason) || other.Reason != "" {
				t.Fatalf("step %d: got ready %v and the reasons %q and %q, want only %q", i, health.Ready, ticks.Reason, other.Reason, step.reason)
			}
			if got := b.sent.Load(); got != step.handled {
				t.Fatalf("step %d: got %d handled messages, want %d", i, got, step.handled)
			}
		}
		s.ShutDown(t)
	})
}
