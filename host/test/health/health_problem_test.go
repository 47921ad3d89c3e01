// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

var errProvider = errors.New("provider answered 503")

// provider returns a handler that fails while the blocker is on.
func provider(b *rig.Blocker) host.Handler[[]byte] {
	return func(context.Context, *rig.RawMessage) error {
		if b.Load() {
			return errProvider
		}
		return nil
	}
}

func sendMany(r *rig.Local, n int) {
	for i := range n {
		r.Broker.Deliver("orders", hosttest.Text(strconv.Itoa(i)))
	}
	synctest.Wait()
}

func TestFailingHandlerIsAProblemThatSaysWhereItsRetriesWait(t *testing.T) {
	for name, c := range map[string]struct {
		source         core.Capabilities
		journaled      bool
		rules          []host.Rule
		want, messages string
	}{
		"delayed requeue":   {source: hosttest.NATS(), journaled: true, want: "wait at the broker"},
		"local retry":       {source: hosttest.Kafka(), journaled: true, want: "wait in the journal", messages: "retries"},
		"without a journal": {source: rig.AcksOnly(), rules: []host.Rule{host.LocalRetries(), host.DeadLetterTo(rig.Dest("in", "dead"))}, want: "wait in the service's memory"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var down rig.Blocker
				down.Store(true)
				r := rig.NewLocal(t, c.source, false)
				if c.journaled {
					r.Wrap = rig.MemoryJournal()
				}
				r.Start(provider(&down), append(c.rules, host.MaxAttempts(10), rig.Every(30*time.Minute))...)
				sendMany(r, 40)
				r.After(29 * time.Minute)
				r.Expect(`[!The handler of "orders" is failing] handlers_failing true`, r.Headlines(), r.Counts().Problem, r.Ready())
				p := r.Health().Problems[0]
				if !strings.HasPrefix(p.Impact, "40 of its last 40 calls failed (100%).") || !strings.Contains(p.Impact, c.want) ||
					p.Error != errProvider.Error() || p.Messages != c.messages || p.Since.Sub(r.Began) > 5*time.Second {
					t.Errorf("got %+v", p)
				}
				down.Heal()
				r.After(2*time.Minute + 10*time.Second)
				r.Expect("[] true", r.Headlines(), r.Counts().Problem == "")
			})
		})
	}
}

func TestProblemIsLoggedWithoutItsErrorAndShutdownDoesNotEndIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down rig.Blocker
		r := rig.NewLocal(t, hosttest.NATS(), true)
		r.Start(provider(&down), host.MaxAttempts(100), rig.Every(10*time.Second))
		logged := func(text string) int { return len(r.Log.Lines("code=L-PROBLEM", text)) }
		fail := func() {
			down.Store(true)
			sendMany(r, 40)
			r.After(2 * time.Minute)
		}
		fail()
		r.Expect("1 0", logged("has begun"), logged("has ended"))
		down.Heal()
		r.After(3 * time.Minute)
		r.Expect("1 1", logged("has begun"), logged("has ended"))
		fail()
		r.Stop()
		time.Sleep(3 * time.Minute)
		r.Expect("2 1 0", logged("has begun"), logged("has ended"), logged(errProvider.Error()))
	})
}

func TestOccasionalFailuresAndSnoozesAreNotAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.NATS(), true)
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			switch n, _ := strconv.Atoi(string(m.Value)); {
			case n%20 == 0 && m.Attempt() == 1:
				return errProvider
			case n%2 == 1 && m.Snoozes() < 3:
				return host.Snooze(time.Second, nil)
			}
			return nil
		}, host.MaxAttempts(3), rig.Every(time.Second))
		sendMany(r, 200)
		for range 20 {
			r.After(5 * time.Second)
			r.Expect("[]", r.Headlines())
		}
	})
}

