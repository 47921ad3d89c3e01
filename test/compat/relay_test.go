// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// relayed are the readings in relay-sqlite.db. An outage made their handler's Publish fail, so they were stored
// as a backlog, whose handler runs again.
var relayed = []string{"reading 1", "reading 2", "reading 3"}

func TestReadingsThatAnOutageStoredRunAgainWithoutUsingAnAttempt(t *testing.T) {
	t.Parallel()
	each(t, "releases/*/relay-sqlite.db", func(t *testing.T, path string) { checkRelay(t, filepath.Dir(path)) })
}

func checkRelay(t *testing.T, release string) {
	j, admin := openSQLite(t, copySQLite(t, filepath.Join(release, "relay-sqlite.db")))
	uplink := hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
	r := newRelay(t, j, admin, uplink)
	service := hosttest.Start(t, r.host)
	r.wantEmptyJournal()
	check(t, service.Stop())

	var got []string
	for _, m := range uplink.Published("site") {
		got = append(got, m.Text())
	}
	slices.Sort(got) // an outage can reorder messages without KeepOrder
	servicetest.Expect(t, "published readings", got, relayed...)
}

// newRelay returns a shop whose handler publishes each reading itself, and returns the error.
func newRelay(t *testing.T, j host.Journal, admin journal.Inspector, uplink *hosttest.Broker) *shop {
	r := newSite(t, j, admin)
	site := host.To[[]byte](r.host, r.host.Endpoint("uplink", uplink.Plugin(), nil).To("site"))
	host.Handle(r.bus.Subscription("readings"), func(ctx context.Context, m *host.Message[[]byte]) error {
		wantSampleHeaders(t, m.Headers())
		if m.Attempt() != 1 {
			t.Errorf("%q runs as attempt %d, want 1", m.Value, m.Attempt())
		}
		_, err := site.Publish(ctx, m.Value)
		return err
	})
	return r
}
