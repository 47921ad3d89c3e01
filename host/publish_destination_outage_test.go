// SPDX-License-Identifier: Apache-2.0

package host_test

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
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// destinationFaults make the destination "next" fail until the returned function is called.
var destinationFaults = map[string]func(*memory.Broker) (end func()){
	"missing":    refusing(memory.PublishRefused, core.FaultNotFound, false),
	"forbidden":  refusing(memory.PublishRefused, core.FaultDenied, false),
	"full":       refusing(memory.PublishRefused, core.FaultExhausted, true),
	"leaderless": refusing(memory.PublishUnknown, core.FaultTimeout, true),
	"silent":     func(b *memory.Broker) func() { return b.HoldReceipts("next") },
}

func refusing(status memory.PublishStatus, code core.FaultCode, transient bool) func(*memory.Broker) func() {
	return func(b *memory.Broker) func() {
		b.FailPublishes("next", memory.PublishFault{
			Status: status, Times: hosttest.Always, Fault: &core.Fault{Code: code, Transient: transient, Message: "injected"},
		})
		return func() { b.Heal("next") }
	}
}

func numerals(from, to int) (texts []string) {
	for i := from; i < to; i++ {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

func TestPublishesWaitInOrderForAFailingDestination(t *testing.T) {
	for kind, begin := range destinationFaults {
		for name, handle := range map[string]func(*outage){"Forward": (*outage).forward, "PublishWith": (*outage).publishWith} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := newOutage(t, false)
					handle(o)
					o.serve(t)
					end := begin(o.out)
					want := o.put(sized(1100, 100))
					time.Sleep(3 * time.Minute)
					end()
					time.Sleep(10 * time.Second)
					if got := o.published(); fmt.Sprint(got) != fmt.Sprint(want) {
						t.Errorf("got %v, want each message once and in order", got)
					}
					if c := o.counters(); int(c.Acked) != len(want) || int(o.runs.Load()) != len(want) {
						t.Errorf("got %d runs and %+v, want each message run and acked once", o.runs.Load(), c)
					}
					warned, recovered := o.log.lines("WARN", "L-DESTINATION", "next"), o.log.lines("INFO", "L-DESTINATION")
					if len(warned) != 1 || len(recovered) != 1 || len(o.log.lines("L-ERR")) > 0 {
						t.Errorf("got the logs %q and %q, want one of each and none that blames the handler", warned, recovered)
					}
				})
			})
		}
	}
}

func TestFailingDestinationDoesNotHoldUpTheOthers(t *testing.T) {
	for kind, begin := range destinationFaults {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, false)
				o.forward()
				other := host.To[[]byte](o.Host, dest("out", "other"))
				o.serve(t)
				defer begin(o.out)()
				o.put(1100)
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
		o := newOutage(t, false)
		o.publish()
		o.serve(t)
		end := destinationFaults["missing"](o.out)
		o.put(3)
		time.Sleep(2 * time.Hour) // far beyond the limit on snoozes
		end()
		time.Sleep(20 * time.Second)
		if c := o.counters(); c.Acked != 3 || len(o.published()) != 3 {
			t.Errorf("got %q and %+v, want 3 published and acked", o.published(), c)
		}
	})
}

// The handler's deadline ends the publish, so no fault from the broker names the destination.
func TestHandlerThatTimesOutOnASilentDestinationUsesNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		p := host.To[[]byte](o.Host, o.to)
		host.Handle(o.orders, func(ctx context.Context, m *rawMessage) error {
			_, err := p.Publish(ctx, m.Value)
			return err
		}, host.MaxAttempts(1), host.Timeout(30*time.Second))
		o.serve(t)
		end := destinationFaults["silent"](o.out)
		o.put(1)
		time.Sleep(10 * time.Minute)
		end()
		time.Sleep(time.Minute)
		if c := o.counters(); c.Acked != 1 || c.Dropped != 0 {
			t.Errorf("got %+v, want the message acked on its only attempt", c)
		}
	})
}

func TestDestinationThatAMessageNamesIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		p := host.To[[]byte](o.Host, dest("out", "declared"))
		host.Handle(o.orders, func(_ context.Context, m *rawMessage) error {
			return p.PublishWith(m, m.Value, host.WithName("next"))
		}, host.MaxAttempts(1), host.Publishes(p))
		o.serve(t)
		destinationFaults["missing"](o.out)
		o.put(1)
		if c := o.counters(); c.Dropped != 1 {
			t.Errorf("got %+v, want a failed attempt", c)
		}
	})
}

func TestShutdownEndsTheWaitForAFailingDestinationWithoutAVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.forward()
		o.serve(t)
		destinationFaults["missing"](o.out)
		o.put(10)
		began := time.Now()
		o.shutDown(t)
		if got := o.in.verdicts("orders"); len(got) > 0 || o.stopTook(began) > time.Second {
			t.Errorf("got verdicts %q after %v, want none at once", got, o.stopTook(began))
		}
	})
}

// withAckTimeout cannot keep a message unacked through a long outage.
func withAckTimeout() core.Capabilities {
	source := hosttest.CountingQueue()
	source.MaxHold = 4 * time.Second
	return source
}

func TestForwardsWaitInTheJournalIfTheSourceCannotHoldThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, withAckTimeout(), true)
		rules := []host.Rule{host.MaxAttempts(1), host.StoreDeadLetters(), host.Forward(dest("in", "next"))}
		r.start(acks, rules...)
		r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.send(numerals(0, 5)...)
		time.Sleep(500 * time.Millisecond)
		r.send(numerals(5, 10)...)
		time.Sleep(700 * time.Millisecond)
		r.send(numerals(10, 15)...)
		r.expect("15 15", len(r.after(time.Minute)), r.Health().Waiting)

		stopAtOnce(t, r.service)
		r.start(acks, rules...)
		r.broker.Heal("next")
		r.expect("[] []", r.after(time.Minute), r.deadLetters()) // no handler runs again
		r.expect(fmt.Sprintf("%q", numerals(0, 15)), r.broker.Published("next"))
	})
}

func TestStoredPublishMayHaveADelayThatItsDestinationCannotProvide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, withAckTimeout(), true)
		sub := r.declare()
		later := host.To[[]byte](r.Host, r.in.To("later"))
		host.Handle(sub, func(_ context.Context, m *rawMessage) error {
			return later.PublishWith(m, m.Value, host.WithDelay(time.Second))
		}, host.MaxAttempts(1), host.StoreDeadLetters(), host.Publishes(later), host.Forward(dest("in", "next")))
		r.run(t)
		r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.send("a")
		r.after(time.Minute)
		r.send("b") // the outage is known by now, so both of its publishes are stored
		r.broker.Heal("next")
		r.after(time.Minute)
		r.expect(`[] ["a" "b"]`, r.deadLetters(), r.broker.Published("later"))
	})
}

func TestStoredForwardThatIsItselfRefusedUsesOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, withAckTimeout(), true)
		r.start(acks, host.MaxAttempts(2), host.StoreDeadLetters(), host.Forward(dest("in", "next")))
		r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.send("a")
		r.expect("[a#1@0s]", r.after(time.Minute))
		r.broker.Heal("next")
		r.broker.FailPublishes("next", hosttest.Refused, hosttest.Always)
		r.expect("1 [a]", len(r.after(time.Minute)), r.deadLetters())
	})
}

