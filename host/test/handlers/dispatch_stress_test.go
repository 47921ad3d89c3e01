// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
)

// hostStorm runs one host with random rules, random failures and a random kind of shutdown.
type hostStorm struct {
	t       *testing.T
	b       *hosttest.Broker
	h       *host.Host
	db      *memjournal.Database // stays empty in a run without a journal
	orders  *host.Subscription
	choices string // the random choices, for failure messages

	mu       sync.Mutex
	rng      *rand.Rand
	busy     map[string]int
	tries    map[string]int
	done     map[string]bool
	settled  int
	failures []string
}

func (s *hostStorm) n(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.IntN(n)
}

func (s *hostStorm) fault(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, fmt.Sprintf(format, args...))
}

func (s *hostStorm) note(format string, args ...any) { s.choices += fmt.Sprintf(format, args...) + " " }

func pick[T any](s *hostStorm, vs ...T) T { return vs[s.n(len(vs))] }

// stormKey returns a message's key, which is the last byte of its payload.
func stormKey(payload []byte) string { return string(payload[len(payload)-1:]) }

// begin marks the keys of ms as busy, and returns a function that releases them.
func (s *hostStorm) begin(keyed bool, ms ...*host.Message[[]byte]) func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := make(map[string]bool)
	for _, m := range ms {
		keys[stormKey(m.Value)] = true
	}
	for k := range keys {
		s.busy[k]++
		if s.busy[k] > 1 && keyed {
			s.failures = append(s.failures, "key "+k+" is handled twice at once")
		}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for k := range keys {
			s.busy[k]--
		}
	}
}

// randomOutcome returns a random handler result. It always acks from a message's fifth call on.
func (s *hostStorm) randomOutcome(m *host.Message[[]byte]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := string(m.Value)
	s.tries[p]++
	if s.tries[p] > 4 {
		s.done[p] = true
		return nil
	}
	switch s.rng.IntN(12) {
	case 0:
		return errors.New("no")
	case 1:
		return host.RetryAfter(time.Duration(s.rng.IntN(3))*time.Second, nil)
	case 2, 3:
		return host.Snooze(time.Duration(s.rng.IntN(3))*time.Second, nil)
	case 4:
		s.done[p] = true
		return host.Drop(nil)
	}
	s.done[p] = true
	return nil
}

func (s *hostStorm) register(kind string, source core.Capabilities) {
	in := s.h.Endpoint("in", host.Plugin{Name: "memory"}, nil)
	s.b.Source("orders", source)
	var options []host.SubscriptionOption
	if w := pick(s, 0, 1, 3, 50); w > 0 {
		options = append(options, host.Window(w, pick(s, int64(0), 10, 1000)))
		s.note("window %d", w)
	}
	s.orders = in.Subscription("orders", options...)
	workers, keyed := pick(s, 1, 2, 8), s.n(2) == 0
	s.note("workers %d keyed %v", workers, keyed)
	rules := []host.Rule{
		host.Workers(workers), host.MaxAttempts(1000), host.DeadLetterTo(in.To("dead")), host.SnoozeLimit(3, 10*time.Second),
		host.AfterSettle(func(context.Context, host.Settled) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.settled++
		}),
		host.OnFinalFailure(func(_ context.Context, x host.Failure) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.done[string(x.Message.Payload)] = true
		}),
	}
	if kind == "K" {
		rules = append(rules, host.RetryTo(in.To("orders")))
	}
	if keyed {
		rules = append(rules, host.AllowReordering(), host.ByKeyFunc(func(m core.Message) string { return stormKey(m.Payload) }))
	}
	if s.n(3) == 0 {
		rules = append(rules, host.RateLimit(100, pick(s, 1, 10)))
		s.note("rate")
	}
	if s.n(3) == 0 {
		rules = append(rules, host.CircuitBreaker(host.Circuit{Of: 5, Pause: time.Second, Longest: 5 * time.Second, Probes: 2}))
		s.note("circuit")
	}
	if most := pick(s, 0, 0, 1, 4, 100); most > 0 {
		s.note("batch %d", most)
		host.HandleBatch(s.orders, most, time.Duration(1+s.n(2000))*time.Millisecond, func(_ context.Context, ms []*host.Message[[]byte]) []error {
			defer s.begin(keyed, ms...)()
			time.Sleep(time.Duration(s.n(200)) * time.Millisecond)
			switch s.n(30) {
			case 0:
				runtime.Goexit()
			case 1:
				panic("ouch")
			}
			var errs []error
			for _, m := range ms {
				errs = append(errs, s.randomOutcome(m))
			}
			return errs
		}, rules...)
		return
	}
	host.Handle(s.orders, func(_ context.Context, m *host.Message[[]byte]) error {
		defer s.begin(keyed, m)()
		time.Sleep(time.Duration(s.n(200)) * time.Millisecond)
		switch s.n(30) {
		case 0:
			runtime.Goexit()
		case 1:
			panic("ouch")
		}
		return s.randomOutcome(m)
	}, rules...)
}

// checkCounters checks that each subscription's counters add up.
func (s *hostStorm) checkCounters() {
	for _, e := range s.h.Health().Endpoints {
		for _, sub := range e.Subscriptions {
			c := sub.Counters
			if c.Received != c.Acked+c.Retried+c.Dropped+c.DeadLettered+c.Parked+c.Released+c.Stale+c.InWork || c.InWork > c.Received {
				s.fault("counters do not add up: %+v", c)
			}
		}
	}
}

