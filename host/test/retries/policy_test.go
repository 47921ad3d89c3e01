// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var errNoCustomer = errors.New("no such customer")

// An error matched by NeverRetry is dead-lettered on its first attempt. Other errors use all their attempts.
func TestNeverRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "gone", "broken")
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		runs := map[string]int{}
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			runs[string(m.Payload())]++
			if string(m.Payload()) == "gone" {
				return fmt.Errorf("ship: %w", errNoCustomer)
			}
			return errors.New("try again")
		}, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")), host.OnError(host.Is(errNoCustomer), host.NeverRetry))
		s.Serve(t)
		waittest.Until(t, "two dead letters", func() bool { return len(q.Took("dead")) == 2 })
		s.ShutDown(t)
		if diff := cmp.Diff(map[string]int{"gone": 1, "broken": 3}, runs); diff != "" {
			t.Errorf("runs (-want +got):\n%s", diff)
		}
		for _, m := range q.Took("dead") {
			attempts, reason := map[string]string{"gone": "1", "broken": "3"}[string(m.Payload)], m.Headers.Value("x-longshore-reason")
			if m.Headers.Value("x-longshore-attempts") != attempts || string(m.Payload) == "gone" && reason != "ship: no such customer" {
				t.Errorf("dead letter %v", m)
			}
		}
		if len(s.Log.Lines("L-CAP-DL", "never retried")) != 1 || len(s.Log.Lines("L-CAP-DL", "attempts used up")) != 1 {
			t.Error("the log does not distinguish the two reasons")
		}
	})
}

// The first failure after MaxElapsed is final, even with attempts left. A backoff in progress is not shortened.
// Each copy carries the time of the first failure.
func TestMaxElapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		var at []time.Duration
		start := time.Now()
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			at = append(at, time.Since(start).Round(time.Second))
			return errors.New("always")
		}, viaCopies, host.MaxAttempts(100), host.MaxElapsed(time.Minute), host.DeadLetterTo(in.To("dead")),
			host.Backoff(host.Linear(10*time.Second, time.Hour).Jitter(0)))
		s.Launch(t)
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		want := []time.Duration{0, 10 * time.Second, 30 * time.Second, 60 * time.Second}
		if diff := cmp.Diff(want, at); diff != "" {
			t.Errorf("attempts (-want +got):\n%s", diff)
		}
		if copies := len(q.Took("orders")) - 1; copies != 3 {
			t.Errorf("got %d copies, want 3", copies)
		}
		dead := q.Took("dead")
		if len(dead) != 1 {
			t.Fatalf("%d dead letters", len(dead))
		}
		if got := dead[0].Headers.Value("x-longshore-first-failure"); got != start.UTC().Format(time.RFC3339) {
			t.Errorf("first failure %q, want %v", got, start)
		}
		if len(s.Log.Lines("L-CAP-DL", "time for attempts used up")) != 1 {
			t.Error("the log does not say why")
		}
		s.ShutDown(t)
	})
}

// The host's default rules apply unless a subscription overrides them.
func TestDefaultsOfAService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("a", "x")
		q.Put("b", "x")
		s := rig.NewService(t, host.WithDefaults(host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "dead")), host.OnError(host.Is(errNoCustomer), host.AsDrop)))
		in := rig.Attach(s.Host, "in", q)
		fails := func(context.Context, *host.Message[[]byte]) error { return errors.New("always") }
		host.Handle(in.Subscription("a"), fails)
		host.Handle(in.Subscription("b"), fails, host.MaxAttempts(3))
		s.Serve(t)
		waittest.Until(t, "two dead letters", func() bool { return len(q.Took("dead")) == 2 })
		s.ShutDown(t)
		var attempts []string
		for _, m := range q.Took("dead") {
			attempts = append(attempts, m.Headers.Value("x-longshore-subscription")+m.Headers.Value("x-longshore-attempts"))
		}
		slices.Sort(attempts)
		if diff := cmp.Diff([]string{"a2", "b3"}, attempts); diff != "" {
			t.Errorf("dead letters (-want +got):\n%s", diff)
		}
	})
}

func TestInvalidDefaultIsReportedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		rule   host.Rule
		source *rig.Queues
		want   []string
	}{
		"invalid value":             {host.MaxAttempts(0), rig.NewQueues(), []string{": MaxAttempts"}},
		"unsupported by the source": {host.RetryTo(rig.Dest("in", "t")), rig.Counting(), []string{"a: RetryTo"}},
		"unknown endpoint":          {host.DeadLetterTo(rig.Dest("elsewhere", "q")), rig.NewQueues(), []string{"a: DeadLetterTo"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t, host.WithDefaults(c.rule))
			in := rig.Attach(s.Host, "in", c.source)
			for _, name := range []string{"a", "b", "c"} {
				host.Handle(in.Subscription(name), rig.Acks)
			}
			e := rig.StartError(t, s)
			if diff := cmp.Diff(c.want, rig.FindingOptions(e)); diff != "" {
				t.Fatalf("findings (-want +got):\n%s\n%v", diff, e)
			}
			if ps := e.Findings[0].Places; len(ps) != 1 || !strings.HasPrefix(ps[0], "retries/policy_test.go:") {
				t.Errorf("places %v", ps)
			}
		})
	}
}

// Explain shows the outcome of each kind of failure, and the snooze limits.
func TestExplainShowsThePolicy(t *testing.T) {
	s := rig.NewService(t, host.WithDefaults(host.OnPanic(host.FailFast), host.SnoozeLimit(3, time.Minute)))
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.Handle(in.Subscription("orders"), rig.Acks, host.MaxElapsed(time.Hour), host.DeadLetterTo(in.To("dead")),
		host.Backoff(host.Constant(time.Second)), host.OnUndecodable(host.AsDeadLetter), host.OnError(host.Is(errNoCustomer), host.NeverRetry))
	tables, err := s.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(tables[0].Brief()), " ")
	for _, w := range []string{
		"attempts within 1h of the first failure, backoff up to 1s, local retries, dead letters to dead@in",
		"error Is(no such customer) any WARN(L-ERR); WARN(L-CAP-DL); PUBLISH(dead@in,n); ACK",
		"panic any ERROR(L-PAN); ERROR(L-FF); RELEASE; STOP(the failure)",
		"undecodable any NORUN; WARN(L-DEC); PUBLISH(dead@in,n); ACK",
		"retry time up WARN(L-CAP-DL); PUBLISH(dead@in,n); ACK",
		"snooze d any HOLD(d); run the handler again",
	} {
		if !strings.Contains(text, w) {
			t.Errorf("%q is missing from:\n%s", w, tables[0].Brief())
		}
	}
	if !strings.Contains(tables[0].String(), "retry-after d after 3 snoozes or 1m in total") {
		t.Errorf("the snooze limits are missing from:\n%s", tables[0])
	}
}
