// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/pluginapi"
)

// alteredTransport is the memory transport with another name, or with a broker that drops messages when a
// queue is full. Unlike hosttest, it leaves the automatic window on.
type alteredTransport struct {
	*transport.Transport
	name  string // replaces the transport's name if set, to simulate a move to another transport
	drops bool
}

func (a alteredTransport) Describe() pluginapi.Spec {
	spec := a.Transport.Describe()
	spec.Name, spec.Publishing.Drops = cmp.Or(a.name, spec.Name), a.drops
	return spec
}

// newBoundedService returns a service with a journal, and its endpoint on an alteredTransport.
func newBoundedService(broker *memory.Broker, store *rig.LetterStore, drops bool) (*rig.Service, *host.Endpoint) {
	s := rig.NewService(store.T, host.WithJournal(store.J))
	plugin := host.Plugin{Name: transport.Name, InProcess: alteredTransport{Transport: transport.New(transport.Dial(broker.Dial)), drops: drops}}
	return s, s.Endpoint("in", plugin, settings.Settings{Address: "in process"}.With("orders", rig.AcksOnly()))
}

func TestNewMessagesGoBeforeStoredRetriesWhereTheSourceDropsItsOverflow(t *testing.T) {
	const (
		retries  = 100
		arrivals = 100
		runTime  = 300 * time.Millisecond
	)
	for name, tt := range map[string]struct {
		drops                    bool
		rules                    []host.Rule
		gap                      time.Duration // the interval between new messages
		leastNew, leastOfRetries int32         // the minimum handler calls for new messages, and for retries
	}{
		"two thirds of the capacity": {true, nil, runTime * 3 / 2, 97, 45},
		"four workers":               {true, []host.Rule{host.Workers(4)}, runTime * 3 / 8, 90, 45},
		"one busy key":               {true, []host.Rule{host.Workers(4), host.ByKey(), host.AllowReordering()}, runTime * 3 / 2, 85, 40},
		"overload":                   {true, nil, runTime * 9 / 10, 83, 2},
		"other sources take turns":   {false, nil, runTime * 9 / 10, 43, 43},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				broker := memtest.Broker(t)
				publish := func(payload string, i int) {
					broker.Publish("orders", memory.Message{
						Payload: fmt.Append(nil, payload, i), Headers: core.Headers{{Name: "partition-key", Value: []byte("a")}},
					})
				}
				s, in := newBoundedService(broker, rig.NewLetterStore(t, 0), tt.drops)
				var fresh, retried atomic.Int32
				host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
					switch {
					case m.Attempt() > 1:
						retried.Add(1)
					case m.Value[0] == 'o':
						return rig.ErrBroken
					default:
						fresh.Add(1)
					}
					time.Sleep(runTime)
					return nil
				}, append(tt.rules, host.LocalRetries(), rig.Every(time.Minute))...)
				s.Launch(t)

				for i := range retries {
					publish("old", i)
				}
				time.Sleep(time.Minute)
				for i := range arrivals {
					publish("new", i)
					time.Sleep(tt.gap)
				}
				if fresh.Load() < tt.leastNew || retried.Load() < tt.leastOfRetries {
					t.Errorf("%d new messages and %d retries have run, want at least %d and %d", fresh.Load(), retried.Load(), tt.leastNew, tt.leastOfRetries)
				}
				time.Sleep((retries + arrivals) * runTime)
				if fresh.Load() != arrivals || retried.Load() != retries {
					t.Errorf("%d new messages and %d retries have run in the end, want %d and %d", fresh.Load(), retried.Load(), arrivals, retries)
				}
			})
		})
	}
}

func TestSlowRetriesLeaveHalfOfTheTimeToNewMessagesWhereTheSourceDropsItsOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const retries, arrivals, newTime, retryTime = 100, 1000, time.Millisecond, 200 * time.Millisecond
		broker := memtest.Broker(t)
		s, in := newBoundedService(broker, rig.NewLetterStore(t, 0), true)
		var fresh, retried atomic.Int32
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			switch {
			case m.Attempt() > 1:
				retried.Add(1)
				time.Sleep(retryTime)
			case string(m.Value) == "old":
				return rig.ErrBroken
			default:
				fresh.Add(1)
				time.Sleep(newTime)
			}
			return nil
		}, host.LocalRetries(), rig.Every(time.Minute))
		s.Launch(t)

		for range retries {
			broker.Publish("orders", memory.Text("old"))
		}
		time.Sleep(time.Minute + retryTime)
		for range arrivals {
			broker.Publish("orders", memory.Text("new"))
		}
		time.Sleep(2*arrivals*newTime + 2*retryTime)
		if fresh.Load() != arrivals || retried.Load() < 5 {
			t.Errorf("%d new messages and %d retries have run, want %d and at least 5", fresh.Load(), retried.Load(), arrivals)
		}
		time.Sleep(retries * retryTime)
		if retried.Load() != retries {
			t.Errorf("%d retries have run in the end, want %d", retried.Load(), retries)
		}
	})
}

