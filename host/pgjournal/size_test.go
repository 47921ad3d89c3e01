// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

func TestHealthHasTheTablesSizesWithTheDocumentedGrants(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	owner := postgres.Pool(t, url)
	installSchema(t, owner, len(migrations))
	execute(t, owner, `DROP ROLE IF EXISTS sizer; CREATE ROLE sizer LOGIN PASSWORD 'x'; GRANT USAGE ON SCHEMA longshore TO sizer;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO sizer`)
	t.Cleanup(func() { owner.Exec(context.Background(), "DROP OWNED BY sizer") })
	var want int64
	succeed(t, owner.QueryRow(t.Context(), "SELECT pg_total_relation_size('longshore.inbox')").Scan(&want))
	n := newNode(t, postgres.Pool(t, strings.Replace(url, "postgres@", "sizer:x@", 1))).start(nil)
	n.until("the inbox is measured", func(h host.Health) bool { return h.TableBytes["inbox"] == want })
	succeed(t, errorOf(n.journal.Admin().(operator.Replicated).MarkRate(t.Context(), time.Hour)))
}

func TestLockedTableKeepsTheOldSizes(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	d := open(t, pool, "shop").db
	d.measureTables(ctx)
	tx := must(pool.Begin(ctx))
	defer tx.Rollback(ctx)
	succeed(t, errorOf(tx.Exec(ctx, "LOCK longshore.inbox")))
	d.sizes.tried = time.Time{}
	d.measureTables(ctx)
	if got := d.sizes.latest(); got["inbox"] == 0 {
		t.Errorf("got the sizes %v, want one for the inbox", got)
	}
}

func TestMarkRateTellsRetentionsAndServicesApart(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	ctx, pool := t.Context(), newPool(t)
	meter := open(t, pool, "shop").Admin().(operator.Replicated)
	// write inserts the inbox rows of a service that has written perSecond rows a second. since says for how long.
	write := func(service string, retention, since time.Duration, perSecond float64) {
		succeed(t, errorOf(pool.Exec(ctx, `INSERT INTO longshore.inbox SELECT uuid_send(gen_random_uuid()), $1, now() + $2::interval - i / $3::float8 * interval '1 s'
			FROM generate_series(1, $4::int) i`, service, retention, perSecond, int(since.Seconds()*perSecond))))
	}
	write("shop", 7*day, 10*time.Minute, 1.2*maxCountedMarks/600) // more rows than MarkRate counts
	write("shop", 2*time.Hour, 2*time.Hour, 1)                    // these expiry times overlap those of the next line
	write("shop", time.Hour, time.Hour, 2)
	write("other", day, time.Hour, 1)
	for retention, want := range map[time.Duration]float64{7 * day: 1.2 * maxCountedMarks / 600, 2 * time.Hour: 1, time.Hour: 2, day: 0} {
		// Allow 25% error, because no new rows are written and the rates fall while the test runs.
		if got := must(meter.MarkRate(ctx, retention)); math.Abs(got-want) > want/4 {
			t.Errorf("%v: got %.2f marks a second, want about %v", retention, got, want)
		}
	}
}