func TestFailingHandlerExplainsItsBreakerKeysAndFullWindow(t *testing.T) {
	for name, c := range map[string]struct {
		rules  []host.Rule
		window []host.SubscriptionOption
	}{
		"breaker": {rules: []host.Rule{host.CircuitBreaker(host.Circuit{Of: 10, Pause: time.Hour, Longest: time.Hour})}},
		"keys":    {rules: []host.Rule{host.ByKey(), host.KeepOrder()}},
		"window":  {window: []host.SubscriptionOption{host.Window(20, 0)}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(t *testing.T, r *rig.Local) {
				r.Window = c.window
				r.Start(func(context.Context, *rig.RawMessage) error { return errProvider },
					append(c.rules, host.LocalRetries(), host.MaxAttempts(100), rig.Every(10*time.Second))...)
				for i := range 40 {
					r.Send(strconv.Itoa(i))
				}
				r.After(55 * time.Second)
				r.Expect(`[!The handler of "orders" is failing]`, r.Headlines())
				r.After(time.Minute)
				if p := r.Health().Problems; len(p) != 1 || p[0].Error != errProvider.Error() {
					t.Errorf("got %+v, want one problem with the handler's error", p)
				}
			})
		})
	}
}

func TestProblemsOfMessagesAreListedWorstFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Kafka(), true)
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			switch string(m.Value) {
			case "drop":
				return host.Drop(nil)
			case "hang":
				time.Sleep(5 * time.Minute)
				return nil
			}
			return errProvider
		}, host.MaxAttempts(1), host.StoreDeadLetters())
		r.Send("drop", "fail", "hang")
		r.After(2 * time.Minute)
		r.Expect(`[A handler of "orders" is slow or hung; Subscription "orders" has discarded 1 message; 1 message has failed permanently in "orders"]`, r.Headlines())
		r.After(10 * time.Minute)
		r.Sub.Pause()
		r.Expect(`[Subscription "orders" is paused; 1 message has failed permanently in "orders"]`, r.Headlines())
		r.Broker.Down()
		r.After(time.Second)
		r.Expect("broker broker", r.Health().Problems[0].Kind, r.Counts().Problem)
	})
}

func TestNewDeadLettersAreNotDescribedAsTheRetriesOfEarlierFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Kafka(), true)
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "retry" {
				return errProvider
			}
			return host.DeadLetter(errProvider)
		}, host.MaxAttempts(10), rig.Every(time.Hour), host.StoreDeadLetters())
		r.Send("retry")
		sendMany(r, 40)
		r.After(15 * time.Second)
		p := r.Health().Problems[0]
		if p.Messages != "dead_letters" || strings.Contains(p.Impact, "retries") || strings.Contains(p.Advice, "pause") {
			t.Errorf("got %+v, want a problem that leads to the dead letters", p)
		}
	})
}

func TestFailuresWithoutRetriesAreOneProblem(t *testing.T) {
	for name, c := range map[string]struct {
		result         error
		want, messages string
	}{
		"dropped":       {host.Drop(errProvider), `[!Subscription "orders" has discarded 25 messages]`, ""},
		"dead-lettered": {host.DeadLetter(errProvider), `[!The handler of "orders" is failing]`, "dead_letters"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, hosttest.Kafka(), true)
				r.Start(func(context.Context, *rig.RawMessage) error { return c.result }, host.MaxAttempts(3), host.StoreDeadLetters())
				sendMany(r, 25)
				r.After(30 * time.Second)
				r.Expect(c.want, r.Headlines())
				if p := r.Health().Problems[0]; p.Error != errProvider.Error() || p.Messages != c.messages {
					t.Errorf("got %+v", p)
				}
			})
		})
	}
}

func TestBacklogThatKeepsGrowingIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		s := q.Serve(t, rig.Acks)
		var got []string
		for _, backlog := range []int{2000, 3000, 4000, 5000, 4000, 3000} {
			q.Backlog(backlog)
			for range 12 {
				q.Put("orders", "work")
				s.StallsAfter(5 * time.Second)
			}
			got = append(got, s.Headlines())
		}
		if got[0] != "[]" || got[3] != `[Subscription "orders" is falling behind]` || got[5] != "[]" {
			t.Errorf("got %q", got)
		}
	})
}

