// SPDX-License-Identifier: Apache-2.0

package health_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestDisconnectedBrokerIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Queue(), true)
		r.Start(rig.Acks)
		r.Broker.Down()
		r.ExpectStall(t, "broker in//: endpoint in is disconnected", r.Broker.Up)
	})
}

func TestSubscriptionThatCannotBeReopenedIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down rig.Blocker
		q, gone := rig.NewFrozenQueues(), &core.Fault{Code: core.FaultNotFound, Transient: true, Message: "no such stream"}
		q.Subscribed = func(context.Context, pluginapi.Registration) error {
			if down.Load() {
				return gone
			}
			return nil
		}
		q.Backlog(0)
		s := q.Serve(t, rig.Acks)
		s.StallsAfter(2 * time.Second)
		down.Store(true)
		q.Fail("orders", gone)
		s.ExpectStall(t, "broker in/orders/: subscription orders on in is down", func() {
			if n := s.Health().Endpoints[0].Subscriptions[0].Backlog; n != nil {
				t.Errorf("the backlog is %d, want it unknown", *n)
			}
			down.Heal()
		})
	})
}

func TestProblemOfASubscriptionShowsAtOnceAndBecomesAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		s, report := q.Serve(t, rig.Acks), *q.Report.Load()
		report(rig.ErrStuck)
		synctest.Wait()
		e := s.Health().Endpoints[0]
		if sub := e.Subscriptions[0]; e.State != host.EndpointUp || sub.State != host.SubscriptionDown || sub.Reason != "stuck" {
			t.Errorf("got %+v, want only the subscription down", e)
		}
		s.ExpectStall(t, "broker in/orders/: subscription orders on in is down: stuck", func() { report(nil) })
	})
}

var missingDestination = memory.PublishFault{
	Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultNotFound, Message: "no such queue"},
}

func TestFailingDestinationShowsAtOnceAndBecomesAStall(t *testing.T) {
	journaled := func(t *testing.T) *rig.Outage { return rig.NewOutage(t, false) }
	for name, c := range map[string]struct {
		service func(*testing.T) *rig.Outage
		handle  func(*rig.Outage)
		want    string
	}{
		"Forward":                   {journaled, (*rig.Outage).Forward, "publishes keep failing"},
		"Publish":                   {journaled, (*rig.Outage).Publish, "publishes keep failing"},
		"Forward without a journal": {rig.NewOutageWithoutJournal, (*rig.Outage).Forward, "2 messages wait in subscription orders for a publish"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := c.service(t)
				c.handle(o)
				o.Serve(t)
				heal := o.Out.FailPublishes("next", missingDestination)
				o.In.Put("orders", "1", "2")
				synctest.Wait()
				if got := o.Health().Endpoints[1].Failing; len(got) != 1 || got[0].Name != "next" || !strings.HasPrefix(got[0].Reason, "no such queue") {
					t.Errorf("failing destinations: %+v", got)
				}
				o.ExpectStall(t, "destination out//next: "+c.want+": no such queue", func() {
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
		r := rig.NewLocal(t, hosttest.Queue(), true)
		r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.Start(rig.Acks, host.Forward(rig.Dest("in", "next")))
		r.Send("a")
		r.After(2 * time.Minute)
		r.Broker.Down()
		r.After(50 * time.Second)
		r.Broker.Up()
		r.After(10 * time.Second)
		r.Expect("1 1", len(r.Health().Stalls), len(r.Log.Lines("L-STALL")))
	})
}

func TestSingleRefusalIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		p := host.To[[]byte](o.Host, o.To)
		host.Handle(o.Orders, rig.Acks)
		o.Serve(t)
		o.Out.FailPublishes("next", missingDestination)
		if _, err := p.Publish(t.Context(), nil); err == nil {
			t.Fatal("the publish succeeded")
		}
		o.ExpectNoStall(t)
	})
}

func TestHandlersThatPublishToACrashedPluginAreAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		o.Publish()
		o.Serve(t)
		o.CrashPlugin()
		o.In.Put("orders", "1")
		o.ExpectStall(t, "broker out//: endpoint out is restarting", func() { o.Gate.Shut.Store(false) })
	})
}

