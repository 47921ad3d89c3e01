// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func numerals(from, to int) (texts []string) {
	for i := from; i < to; i++ {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

func TestPublishesWaitInOrderForAFailingDestination(t *testing.T) {
	for kind, begin := range rig.DestinationFaults {
		for name, handle := range map[string]func(*rig.Outage){"Forward": (*rig.Outage).Forward, "PublishWith without a journal": (*rig.Outage).PublishWith} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := rig.NewOutageWithoutJournal(t)
					if name == "Forward" {
						o = rig.NewOutage(t, false)
					}
					handle(o)
					o.Serve(t)
					end := begin(o.Out)
					want := o.Put(rig.Sized(1100, 100))
					time.Sleep(3 * time.Minute)
					end()
					time.Sleep(10 * time.Second)
					if got := o.Published(); fmt.Sprint(got) != fmt.Sprint(want) {
						t.Errorf("got %v, want each message once and in order", got)
					}
					if c := o.Counters(); int(c.Acked) != len(want) || int(o.Runs.Load()) != len(want) {
						t.Errorf("got %d runs and %+v, want each message run and acked once", o.Runs.Load(), c)
					}
					warned, recovered := o.Log.Lines("WARN", "L-DESTINATION", "next"), o.Log.Lines("INFO", "L-DESTINATION")
					if len(warned) != 1 || len(recovered) != 1 || len(o.Log.Lines("L-ERR")) > 0 {
						t.Errorf("got the logs %q and %q, want one of each and none that blames the handler", warned, recovered)
					}
				})
			})
		}
	}
}

func TestFailingDestinationDoesNotHoldUpTheOthers(t *testing.T) {
	for kind, begin := range rig.DestinationFaults {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, false)
				o.Forward()
				other := host.To[[]byte](o.Host, rig.Dest("out", "other"))
				o.Serve(t)
				defer begin(o.Out)()
				o.Put(1100)
				time.Sleep(2 * time.Second)
				began := time.Now()
				if _, err := other.Publish(t.Context(), []byte("x")); err != nil || time.Since(began) > 0 {
					t.Errorf("got %v after %v, want a receipt at once", err, time.Since(began))
				}
			})
		})
	}
}

func TestHandlerThatPublishesToAFailingDestinationUsesNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutageWithoutJournal(t) // a journal would end the snoozes after a minute
		o.Publish()
		o.Serve(t)
		end := rig.DestinationFaults["missing"](o.Out)
		o.Put(3)
		time.Sleep(2 * time.Hour) // far beyond the limit on snoozes
		end()
		time.Sleep(20 * time.Second)
		if c := o.Counters(); c.Acked != 3 || len(o.Published()) != 3 {
			t.Errorf("got %q and %+v, want 3 published and acked", o.Published(), c)
		}
	})
}

// The publish fails with the handler's own timeout error, not with a broker error that names the destination.
func TestHandlerThatTimesOutOnASilentDestinationUsesNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false, host.WithJournal(rig.MemoryJournal()))
		p := host.To[[]byte](o.Host, o.To)
		host.Handle(o.Orders, func(ctx context.Context, m *rig.RawMessage) error {
			_, err := p.Publish(ctx, m.Value)
			return err
		}, host.MaxAttempts(1), host.Timeout(30*time.Second))
		o.Serve(t)
		end := rig.DestinationFaults["silent"](o.Out)
		o.Put(1)
		time.Sleep(10 * time.Minute)
		end()
		time.Sleep(time.Minute)
		if c := o.Counters(); c.Acked != 1 || c.DeadLettered != 0 {
			t.Errorf("got %+v, want the message acked on its only attempt", c)
		}
	})
}

func TestDestinationThatAMessageNamesIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		p := host.To[[]byte](o.Host, rig.Dest("out", "declared"))
		host.Handle(o.Orders, func(_ context.Context, m *rig.RawMessage) error {
			return p.PublishWith(m, m.Value, host.WithName("next"))
		}, host.MaxAttempts(1), host.Publishes(p))
		o.Serve(t)
		rig.DestinationFaults["missing"](o.Out)
		o.Put(1)
		if c := o.Counters(); c.DeadLettered != 1 {
			t.Errorf("got %+v, want a failed attempt", c)
		}
	})
}

