// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestTheAllClearNeedsEveryPlaceToBeSeenAndEmpty(t *testing.T) {
	const qualified = "unknown: No problems found in what the service can see."
	orders := func(p host.PendingCounts) []host.PendingCounts {
		p.Endpoint, p.Subscription = "in", "orders"
		return []host.PendingCounts{p}
	}
	for name, tt := range map[string]struct {
		health host.Health
		want   []string // the start of each notice
	}{
		"nothing":          {host.Health{}, []string{"good: No problems."}},
		"delayed messages": {host.Health{Pending: orders(host.PendingCounts{QueuedDelayed: 1})}, []string{"good: No problems."}},
		"a problem":        {host.Health{Problems: make([]host.Problem, 1)}, nil},
		"stale counts":     {host.Health{CountsStale: true, WaitingCopies: 1}, nil},
		"retries": {
			host.Health{Pending: orders(host.PendingCounts{LocalRetries: 1, Snoozed: 2, QueuedRetries: 4}), WaitingCopies: 8},
			[]string{"warning: Failed or postponed messages wait for a retry: 7 in orders on in, 8 to be published again."},
		},
		"uncounted retries": {
			host.Health{Pending: orders(host.PendingCounts{UncountedRetries: true, Unacked: 41})},
			[]string{qualified, "unknown: Failed messages may wait at the broker, where the service cannot count them: orders on in (41 unacked)."},
		},
		"an older replica": {
			host.Health{Pending: orders(host.PendingCounts{Unreported: true})},
			[]string{qualified, "unknown: Failed messages may wait for subscriptions that only other replicas run"},
		},
		"a crash": {
			host.Health{CrashedReplicas: []host.Replica{{Name: "web-2:7", Seen: time.Unix(0, 0)}}},
			[]string{"warning: A replica has ended without a shutdown, or has lost the database: web-2:7 (last heartbeat at 1970-01-01T00:00:00Z)."},
		},
	} {
		tt.health.Ready = true
		got := mapSlice(notices(&tt.health, nil), func(n Notice) string { return n.Level + ": " + n.Text })
		if !slices.EqualFunc(got, tt.want, strings.HasPrefix) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestANoticeCountsTheNamesThatItLeavesOut(t *testing.T) {
	equal(t, Notice{Text: "Some"}.listing(strings.Split("abcdefghijkl", ""))[0].Text, "Some: a, b, c, d, e, f, g, h, i, j and 2 more.")
}

func TestADefaultServiceGetsTheAllClear(t *testing.T) {
	f := newFixture(t)
	hosttest.Start(t, f.host)
	f.expect(request("GET /api/v1/status"), 200, `"notices":[{"level":"good","text":"No problems."}]`)
}

func TestDeadLettersAtABrokerAreNamedAsUnseen(t *testing.T) {
	f := newFixture(t)
	bus := f.host.Endpoint("bus", hosttest.NewBroker().Plugin(hosttest.Kafka()), nil)
	host.Handle(bus.Subscription("mail"), func(context.Context, *host.Message[[]byte]) error { return nil }, host.DeadLetterTo(bus.To("dead")))
	hosttest.Start(t, f.host)
	f.expect(request("GET /api/v1/status"), 200, `"text":"Dead letters go to a broker, where the service cannot count them: mail on bus."`)
}