func TestDeadLetterThatWaitsInItsBrokerIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutageWithoutJournal(t)
		in := hosttest.NewBroker()
		host.Handle(o.Endpoint("delays", in.Plugin(hosttest.DelayQueue()), nil).Subscription("orders"), rig.Retries, host.MaxAttempts(1), host.DeadLetterTo(o.To))
		host.Handle(o.Orders, rig.Acks)
		o.Serve(t)
		heal := o.Out.FailPublishes("next", missingDestination)
		in.Deliver("orders", hosttest.Text("1"))
		o.ExpectStall(t, "destination out//next: a dead letter or retry copy cannot be published: no such queue", heal)
	})
}

func TestParkedDeadLetterIsOneStallThroughItsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false, host.WithJournal(rig.MemoryJournal()))
		host.Handle(o.Orders, rig.Retries, host.MaxAttempts(1), host.DeadLetterTo(o.To))
		o.Serve(t)
		o.Out.FailPublishes("next", missingDestination)
		o.In.Put("orders", "1")
		got := o.StallsAfter(20 * time.Minute)
		if logged := o.Log.Lines("L-STALL"); len(logged) != 1 || !strings.HasPrefix(got, "destination out//next") {
			t.Errorf("got the stalls %q, and logged %q", got, logged)
		}
	})
}

func TestDeadLetterThatCannotBePublishedIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutageWithoutJournal(t)
		o.In.Source.Ack, o.In.Source.Requeue, o.In.Source.Reject = core.AckCumulative, core.RequeueNone, core.RejectNone
		heal := o.Out.FailPublishes("next", memory.PublishFault{
			Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultTooLarge, Message: "2 MB is too much"},
			Only: func(m memory.Message) bool { return string(m.Payload) == "large" },
		})
		host.Handle(o.Orders, rig.Retries, host.MaxAttempts(1), host.DeadLetterTo(o.To))
		o.Serve(t)
		o.In.Put("orders", "large")
		go func() { // successful dead letters must not hide the stall
			for range 200 {
				o.In.Put("orders", "small")
				time.Sleep(time.Second)
			}
		}()
		o.ExpectStall(t, "destination out//next: 1 message waits in subscription orders for a dead letter to be published: ", func() {
			if h := o.Health(); !h.Ready || !strings.Contains(h.Stalls[0].Reason, "2 MB is too much") {
				t.Errorf("got %+v, want a ready host and the error", h)
			}
			heal()
		})
	})
}

func TestFrozenBrokerIsAStall(t *testing.T) {
	for want, h := range map[string]host.Handler[[]byte]{
		"the transport has not completed the latest acks":  rig.Acks,
		"1 message waits for the answer to an ack or nack": rig.Retries,
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewFrozenQueues()
				q.Source.Counts, q.Source.Requeue = core.CountNative, core.RequeueDelayed // so that a retry is a nack
				s := q.Serve(t, h, host.MaxAttempts(2))
				q.Acks.Store(true)
				q.Put("orders", "1")
				s.ExpectStall(t, "broker in/orders/: "+want, q.Acks.Heal)
			})
		})
	}
}

func TestUnconfirmedOwnershipIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		q.Source.Order = core.OrderTotal
		q.Unconfirmed.Store(true)
		s := q.Serve(t, rig.Acks, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2))
		q.Put("orders", "1")
		s.ExpectStall(t, "broker in/orders/: 1 message waits until the broker confirms", q.Unconfirmed.Heal)
	})
}

func TestBacklogWithoutDeliveriesIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		q.Source.Exclusive = true
		q.Backlog(7)
		s := q.Serve(t, rig.Acks)
		s.ExpectStall(t, "broker in/orders/: the broker reports a backlog of 7", func() { q.Backlog(0) })
	})
}

func TestReadingThatStopsBehindALongHandlerIsOnlyAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		q.Stats.Store(&pluginapi.Stats{Uncommitted: 4096})
		s := q.Serve(t, sleeps(time.Hour))
		q.Put("orders", "1")
		s.ExpectNoStall(t)
		if got := s.Health().Endpoints[0].Subscriptions[0].Reason; !strings.HasPrefix(got, "reading has stopped") {
			t.Errorf("the reason is %q", got)
		}
	})
}