func TestFailingJournalIsOneProblemAndMakesTheCountsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down rig.Blocker
		r := rig.NewLocal(t, hosttest.NATS(), false)
		r.Wrap = memjournal.New().Open("a", down.Failing(rig.AnyCall, rig.ErrStuck))
		t.Cleanup(down.Heal)
		r.Start(rig.Acks, host.Inbox())
		down.Store(true)
		r.Broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "1"))
		for _, wait := range []time.Duration{2 * time.Second, 3 * time.Minute} {
			r.After(wait)
			r.Expect("[!The journal is failing] journal true", r.Headlines(), r.Counts().Problem, r.Health().CountsStale)
		}
		if p := r.Health().Problems[0]; p.Since.Sub(r.Began) > 2*time.Second || !strings.HasPrefix(p.Impact, `It holds up subscription "orders".`) {
			t.Errorf("got %+v", p)
		}
		down.Heal()
		r.After(time.Minute)
		r.Expect("[] false", r.Headlines(), r.Health().CountsStale)
	})
}

func TestEveryReplicaListsTheProblemsOfAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		start := func(name string, err error) *rig.Local {
			r := rig.NewLocal(t, hosttest.NATS(), false)
			r.Wrap = db.Open(name, nil)
			r.Start(func(context.Context, *rig.RawMessage) error { return err }, host.MaxAttempts(10), rig.Every(time.Hour))
			sendMany(r, 30)
			return r
		}
		healthy, b, _ := start("a", nil), start("b", errProvider), start("c", errProvider)
		b.After(10 * time.Second)
		b.Broker.Down()
		b.After(10 * time.Second)
		var got []string
		for _, p := range healthy.Health().Problems {
			got = append(got, fmt.Sprint(p.Kind, p.Replicas))
		}
		healthy.Expect("[broker[b] handlers_failing[b c]] true true", got, healthy.Ready(), healthy.Counts().Problem == "")
		if p := healthy.Health().Problems[1]; !strings.HasPrefix(p.Impact, "60 of its last 60 calls") || p.Error != errProvider.Error() {
			t.Errorf("got %+v", p)
		}
	})
}

func TestOneFailingMessageIsNamedAndNotBlamedOnTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.NATS(), true)
		r.Start(func(context.Context, *rig.RawMessage) error { return errProvider }, host.MaxAttempts(1000), rig.Every(time.Second))
		r.Broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-7"))
		r.After(2 * time.Minute)
		p := r.Health().Problems[0]
		r.Expect(`[One message keeps failing in "orders"] order-7 true false`, r.Headlines(), p.MessageID, strings.Contains(p.Impact, `"order-7"`), strings.Contains(p.Advice, "pause"))
		r.Broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-8"))
		r.After(10 * time.Second)
		r.Expect(`[!The handler of "orders" is failing] true`, r.Headlines(), r.Health().Problems[0].MessageID == "")
	})
}

func TestPluginRestartsDoNotHideAFailingDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rig.NewOutage(t, false)
		o.Forward()
		o.Serve(t)
		for range 2 {
			o.CrashPlugin()
			o.End()
		}
		o.Out.FailPublishes("next", missingDestination)
		o.Put(1)
		if got, want := o.Headlines(), `[!Destination "next" on "out" does not exist; The plugin of "out" keeps crashing]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestAdviceNamesTheLinkOnlyIfPublishesGetNoAnswer(t *testing.T) {
	for fault, want := range map[string]bool{"silent": true, "leaderless": true, "full": false} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, false)
				o.Forward()
				o.Serve(t)
				defer rig.DestinationFaults[fault](o.Out)()
				o.Put(3)
				for _, wait := range []time.Duration{30 * time.Second, time.Minute} { // before and after it becomes a stall
					time.Sleep(wait)
					if p := o.Health().Problems; len(p) != 1 || strings.Contains(p[0].Advice, "network link") != want {
						t.Errorf("got %+v, want one problem that names the link: %v", p, want)
					}
				}
			})
		})
	}
}

func TestPauseHidesOnlyItsOwnOverdueRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Kafka(), false)
		r.Wrap = rig.MemoryJournal()
		rules := []host.Rule{host.LocalRetries(), host.MaxAttempts(2), rig.Every(time.Second)}
		host.Handle(r.Declare(), rig.FailsAsNamed, rules...)
		host.Handle(r.In.Subscription("mail"), rig.FailsAsNamed, append(rules, host.RateLimit(0.001, 40))...)
		r.Serve(t)
		r.Send("a!1")
		r.Sub.Pause()
		r.Broker.Deliver("mail", slices.Repeat([]hosttest.Message{hosttest.Text("a!1")}, 40)...)
		r.After(5 * time.Minute)
		r.Expect(`[Subscription "orders" is paused; Retries of "mail" are overdue]`, r.Headlines())
	})
}

func TestPauseSaysWhetherItsSourceDropsMessages(t *testing.T) {
	fixed := []host.SubscriptionOption{host.Window(10, 1<<20)}
	for name, tt := range map[string]struct {
		drops, loses bool
		window       []host.SubscriptionOption
	}{
		"the broker keeps them":  {window: fixed},
		"the journal keeps them": {drops: true},
		"fixed window":           {drops: true, loses: true, window: fixed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, s := rig.NewQueues(), rig.NewService(t)
				q.Publishing.Drops = tt.drops
				orders := rig.Attach(s.Host, "in", q).Subscription("orders", tt.window...)
				host.Handle(orders, rig.Acks)
				s.Serve(t)
				orders.Pause()
				synctest.Wait()
				if impact := s.Health().Problems[0].Impact; strings.Contains(impact, "drops new messages") != tt.loses {
					t.Errorf("got the impact %q", impact)
				}
			})
		})
	}
}

func TestStoredQueueThatKeepsGrowingIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewQueues(), rig.NewService(t)
		q.Publishing.Drops = true
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *rig.RawMessage) error {
			time.Sleep(10 * time.Second)
			return nil
		})
		s.Serve(t)
		var headlines []string
		for range 4 {
			q.Put("orders", slices.Repeat([]string{"x"}, 500)...)
			time.Sleep(time.Minute + time.Second)
			headlines = append(headlines, s.Headlines())
		}
		if headlines[0] != "[]" || headlines[3] != `[Subscription "orders" is falling behind]` {
			t.Fatalf("got the problems %v after each minute, want one only after lasting growth", headlines)
		}
		h := s.Health()
		if sub := h.Endpoints[0].Subscriptions[0]; sub.Spooled < 1900 || sub.LocalRetries > 0 || !strings.Contains(h.Problems[0].Impact, "for the handler") {
			t.Errorf("got %+v and %+v, want the messages counted as waiting for the handler", sub, h.Problems[0])
		}
		s.ShutDown(t)
	})
}

func TestOutageOfAServerThatIsJournalAndBrokerIsOneProblem(t *testing.T) {
	for url, want := range map[string]string{
		memjournal.Address: `[!The journal is failing]`,
		"memory://other":   `[!The journal is failing; !The hosttest broker of endpoint "in" is unavailable]`,
	} {
		synctest.Test(t, func(t *testing.T) {
			var down rig.Blocker
			broker := hosttest.NewBroker()
			s := rig.NewService(t, host.WithJournal(memjournal.New().Open("a", down.Failing(memjournal.CallHeartbeat, rig.ErrStuck))))
			host.Handle(s.Endpoint("in", broker.Plugin(hosttest.Queue()), map[string]any{"url": url}).Subscription("orders"), rig.Acks)
			s.Serve(t)
			t.Cleanup(down.Heal)
			down.Store(true)
			broker.Down()
			s.StallsAfter(2 * time.Minute)
			if got := s.Headlines(); got != want {
				t.Errorf("with the broker at %s: got %s, want %s", url, got, want)
			}
		})
	}
}

func TestErrorThatQuotesALargePayloadIsLoggedInPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Queue(), true)
		large := strings.Repeat("x", 3<<20)
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "panic" {
				panic(large)
			}
			return fmt.Errorf("cannot parse %s", large)
		}, host.MaxAttempts(1))
		r.Send("error", "panic")
		r.Expect("2 true", len(r.Log.Lines("xxx... (31457")), len(r.Log.String()) < 64<<10)
	})
}
