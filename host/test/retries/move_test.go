// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// movingGroup is a group of replicas that share a subscription, with helpers to move it to another broker.
type movingGroup struct {
	*memory.Broker
	t       *testing.T
	db      *memjournal.Database
	handled atomic.Int64
}

func newMovingGroup(t *testing.T) *movingGroup {
	return &movingGroup{Broker: memtest.Broker(t), t: t, db: memjournal.New()}
}

func (g *movingGroup) start(source core.Capabilities, register func(*host.Subscription)) *rig.Service {
	s, in := g.newReplica(nil, source)
	register(in.Subscription("orders"))
	s.Serve(g.t)
	return s
}

func (g *movingGroup) newReplica(link memjournal.Link, source core.Capabilities) (*rig.Service, *host.Endpoint) {
	set := settings.Settings{}.WithSource("orders", settings.Source{Profiles: []settings.Profile{settings.ProfileOf(source)}})
	s := rig.NewService(g.t, host.WithJournal(g.db.Open("replica", link)))
	return s, rig.AttachMemory(s.Host, "in", g.Broker, set)
}

// returning registers a handler that counts its calls and returns result.
func (g *movingGroup) returning(result error, rules ...host.Rule) func(*host.Subscription) {
	return func(s *host.Subscription) {
		host.Handle(s, func(context.Context, *rig.RawMessage) error {
			g.handled.Add(1)
			return result
		}, rules...)
	}
}

func (g *movingGroup) publish(n int) {
	for i := range n {
		g.Publish("orders", memory.Message{Headers: core.Headers{{Name: "partition-key", Value: fmt.Append(nil, i%7)}}})
	}
	synctest.Wait()
}

// update changes the move's state, and waits until the replicas have seen the change.
func (g *movingGroup) update(change func(*sources.State) error) {
	if _, err := sources.Update(g.t.Context(), g.db, change); err != nil {
		g.t.Fatal(err)
	}
	time.Sleep(2 * time.Second)
}

func (g *movingGroup) begin(limit int) {
	g.update(func(s *sources.State) error { return s.Begin("in", limit) })
	g.handled.Store(0)
}

// expectStored waits long enough for any stall to be reported. It then checks the number of messages that
// were stored and acked, and that none was handled.
func (g *movingGroup) expectStored(s *rig.Service, want int) {
	g.t.Helper()
	time.Sleep(2 * time.Minute)
	_, facts, _ := g.db.Read(g.t.Context())
	if got, acked := facts.Stored["in"], g.Totals("orders").Acked; got != want || acked != want || g.handled.Load() > 0 {
		g.t.Errorf("got %d stored, %d acked and %d handled, want %d, as many and none", got, acked, g.handled.Load(), want)
	}
	if h := s.Health(); !h.Ready || len(h.Stalls) > 0 || !hasProblem(s, "move") {
		g.t.Errorf("got the stalls %v and the problems %v, want a ready host with a move", h.Stalls, h.Problems)
	}
}

func hasProblem(s *rig.Service, kind string) bool {
	return slices.ContainsFunc(s.Health().Problems, func(p host.Problem) bool { return p.Kind == kind })
}

func TestMoveStoresMessagesWhateverHoldsUpTheirHandler(t *testing.T) {
	snooze, retry := host.Snooze(50*time.Second, nil), host.RetryAfter(10*time.Second, nil)
	for name, register := range map[string]func(*movingGroup, *host.Subscription){
		"snooze":     func(g *movingGroup, s *host.Subscription) { g.returning(snooze, host.ByKey(), host.KeepOrder())(s) },
		"held keys":  func(g *movingGroup, s *host.Subscription) { g.returning(retry, host.ByKey(), host.KeepOrder())(s) },
		"rate limit": func(g *movingGroup, s *host.Subscription) { g.returning(retry, host.RateLimit(0.001, 1))(s) },
		"circuit": func(g *movingGroup, s *host.Subscription) {
			g.returning(retry, host.CircuitBreaker(host.Circuit{Pause: time.Hour}))(s)
		},
		"pause": func(g *movingGroup, s *host.Subscription) {
			g.returning(nil)(s)
			s.Pause()
		},
		"batch": func(g *movingGroup, s *host.Subscription) {
			host.HandleBatch(s, 1000, time.Minute, func(context.Context, []*rig.RawMessage) []error {
				g.handled.Add(1)
				return nil
			}, host.ByKey(), host.AllowReordering())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newMovingGroup(t)
				s := g.start(hosttest.Kafka(), func(s *host.Subscription) { register(g, s) })
				g.publish(40)
				g.begin(0)
				g.publish(40)
				g.expectStored(s, 80)
			})
		})
	}
}