func TestJournalCallThatFailsOrHangsIsAStall(t *testing.T) {
	retried := []host.Rule{host.LocalRetries(), host.MaxAttempts(2), rig.Every(time.Second)}
	inbox := []host.Rule{host.Inbox()}
	for name, c := range map[string]struct {
		call  memjournal.Call
		err   error
		rules []host.Rule
		want  string
	}{
		"write fails":   {memjournal.CallWriteLocal, rig.ErrStuck, retried, "journal //: cannot write local retries: "},
		"write hangs":   {memjournal.CallWriteLocal, nil, retried, "journal in/orders/: 1 message waits for a journal write"},
		"dead letter":   {memjournal.CallWrite, nil, []host.Rule{host.MaxAttempts(1), host.StoreDeadLetters()}, "journal //: cannot write retries and dead letters: the journal does not answer"},
		"lookup hangs":  {memjournal.CallLookup, nil, append(retried, host.ByKey(), host.KeepOrder()), "journal in/orders/: 1 message waits for a lookup of ordering keys"},
		"heartbeat":     {memjournal.CallHeartbeat, rig.ErrStuck, retried, "journal //: the journal fails: "},
		"inbox":         {memjournal.CallBeginInbox, rig.ErrStuck, inbox, "journal //: cannot begin an inbox transaction"},
		"inbox commit":  {memjournal.CallCommitInbox, rig.ErrStuck, inbox, "journal //: cannot commit an inbox transaction"},
		"pool is empty": {memjournal.CallBeginInbox, shared.ErrPoolFull, inbox, "pool //: cannot begin an inbox transaction"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fault rig.Blocker
				r := rig.NewLocal(t, rig.AcksOnly(), false)
				r.Wrap = memjournal.New().Open("a", fault.Failing(c.call, c.err))
				t.Cleanup(fault.Heal)
				if c.call == memjournal.CallCommitInbox {
					r.Start(rig.Acks, c.rules...)
				} else {
					r.Start(rig.FailsAsNamed, c.rules...)
				}
				fault.Store(true)
				r.Broker.Deliver("orders", hosttest.Text("a!1").With("partition-key", "a").With(core.IDHeader, "1"))
				r.ExpectStall(t, c.want, fault.Heal)
			})
		})
	}
}

// faultyJournal has two faults: listing replays fails, or claims return nothing although retries are due.
type faultyJournal struct {
	durable.Single
	replays, claims rig.Blocker
}

func (j *faultyJournal) RunningReplays(ctx context.Context) ([]dlq.Replay, error) {
	if j.replays.Load() {
		return nil, errors.New("table holds has no replica identity")
	}
	return j.Single.RunningReplays(ctx)
}

func (j *faultyJournal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	if j.claims.Load() {
		return nil, nil
	}
	return j.Single.ClaimLocal(ctx, c)
}

func (j *faultyJournal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	if j.claims.Load() {
		return nil, nil
	}
	return j.Single.Claim(ctx, c)
}

func newFaultyJournalRig(t *testing.T) (*rig.Local, *faultyJournal) {
	r, j := rig.NewLocal(t, hosttest.Queue(), false), &faultyJournal{Single: memjournal.New().Open("a", nil).Alone()}
	r.Wrap = j
	return r, j
}

func TestReplayerThatKeepsFailingIsAStallOfAReadyHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, j := newFaultyJournalRig(t)
		r.Start(rig.Acks)
		j.replays.Store(true)
		r.ExpectStall(t, "journal //: cannot start or continue replays: table holds has no replica identity", func() {
			r.Expect("true", r.Ready())
			j.replays.Heal()
		})
	})
}

func TestDueRetriesThatAreNotClaimedAreAStall(t *testing.T) {
	for want, rules := range map[string][]host.Rule{
		"journal in/orders/: local retries are due": nil,
		"journal //: stored retries are due":        {host.RetryTo(rig.Dest("in", "orders"))},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, j := newFaultyJournalRig(t)
				r.Start(rig.FailsAsNamed, append(rules, host.MaxAttempts(2), rig.Every(time.Second))...)
				j.claims.Store(true)
				r.Send("a!1")
				r.ExpectStall(t, want, j.claims.Heal)
			})
		})
	}
}

func TestOutboxThatDoesNotMoveIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hidden rig.Blocker
		r, db := rig.NewLocal(t, rig.AcksOnly(), false), memjournal.New()
		r.Wrap = db.Open("a", func(_ context.Context, call memjournal.Call, transact func()) error {
			if call != memjournal.CallReadOutbox || !hidden.Load() { // while hidden, reads of the outbox return no rows
				transact()
			}
			return nil
		})
		r.Start(rig.Acks)
		hidden.Store(true)
		rig.Outbox{T: t, DB: db}.Commit(rig.Dest("in", "events"), "1", "2")
		r.ExpectStall(t, "journal in//: 2 messages wait in the outbox", hidden.Heal)
	})
}

