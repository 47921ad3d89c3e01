// SPDX-License-Identifier: Apache-2.0

package host_test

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
)

var errProvider = errors.New("provider answered 503")

// headlines returns the problems, with a ! before each critical one.
func (s *service) headlines() string {
	var all []string
	for _, p := range s.Health().Problems {
		if p.Critical {
			p.Headline = "!" + p.Headline
		}
		all = append(all, p.Headline)
	}
	return "[" + strings.Join(all, "; ") + "]"
}

// provider is a handler that fails while the blocker is on.
func (b *blocker) provider(context.Context, *rawMessage) error {
	if b.Load() {
		return errProvider
	}
	return nil
}

func (r *localRig) sendMany(n int) {
	for i := range n {
		r.broker.Deliver("orders", hosttest.Text(strconv.Itoa(i)))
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
		"delayed requeue": {source: hosttest.NATS(), journaled: true, want: "wait at the broker"},
		"local retry":     {source: hosttest.Kafka(), journaled: true, want: "wait in the journal", messages: "retries"},
		"in place":        {source: acksOnly(), rules: []host.Rule{host.LocalRetries()}, want: "wait in the service's memory"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var down blocker
				down.Store(true)
				r := newLocalRig(t, c.source, c.journaled)
				r.start(down.provider, append(c.rules, host.MaxAttempts(10), every(30*time.Minute))...)
				r.sendMany(40)
				r.after(29 * time.Minute)
				r.expect(`[!The handler of "orders" is failing] handlers_failing true`, r.headlines(), r.health().Problem, r.Ready())
				p := r.Health().Problems[0]
				if !strings.HasPrefix(p.Impact, "40 of its last 40 calls failed (100%).") || !strings.Contains(p.Impact, c.want) ||
					p.Error != errProvider.Error() || p.Messages != c.messages || p.Since.Sub(r.began) > 5*time.Second {
					t.Errorf("got %+v", p)
				}
				down.heal()
				r.after(2*time.Minute + 10*time.Second)
				r.expect("[] true", r.headlines(), r.health().Problem == "")
			})
		})
	}
}

func TestOccasionalFailuresAndSnoozesAreNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.NATS(), true)
		r.start(func(_ context.Context, m *rawMessage) error {
			switch n, _ := strconv.Atoi(string(m.Value)); {
			case n%20 == 0 && m.Attempt() == 1:
				return errProvider
			case n%2 == 1 && m.Snoozes() < 3:
				return host.Snooze(time.Second, nil)
			}
			return nil
		}, host.MaxAttempts(3), every(time.Second))
		r.sendMany(200)
		for range 20 {
			r.after(5 * time.Second)
			r.expect("[]", r.headlines())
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
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, acksOnly(), false)
				r.window = c.window
				r.start(func(context.Context, *rawMessage) error { return errProvider },
					append(c.rules, host.LocalRetries(), host.MaxAttempts(100), every(10*time.Second))...)
				for i := range 40 {
					r.send(strconv.Itoa(i))
				}
				r.after(55 * time.Second)
				r.expect(`[!The handler of "orders" is failing]`, r.headlines())
				r.after(time.Minute)
				if p := r.Health().Problems; len(p) != 1 || p[0].Error != errProvider.Error() {
					t.Errorf("got %+v, want one problem with the handler's error", p)
				}
			})
		})
	}
}

func TestProblemsOfMessagesAreListedWorstFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Kafka(), true)
		r.start(func(ctx context.Context, m *rawMessage) error {
			switch string(m.Value) {
			case "drop":
				return host.Drop(nil)
			case "hang":
				time.Sleep(5 * time.Minute)
				return nil
			}
			return errProvider
		}, host.MaxAttempts(1), host.StoreDeadLetters())
		r.send("drop", "fail", "hang")
		r.after(2 * time.Minute)
		r.expect(`[A handler of "orders" is slow or hung; Subscription "orders" has discarded 1 message; 1 message has failed permanently in "orders"]`, r.headlines())
		r.after(10 * time.Minute)
		r.sub.Pause()
		r.expect(`[Subscription "orders" is paused; 1 message has failed permanently in "orders"]`, r.headlines())
		r.broker.Down()
		r.after(time.Second)
		r.expect("broker broker", r.Health().Problems[0].Kind, r.health().Problem)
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
				r := newLocalRig(t, hosttest.Kafka(), true)
				r.start(func(context.Context, *rawMessage) error { return c.result }, host.MaxAttempts(3), host.StoreDeadLetters())
				r.sendMany(25)
				r.after(30 * time.Second)
				r.expect(c.want, r.headlines())
				if p := r.Health().Problems[0]; p.Error != errProvider.Error() || p.Messages != c.messages {
					t.Errorf("got %+v", p)
				}
			})
		})
	}
}

func TestBacklogThatKeepsGrowingIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newFrozenQueues()
		s := q.serve(t, acks)
		var got []string
		for _, backlog := range []int{2000, 3000, 4000, 5000, 4000, 3000} {
			q.backlog(backlog)
			for range 12 {
				q.put("orders", "work")
				s.stallsAfter(5 * time.Second)
			}
			got = append(got, s.headlines())
		}
		if got[0] != "[]" || got[3] != `[Subscription "orders" is falling behind]` || got[5] != "[]" {
			t.Errorf("got %q", got)
		}
	})
}