func TestShutdownEndsTheWaitForAFailingDestinationWithoutAVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		o.Forward()
		o.Serve(t)
		rig.DestinationFaults["missing"](o.Out)
		o.Put(10)
		began := time.Now()
		o.ShutDown(t)
		if got := o.In.Verdicts("orders"); len(got) > 0 || o.StopTook(began) > time.Second {
			t.Errorf("got verdicts %q after %v, want none at once", got, o.StopTook(began))
		}
	})
}

// withAckTimeout returns a source that cannot keep a message unacked through a long outage.
func withAckTimeout() core.Capabilities {
	source := hosttest.CountingQueue()
	source.MaxHold = 4 * time.Second
	return source
}

func TestForwardsWaitInTheJournalIfTheSourceCannotHoldThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, withAckTimeout(), true)
		rules := []host.Rule{host.MaxAttempts(1), host.StoreDeadLetters(), host.Forward(rig.Dest("in", "next"))}
		r.Start(rig.Acks, rules...)
		r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.Send(numerals(0, 5)...)
		time.Sleep(500 * time.Millisecond)
		r.Send(numerals(5, 10)...)
		time.Sleep(700 * time.Millisecond)
		r.Send(numerals(10, 15)...)
		r.Expect("15 15", len(r.After(time.Minute)), r.Health().Waiting)

		rig.StopAtOnce(t, r.Service)
		r.Start(rig.Acks, rules...)
		r.Broker.Heal("next")
		r.Expect("[] []", r.After(time.Minute), r.DeadLetters()) // no handler runs again
		r.Expect(fmt.Sprintf("%q", numerals(0, 15)), r.Broker.Published("next"))
	})
}

func TestStoredPublishMayHaveADelayThatItsDestinationCannotProvide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, withAckTimeout(), true)
		sub := r.Declare()
		later := host.To[[]byte](r.Host, r.In.To("later"))
		host.Handle(sub, func(_ context.Context, m *rig.RawMessage) error {
			return later.PublishWith(m, m.Value, host.WithDelay(time.Second))
		}, host.MaxAttempts(1), host.StoreDeadLetters(), host.Publishes(later), host.Forward(rig.Dest("in", "next")))
		r.Launch(t)
		r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.Send("a")
		r.After(time.Minute)
		r.Send("b") // the host has detected the outage by now, so it stores both publishes of "b"
		r.Broker.Heal("next")
		r.After(time.Minute)
		r.Expect(`[] ["a" "b"]`, r.DeadLetters(), r.Broker.Published("later"))
	})
}

func TestStoredForwardThatIsItselfRefusedUsesOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, withAckTimeout(), true)
		r.Start(rig.Acks, host.MaxAttempts(2), host.StoreDeadLetters(), host.Forward(rig.Dest("in", "next")))
		r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.Send("a")
		r.Expect("[a#1@0s]", r.After(time.Minute))
		r.Broker.Heal("next")
		r.Broker.FailPublishes("next", hosttest.Refused, hosttest.Always)
		r.Expect("1 [a]", len(r.After(time.Minute)), r.DeadLetters())
	})
}

func TestOutageWithoutAJournalNeverUsesUpTheBrokersDeliveryLimit(t *testing.T) {
	for name, tt := range map[string]struct {
		payload string
		rule    host.Rule
	}{
		"forward":     {"a", host.Forward(rig.Dest("in", "next"))},
		"dead letter": {"a!9", host.DeadLetterTo(rig.Dest("in", "next"))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.CountingQueue()
				source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
				r := rig.NewLocalWithoutJournal(t, source)
				r.Start(rig.FailsAsNamed, host.MaxAttempts(2), tt.rule)
				r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
				r.Send(tt.payload)
				for range 20 {
					r.After(source.MaxHold)
					r.Broker.TakeBack("orders")
				}
				r.Broker.Heal("next")
				r.After(time.Minute)
				r.Expect(fmt.Sprintf("[%q]", tt.payload), r.Broker.Published("next"))
				for _, v := range r.Broker.Verdicts("orders") {
					if v.Attempt >= int(source.MaxDeliveries) {
						t.Errorf("got the verdict %v, on the broker's last delivery", v)
					}
				}
			})
		})
	}
}

