// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// countBacklog gives a subscription 100 messages, and counts their first attempts.
func countBacklog(q *rig.Queues, e *host.Endpoint, name string, rules ...host.Rule) *atomic.Int64 {
	var n atomic.Int64
	q.Put(name, slices.Repeat([]string{"x"}, 100)...)
	host.Handle(e.Subscription(name), func(_ context.Context, m *rig.RawMessage) error {
		if m.Attempt() == 1 {
			n.Add(1)
		}
		return nil
	}, rules...)
	return &n
}

func expectBetween(t *testing.T, what string, got, least, most int64) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: got %d deliveries, want %d to %d", what, got, least, most)
	}
}

func TestSubscriptionsTakeTurnsUnderASharedRateLimit(t *testing.T) {
	for name, open := range map[string]func(*testing.T) host.Journal{
		"SQLite": func(t *testing.T) host.Journal { return rig.OpenSQLite(t) },
		"shared": func(*testing.T) host.Journal { return memjournal.New().Open("a", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, s := rig.NewQueues(), rig.NewService(t, host.WithJournal(open(t)))
				in, mail := rig.Attach(s.Host, "in", q), host.SharedRateLimit("mail", 4, 1)
				receipts := countBacklog(q, in, "receipts", mail)
				offers := countBacklog(q, in, "offers", mail, host.Workers(16))
				texts := countBacklog(q, in, "texts", host.SharedRateLimit("sms", 2, 1), host.RateLimit(3, 1))
				faxes := countBacklog(q, in, "faxes", host.SharedRateLimit("fax", 3, 1), host.RateLimit(1, 1))
				s.Serve(t)
				time.Sleep(9900 * time.Millisecond)
				expectBetween(t, "one name", receipts.Load()+offers.Load(), 40, 40)
				expectBetween(t, "the subscription with fewer workers", receipts.Load(), 19, 21)
				expectBetween(t, "below RateLimit", texts.Load(), 20, 20)
				expectBetween(t, "above RateLimit", faxes.Load(), 10, 10)
			})
		})
	}
}

func TestOnlyLimitedSubscriptionsWaitForTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down rig.Blocker
		j := memjournal.New().Open("a", down.Failing(memjournal.CallTakeTokens, rig.ErrStuck))
		q, s := rig.NewQueues(), rig.NewService(t, host.WithJournal(j))
		in := rig.Attach(s.Host, "in", q)
		limited := countBacklog(q, in, "receipts", host.SharedRateLimit("mail", 4, 1))
		other := countBacklog(q, in, "orders", host.RateLimit(4, 1))
		s.Serve(t)
		down.Store(true)
		time.Sleep(5 * time.Minute)
		expectBetween(t, "in the outage", limited.Load(), 0, 1)
		expectBetween(t, "another subscription", other.Load(), 100, 100)
		health := s.Health()
		if len(health.Problems) != 1 || !strings.Contains(health.Problems[0].Impact, "receipts") || !strings.Contains(health.Reason, `rate limit "mail"`) {
			t.Errorf("got reason %q and problems %+v, want one that names the limit and the subscription", health.Reason, health.Problems)
		}

		down.Heal()
		time.Sleep(time.Minute)
		expectBetween(t, "after the outage", limited.Load(), 100, 100)
		if got := s.Headlines(); got != "[]" {
			t.Errorf("got problems %s after the outage", got)
		}
	})
}

func TestShutdownWithoutTheDatabaseHandlesWhatWouldBeLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down rig.Blocker
		j := memjournal.New().Open("a", down.Failing(memjournal.CallTakeTokens, rig.ErrStuck))
		q, s := rig.NewQueues(), rig.NewService(t, host.WithJournal(j))
		q.Source = core.Capabilities{}
		// At this rate, all messages fit in the half of the shutdown timeout in which handlers run.
		handled := countBacklog(q, rig.Attach(s.Host, "in", q), "receipts", host.SharedRateLimit("mail", 20, 1), host.Workers(8))
		s.Serve(t)
		down.Store(true)
		time.Sleep(time.Minute)
		s.ShutDown(t)
		expectBetween(t, "after the shutdown", handled.Load(), 100, 100)
	})
}

func TestSharedRateLimitNeedsTheSameValuesEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", rig.NewQueues())
		host.Handle(in.Subscription("receipts"), rig.Acks, host.SharedRateLimit("mail", 4, 1))
		host.Handle(in.Subscription("offers"), rig.Acks, host.SharedRateLimit("mail", 5, 1))
		const want = "has rate 5 and burst 1 here, but rate 4 and burst 1 on subscription receipts"
		if err := rig.StartError(t, s); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	})
}

func TestHealthHasTheRateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", rig.NewQueues())
		host.Handle(in.Subscription("receipts"), rig.Acks, host.SharedRateLimit("mail", 400, 5), host.RateLimit(0.5, 2))
		host.Handle(in.Subscription("orders"), rig.Acks)
		s.Serve(t)
		subs := s.Host.Health().Endpoints[0].Subscriptions
		limited, _ := json.Marshal(subs[0])
		const want = `"rate_limit":{"per_second":0.5,"burst":2},"shared_rate_limit":{"name":"mail","per_second":400,"burst":5}`
		if !strings.Contains(string(limited), want) {
			t.Errorf("got %s, want %s in it", limited, want)
		}
		if free, _ := json.Marshal(subs[1]); strings.Contains(string(free), "rate_limit") {
			t.Errorf("got %s, want no limit", free)
		}
	})
}

func TestSharedRateLimitWithoutAJournalWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewServiceWithoutJournal(host.WithDefaults(oneAttempt...))
		host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("receipts"), rig.Acks, host.SharedRateLimit("mail", 4, 1))
		s.Serve(t)
		if got := s.Log.Lines("level=WARN", "covers only this process"); len(got) != 1 {
			t.Errorf("got warnings %q, want one", got)
		}
	})
}

func TestAckDeadlineWarningCountsTheSubscriptionsOfALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewQueues(), rig.NewService(t, host.WithJournal(memjournal.New().Open("a", nil)))
		q.Source = hosttest.Lease()
		in := rig.Attach(s.Host, "in", q)
		for _, name := range []string{"receipts", "offers"} {
			host.Handle(in.Subscription(name), rig.Acks, host.SharedRateLimit("mail", 1, 1), host.Workers(16))
		}
		s.Serve(t)
		if got := s.Log.Lines("option=SharedRateLimit", "starts after 32s", "number of replicas"); len(got) != 2 {
			t.Errorf("want a warning for each subscription, got:\n%s", s.Log.String())
		}
	})
}
