// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

// failing is a service whose handler always fails, on a test broker in a synctest bubble.
type failing struct {
	*hosttest.Broker
	host  *host.Host
	sub   *host.Subscription
	admin *journal.Admin
	calls chan time.Time
}

func newFailing(t *testing.T, source core.Capabilities, options []host.Option, rules ...host.Rule) *failing {
	t.Helper()
	path := filepath.Join(t.TempDir(), "orders.db")
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	f := &failing{Broker: hosttest.NewBroker(), calls: make(chan time.Time, 100)}
	if f.admin, err = journal.OpenAdmin(path); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.admin.Close(); j.Close() })
	f.Source("orders", source)
	f.host = Service{Options: options, Register: func(h *host.Host) {
		f.sub = h.Endpoint("shop", host.Plugin{Name: "any"}, nil).Subscription("orders")
		host.Handle(f.sub, func(_ context.Context, m *host.Message[int]) error {
			f.calls <- time.Now()
			return fmt.Errorf("failure %d", m.Attempt())
		}, rules...)
	}}.NewHost(host.WithJournal(j), f.Replace(), hosttest.Logger(t))
	return f
}

func TestFailedAndUndecodableMessagesAreStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailing(t, hosttest.Session(), nil)
		hosttest.Start(t, f.host, f.Broker)
		f.Deliver("orders", hosttest.JSON("no number"), hosttest.JSON(1))
		time.Sleep(10 * time.Minute)
		if len(f.calls) != 10 || len(f.Published("orders")) > 0 {
			t.Errorf("%d attempts and %d copies, want 10 and none", len(f.calls), len(f.Published("orders")))
		}
		letters, err := f.admin.DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 10})
		if len(letters) != 2 || letters[1].Error != "failure 10" {
			t.Fatalf("dead letters: %+v, %v; want the undecodable message and the tenth failure", letters, err)
		}
		if h := f.host.Health(); h.DeadLetters != 2 || !h.OldestDeadLetter.Equal(letters[0].Time) || h.Endpoints[0].Subscriptions[0].DeadLetters != 2 {
			t.Errorf("health: %+v, want both dead letters", h)
		}
	})
}

func TestDefaultAttemptsOutlastAnOutageOfSevenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailing(t, hosttest.Session(), nil)
		hosttest.Start(t, f.host, f.Broker)
		for i := range cap(f.calls) / 10 {
			f.Deliver("orders", hosttest.JSON(i))
		}
		time.Sleep(7 * time.Minute)
		if got, want := len(f.calls), cap(f.calls)/10*9; got != want {
			t.Errorf("%d attempts, want %d, which leaves each message one", got, want)
		}
		tables, err := f.host.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got, want := tables[0].Profiles[0].Overview.Retries, "exhausts the attempts is 7m14s"; !strings.HasSuffix(got, want) {
			t.Errorf("retries are %q, want them to end in %q", got, want)
		}
	})
}

func TestRetriesAreLocalUnlessTheBrokerCountsAndDelaysThem(t *testing.T) {
	for name, tt := range map[string]struct {
		source core.Capabilities
		rules  []host.Rule
		want   string
	}{
		"stream":       {hosttest.Stream(), nil, "local"},
		"session":      {hosttest.Session(), nil, "local"},
		"Kafka":        {hosttest.Kafka(), nil, "local"},
		"RabbitMQ":     {hosttest.RabbitMQ(), nil, "local"},
		"lease":        {hosttest.CountingLease(), nil, "local"},
		"NATS":         {hosttest.NATS(), nil, "native nacks"},
		"file group":   {hosttest.Group(), nil, "native nacks"},
		"LocalRetries": {hosttest.NATS(), []host.Rule{host.LocalRetries()}, "local"},
		"RetryTo":      {hosttest.Session(), []host.Rule{host.RetryTo(core.Destination{Name: "orders"})}, "republished copies"},
	} {
		t.Run(name, func(t *testing.T) {
			tables, err := newFailing(t, tt.source, nil, tt.rules...).host.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := tables[0].Profiles[0].Overview.Retries; !strings.HasPrefix(got, tt.want) {
				t.Errorf("retries are %q, want %s", got, tt.want)
			}
		})
	}
}

