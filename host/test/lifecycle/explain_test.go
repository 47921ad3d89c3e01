// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestExplainConnectsNothing(t *testing.T) {
	q := rig.NewQueues()
	q.Connected = func(context.Context, []byte) error {
		t.Error("connected")
		return rig.ErrBroken
	}
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")))
	host.Handle(in.Subscription("plain"), rig.Acks)
	for range 2 { // Explain can be called repeatedly
		tables, err := s.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, table := range tables {
			got = append(got, table.Endpoint+"/"+table.Subscription)
			if len(table.Profiles) != 1 || len(table.Profiles[0].Rows) == 0 {
				t.Errorf("%s explains nothing", table.Subscription)
			}
		}
		if diff := cmp.Diff([]string{"in/orders", "in/plain"}, got); diff != "" {
			t.Errorf("tables (-want +got):\n%s", diff)
		}
		text := tables[0].String()
		for _, w := range []string{"orders", "dead", "PUBLISH", "L-CAP-DL"} {
			if !strings.Contains(text, w) {
				t.Errorf("%q is missing from:\n%s", w, text)
			}
		}
	}
}

func TestExplainOfAnEndedContext(t *testing.T) {
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.Explain(ctx)
	var e *host.StartError
	if !errors.As(err, &e) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a *StartError that wraps context.Canceled", err)
	}
}

// Explain shows replies, workers and batches, and works while the host is running.
func TestExplainShowsRepliesAndDispatch(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.HandleReply(in.Subscription("asked"), rig.Twice)
	host.HandleReply(in.Subscription("answered"), rig.Twice, host.ReplyTo(in.To("answers")), host.Workers(4), host.ByKey())
	host.HandleBatch(in.Subscription("batched"), 7, time.Second, func(context.Context, []*host.Message[[]byte]) []error { return nil })
	s.Serve(t)
	tables, err := s.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, words := range [][]string{
		{"REPLY(reply-to)", "L-REPLY"}, {"REPLY(answers@in)", "4 workers by key"}, {"batches of up to 7"},
	} {
		text := tables[i].String()
		for _, w := range words {
			if !strings.Contains(text, w) {
				t.Errorf("%q is missing from:\n%s", w, text)
			}
		}
	}
}

func TestSummaryDescribesComputedRetryDestination(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3),
		host.RetryToFunc(func(m core.Message, _ uint64) (core.Destination, error) { return in.To(m.Name), nil }))
	tables, err := s.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	unwrapped := strings.Join(strings.Fields(tables[0].Summary()), " ")
	if got, want := unwrapped, "republish to a computed destination"; !strings.Contains(got, want) {
		t.Errorf("%q is missing from:\n%s", want, got)
	}
}

func TestExplainPrintsTheShortestOutageThatExhaustsTheAttempts(t *testing.T) {
	doubling := host.Exponential(time.Second, time.Minute)
	for name, tt := range map[string]struct {
		rules []host.Rule
		want  string
	}{
		"defaults":            {nil, "7m14s"},
		"narrow jitter":       {[]host.Rule{host.MaxAttempts(4), host.Backoff(doubling.Jitter(0.5))}, "3.5s"},
		"full jitter":         {[]host.Rule{host.MaxAttempts(4), host.Backoff(doubling.Jitter(1))}, "0s (full jitter)"},
		"lossy, no backoff":   {[]host.Rule{host.Lossy(), host.MaxAttempts(4)}, "0s (no backoff)"},
		"time limit":          {[]host.Rule{host.MaxElapsed(time.Hour), host.Backoff(doubling)}, "1h0m0s"},
		"time limit first":    {[]host.Rule{host.MaxAttempts(4), host.MaxElapsed(5 * time.Second), rig.Every(time.Minute)}, "5s"},
		"attempt limit first": {[]host.Rule{host.MaxAttempts(4), host.MaxElapsed(time.Hour), rig.Every(time.Minute)}, "3m0s"},
		"huge limit":          {[]host.Rule{host.MaxAttempts(3_600_001), rig.Every(time.Second)}, "1000h0m0s"},
		"one attempt":         {[]host.Rule{host.MaxAttempts(1)}, ""},
		"lossy, no limit":     {[]host.Rule{host.Lossy(), host.Backoff(doubling)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, tt.rules...)
			tables, err := s.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{tables[0].Policy, tables[0].Profiles[0].Overview.Retries} {
				if _, got, _ := strings.Cut(text, "the shortest outage that exhausts the attempts is "); got != tt.want {
					t.Errorf("the outage is %q, want %q, in: %s", got, tt.want, text)
				}
			}
		})
	}
}
