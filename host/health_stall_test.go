// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestDisconnectedBrokerIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Queue(), false)
		r.start(acks)
		r.broker.Down()
		r.expectStall(t, "broker in//: endpoint in is disconnected", r.broker.Up)
	})
}

func TestSubscriptionThatCannotBeReopenedIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down blocker
		q, gone := newFrozenQueues(), &core.Fault{Code: core.FaultNotFound, Transient: true, Message: "no such stream"}
		q.subscribed = func(context.Context, pluginapi.Registration) error {
			if down.Load() {
				return gone
			}
			return nil
		}
		q.backlog(0)
		s := q.serve(t, acks)
		s.stallsAfter(2 * time.Second)
		down.Store(true)
		q.fail("orders", gone)
		s.expectStall(t, "broker in/orders/: subscription orders on in is down", func() {
			if n := s.Health().Endpoints[0].Subscriptions[0].Backlog; n != nil {
				t.Errorf("the backlog is %d, want it unknown", *n)
			}
			down.heal()
		})
	})
}

func TestProblemOfASubscriptionShowsAtOnceAndBecomesAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newFrozenQueues()
		s, report := q.serve(t, acks), *q.report.Load()
		report(errStuck)
		synctest.Wait()
		e := s.Health().Endpoints[0]
		if sub := e.Subscriptions[0]; e.State != host.EndpointUp || sub.State != host.SubscriptionDown || sub.Reason != "stuck" {
			t.Errorf("got %+v, want only the subscription down", e)
		}
		s.expectStall(t, "broker in/orders/: subscription orders on in is down: stuck", func() { report(nil) })
	})
}

var missingDestination = memory.PublishFault{
	Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultNotFound, Message: "no such queue"},
}

func TestFailingDestinationShowsAtOnceAndBecomesAStall(t *testing.T) {
	for want, handle := range map[string]func(*outage){
		"2 messages wait in subscription orders for a publish: no such queue": (*outage).forward,
		"publishes keep failing: no such queue":                               (*outage).publish,
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, false)
				handle(o)
				o.serve(t)
				heal := o.out.FailPublishes("next", missingDestination)
				o.in.put("orders", "1", "2")
				synctest.Wait()
				if got := o.Health().Endpoints[1].Failing; len(got) != 1 || got[0].Name != "next" || !strings.HasPrefix(got[0].Reason, "no such queue") {
					t.Errorf("failing destinations: %+v", got)
				}
				o.expectStall(t, "destination out//next: "+want, func() {
					if !o.Ready() {
						t.Error("the host is not ready")
					}
					heal()
				})
			})
		})
	}
}

func TestLostConnectionDoesNotEndTheStallOfADestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Queue(), false)
		r.broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.start(acks, host.Forward(dest("in", "next")))
		r.send("a")
		r.after(2 * time.Minute)
		r.broker.Down()
		r.after(50 * time.Second)
		r.broker.Up()
		r.after(10 * time.Second)
		r.expect("1 1", len(r.Health().Stalls), len(r.log.lines("L-STALL")))
	})
}

func TestSingleRefusalIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		p := host.To[[]byte](o.Host, o.to)
		host.Handle(o.orders, acks)
		o.serve(t)
		o.out.FailPublishes("next", missingDestination)
		if _, err := p.Publish(t.Context(), nil); err == nil {
			t.Fatal("the publish succeeded")
		}
		o.expectNoStall(t)
	})
}

func TestHandlersThatPublishToACrashedPluginAreAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.publish()
		o.serve(t)
		o.crash()
		o.in.put("orders", "1")
		o.expectStall(t, "broker out//: endpoint out is restarting", func() { o.gate.shut.Store(false) })
	})
}

func TestDeadLetterThatWaitsInItsBrokerIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		in := hosttest.NewBroker()
		host.Handle(o.Endpoint("delays", in.Plugin(hosttest.DelayQueue()), nil).Subscription("orders"), retries, host.MaxAttempts(1), host.DeadLetterTo(o.to))
		host.Handle(o.orders, acks)
		o.serve(t)
		heal := o.out.FailPublishes("next", missingDestination)
		in.Deliver("orders", hosttest.Text("1"))
		o.expectStall(t, "destination out//next: a dead letter or retry copy cannot be published: no such queue", heal)
	})
}

