// SPDX-License-Identifier: Apache-2.0

//go:build integration && history

package compat_test

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// checkWaitingEntries runs an earlier release's CLI and replica on retries that wait for a destination to recover.
func checkWaitingEntries(t *testing.T, release earlierRelease, programs string) {
	ctx, cli := t.Context(), filepath.Join(programs, "longshore")
	url := postgres.New(t, "fsync=off").Database(t)
	command(t, cli, "journal", "migrate", url)
	writerURL := addWriter(t, url)
	j := openPostgres(t, postgres.Pool(t, url))
	add := func(subscription, payload string, delay time.Duration) {
		check(t, j.WriteLocal(ctx, localretry.Batch{Add: []localretry.Entry{{
			Endpoint: "bus", Subscription: subscription, Message: core.Message{Payload: []byte(payload)},
			Due: time.Now().Add(delay), Awaits: core.Destination{Endpoint: "bus", Name: "shipped"},
		}}}))
	}
	wantGroups := func(want ...string) {
		t.Helper()
		all, err := j.Admin().LocalStats(ctx)
		check(t, err)
		var got []string
		for _, s := range all {
			if s.Waits != nil {
				got = append(got, fmt.Sprintf("%s: %d of %d", s.Subscription, (*s.Waits)[0].Entries, s.Waiting))
			}
		}
		servicetest.Expect(t, "entries that await a destination", got, want...)
	}
	add("orders", "is cancelled", 0)
	add("orders", "runs now, in round 1", 0)
	add("orders", "is not due in round 1", century)
	add("renamed", "succeeds in round 1", 0)
	add("renamed", "fails", 0)

	command(t, cli, "retries", "cancel", writerURL, "1")
	wantGroups("orders: 2 of 2", "renamed: 2 of 2")
	command(t, cli, "retries", "run-now", writerURL, "2")
	wantGroups("orders: 1 of 2", "renamed: 2 of 2")
	command(t, cli, "retries", "move", writerURL, "--subscription", "renamed", "--to", "orders")
	wantGroups("orders: 3 of 4")

	handler := new(roundHandler)
	handler.startRound(1, 1)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	startReplica(t, programs, release.serviceFile(url, server.URL))
	waittest.Until(t, "two entries have succeeded, and the failed one has its backoff", func() bool {
		all, err := j.Admin().LocalStats(ctx)
		check(t, err)
		return len(all) == 1 && all[0].Waiting == 2 && time.Until(all[0].NextDue) > time.Hour
	})
	wantGroups("orders: 1 of 2")
}
