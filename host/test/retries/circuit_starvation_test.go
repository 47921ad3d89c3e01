// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// newCircuitService returns a service on the memory transport. The hosttest broker would disable the
// automatic window.
func newCircuitService(t *testing.T, source core.Capabilities, opts ...host.Option) (*rig.Service, *memory.Broker, *host.Endpoint) {
	s, broker := rig.NewService(t, opts...), memtest.Broker(t)
	return s, broker, rig.AttachMemory(s.Host, "in", broker, settings.Settings{}.With("orders", source))
}

var touchyCircuit = host.CircuitBreaker(host.Circuit{Of: 1, Pause: time.Second, Longest: time.Second})

// The broker delivers a requeued message before new ones, and the memory budget has room for only one.
func TestMessagesThatAlwaysFailAreNotTheCircuitsOnlyProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker, in := newCircuitService(t, hosttest.Group(), host.WithMemoryBudget(1))
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "bad" {
				return rig.ErrBroken
			}
			return nil
		}, touchyCircuit, rig.Every(time.Millisecond), host.MaxAttempts(1000))
		s.Launch(t)
		broker.Publish("orders", memory.Text("bad"), memory.Text("bad"), memory.Text("bad"))
		time.Sleep(time.Minute)
		broker.Publish("orders", memory.Text("good"))
		time.Sleep(time.Minute)
		if got := broker.Totals("orders"); got.Acked != 1 { // the bad messages are nacked
			t.Errorf("got %v, want the good message acked", got)
		}
	})
}

func TestProbeThatWaitsForItsDestinationLetsAnotherMessageProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker, in := newCircuitService(t, hosttest.Group())
		next := host.To[[]byte](s.Host, in.To("next"))
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			switch string(m.Value) {
			case "trips":
				return host.RetryAfter(time.Hour, rig.ErrBroken)
			case "publishes":
				return next.PublishWith(m, m.Value)
			}
			return nil
		}, touchyCircuit, host.Publishes(next))
		s.Launch(t)
		defer rig.DestinationFaults["missing"](broker)()
		broker.Publish("orders", memory.Text("trips"))
		synctest.Wait()
		broker.Publish("orders", memory.Text("publishes"), memory.Text("unrelated"))
		time.Sleep(30 * time.Second) // after a minute, the journal would take over the waiting publish
		if got := broker.Totals("orders"); got.Acked != 1 {
			t.Errorf("got %v, want the unrelated message acked", got)
		}
	})
}

func TestMessageThatKeepsSnoozingIsNotTheCircuitsOnlyProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker, in := newCircuitService(t, rig.AcksOnly())
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "snoozes" {
				return host.Snooze(time.Millisecond, nil)
			}
			return nil
		}, touchyCircuit)
		s.Launch(t)
		broker.Publish("orders", memory.Text("snoozes"))
		time.Sleep(10 * time.Second)
		broker.Publish("orders", memory.Text("good"))
		time.Sleep(10 * time.Second)
		if got := broker.Totals("orders"); got.Acked != 1 {
			t.Errorf("got %v, want the good message acked", got)
		}
	})
}

func TestSnoozedRetryLetsOtherStoredRetriesProbeAndKeepsItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker, in := newCircuitService(t, hosttest.Group(), host.WithJournal(memjournal.New().Open("a", nil)))
		var mu sync.Mutex
		runs := make(map[string]int)
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			mu.Lock()
			defer mu.Unlock()
			name := string(m.Value)
			runs[name]++
			switch {
			case runs[name] == 1, name == "recovers" && runs[name] < 5:
				return rig.ErrBroken
			case name == "snoozes":
				return host.Snooze(time.Millisecond, nil)
			case name == "sleeps":
				return host.Snooze(10*time.Minute, nil)
			}
			return nil
		}, touchyCircuit, host.LocalRetries(), host.Workers(4), rig.Every(time.Millisecond))
		s.Launch(t)
		broker.Publish("orders", memory.Text("snoozes"), memory.Text("sleeps"), memory.Text("recovers"))
		time.Sleep(30 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if runs["recovers"] != 5 || runs["sleeps"] != 2 {
			t.Errorf("got the runs %v, want 5 of recovers and 2 of sleeps", runs)
		}
	})
}

func TestStoredForwardsDoNotWaitForNewMessagesToProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker, in := newCircuitService(t, hosttest.Group(), host.WithJournal(memjournal.New().Open("a", nil)))
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "fails" {
				return rig.ErrBroken
			}
			return nil
		}, touchyCircuit, host.Forward(in.To("next")), host.LocalRetries(), rig.Every(time.Hour))
		s.Launch(t)
		heal := rig.DestinationFaults["missing"](broker)
		broker.Publish("orders", slices.Repeat([]memory.Message{memory.Text("forwarded")}, 10)...)
		time.Sleep(time.Minute)
		broker.Publish("orders", slices.Repeat([]memory.Message{memory.Text("fails")}, 300)...)
		time.Sleep(10 * time.Second)
		heal()
		time.Sleep(time.Minute)
		if got := len(broker.Published("next")); got != 10 {
			t.Errorf("%d messages were forwarded while the circuit was open, want 10", got)
		}
	})
}