func TestParkedDeadLetterIsOneStallThroughItsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.service = newService(host.WithJournal(memjournal.New().Open("a", nil).Alone()))
		o.to = o.Endpoint("out", host.Plugin{InProcess: o.gate}, settings.Settings{Address: "in process"}).To("next")
		host.Handle(attach(o.Host, "in", o.in).Subscription("orders"), retries, host.MaxAttempts(1), host.DeadLetterTo(o.to))
		o.serve(t)
		o.out.FailPublishes("next", missingDestination)
		o.in.put("orders", "1")
		got := o.stallsAfter(20 * time.Minute)
		if logged := o.log.lines("L-STALL"); len(logged) != 1 || !strings.HasPrefix(got, "destination out//next") {
			t.Errorf("got the stalls %q, and logged %q", got, logged)
		}
	})
}

func TestDeadLetterThatCannotBePublishedIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.in.source.Ack, o.in.source.Requeue, o.in.source.Reject = core.AckCumulative, core.RequeueNone, core.RejectNone
		heal := o.out.FailPublishes("next", memory.PublishFault{
			Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultTooLarge, Message: "2 MB is too much"},
			Only: func(m memory.Message) bool { return string(m.Payload) == "large" },
		})
		host.Handle(o.orders, retries, host.MaxAttempts(1), host.DeadLetterTo(o.to))
		o.serve(t)
		o.in.put("orders", "large")
		go func() { // other dead letters do not hide it
			for range 200 {
				o.in.put("orders", "small")
				time.Sleep(time.Second)
			}
		}()
		o.expectStall(t, "destination out//next: 1 message waits in subscription orders for a dead letter to be published: ", func() {
			if h := o.Health(); !h.Ready || !strings.Contains(h.Stalls[0].Reason, "2 MB is too much") {
				t.Errorf("got %+v, want a ready host and the error", h)
			}
			heal()
		})
	})
}

func TestFrozenBrokerIsAStall(t *testing.T) {
	for want, h := range map[string]host.Handler[[]byte]{
		"the transport has not completed the latest acks":  acks,
		"1 message waits for the answer to an ack or nack": retries,
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := newFrozenQueues()
				s := q.serve(t, h, host.MaxAttempts(2))
				q.acks.Store(true)
				q.put("orders", "1")
				s.expectStall(t, "broker in/orders/: "+want, q.acks.heal)
			})
		})
	}
}

func TestUnconfirmedOwnershipIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newFrozenQueues()
		q.source.Order = core.OrderTotal
		q.unconfirmed.Store(true)
		s := q.serve(t, acks, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2))
		q.put("orders", "1")
		s.expectStall(t, "broker in/orders/: 1 message waits until the broker confirms", q.unconfirmed.heal)
	})
}

func TestBacklogWithoutDeliveriesIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newFrozenQueues()
		q.source.Exclusive = true
		q.backlog(7)
		s := q.serve(t, acks)
		s.expectStall(t, "broker in/orders/: the broker reports a backlog of 7", func() { q.backlog(0) })
	})
}

func TestReadingThatStopsBehindALongHandlerIsOnlyAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newFrozenQueues()
		q.stats.Store(&pluginapi.Stats{Uncommitted: 4096})
		s := q.serve(t, sleeps(time.Hour))
		q.put("orders", "1")
		s.expectNoStall(t)
		if got := s.Health().Endpoints[0].Subscriptions[0].Reason; !strings.HasPrefix(got, "reading has stopped") {
			t.Errorf("the reason is %q", got)
		}
	})
}