func TestFailingJournalIsOneProblemAndMakesTheCountsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down blocker
		r := newLocalRig(t, hosttest.NATS(), false)
		r.wrap = memjournal.New().Open("a", func(_ context.Context, _ memjournal.Call, transact func()) error {
			if down.Load() {
				return errStuck
			}
			transact()
			return nil
		})
		t.Cleanup(down.heal)
		r.start(acks, host.Inbox())
		down.Store(true)
		r.broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "1"))
		for _, wait := range []time.Duration{2 * time.Second, 3 * time.Minute} {
			r.after(wait)
			r.expect("[!The journal is failing] journal true", r.headlines(), r.health().Problem, r.Health().CountsStale)
		}
		if p := r.Health().Problems[0]; p.Since.Sub(r.began) > 2*time.Second || !strings.HasPrefix(p.Impact, `It holds up subscription "orders".`) {
			t.Errorf("got %+v", p)
		}
		down.heal()
		r.after(time.Minute)
		r.expect("[] false", r.headlines(), r.Health().CountsStale)
	})
}

func TestEveryReplicaListsTheProblemsOfAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		start := func(name string, err error) *localRig {
			r := newLocalRig(t, hosttest.NATS(), false)
			r.wrap = db.Open(name, nil)
			r.start(func(context.Context, *rawMessage) error { return err }, host.MaxAttempts(10), every(time.Hour))
			r.sendMany(30)
			return r
		}
		healthy, b, _ := start("a", nil), start("b", errProvider), start("c", errProvider)
		b.after(10 * time.Second)
		b.broker.Down()
		b.after(10 * time.Second)
		var got []string
		for _, p := range healthy.Health().Problems {
			got = append(got, fmt.Sprint(p.Kind, p.Replicas))
		}
		healthy.expect("[broker[b] handlers_failing[b c]] true true", got, healthy.Ready(), healthy.health().Problem == "")
		if p := healthy.Health().Problems[1]; !strings.HasPrefix(p.Impact, "60 of its last 60 calls") || p.Error != errProvider.Error() {
			t.Errorf("got %+v", p)
		}
	})
}

func TestOneFailingMessageIsNamedAndNotBlamedOnTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.NATS(), true)
		r.start(func(context.Context, *rawMessage) error { return errProvider }, host.MaxAttempts(1000), every(time.Second))
		r.broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-7"))
		r.after(2 * time.Minute)
		p := r.Health().Problems[0]
		r.expect(`[One message keeps failing in "orders"] order-7 true false`, r.headlines(), p.MessageID, strings.Contains(p.Impact, `"order-7"`), strings.Contains(p.Advice, "pause"))
		r.broker.Deliver("orders", hosttest.Text("a").With(core.IDHeader, "order-8"))
		r.after(10 * time.Second)
		r.expect(`[!The handler of "orders" is failing] true`, r.headlines(), r.Health().Problems[0].MessageID == "")
	})
}

func TestRestartsOfAPluginHideNoStoppedDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.forward()
		o.serve(t)
		for range 2 {
			o.crash()
			o.end()
		}
		o.out.FailPublishes("next", missingDestination)
		o.put(1)
		if got, want := o.headlines(), `[!Destination "next" on "out" does not exist; The plugin of "out" keeps crashing]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestPauseHidesOnlyItsOwnOverdueRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Kafka(), true)
		rules := []host.Rule{host.LocalRetries(), host.MaxAttempts(2), every(time.Second)}
		host.Handle(r.declare(), failsAsNamed, rules...)
		host.Handle(r.in.Subscription("mail"), failsAsNamed, append(rules, host.RateLimit(0.001, 40))...)
		r.serve(t)
		r.send("a!1")
		r.sub.Pause()
		r.broker.Deliver("mail", slices.Repeat([]hosttest.Message{hosttest.Text("a!1")}, 40)...)
		r.after(5 * time.Minute)
		r.expect(`[Subscription "orders" is paused; Retries of "mail" are overdue]`, r.headlines())
	})
}

func TestOutageOfAServerThatIsJournalAndBrokerIsOneProblem(t *testing.T) {
	for url, want := range map[string]string{
		memjournal.Address: `[!The journal is failing]`,
		"memory://other":   `[!The journal is failing; !The hosttest broker of endpoint "in" is unavailable]`,
	} {
		synctest.Test(t, func(t *testing.T) {
			var down blocker
			broker := hosttest.NewBroker()
			s := newService(host.WithJournal(memjournal.New().Open("a", down.failing(memjournal.CallHeartbeat, errStuck))))
			host.Handle(s.Endpoint("in", broker.Plugin(hosttest.Queue()), map[string]any{"url": url}).Subscription("orders"), acks)
			s.serve(t)
			t.Cleanup(down.heal)
			down.Store(true)
			broker.Down()
			s.stallsAfter(2 * time.Minute)
			if got := s.headlines(); got != want {
				t.Errorf("with the broker at %s: got %s, want %s", url, got, want)
			}
		})
	}
}

func TestErrorThatQuotesALargePayloadIsLoggedInPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Queue(), false)
		large := strings.Repeat("x", 3<<20)
		r.start(func(_ context.Context, m *rawMessage) error {
			if string(m.Value) == "panic" {
				panic(large)
			}
			return fmt.Errorf("cannot parse %s", large)
		}, host.MaxAttempts(1))
		r.send("error", "panic")
		r.expect("2 true", len(r.log.lines("xxx... (31457")), len(r.log.text()) < 64<<10)
	})
}
