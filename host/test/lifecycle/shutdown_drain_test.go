// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// socket runs hosts, one after another, on a source without acks. Its messages are numbers with one-letter keys.
type socket struct {
	*rig.Service
	t       *testing.T
	queues  *rig.Queues
	journal host.Journal // nil for none
	drops   bool         // the senders do not wait, as on a fan-out socket
	orders  *host.Subscription
	sent    []string

	mu      sync.Mutex
	handled []string
}

func newSocket(t *testing.T) *socket { return &socket{t: t, journal: rig.OpenSQLite(t)} }

// start runs a host with the default options. A message counts as handled once work has returned nil for it.
func (s *socket) start(work func(context.Context, string) error, rules ...host.Rule) {
	s.queues = rig.NewQueues()
	s.queues.Source, s.queues.Drains, s.queues.SharedQueue = hosttest.Stream(), true, !s.drops
	if s.journal != nil {
		s.Service = rig.NewService(s.t, host.WithJournal(s.journal))
	} else {
		s.Service = rig.NewServiceWithoutJournal()
	}
	s.orders = rig.Attach(s.Host, "in", s.queues).Subscription("orders")
	host.Handle(s.orders, func(ctx context.Context, m *rig.RawMessage) error {
		if err := work(ctx, string(m.Value)); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.handled = append(s.handled, string(m.Value))
		return nil
	}, rules...)
	s.Serve(s.t)
}

// send sends n messages that take turns among the keys.
func (s *socket) send(n int, keys string) {
	for i := range n {
		key := keys[i%len(keys):][:1]
		s.sent = append(s.sent, fmt.Sprint(key, len(s.sent)))
		headers := core.Headers{{Name: "partition-key", Value: []byte(key)}}
		s.queues.Take(core.Message{Name: "orders", Payload: []byte(s.sent[len(s.sent)-1]), Headers: headers}, nil)
	}
	synctest.Wait()
}

func (s *socket) stop() (time.Duration, error) {
	began := time.Now()
	s.Stop()
	err := <-s.Done
	return s.StopTook(began), err
}

func (s *socket) expectAllAfterRestart(rules ...host.Rule) {
	s.t.Helper()
	s.start(taking(0), rules...)
	time.Sleep(time.Minute)
	s.ShutDown(s.t)
	s.expectAllInOrder()
}

// expectAllInOrder checks that each key's messages have been handled once, in order.
func (s *socket) expectAllInOrder() {
	s.t.Helper()
	byKey := func(a, b string) int { return int(a[0]) - int(b[0]) }
	got, want := slices.SortedStableFunc(slices.Values(s.handled), byKey), slices.SortedStableFunc(slices.Values(s.sent), byKey)
	if !slices.Equal(got, want) {
		s.t.Errorf("handled %d of %d messages: %v", len(got), len(want), got)
	}
}

func taking(d time.Duration) func(context.Context, string) error {
	return func(ctx context.Context, _ string) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func orderings() map[string][]host.Rule {
	return map[string][]host.Rule{
		"KeepOrder":       {host.Workers(2), host.ByKey(), host.KeepOrder()},
		"AllowReordering": {host.Workers(2), host.ByKey(), host.AllowReordering()},
	}
}

func TestShutdownRunsHandlersForHalfOfItsTimeoutAndStoresTheRest(t *testing.T) {
	all := orderings()
	all["one worker"] = nil
	all["rate limit"] = []host.Rule{host.RateLimit(1, 1)}
	for name, rules := range all {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSocket(t)
				s.start(taking(300*time.Millisecond), rules...)
				s.send(1500, "abc")
				if took, err := s.stop(); err != nil || took < 10*time.Second || took > 11*time.Second {
					t.Errorf("shutdown took %v and returned %v, want about 10s and no error", took, err)
				}
				if name == "rate limit" {
					rules = nil
				}
				s.expectAllAfterRestart(rules...)
			})
		})
	}
}

func TestShutdownStoresACancelledMessageAheadOfItsKeysLaterOnes(t *testing.T) {
	for name, rules := range orderings() {
		// With more messages than a window holds, the later ones block the plugin until the handler is cancelled.
		for _, n := range []int{3, 1500} {
			for _, obeys := range []bool{true, false} {
				t.Run(fmt.Sprint(name, "/", n, " messages/obeys its context: ", obeys), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s, release := newSocket(t), make(chan struct{})
						defer close(release)
						s.start(func(ctx context.Context, _ string) error {
							<-ctx.Done()
							if !obeys {
								<-release
							}
							return ctx.Err()
						}, rules...)
						s.send(n, "ab")
						_, err := s.stop()
						left, ok := errors.AsType[*host.AbandonedError](err)
						if !ok {
							t.Fatalf("got %v, want a report of the handlers", err)
						}
						if a := left.Subscriptions[0]; a.Cancelled+a.Handlers != 2 || a.Lost+a.Unhandled > 0 {
							t.Errorf("got %v, want two handlers and no loss", err)
						}
						s.expectAllAfterRestart(rules...)
					})
				})
			}
		}
	}
}