func TestJournalCallThatFailsOrHangsIsAStall(t *testing.T) {
	retried := []host.Rule{host.LocalRetries(), host.MaxAttempts(2), every(time.Second)}
	inbox := []host.Rule{host.Inbox()}
	for name, c := range map[string]struct {
		call  memjournal.Call
		err   error
		rules []host.Rule
		want  string
	}{
		"write fails":   {memjournal.CallWriteLocal, errStuck, retried, "journal //: cannot write local retries: "},
		"write hangs":   {memjournal.CallWriteLocal, nil, retried, "journal in/orders/: 1 message waits for a journal write"},
		"dead letter":   {memjournal.CallWrite, nil, []host.Rule{host.MaxAttempts(1), host.StoreDeadLetters()}, "journal //: cannot write retries and dead letters: the journal does not answer"},
		"lookup hangs":  {memjournal.CallLookup, nil, append(retried, host.ByKey(), host.KeepOrder()), "journal in/orders/: 1 message waits for a lookup of ordering keys"},
		"heartbeat":     {memjournal.CallHeartbeat, errStuck, retried, "journal //: the journal fails: "},
		"inbox":         {memjournal.CallBeginInbox, errStuck, inbox, "journal //: cannot begin an inbox transaction"},
		"inbox commit":  {memjournal.CallCommitInbox, errStuck, inbox, "journal //: cannot commit an inbox transaction"},
		"pool is empty": {memjournal.CallBeginInbox, shared.ErrPoolFull, inbox, "pool //: cannot begin an inbox transaction"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fault blocker
				r := newLocalRig(t, acksOnly(), false)
				r.wrap = memjournal.New().Open("a", fault.failing(c.call, c.err))
				t.Cleanup(fault.heal)
				if c.call == memjournal.CallCommitInbox {
					r.start(acks, c.rules...)
				} else {
					r.start(failsAsNamed, c.rules...)
				}
				fault.Store(true)
				r.broker.Deliver("orders", hosttest.Text("a!1").With("partition-key", "a").With(core.IDHeader, "1"))
				r.expectStall(t, c.want, fault.heal)
			})
		})
	}
}

// balkingJournal fails to start replays, or quietly claims no retries.
type balkingJournal struct {
	durable.Single
	replays, claims blocker
}

func (j *balkingJournal) RunningReplays(ctx context.Context) ([]dlq.Replay, error) {
	if j.replays.Load() {
		return nil, errors.New("table holds has no replica identity")
	}
	return j.Single.RunningReplays(ctx)
}

func (j *balkingJournal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	if j.claims.Load() {
		return nil, nil
	}
	return j.Single.ClaimLocal(ctx, c)
}

func (j *balkingJournal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	if j.claims.Load() {
		return nil, nil
	}
	return j.Single.Claim(ctx, c)
}

func newBalkingRig(t *testing.T) (*localRig, *balkingJournal) {
	r, j := newLocalRig(t, hosttest.Queue(), false), &balkingJournal{Single: memjournal.New().Open("a", nil).Alone()}
	r.wrap = j
	return r, j
}

func TestReplayerThatKeepsFailingIsAStallOfAReadyHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, j := newBalkingRig(t)
		r.start(acks)
		j.replays.Store(true)
		r.expectStall(t, "journal //: cannot start or continue replays: table holds has no replica identity", func() {
			r.expect("true", r.Ready())
			j.replays.heal()
		})
	})
}

func TestDueRetriesThatAreNotClaimedAreAStall(t *testing.T) {
	for want, rules := range map[string][]host.Rule{
		"journal in/orders/: local retries are due": {host.LocalRetries()},
		"journal //: stored retries are due":        nil,
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, j := newBalkingRig(t)
				r.start(failsAsNamed, append(rules, host.MaxAttempts(2), every(time.Second))...)
				j.claims.Store(true)
				r.send("a!1")
				r.expectStall(t, want, j.claims.heal)
			})
		})
	}
}

func TestOutboxThatDoesNotMoveIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hidden blocker
		r, db := newLocalRig(t, acksOnly(), false), memjournal.New()
		r.wrap = db.Open("a", func(_ context.Context, call memjournal.Call, transact func()) error {
			if call != memjournal.CallReadOutbox || !hidden.Load() { // otherwise it finds nothing
				transact()
			}
			return nil
		})
		r.start(acks)
		hidden.Store(true)
		outbox{t, db}.commit(dest("in", "events"), "1", "2")
		r.expectStall(t, "journal in//: 2 messages wait in the outbox", hidden.heal)
	})
}