func TestMoveStoresMessagesThatWaitedForCrashDetection(t *testing.T) {
	for name, register := range map[string]func(*movingGroup, *host.Subscription){
		"single":    func(g *movingGroup, s *host.Subscription) { g.returning(nil)(s) },
		"key order": func(g *movingGroup, s *host.Subscription) { g.returning(nil, host.ByKey(), host.KeepOrder())(s) },
		"batch": func(g *movingGroup, s *host.Subscription) {
			host.HandleBatch(s, 1, time.Minute, func(context.Context, []*rig.RawMessage) []error {
				g.handled.Add(1)
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newMovingGroup(t)
				var marks rig.Blocker
				s, in := g.newReplica(marks.Failing(memjournal.CallCrashMark, nil), hosttest.Kafka())
				register(g, in.Subscription("orders"))
				s.Serve(t)
				g.crashAnotherReplica()
				marks.Store(true)
				g.publish(10)
				g.begin(0)
				marks.Heal()
				g.expectStored(s, 10)
			})
		})
	}
}

// crashAnotherReplica makes the next messages suspects of a crash.
func (g *movingGroup) crashAnotherReplica() {
	j := g.db.Open("crashed", nil)
	s := rig.NewService(g.t, host.WithJournal(j))
	host.Handle(rig.AttachMemory(s.Host, "other", memtest.Broker(g.t), settings.Settings{}).Subscription("orders"), rig.Acks)
	time.AfterFunc(time.Second, func() {
		j.Kill()
		s.Abort()
	})
	_ = s.Run(g.t.Context()) // Run returns an error after a crash
	time.Sleep(time.Minute)
}

func TestMoveKeepsTheEndOfASnooze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newMovingGroup(t)
		g.start(hosttest.Kafka(), g.returning(host.Snooze(50*time.Second, nil)))
		g.publish(1)
		g.begin(0)
		g.update(func(s *sources.State) error { return s.Abort("in", false) })
		for want := range int64(2) {
			time.Sleep(40 * time.Second)
			if got, acked := g.handled.Load(), g.Totals("orders").Acked; got != want || acked != 1 {
				t.Errorf("got %d further runs and %d acks, want %d and 1", got, acked, want)
			}
		}
	})
}

func TestReplicasTogetherStoreNoMoreThanTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newMovingGroup(t)
		s := g.start(hosttest.Queue(), g.returning(nil))
		g.begin(101)
		g.start(hosttest.Queue(), g.returning(nil))
		g.publish(300)
		g.expectStored(s, 101)
		g.begin(250)
		g.expectStored(s, 250)
		g.update(func(s *sources.State) error { return s.Abort("in", false) })
		time.Sleep(time.Minute)
		if got := g.handled.Load(); got != 300 || hasProblem(s, "move") {
			t.Errorf("after the abort: got %d handled messages and the problems %v, want 300 and none", got, s.Health().Problems)
		}
	})
}

// newLateReplica returns a replica, and a function that finishes a move while that replica is cut off from
// the journal.
func (g *movingGroup) newLateReplica(source core.Capabilities) (late *rig.Service, in *host.Endpoint, missFinish func(deploy func())) {
	var cut rig.Blocker
	late, in = g.newReplica(cut.Failing(rig.AnyCall, errors.New("no route to the database")), source)
	host.Handle(in.Subscription("orders"), rig.Acks)
	return late, in, func(deploy func()) {
		time.Sleep(time.Minute)
		cut.Store(true)
		deploy()
		time.Sleep(time.Minute)
		g.update(func(s *sources.State) error { return s.Finish("in", true) })
		cut.Store(false)
		time.Sleep(time.Minute)
	}
}