func TestCancelledMessageRunsFirstAfterARestart(t *testing.T) {
	for _, drops := range []bool{false, true} {
		t.Run(fmt.Sprint("source drops: ", drops), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSocket(t)
				s.drops = drops
				s.start(taking(time.Hour))
				s.send(600, "a")
				time.Sleep(time.Second)
				if _, err := s.stop(); err == nil {
					t.Error("got no report of the cancelled handler")
				}
				s.expectAllAfterRestart()
			})
		})
	}
}

func TestShutdownKeepsReadingASourceThatDropsWhileOtherHandlersFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSocket(t)
		s.queues = rig.NewQueues()
		s.queues.Source, s.queues.Drains = hosttest.Stream(), true
		s.Service = rig.NewService(t, host.WithJournal(s.journal))
		in, jobs := rig.Attach(s.Host, "in", s.queues), 0
		host.Handle(in.Subscription("orders"), rig.Acks)
		host.Handle(in.Subscription("jobs"), func(context.Context, *rig.RawMessage) error {
			time.Sleep(time.Second)
			jobs++
			return nil
		})
		s.Serve(t)
		s.queues.Put("jobs", slices.Repeat([]string{"job"}, 8)...)
		synctest.Wait()
		s.Stop()
		for range 350 {
			time.Sleep(20 * time.Millisecond)
			s.send(1, "a")
		}
		if err := <-s.Done; err != nil || jobs != 8 {
			t.Errorf("shutdown ran %d of 8 jobs, and returned %v", jobs, err)
		}
		if lines := s.Log.Lines("shutdown has stored"); len(lines) != 1 || !strings.Contains(lines[0], "count=350") {
			t.Errorf("got the log lines %q, want one that counts 350 messages", lines)
		}
		s.drops = true
		s.expectAllAfterRestart()
	})
}

func TestShutdownLeavesAGroupsMessagesToTheOtherReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewQueues(), rig.NewService(t)
		q.Source, q.Drains, q.Group = hosttest.Stream(), true, "workers"
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(ctx context.Context, m *rig.RawMessage) error {
			return taking(5*time.Second)(ctx, string(m.Value))
		})
		s.Serve(t)
		q.Put("orders", "first")
		synctest.Wait()
		s.Stop()
		time.Sleep(time.Second)
		q.Put("orders", "late")
		if err := <-s.Done; err != nil {
			t.Error(err)
		}
		if n := s.Health().Endpoints[0].Subscriptions[0].Counters.Received; n != 1 {
			t.Errorf("received %d messages, want the late one unread", n)
		}
	})
}

// storeBacklog leaves n messages in the journal, as a shutdown does.
func (s *socket) storeBacklog(n int) {
	s.start(taking(0))
	s.orders.Pause()
	synctest.Wait()
	s.send(n, "a")
	s.ShutDown(s.t)
}

func TestBacklogOfAShutdownRunsBeforeNewMessages(t *testing.T) {
	all := orderings()
	all["one worker"] = nil
	for name, rules := range all {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSocket(t)
				for _, n := range []int{300, 30, 30} { // the later shutdowns interrupt the backlog of the first
					s.start(taking(300*time.Millisecond), rules...)
					s.send(n, "abc")
					time.Sleep(5 * time.Second)
					s.ShutDown(t)
				}
				s.start(taking(300*time.Millisecond), rules...)
				s.orders.Pause()
				s.send(30, "abc")
				time.Sleep(time.Minute)
				s.orders.Resume()
				time.Sleep(3 * time.Minute)
				s.ShutDown(t)
				s.expectAllInOrder()
			})
		})
	}
}

func TestBacklogThatCannotFinishDoesNotHoldUpNewMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		work  func() error
		rules []host.Rule
	}{
		"snoozed":      {func() error { return host.Snooze(time.Second, nil) }, nil},
		"open circuit": {func() error { return errors.New("bad") }, []host.Rule{host.CircuitBreaker(host.Circuit{})}},
		"a slow key":   {func() error { return taking(time.Second)(context.Background(), "") }, orderings()["AllowReordering"]},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSocket(t)
				s.storeBacklog(100)
				s.start(func(_ context.Context, m string) error {
					if m == "b100" {
						return nil
					}
					return tt.work()
				}, tt.rules...)
				s.send(1, "b")
				time.Sleep(10 * time.Second)
				s.ShutDown(t)
				if !slices.Contains(s.handled, "b100") {
					t.Error("the new message has not run")
				}
			})
		})
	}
}