func TestHungKeyLetsOtherRetriesRunWhereTheSourceDropsItsOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := memtest.Broker(t)
		s, in := newBoundedService(broker, rig.NewLetterStore(t, 0), true)
		release := make(chan struct{})
		defer close(release)
		var retried atomic.Bool
		host.Handle(in.Subscription("orders"), func(ctx context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "a hangs" {
				<-release
			} else if string(m.Value) == "b!1" && m.Attempt() == 2 {
				retried.Store(true)
			}
			return rig.FailsAsNamed(ctx, m)
		}, host.Workers(2), host.ByKey(), host.AllowReordering(), host.LocalRetries(), rig.Every(10*time.Second))
		s.Launch(t)

		for _, payload := range []string{"a1!1", "a2!1", "a3!1", "a hangs", "b!1"} {
			broker.Publish("orders", memory.Message{
				Payload: []byte(payload), Headers: core.Headers{{Name: "partition-key", Value: []byte(payload[:1])}},
			})
			time.Sleep(time.Second)
		}
		time.Sleep(70 * time.Second)
		if !retried.Load() {
			t.Error("the retry of key b still waits for the handler of key a")
		}
	})
}

func TestDeadLetterWaitsInTheJournalWhereTheSourceDropsItsOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := memtest.Broker(t)
		s, in := newBoundedService(broker, rig.NewLetterStore(t, 0), true)
		host.Handle(in.Subscription("orders"), rig.FailsAsNamed, host.MaxAttempts(1), host.DeadLetterTo(in.To("next")))
		s.Launch(t)
		repair := rig.DestinationFaults["full"](broker)
		broker.Publish("orders", memory.Text("a!1"))
		time.Sleep(2 * time.Second)
		if got := broker.Totals("orders"); got.Acked != 1 {
			t.Errorf("got %v after 2s, want the message acked", got)
		}
		repair()
		time.Sleep(time.Minute)
		if got := broker.Published("next"); len(got) != 1 {
			t.Errorf("got the dead letters %v, want one", got)
		}
	})
}

func TestNewMessagesGoBeforeReplaysWhereTheSourceDropsItsOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const letters, arrivals, runTime = 100, 100, 300 * time.Millisecond
		broker, store := memtest.Broker(t), rig.NewLetterStore(t, letters)
		s, in := newBoundedService(broker, store, true)
		var fresh atomic.Int32
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "new" {
				fresh.Add(1)
			}
			time.Sleep(runTime)
			return nil
		}, host.StoreDeadLetters())
		s.Launch(t)

		store.ReplayAll(dlq.ReplayOptions{})
		time.Sleep(2 * time.Second)
		for range arrivals {
			broker.Publish("orders", memory.Message{Payload: []byte("new")})
			time.Sleep(runTime * 3 / 2)
		}
		if got := fresh.Load(); got < arrivals-3 {
			t.Errorf("%d of %d new messages have run, want all but the last few", got, arrivals)
		}
		store.Expect("done succeeded=100 failed=0 stored=0", store.After(letters*runTime))
	})
}

func TestNewMessagesOfAKeyAreStoredWhileItsStoredForwardWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.RabbitMQ(), true)
		r.Broker.FailPublishes("shipped", hosttest.Unavailable, hosttest.Always)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), host.Forward(rig.Dest("in", "shipped")))
		r.Send("a1")
		r.After(2 * time.Minute)
		r.Send("a2", "a3")
		r.Expect("[] 3", r.After(time.Second), r.Acked())

		r.Broker.Heal("shipped")
		r.After(time.Minute)
		r.Expect(`["a1" "a2" "a3"]`, r.Broker.Published("shipped"))
	})
}

func TestSnoozedStoredRetryTakesTurnsWithTheOthersWhereTheSourceDropsItsOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := memtest.Broker(t)
		s, in := newBoundedService(broker, rig.NewLetterStore(t, 0), true)
		var retried atomic.Bool
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			switch {
			case m.Attempt() == 1:
				return rig.ErrBroken
			case string(m.Value) == "snoozes" && !retried.Load():
				time.Sleep(time.Second)
				return host.Snooze(0, nil)
			}
			retried.Store(true)
			return nil
		}, host.LocalRetries(), rig.Every(time.Second))
		s.Launch(t)

		broker.Publish("orders", memory.Text("snoozes"), memory.Text("other"))
		time.Sleep(10 * time.Second)
		if !retried.Load() {
			t.Error("the other retry has not run")
		}
	})
}