func sleeps(d time.Duration) host.Handler[[]byte] {
	return func(ctx context.Context, _ *rawMessage) error {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return nil
	}
}

func TestDeliberateWaitsAreNoStall(t *testing.T) {
	retried := func(d time.Duration, more ...host.Rule) []host.Rule {
		return append(more, host.LocalRetries(), host.MaxAttempts(9), every(d))
	}
	for name, c := range map[string]struct {
		handler host.Handler[[]byte]
		rules   []host.Rule
		pause   bool
	}{
		"pause with due retries": {retries, retried(time.Second), true},
		"circuit breaker":        {retries, retried(time.Second, host.CircuitBreaker(host.Circuit{Share: 1, Of: 2, Pause: time.Hour, Longest: time.Hour})), false},
		"rate limit":             {retries, retried(time.Second, host.RateLimit(0.001, 2)), false},
		"backoff":                {retries, retried(time.Hour, host.ByKey(), host.KeepOrder()), false},
		"backoff of copies":      {retries, []host.Rule{host.MaxAttempts(9), every(time.Hour)}, false},
		"long handler":           {sleeps(time.Hour), nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutJournal(t, hosttest.Queue(), func(t *testing.T, r *localRig) {
				if r.store != nil {
					r.wrap = memjournal.New().Open("a", nil)
				}
				r.start(c.handler, c.rules...)
				r.send("a1", "a2", "b1")
				if c.pause {
					r.sub.Pause()
				}
				r.expectNoStall(t)
			})
		})
	}
}

func TestSlowDestinationIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := newQueues(), newService(host.WithPublishLimit(time.Hour))
		q.published = func(pluginapi.Outgoing) *pluginapi.Receipt {
			time.Sleep(7 * time.Second)
			return nil
		}
		in := attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders", host.Window(64, 1<<20)), acks, host.Forward(in.To("next")))
		s.serve(t)
		q.put("orders", slices.Repeat([]string{"order"}, 40)...)
		s.expectNoStall(t)
	})
}

func TestLongHandlerIsLoggedOnceWithItsMessageID(t *testing.T) {
	handle := sleeps(3 * time.Minute)
	for name, register := range map[string]func(*host.Subscription){
		"single": func(s *host.Subscription) { host.Handle(s, handle) },
		"batch": func(s *host.Subscription) {
			host.HandleBatch(s, 5, time.Second, func(ctx context.Context, ms []*rawMessage) []error { return []error{handle(ctx, ms[0])} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, hosttest.Queue(), false)
				register(r.declare())
				r.serve(t)
				r.after(time.Second)
				r.broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-7"))
				r.after(time.Minute)
				r.expect("56s 0", time.Since(r.health().OldestHandler).Round(time.Second), len(r.log.lines("L-SLOW")))
				r.after(5 * time.Minute)
				r.expect("true 1", r.health().OldestHandler.IsZero(), len(r.log.lines("L-SLOW", "message_id=order-7", "subscription=orders")))
			})
		})
	}
}

// A message whose inbox commit times out moves to the journal, and then waits for that write.
func TestStallLastsWhileWorkMovesFromOneJournalCallToAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fault blocker
		r := newLocalRig(t, hosttest.Stream(), false)
		r.wrap = memjournal.New().Open("a", func(ctx context.Context, call memjournal.Call, transact func()) error {
			if fault.Load() && (call == memjournal.CallCommitInbox || call == memjournal.CallWriteLocal) {
				<-ctx.Done()
				return ctx.Err()
			}
			transact()
			return nil
		})
		t.Cleanup(fault.heal)
		r.start(acks, host.Inbox(), host.LocalRetries())
		fault.Store(true)
		r.broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "1"))
		if got := r.stallsAfter(2 * time.Minute); !strings.Contains(got, "cannot write local retries") {
			t.Errorf("got stalls %q, want one for the write", got)
		}
		if got := r.log.lines("stall has ended"); len(got) > 0 {
			t.Errorf("logged %q while the journal hangs", got)
		}
		fault.heal()
		if got := r.stallsAfter(time.Minute); got != "" {
			t.Errorf("still stalled: %s", got)
		}
	})
}