// The backlog waits in memory for its key, and the second shutdown returns it to the journal.
func TestBacklogOfASlowKeyStaysAheadOfItsNewMessagesThroughAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, rules := newSocket(t), orderings()["AllowReordering"]
		s.storeBacklog(100)
		s.start(taking(time.Second), rules...)
		s.send(10, "ab")
		time.Sleep(20 * time.Second)
		s.ShutDown(t)
		s.expectAllAfterRestart(rules...)
	})
}

func TestShutdownRunsNewMessagesAheadOfTheBacklogIfItCannotStoreThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSocket(t)
		disk := rig.FullDiskJournal{Journal: rig.OpenSQLite(t), Full: new(rig.Blocker)}
		s.journal = disk
		s.storeBacklog(300)
		s.start(taking(100 * time.Millisecond))
		s.send(50, "b")
		time.Sleep(time.Second)
		disk.Full.Store(true)
		time.Sleep(5 * time.Second)
		_, err := s.stop()
		if got := len(slices.DeleteFunc(s.handled, func(m string) bool { return m[0] == 'a' })); got != 50 {
			t.Errorf("handled %d of 50 new messages, and returned %v", got, err)
		}
	})
}

func TestOverdueRetriesDelayNewMessagesOnlyBrieflyAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSocket(t)
		s.start(func(context.Context, string) error { return host.RetryAfter(time.Minute, nil) })
		s.send(100, "a")
		s.ShutDown(t)
		time.Sleep(time.Hour)
		s.start(taking(300 * time.Millisecond))
		s.send(1, "b")
		time.Sleep(3 * time.Second)
		s.ShutDown(t)
		if i := slices.Index(s.handled, "b100"); i != 7 {
			t.Errorf("%d retries ran before the new message, want the 7 that start in two seconds", i)
		}
	})
}

func TestShutdownStoresSnoozedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, rules := newSocket(t), orderings()["KeepOrder"]
		s.start(func(context.Context, string) error { return host.Snooze(time.Minute, nil) }, rules...)
		s.send(200, "ab")
		if _, err := s.stop(); err != nil {
			t.Error(err)
		}
		s.expectAllAfterRestart(rules...)
	})
}

func TestShutdownStoresThePausedBacklogWithoutRunningIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSocket(t)
		s.start(taking(0))
		s.orders.Pause()
		synctest.Wait()
		s.send(200, "a")
		if took, err := s.stop(); err != nil || took > time.Second || len(s.handled) > 0 {
			t.Errorf("shutdown took %v, handled %d messages and returned %v", took, len(s.handled), err)
		}
		s.expectAllAfterRestart()
	})
}

func TestFatalFailureStoresItsMessageAndTheBacklogWithoutRunningThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, errBroken := newSocket(t), errors.New("broken")
		s.start(func(_ context.Context, m string) error {
			time.Sleep(time.Second)
			if m == "a0" {
				return errBroken
			}
			return nil
		}, host.OnError(host.Is(errBroken), host.FailFast))
		s.send(200, "a")
		if err := <-s.Done; !errors.Is(err, errBroken) || len(s.handled) > 0 {
			t.Errorf("handled %d more messages, and returned %v", len(s.handled), err)
		}
		s.expectAllAfterRestart()
	})
}

func TestShutdownWithoutAJournalHandlesTheBacklogUnlessItIsLossy(t *testing.T) {
	dead := host.DeadLetterTo(core.Destination{Name: "dead"})
	for name, tt := range map[string]struct {
		rule       host.Rule
		handlesAll bool
	}{"default": {dead, true}, "lossy": {host.Lossy(), false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &socket{t: t}
				s.start(taking(100*time.Millisecond), tt.rule)
				s.send(500, "a")
				if _, err := s.stop(); err != nil || (len(s.handled) == 500) != tt.handlesAll {
					t.Errorf("shutdown handled %d messages and returned %v", len(s.handled), err)
				}
			})
		})
	}
}

func TestShutdownFailsIfTheJournalCannotStoreTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSocket(t)
		disk := rig.FullDiskJournal{Journal: rig.OpenSQLite(t), Full: new(rig.Blocker)}
		s.journal = disk
		s.start(taking(time.Second))
		s.send(50, "a")
		disk.Full.Store(true)
		_, err := s.stop()
		left, ok := errors.AsType[*host.AbandonedError](err)
		if !ok || len(s.handled)+left.Subscriptions[0].Lost+left.Subscriptions[0].Unhandled != 50 {
			t.Errorf("shutdown handled %d of 50 messages and returned %v", len(s.handled), err)
		}
	})
}