func TestRetriesWithoutAJournalNeverUseUpTheBrokersDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.CountingQueue()
		source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
		r := rig.NewLocalWithoutJournal(t, source)
		r.Start(func(context.Context, *rig.RawMessage) error {
			if time.Since(r.Began) < time.Hour {
				return rig.ErrBroken
			}
			return nil
		}, host.LocalRetries(), host.MaxAttempts(1000), rig.Every(70*time.Second)) // with this delay, no retry coincides with an ack timeout
		r.Send("a")
		r.After(70 * time.Minute)
		r.Expect("1", r.Counts().Counters.Acked)
		for _, v := range r.Broker.Verdicts("orders") {
			if v.Attempt >= int(source.MaxDeliveries) {
				t.Errorf("got the verdict %v, on the broker's last delivery", v)
			}
		}
	})
}

// waitBehindAKey starts an outage without a journal. a1 waits for its destination, and a2 and a3 wait for a1.
// a2 and a3 arrive two minutes after a1, so their ack timeouts expire later.
func waitBehindAKey(t *testing.T) *rig.Local {
	source := hosttest.CountingQueue()
	source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
	r := rig.NewLocalWithoutJournal(t, source)
	r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), host.Forward(rig.Dest("in", "next")))
	r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
	r.Send("a1")
	r.After(2 * time.Minute)
	r.Send("a2", "a3")
	return r
}

func TestWaitBehindAKeyNeverUsesUpTheBrokersDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := waitBehindAKey(t)
		r.After(time.Hour)
		r.Broker.Heal("next")
		r.After(10 * time.Minute)
		r.Expect(`["a1" "a2" "a3"]`, r.Broker.Published("next"))
		for _, v := range r.Broker.Verdicts("orders") {
			if v.Attempt >= int(r.Source.MaxDeliveries) {
				t.Errorf("got the verdict %v, on the broker's last delivery", v)
			}
		}
	})
}

func TestMessageBehindAKeyIsLeftToTheBrokerIfItCannotBeRepublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := waitBehindAKey(t)
		r.After(14 * time.Minute) // a1 has been republished by now; a2 and a3 are due to be republished at 17m
		r.Broker.FailPublishes("orders", hosttest.Refused, hosttest.Always)
		r.Expect("[] 1", r.After(3*time.Minute), r.Acked())
	})
}

// Only a retry without a journal stays unacked, and so goes back to its queue.
func TestFailedProbeThatGoesBackToItsQueueDoesNotCloseTheBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.CountingQueue()
		source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
		r := rig.NewLocalWithoutJournal(t, source)
		r.Start(func(context.Context, *rig.RawMessage) error { return host.Retry(nil) },
			host.LocalRetries(), rig.Every(time.Second), host.MaxAttempts(1000),
			host.CircuitBreaker(host.Circuit{Share: 1, Of: 1, Pause: time.Minute, Probes: 1}))
		r.Send("a")
		for range 10 {
			r.After(source.MaxHold)
			r.Broker.TakeBack("orders")
		}
		r.Expect("true []", len(r.Broker.Published("orders")) > 0, r.Log.Lines("circuit breaker has closed"))
	})
}

// Without a journal, the publish stays in flight until it times out.
func TestUnfinishedPublishOfARedeliveredMessageDoesNotStartMaxElapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := rig.NewLocalWithoutJournal(t, hosttest.CountingQueue()), rig.NewQueues()
		out.SilentUntil = map[string]time.Time{"next": r.Began.Add(time.Hour)}
		orders := r.Declare()
		p := host.To[[]byte](r.Host, rig.Attach(r.Host, "out", out).To("declared"))
		var runs atomic.Int64
		host.Handle(orders, func(_ context.Context, m *rig.RawMessage) error {
			switch runs.Add(1) {
			case 1:
				return p.PublishWith(m, m.Value, host.WithName("next"))
			case 2:
				time.Sleep(time.Minute)
				return rig.ErrBroken
			}
			return nil
		}, host.MaxElapsed(time.Second), host.Publishes(p))
		r.Serve(t)
		r.Send("a")
		time.Sleep(20 * time.Second)
		r.Broker.TakeBack("orders")
		time.Sleep(10 * time.Minute)
		if got := runs.Load(); got != 3 {
			t.Errorf("got %d runs, want 3: the handler's first failure must be retried", got)
		}
	})
}