func sleeps(d time.Duration) host.Handler[[]byte] {
	return func(ctx context.Context, _ *rig.RawMessage) error {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return nil
	}
}

func TestDeliberateWaitsAreNoStall(t *testing.T) {
	retried := func(d time.Duration, more ...host.Rule) []host.Rule {
		return append(more, host.LocalRetries(), host.MaxAttempts(9), rig.Every(d))
	}
	for name, c := range map[string]struct {
		handler host.Handler[[]byte]
		rules   []host.Rule
		pause   bool
	}{
		"pause with due retries": {rig.Retries, retried(time.Second), true},
		"circuit breaker":        {rig.Retries, retried(time.Second, host.CircuitBreaker(host.Circuit{Share: 1, Of: 2, Pause: time.Hour, Longest: time.Hour})), false},
		"rate limit":             {rig.Retries, retried(time.Second, host.RateLimit(0.001, 2)), false},
		"backoff":                {rig.Retries, retried(time.Hour, host.ByKey(), host.KeepOrder()), false},
		"backoff of copies":      {rig.Retries, []host.Rule{host.RetryTo(rig.Dest("in", "orders")), host.MaxAttempts(9), rig.Every(time.Hour)}, false},
		"long handler":           {sleeps(time.Hour), nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, hosttest.Queue(), func(t *testing.T, r *rig.Local) {
				if r.Store != nil {
					r.Wrap = memjournal.New().Open("a", nil)
				}
				rules := c.rules
				if r.Store == nil && name == "backoff of copies" {
					rules = append(rules, host.Lossy()) // startup otherwise refuses copies that wait in memory
				}
				r.Start(c.handler, rules...)
				r.Send("a1", "a2", "b1")
				if c.pause {
					r.Sub.Pause()
				}
				r.ExpectNoStall(t)
			})
		})
	}
}

func TestSlowDestinationIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewQueues(), rig.NewService(t, host.WithPublishLimit(time.Hour))
		q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
			time.Sleep(7 * time.Second)
			return nil
		}
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders", host.Window(64, 1<<20)), rig.Acks, host.Forward(in.To("next")))
		s.Serve(t)
		q.Put("orders", slices.Repeat([]string{"order"}, 40)...)
		s.ExpectNoStall(t)
	})
}

func TestLongHandlerIsLoggedOnceWithItsMessageID(t *testing.T) {
	handle := sleeps(3 * time.Minute)
	for name, register := range map[string]func(*host.Subscription){
		"single": func(s *host.Subscription) { host.Handle(s, handle) },
		"batch": func(s *host.Subscription) {
			host.HandleBatch(s, 5, time.Second, func(ctx context.Context, ms []*rig.RawMessage) []error { return []error{handle(ctx, ms[0])} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, hosttest.Queue(), true)
				register(r.Declare())
				r.Serve(t)
				r.After(time.Second)
				r.Broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-7"))
				r.After(time.Minute)
				r.Expect("56s 0", time.Since(r.Counts().OldestHandler).Round(time.Second), len(r.Log.Lines("L-SLOW")))
				r.After(5 * time.Minute)
				r.Expect("true 1", r.Counts().OldestHandler.IsZero(), len(r.Log.Lines("L-SLOW", "message_id=order-7", "subscription=orders")))
			})
		})
	}
}

// The inbox commit hangs until it times out, and then the write of the retry hangs. Both count as one stall.
func TestStallLastsWhileWorkMovesFromOneJournalCallToAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fault rig.Blocker
		r := rig.NewLocal(t, hosttest.Stream(), false)
		r.Wrap = memjournal.New().Open("a", func(ctx context.Context, call memjournal.Call, transact func()) error {
			if fault.Load() && (call == memjournal.CallCommitInbox || call == memjournal.CallWriteLocal) {
				<-ctx.Done()
				return ctx.Err()
			}
			transact()
			return nil
		})
		t.Cleanup(fault.Heal)
		r.Start(rig.Acks, host.Inbox(), host.LocalRetries())
		fault.Store(true)
		r.Broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "1"))
		if got := r.StallsAfter(2 * time.Minute); !strings.Contains(got, "cannot write local retries") {
			t.Errorf("got stalls %q, want one for the write", got)
		}
		if got := r.Log.Lines("stall has ended"); len(got) > 0 {
			t.Errorf("logged %q while the journal hangs", got)
		}
		fault.Heal()
		if got := r.StallsAfter(time.Minute); got != "" {
			t.Errorf("still stalled: %s", got)
		}
	})
}
