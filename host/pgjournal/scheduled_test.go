// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// scheduleTx schedules a message for the destination "later". name is both its schedule name and its payload.
func scheduleTx(ctx context.Context, tx host.Tx, name string, delay time.Duration) error {
	return host.PublishTx(ctx, tx, core.Destination{Endpoint: "bus", Name: "later"}, []byte(name), host.WithScheduleName(name), host.WithDelay(delay))
}

func commitSchedule(t *testing.T, pool *pgxpool.Pool, j *Journal, name string, delay time.Duration) error {
	return pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error { return scheduleTx(t.Context(), j.Tx(tx), name, delay) })
}

func beginTx(t *testing.T, pool *pgxpool.Pool, level pgx.TxIsoLevel) pgx.Tx {
	tx := must(pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: level}))
	t.Cleanup(func() { tx.Rollback(context.Background()) })
	return tx
}

func namedCount(t *testing.T, j *Journal) int { return must(j.Schedule().Count(t.Context()))["bus"] }

func TestOpenCancelHoldsBackOnlyItsOwnMessage(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), poolOfSize(t, 4)
	n := newNode(t, pool)
	later := host.To[[]byte](n.Host, n.bus.To("later"))
	succeed(t, commitSchedule(t, pool, n.journal, "rolled back", 0), commitSchedule(t, pool, n.journal, "committed", 0))
	db := stdlib.OpenDBFromPool(pool)
	defer db.Close()
	undone, kept := beginTx(t, pool, ""), must(db.BeginTx(ctx, nil))
	defer kept.Rollback()
	equal(t, must(host.CancelScheduledTx(ctx, n.journal.Tx(undone), "rolled back")), true)
	equal(t, must(host.CancelScheduledTx(ctx, n.journal.SQLTx(kept), "committed")), true)
	succeed(t, scheduleTx(ctx, n.journal.SQLTx(kept), "new", time.Hour))
	equal(t, errors.Is(errorOf(n.journal.Schedule().Write(ctx, []schedule.Change{{Name: "new"}})), schedule.ErrLocked), true)

	n.start(nil)
	must(later.Publish(ctx, []byte("other"), host.WithScheduleName("other")))
	n.awaitPublished("later", "other")
	succeed(t, kept.Commit(), undone.Rollback(ctx))
	n.awaitPublished("later", "other", "rolled back")
	equal(t, []bool{must(n.CancelScheduled(ctx, "new")), must(n.CancelScheduled(ctx, "rolled back"))}, []bool{true, false})
	equal(t, namedCount(t, n.journal), 0)
}

func TestCancelWaitsForATransactionThatIsStoringItsMessage(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), poolOfSize(t, 4)
	j := open(t, pool, "shop")
	storing, cancelling := beginTx(t, pool, ""), beginTx(t, pool, "")
	succeed(t, scheduleTx(ctx, j.Tx(storing), "a", time.Hour))
	cancelled := make(chan bool, 1)
	go func() { cancelled <- must(host.CancelScheduledTx(ctx, j.Tx(cancelling), "a")) }()
	waittest.Until(t, "the cancel waits", func() (waits bool) {
		succeed(t, pool.QueryRow(ctx, "SELECT cardinality(pg_blocking_pids($1)) > 0", cancelling.Conn().PgConn().PID()).Scan(&waits))
		return waits
	})
	succeed(t, storing.Commit(ctx))
	equal(t, waittest.Receive(t, cancelled), true)
}

func TestCancelInAnOlderSnapshotConflictsInsteadOfMissingItsMessage(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), poolOfSize(t, 4)
	j := open(t, pool, "shop")
	tx := beginTx(t, pool, pgx.RepeatableRead)
	must(tx.Exec(ctx, "SELECT 1"))
	succeed(t, commitSchedule(t, pool, j, "a", time.Hour))
	if found, err := host.CancelScheduledTx(ctx, j.Tx(tx), "a"); !isConflict(err) {
		t.Errorf("got %v and %v, want a serialization failure", found, err)
	}
}

func TestServicesHaveTheirOwnScheduleNames(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	shop, other := open(t, pool, "shop"), open(t, pool, "other")
	succeed(t, commitSchedule(t, pool, shop, "a", time.Hour))
	equal(t, must(other.Schedule().Write(t.Context(), []schedule.Change{{Name: "a"}})), []bool{false})
	equal(t, []int{namedCount(t, shop), namedCount(t, other)}, []int{1, 0})
}

func TestInboxHandlerCancelsAndSchedulesInItsTransaction(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	later := host.To[[]byte](n.Host, n.bus.To("later"))
	succeed(t, commitSchedule(t, pool, n.journal, "timeout", time.Hour))
	var seen calls
	n.start(func(ctx context.Context, m *rawMessage) error {
		_, sqlErr := InboxSQLTx(ctx).ExecContext(ctx, "SELECT 1")
		cancelled, err := host.CancelScheduledWith(m, "timeout")
		seen.add("%v %v", cancelled, errors.Join(sqlErr, err, later.PublishWith(m, m.Value, host.WithScheduleName("next"))))
		if m.Attempt() == 1 {
			return errRefused
		}
		return nil
	}, host.Inbox(), host.Publishes(later), host.MaxAttempts(2), host.StoreDeadLetters())
	n.broker.Deliver("orders", identified("1", "x"))
	seen.await(t, "true <nil>", "true <nil>")
	n.awaitPublished("later", "x")
	equal(t, namedCount(t, n.journal), 0)
}

func TestSendAtIsNotEarlyOnceASlowClockIsCorrected(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	j := open(t, pool, "shop") // no host runs, so no heartbeat measures the clock offset again
	j.db.skew.Store(int64(-10 * time.Minute))
	at, to := time.Now().Add(5*time.Minute), core.Destination{Endpoint: "bus", Name: "later"}
	succeed(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		return errors.Join(
			host.PublishTx(ctx, j.Tx(tx), to, "unnamed", host.WithSendAt(at)),
			host.PublishTx(ctx, j.Tx(tx), to, "named", host.WithSendAt(at), host.WithScheduleName("at")),
			scheduleTx(ctx, j.Tx(tx), "delay", 5*time.Minute))
	}))
	const query = `SELECT string_agg(round((due - $1) / 60e9)::text, ' ' ORDER BY due)
		FROM (SELECT due FROM longshore.outbox UNION ALL SELECT due FROM longshore.scheduled) stored`
	var minutes string
	succeed(t, pool.QueryRow(ctx, query, at.UnixNano()).Scan(&minutes))
	equal(t, minutes, "-10 0 0") // the clock offset shifts the delay's due time, but not the two absolute times
}