func TestReplicaThatMissedTheFinishLeavesTheEndpointToTheOthers(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"log": hosttest.Kafka(), "queue": hosttest.Queue()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newMovingGroup(t)
				late, in, missFinish := g.newLateReplica(source)
				audit := host.To[[]byte](late.Host, in.To("audit"))
				late.Serve(t)
				g.begin(0)
				g.publish(10)
				var next *rig.Service
				missFinish(func() { next = g.start(source, g.returning(nil)) })

				if _, err := audit.Publish(t.Context(), nil); !errors.Is(err, host.ErrEndpointDown) {
					t.Errorf("a direct publish: got %v, want ErrEndpointDown", err)
				}
				if _, err := host.Request[[]byte, []byte](t.Context(), late.Host, in.To("prices"), nil); !errors.Is(err, host.ErrEndpointDown) {
					t.Errorf("a request: got %v, want ErrEndpointDown", err)
				}
				g.publish(40)
				time.Sleep(2 * time.Minute)
				if got := g.handled.Load(); got != 50 || !next.Health().Ready {
					t.Errorf("the new replica: got %d handled messages and the problems %v, want 50 and a ready host", got, next.Health().Problems)
				}
				if h := late.Health(); h.Ready || late.Ready() || len(h.Problems) != 1 || !hasProblem(late, "move_missed") {
					t.Errorf("the late replica: got the problems %v, want an unready host that names only the move", h.Problems)
				}
				_, facts, _ := g.db.Read(t.Context())
				if got := facts.Live; len(got) != 2 || len(got[0].Subscriptions)+len(got[1].Subscriptions) != 1 {
					t.Errorf("got the replicas %v, want two, of which one takes replays", got)
				}
			})
		})
	}
}

func TestReplicaWhoseStartupOutlastsAMoveRunsOnlyWithTheNewSettings(t *testing.T) {
	for name, wantMissed := range map[string]bool{"old": true, "new": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newMovingGroup(t)
				launch := func(name string, connectTime time.Duration) (*rig.Service, *memory.Broker) {
					s, b := rig.NewService(t, host.WithJournal(g.db.Open("replica", nil))), memtest.Broker(t)
					slow := transport.New(transport.Dial(func(ctx context.Context, address string) (net.Conn, error) {
						time.Sleep(connectTime)
						return b.Dial(ctx, address)
					}))
					in := s.Endpoint("in", host.Plugin{InProcess: alteredTransport{Transport: slow, name: name}}, settings.Settings{Address: "in process"})
					g.returning(nil)(in.Subscription("orders"))
					s.Launch(t)
					time.Sleep(time.Second)
					return s, b
				}
				first, _ := launch("old", 0)
				g.begin(0)
				first.ShutDown(t)
				launch("new", 0)
				late, broker := launch(name, 5*time.Second)
				g.update(func(s *sources.State) error { return s.Finish("in", true) })
				time.Sleep(time.Minute)
				broker.Publish("orders", memory.Message{})
				time.Sleep(time.Minute)

				if hasProblem(late, "move_missed") != wantMissed || late.Ready() == wantMissed {
					t.Errorf("got ready %t and the problems %s, want a missed move: %t", late.Ready(), late.Headlines(), wantMissed)
				}
				if handled := g.handled.Load() > 0; handled == wantMissed {
					t.Errorf("got a handled message: %t, want %t", handled, !wantMissed)
				}
			})
		})
	}
}

func TestReplicaThatMissedTheFinishStillReadsItsOtherEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, other := newMovingGroup(t), hosttest.NewBroker()
		late, _, missFinish := g.newLateReplica(hosttest.Queue())
		g.returning(nil)(late.Endpoint("other", other.Plugin(hosttest.Queue()), nil).Subscription("mails"))
		late.Serve(t)
		g.begin(0)
		missFinish(func() { g.start(hosttest.Queue(), g.returning(nil)) })

		other.Deliver("mails", hosttest.Message{})
		synctest.Wait()
		if got := g.handled.Load(); got != 1 {
			t.Errorf("got %d handled messages, want 1", got)
		}
		g.begin(0)
		state, _ := sources.Read(t.Context(), g.db)
		if got := state.AllProgress()[0].OldReplicas; len(got) != 1 {
			t.Errorf("the next move waits for the replicas %q, want only the one that uses the endpoint", got)
		}
	})
}