func TestRulesOverrideTheDefaults(t *testing.T) {
	second := host.Backoff(host.Constant(time.Second).Jitter(0))
	for name, tt := range map[string]struct {
		options                 []host.Option
		rules                   []host.Rule
		attempts, stored, moved int
	}{
		"host default":             {[]host.Option{host.WithDefaults(host.MaxAttempts(2))}, nil, 2, 1, 0},
		"time limit":               {nil, []host.Rule{host.MaxElapsed(19500 * time.Millisecond), second}, 21, 1, 0},
		"time and attempt limits":  {nil, []host.Rule{host.MaxElapsed(time.Hour), host.MaxAttempts(3), second}, 3, 1, 0},
		"dead-letter destination":  {nil, []host.Rule{host.DeadLetterTo(core.Destination{Name: "dead"}), second}, 10, 0, 1},
		"no defaults, one attempt": {nil, []host.Rule{host.NoDefaults(), host.MaxAttempts(1)}, 1, 1, 0},
		"lossy, one attempt":       {nil, []host.Rule{host.Lossy(), host.MaxAttempts(1)}, 1, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailing(t, hosttest.Session(), tt.options, tt.rules...)
				hosttest.Start(t, f.host, f.Broker)
				f.Deliver("orders", hosttest.JSON(1))
				time.Sleep(time.Minute)
				got := [...]int{len(f.calls), f.host.Health().DeadLetters, len(f.Published("dead"))}
				if want := [...]int{tt.attempts, tt.stored, tt.moved}; got != want {
					t.Errorf("attempts, stored and published dead letters: got %v, want %v", got, want)
				}
			})
		})
	}
}

func TestShutdownTimesOutAfterTheDefaultOrTheOption(t *testing.T) {
	for want, option := range map[time.Duration]host.Option{20 * time.Second: {}, time.Minute: host.WithDrainLimit(time.Minute)} {
		synctest.Test(t, func(t *testing.T) {
			running := make(chan struct{})
			f := newFailing(t, hosttest.Session(), []host.Option{option}, host.Middleware(func(host.Next) host.Next {
				return func(ctx context.Context, _ host.Incoming) error {
					close(running)
					<-ctx.Done()
					return ctx.Err()
				}
			}))
			s := hosttest.Start(t, f.host, f.Broker)
			f.Deliver("orders", hosttest.JSON(1))
			<-running
			began := time.Now()
			if err := s.Stop(); err != nil && !errors.As(err, new(*host.AbandonedError)) {
				t.Error(err)
			}
			if took := time.Since(began); took < want-time.Second || took > want+time.Second {
				t.Errorf("shutdown took %v, want %v", took, want)
			}
		})
	}
}

func TestRetryOfAPausedSubscriptionIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailing(t, hosttest.Session(), nil, host.Backoff(host.Constant(time.Minute).Jitter(0)))
		hosttest.Start(t, f.host, f.Broker)
		f.Deliver("orders", hosttest.JSON(1))
		due := (<-f.calls).Add(time.Minute)
		f.sub.Pause()
		time.Sleep(30 * time.Second)
		early := f.host.Health().OverdueSince
		time.Sleep(time.Minute)
		late := f.host.Health().OverdueSince
		f.sub.Resume()
		time.Sleep(10 * time.Second)
		if resumed := f.host.Health().OverdueSince; !early.IsZero() || late.Sub(due).Abs() > time.Second || !resumed.IsZero() {
			t.Errorf("overdue since %v, %v and %v; want only the second, at %v", early, late, resumed, due)
		}
	})
}

func TestStoredCopyShowsTheHandlersErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailing(t, hosttest.Session(), nil, host.Lossy(), host.Backoff(host.Delays(time.Second, time.Hour).Jitter(0)))
		hosttest.Start(t, f.host, f.Broker)
		f.Deliver("orders", hosttest.JSON(1))
		time.Sleep(time.Minute)
		entries, err := f.admin.List(t.Context(), journal.Filter{}, "", 10)
		if len(entries) != 1 || entries[0].Local {
			t.Fatalf("stored %+v, %v; want one copy", entries, err)
		}
		if h := entries[0].History; len(h) != 2 || h[0].Error != "failure 1" || h[1].Error != "failure 2" {
			t.Errorf("history %+v, want both failures", h)
		}
	})
}
