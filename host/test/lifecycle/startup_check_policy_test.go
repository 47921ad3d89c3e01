// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// warned starts the service and returns the warnings from Explain. It checks that startup logs the same
// number of warnings, each with a source location.
func warned(t *testing.T, s *rig.Service) []string {
	t.Helper()
	tables, err := s.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var explained []string
	for _, table := range tables {
		for _, f := range table.Findings {
			explained = append(explained, f.Option+" "+f.Message+" FIX "+f.Fix)
		}
	}
	s.Serve(t)
	lines := s.Log.Lines("code=L-CHECK")
	for _, l := range lines {
		if !strings.Contains(l, "place=lifecycle/") {
			t.Errorf("no source location: %s", l)
		}
	}
	if len(lines) != len(explained) {
		t.Errorf("logged %v, explained %v", lines, explained)
	}
	return explained
}

func TestLossyRetriesInMemoryWarnWhateverTheDrainLimit(t *testing.T) {
	const message = "Backoff retried messages are acked and then wait up to 1m0s in memory instead of in the transport: a crash"
	const crash = message + " loses them FIX add a journal (journal.Open and WithJournal, or journal: {path: FILE})"
	short := []host.Option{host.WithDrainLimit(5 * time.Second)}
	for name, c := range map[string]struct {
		change func(*rig.Queues)
		opts   []host.Option
		rules  []host.Rule
		want   string // the expected warning, if any
	}{
		"by default":  {want: crash},
		"short drain": {opts: short, want: crash},
		"long drain":  {opts: []host.Option{host.WithDrainLimit(2 * time.Minute)}, want: crash},
		"short drain, broadcast": {
			change: func(q *rig.Queues) { q.Publishing.Retains = core.RetainNothing }, opts: short,
			want: message + ", or a shutdown that exceeds the drain limit of 5s, loses them FIX",
		},
		"loopback":         {change: func(q *rig.Queues) { q.Publishing.Retains = core.RetainProcess }, want: message + " or a shutdown loses them FIX"},
		"longer reaction":  {rules: []host.Rule{host.OnPanic(host.AsRetryAfter(time.Hour))}, want: "OnPanic retried messages are acked and then wait up to 1h0m0s"},
		"with a journal":   {opts: []host.Option{host.WithJournal(rig.NewJournal().Open())}},
		"lost anyway":      {change: func(q *rig.Queues) { q.Source.Unsettled = core.UnsettledLost }},
		"the target waits": {change: func(q *rig.Queues) { q.Publishing.MaxDelay = time.Hour }},
		"the source waits": {change: func(q *rig.Queues) { q.Source.Counts = core.CountNative }},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			if c.change != nil {
				c.change(q)
			}
			s := rig.NewLossyService(c.opts...)
			in := rig.Attach(s.Host, "in", q)
			host.Handle(in.Subscription("orders"), rig.Acks,
				append(c.rules, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")), host.Backoff(host.Exponential(time.Second, time.Minute)))...)
			got := strings.Join(warned(t, s), "\n")
			if c.want == "" && got != "" || !strings.HasPrefix(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestWarningWhenDeadLettersArriveWithNoAttemptsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		limit  int
		native bool
		want   []string
	}{
		"the same limit": {limit: 3, want: []string{"MaxAttempts dead letters from orders keep their attempt count of 3, " +
			"so a limit of 3 allows no retry FIX use the sum, MaxAttempts(6), or MaxElapsed"}},
		"a higher limit":    {limit: 6},
		"a single attempt":  {limit: 1},
		"the broker counts": {limit: 3, native: true},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			if c.native {
				q.Source.Counts = core.CountNative
			}
			s := rig.NewService(t)
			in := rig.Attach(s.Host, "in", q)
			host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")))
			host.Handle(in.Subscription("dead"), rig.Acks, host.MaxAttempts(c.limit), host.DeadLetterTo(in.To("last")))
			if d := cmp.Diff(c.want, warned(t, s)); d != "" {
				t.Errorf("warned (-want +got):\n%s", d)
			}
		})
	}
}

func TestOneWarningListsTheFailuresThatDiscard(t *testing.T) {
	rules := func() []host.Rule {
		return []host.Rule{
			host.OnError(host.Is(errors.ErrUnsupported), host.AsDeadLetter), host.OnPanic(host.AsDeadLetter), host.OnUndecodable(host.AsDeadLetter),
		}
	}
	for name, c := range map[string]struct {
		reject core.RejectMode
		dead   bool
		want   string
	}{
		"the source discards rejects": {reject: core.RejectDrops, want: "[DeadLetterTo there is no dead-letter destination, so these failures discard a message: " +
			"error Is(unsupported operation), a panic, an undecodable message FIX add DeadLetterTo and MaxAttempts, or give these failures the outcome AsDrop]"},
		"the source dead-letters rejects":   {reject: core.RejectDeadLetters, want: "[]"},
		"the subscription has DeadLetterTo": {reject: core.RejectDrops, dead: true, want: "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			q.Source.Reject = c.reject
			s := rig.NewLossyService()
			in := rig.Attach(s.Host, "in", q)
			rs := rules()
			if c.dead {
				rs = append(rs, host.DeadLetterTo(in.To("dead")), host.MaxAttempts(2))
			}
			host.Handle(in.Subscription("orders"), rig.Acks, rs...)
			if got := fmt.Sprint(warned(t, s)); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestExplainWarnsOfByKeyWithoutWorkers(t *testing.T) {
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, host.ByKey(), host.AllowReordering())
	if got := warned(t, s); len(got) != 1 || !strings.HasPrefix(got[0], "ByKey has no effect") {
		t.Errorf("got %v", got)
	}
}

func TestDroppedUndecodableMessageNamesTheOptionThatKeepsIt(t *testing.T) {
	for reaction, want := range map[host.Reaction]int{host.AsDrop: 1, host.AsDeadLetter: 0} {
		q, s := rig.NewQueues(), rig.NewService(t)
		q.Put("orders", "not a number")
		q.End("orders")
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[int]) error { return nil },
			host.DeadLetterTo(in.To("dead")), host.OnUndecodable(reaction))
		s.Launch(t)
		if err := s.Result(t); err != nil {
			t.Fatal(err)
		}
		if got := s.Log.Lines("code=L-DEC", "on_undecodable: dead_letter", "OnUndecodable(AsDeadLetter)"); len(got) != want {
			t.Errorf("%v: got %q, want %d lines", reaction, got, want)
		}
	}
}

func TestExplainDescribesAJournalWithoutCallingIt(t *testing.T) {
	s := rig.NewService(t, host.WithJournal(struct{ host.Journal }{})) // any call would panic
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, host.Backoff(host.Constant(time.Hour)))
	tables, err := s.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, want := tables[0].Summary(), "Retries wait on disk"; !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %q", got, want)
	}
}