func TestPublishesOfAReplicaThatMissedTheFinishReachTheNewBroker(t *testing.T) {
	publishes := map[string]func(context.Context, *host.Publisher[[]byte], *rig.RawMessage) error{
		"PublishWith": func(_ context.Context, p *host.Publisher[[]byte], m *rig.RawMessage) error {
			return p.PublishWith(m, nil)
		},
		"Publish": func(ctx context.Context, p *host.Publisher[[]byte], _ *rig.RawMessage) error {
			_, err := p.Publish(ctx, nil)
			return err
		},
	}
	for name, publish := range publishes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The source "sensors" drops messages that wait too long, and each message has only one attempt.
				serve := func(s *rig.Service, in *host.Endpoint) *memory.Broker {
					sensors, orders := memtest.Broker(t), host.To[[]byte](s.Host, in.To("orders"))
					plugin := host.Plugin{InProcess: alteredTransport{Transport: transport.New(transport.Dial(sensors.Dial)), drops: true}}
					readings := s.Endpoint("sensors", plugin, settings.Settings{Address: "in process"}).Subscription("readings")
					host.Handle(readings, func(ctx context.Context, m *rig.RawMessage) error {
						return publish(ctx, orders, m)
					}, host.Publishes(orders), host.LocalRetries(), host.MaxAttempts(1))
					s.Serve(t)
					return sensors
				}
				g := newMovingGroup(t)
				late, in, missFinish := g.newLateReplica(hosttest.Queue())
				sensors := serve(late, in)
				g.begin(0)
				missFinish(func() {
					g.Broker = memtest.Broker(t)
					next, in := g.newReplica(nil, hosttest.Queue())
					g.returning(nil)(in.Subscription("orders"))
					serve(next, in)
				})

				for range 20 {
					sensors.Publish("readings", memory.Message{})
				}
				time.Sleep(2 * time.Minute)
				if got := g.handled.Load(); got != 20 {
					t.Errorf("got %d messages from the new broker, want 20", got)
				}
				if got := late.Health().Problems; len(got) != 1 || got[0].Kind != "move_missed" {
					t.Errorf("got the problems %v, want only the missed move", got)
				}
			})
		})
	}
}

func TestMoveListsTheDestinationsThatTheUserWrote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, source := newMovingGroup(t), hosttest.RabbitMQ()
		source.Address = "orders"
		g.start(source, g.returning(nil))
		g.begin(0)
		forward := host.Forward(core.Destination{Name: "to.{header:shop}"}, host.ForwardByTemplate())
		g.start(source, g.returning(nil, forward, host.MaxAttempts(3), host.DeadLetterTo(core.Destination{Name: "dead"})))
		s, err := sources.Read(t.Context(), g.db)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := s.Moves["in"].Check.Destinations, []string{"dead", "to.{header:shop}"}; !slices.Equal(got, want) {
			t.Errorf("got the destinations %q, want %q", got, want)
		}
	})
}

func TestMoveRefusesASourceWhoseMessagesItCouldLose(t *testing.T) {
	redriven := hosttest.RabbitMQ()
	redriven.Reject = core.RejectDeadLetters
	for want, tt := range map[string]struct {
		source core.Capabilities
		rule   host.Rule
	}{
		"has no acks":      {},
		"StoreDeadLetters": {redriven, host.Lossy()}, // only a lossy subscription leaves its dead letters to the broker
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newMovingGroup(t)
			g.start(tt.source, g.returning(nil, tt.rule))
			_, err := sources.Update(t.Context(), g.db, func(s *sources.State) error { return s.Begin("in", 0) })
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestSQLiteJournalReportsAnUnreadSourceUntilItIsDismissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := rig.OpenSQLite(t)
		rig.ServeOrders(t, rig.NewQueues(), rig.Acks, host.WithJournal(j)).ShutDown(t)
		s := rig.NewService(t, host.WithJournal(j))
		host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders-v2"), rig.Acks)
		s.Serve(t)
		if !hasProblem(s, "source_unread") || !s.Health().Ready {
			t.Fatalf("got %+v, want a ready host that reports the former subscription", s.Health())
		}
		_, err := sources.Update(t.Context(), j.Sources(), func(s *sources.State) error {
			_, err := s.Dismiss(core.Destination{})
			return err
		})
		time.Sleep(10 * time.Second)
		if err != nil || hasProblem(s, "source_unread") {
			t.Errorf("got %v and the problems %v after dismissing it", err, s.Health().Problems)
		}
	})
}