func TestOutageNeverUsesUpTheBrokersDeliveryLimit(t *testing.T) {
	for name, tt := range map[string]struct {
		payload string
		rule    host.Rule
	}{
		"forward":     {"a", host.Forward(dest("in", "next"))},
		"dead letter": {"a!9", host.DeadLetterTo(dest("in", "next"))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.CountingQueue()
				source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
				r := newLocalRig(t, source, false)
				r.start(failsAsNamed, host.MaxAttempts(2), tt.rule)
				r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
				r.send(tt.payload)
				for range 20 {
					r.after(source.MaxHold)
					r.broker.TakeBack("orders")
				}
				r.broker.Heal("next")
				r.after(time.Minute)
				r.expect(fmt.Sprintf("[%q]", tt.payload), r.broker.Published("next"))
				for _, v := range r.broker.Verdicts("orders") {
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
		r := newLocalRig(t, source, false)
		r.start(func(context.Context, *rawMessage) error {
			if time.Since(r.began) < time.Hour {
				return errBroken
			}
			return nil
		}, host.LocalRetries(), every(70*time.Second)) // never at the moment of an ack timeout
		r.send("a")
		r.after(70 * time.Minute)
		r.expect("1", r.health().Counters.Acked)
		for _, v := range r.broker.Verdicts("orders") {
			if v.Attempt >= int(source.MaxDeliveries) {
				t.Errorf("got the verdict %v, on the broker's last delivery", v)
			}
		}
	})
}

// waitBehindAKey starts an outage in which a1 waits for its destination, and a2 and a3 wait for a1.
// They arrive later, so their ack timeouts expire after that of a1.
func waitBehindAKey(t *testing.T) *localRig {
	source := hosttest.CountingQueue()
	source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
	r := newLocalRig(t, source, false)
	r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), host.Forward(dest("in", "next")))
	r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
	r.send("a1")
	r.after(2 * time.Minute)
	r.send("a2", "a3")
	return r
}

func TestWaitBehindAKeyNeverUsesUpTheBrokersDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := waitBehindAKey(t)
		r.after(time.Hour)
		r.broker.Heal("next")
		r.after(10 * time.Minute)
		r.expect(`["a1" "a2" "a3"]`, r.broker.Published("next"))
		for _, v := range r.broker.Verdicts("orders") {
			if v.Attempt >= int(r.source.MaxDeliveries) {
				t.Errorf("got the verdict %v, on the broker's last delivery", v)
			}
		}
	})
}

func TestMessageBehindAKeyIsLeftToTheBrokerIfItCannotBeRepublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := waitBehindAKey(t)
		r.after(14 * time.Minute) // a1 has been republished, and the others are due at 17m
		r.broker.FailPublishes("orders", hosttest.Refused, hosttest.Always)
		r.expect("[] 1", r.after(3*time.Minute), r.acked())
	})
}

func TestFailedProbeThatGoesBackToItsQueueDoesNotCloseTheBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.CountingQueue()
		source.MaxHold, source.MaxDeliveries, source.Overcounts = 5*time.Minute, 6, true
		r := newLocalRig(t, source, false)
		r.start(func(context.Context, *rawMessage) error { return host.Retry(nil) },
			host.LocalRetries(), every(time.Second), host.CircuitBreaker(host.Circuit{Share: 1, Of: 1, Pause: time.Minute, Probes: 1}))
		r.send("a")
		for range 10 {
			r.after(source.MaxHold)
			r.broker.TakeBack("orders")
		}
		r.expect("true []", len(r.broker.Published("orders")) > 0, r.log.lines("circuit breaker has closed"))
	})
}

func TestUnfinishedPublishOfAMessageThatTheBrokerHasTakenBackDoesNotStartMaxElapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := newLocalRig(t, hosttest.CountingQueue(), false), newQueues()
		out.silentUntil = map[string]time.Time{"next": r.began.Add(time.Hour)}
		orders := r.declare()
		p := host.To[[]byte](r.Host, attach(r.Host, "out", out).To("declared"))
		var runs atomic.Int64
		host.Handle(orders, func(_ context.Context, m *rawMessage) error {
			switch runs.Add(1) {
			case 1:
				return p.PublishWith(m, m.Value, host.WithName("next"))
			case 2:
				time.Sleep(time.Minute)
				return errBroken
			}
			return nil
		}, host.MaxElapsed(time.Second), host.Publishes(p))
		r.serve(t)
		r.send("a")
		time.Sleep(20 * time.Second)
		r.broker.TakeBack("orders")
		time.Sleep(10 * time.Minute)
		if got := runs.Load(); got != 3 {
			t.Errorf("got %d runs, want 3: the handler's first failure must be retried", got)
		}
	})
}