func (s *hostStorm) deliverWithFaults(kind string, service *hosttest.Service) {
	total := 0
	for range 25 {
		var ms []hosttest.Message
		for range s.n(6) {
			total++
			ms = append(ms, hosttest.Text(fmt.Sprintf("%d%c", total, 'a'+s.n(4))))
		}
		s.b.Deliver("orders", ms...)
		switch s.n(14) {
		case 0:
			if kind != "U" {
				s.b.Crash(s.t, "in")
				service.Ready()
			}
		case 1:
			if kind != "U" {
				s.b.TakeBack("orders")
			}
		case 2, 3:
			s.orders.Pause()
		case 4, 5, 6:
			s.orders.Resume()
		case 7:
			if kind != "K" { // "K" has cumulative acks, so the next ack would cover the failed one
				s.b.FailVerdicts("orders", 1)
			}
		case 8:
			s.b.FailPublishes("orders", hosttest.Refused, 1)
		case 9:
			s.b.Double("orders", 1)
		case 10:
			if kind != "U" {
				s.b.Disconnect(s.t, "in")
				service.Ready()
			}
		}
		time.Sleep(time.Duration(s.n(1000)) * time.Millisecond)
		s.checkCounters()
	}
}

// awaitParkedCopies waits until the refused copies are published. A host that exits by itself would leave
// them in the journal.
func (s *hostStorm) awaitParkedCopies() {
	isParked := func(e host.JournalEntry) bool { return e.Failures > 0 }
	for deadline := time.Now().Add(time.Hour); slices.ContainsFunc(s.db.Contents().Copies, isParked); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			s.fault("a copy is still parked after an hour")
			return
		}
	}
}

func (s *hostStorm) run(kind string, source core.Capabilities) {
	limit := pick(s, 0, 100*time.Millisecond, 10*time.Second)
	s.note("kind %s limit %v", kind, limit)
	s.b, s.db = hosttest.NewBroker(), memjournal.New()
	opts := []host.Option{
		windowtest.Automatic(s.b), host.WithLogger(slog.New(slog.DiscardHandler)), host.WithDrainLimit(limit), host.WithBreaker(1000, time.Second),
	}
	if s.n(3) > 0 {
		opts = append(opts, host.WithJournal(s.db.Open("a", nil).Alone()))
	} else {
		s.note("without a journal")
	}
	s.h = host.New(opts...)
	s.register(kind, source)
	if s.n(3) == 0 {
		s.orders.Pause()
	}
	service := hosttest.Start(s.t, s.h, s.b)
	s.deliverWithFaults(kind, service)
	end := pick(s, "itself", "itself", "stop", "abort")
	s.note("end %s", end)
	began := time.Now()
	var err error
	switch end {
	case "itself":
		s.orders.Resume()
		s.b.Heal("orders")
		s.b.Disconnect(s.t, "in") // redelivers the messages whose verdicts failed
		service.Ready()
		s.awaitParkedCopies()
		s.b.CatchUp()
		err = service.Ended()
	case "stop":
		err = service.Stop()
		if took := time.Since(began); limit > 0 && took > limit+time.Second {
			s.fault("shutdown with a drain limit of %v took %v", limit, took)
		}
	case "abort":
		s.h.Abort()
		err = service.Ended()
		if took := time.Since(began); took > time.Second {
			s.fault("an abort took %v", took)
		}
	}
	s.checkCounters()
	defer time.Sleep(time.Minute) // lets abandoned handlers return
	var cut *host.AbandonedError
	if err != nil && (!errors.As(err, &cut) || end == "itself" || end == "stop" && limit == 0) {
		s.fault("Run: %v", err)
	}
	c := s.h.Health().Endpoints[0].Subscriptions[0].Counters
	if c.InWork > 0 && cut == nil {
		s.fault("messages are still in flight, but Run reported none as abandoned: %+v", c)
	}
	if end == "itself" {
		s.mu.Lock()
		if done := c.Acked + c.Retried + c.Dropped + c.DeadLettered; uint64(s.settled) < done {
			s.failures = append(s.failures, fmt.Sprintf("AfterSettle ran for %d of %d settlements", s.settled, done))
		}
		for p := range s.tries {
			if !s.done[p] && kind != "U" {
				s.failures = append(s.failures, p+" never reached a final outcome")
			}
		}
		s.mu.Unlock()
	}
}

// With any dispatch rules, broker faults and kind of shutdown, a key is never handled concurrently, the
// counters add up, and shutdown respects the drain limit. A host that exits by itself has finished
// every message.
func TestDispatchUnderRandomRulesAndFaults(t *testing.T) {
	kinds := map[string]core.Capabilities{
		"A": hosttest.Queue(), "B": hosttest.CountingTopic(), "C": hosttest.CountingQueue(), "D": hosttest.DelayQueue(),
		"K": hosttest.Log(), "M": hosttest.Session(), "T": hosttest.Lease(), "U": hosttest.Stream(),
	}
	names := slices.Sorted(maps.Keys(kinds))
	rapid.Check(t, func(rt *rapid.T) {
		kind, seed := rapid.SampledFrom(names).Draw(rt, "kind"), rapid.Uint64().Draw(rt, "seed")
		var s *hostStorm
		synctest.Test(t, func(t *testing.T) {
			s = &hostStorm{
				t: t, rng: rand.New(rand.NewPCG(seed, 1)), busy: map[string]int{}, tries: map[string]int{}, done: map[string]bool{},
			}
			defer func() {
				if t.Failed() {
					t.Log(s.choices)
				}
			}()
			s.run(kind, kinds[kind])
		})
		if len(s.failures) > 0 {
			rt.Fatalf("%s\n%s", s.choices, strings.Join(s.failures, "\n"))
		}
	})
}
