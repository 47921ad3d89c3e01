// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var interleavings = flag.Int("interleavings", 12, "how many seeds TestPositionMissesNothingInAnyInterleaving runs")

// pauseInserts installs a trigger that can block an outbox insert just after it has taken its row ID. To block
// the insert, another session holds the advisory lock whose key is the inserting session's PID. At that point
// the insert has no transaction ID yet, unless the sequence wrote to the WAL.
const pauseInserts = `CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	PERFORM pg_advisory_lock(pg_backend_pid()), pg_advisory_unlock(pg_backend_pid());
	RETURN new;
END $$;
CREATE TRIGGER pause BEFORE INSERT ON longshore.outbox FOR EACH ROW EXECUTE FUNCTION pause()`

// interleaving runs the steps of several outbox writers and a relay in a random order.
type interleaving struct {
	t       *testing.T
	rng     *rand.Rand
	control *pgx.Conn
	relay   *Journal
	old     *Journal // a journal that reads the whole outbox each time
	mark    *mark    // a snapshot of the relay's read position, used for the relay's next read
	raise   func()   // applies the query result that raiseLate saved in its previous call
	counts  map[string]int
}

type session struct {
	conn   *pgx.Conn
	tx     pgx.Tx
	paused chan error
}

func TestPositionMissesNothingInAnyInterleaving(t *testing.T) {
	t.Parallel()
	url := postgres.New(t, "max_prepared_transactions=4", "fsync=off").URL("postgres")
	connect := func() *pgx.Conn {
		conn, err := pgx.Connect(t.Context(), url)
		succeed(t, err)
		t.Cleanup(func() { conn.Close(context.Background()) })
		return conn
	}
	pool, control, counts := postgres.Pool(t, url), connect(), make(map[string]int)
	sessions := []*session{{conn: connect()}, {conn: connect()}, {conn: connect()}}
	open(t, pool, "shop")
	execute(t, pool, pauseInserts)
	for seed := range *interleavings {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			in := &interleaving{t: t, rng: rand.New(rand.NewPCG(uint64(seed), 0)), control: control, counts: counts}
			in.relay, in.old = open(t, pool, "shop"), open(t, pool, "shop")
			defer in.finish(sessions)
			for range 300 {
				in.write(sessions[in.rng.IntN(len(sessions))])
				in.read()
			}
		})
	}
	t.Log(counts)
	for _, situation := range []string{"passed", "passed without a transaction ID", "retreated", "prepared", "moved"} {
		if counts[situation] == 0 {
			t.Errorf("no seed has a writer that was %s", situation)
		}
	}
}

func (in *interleaving) exec(conn *pgx.Conn, sql string, args ...any) {
	in.t.Helper()
	_, err := conn.Exec(in.t.Context(), sql, args...)
	succeed(in.t, err)
}

func (in *interleaving) insert(s *session) func() error {
	to := core.Destination{Endpoint: "bus", Name: fmt.Sprint(in.rng.IntN(3))}
	return func() error { return host.PublishTx(context.Background(), in.relay.Tx(s.tx), to, []byte("x")) }
}

func (in *interleaving) write(s *session) {
	ctx, pid := in.t.Context(), s.conn.PgConn().PID()
	switch step := in.rng.IntN(20); {
	case s.tx == nil:
		var err error
		s.tx, err = s.conn.Begin(ctx)
		succeed(in.t, err)
		if step < 8 {
			in.pauseInsert(s)
		}
	case s.paused != nil && step < 8:
		in.exec(in.control, "SELECT pg_advisory_unlock($1)", int64(pid))
		succeed(in.t, waittest.Receive(in.t, s.paused))
		s.paused = nil
	case s.paused != nil:
	case step < 10:
		succeed(in.t, in.insert(s)())
	case step < 12:
		in.exec(s.conn, "SAVEPOINT s")
		succeed(in.t, in.insert(s)())
		in.exec(s.conn, []string{"RELEASE s", "ROLLBACK TO s"}[step%2])
	case step == 12:
		in.exec(s.conn, "PREPARE TRANSACTION 'p'")
		s.tx.Rollback(ctx)
		s.tx = nil
		for range 5 {
			in.read()
		}
		in.exec(in.control, "COMMIT PREPARED 'p'")
		in.counts["prepared"]++
	case step == 13:
		succeed(in.t, s.tx.Rollback(ctx))
		s.tx = nil
	default:
		succeed(in.t, s.tx.Commit(ctx))
		s.tx = nil
	}
}

// finish ends the writers' transactions, and empties the outbox for the next seed.
func (in *interleaving) finish(sessions []*session) {
	for _, s := range sessions {
		for s.paused != nil {
			in.write(s)
		}
		if s.tx != nil {
			succeed(in.t, s.tx.Rollback(in.t.Context()))
		}
		s.tx = nil
	}
	in.exec(in.control, "DELETE FROM longshore.outbox")
}

func (in *interleaving) pauseInsert(s *session) {
	pid, insert := int64(s.conn.PgConn().PID()), in.insert(s)
	in.exec(in.control, "SELECT pg_advisory_lock($1)", pid)
	s.paused = make(chan error, 1)
	go func() { s.paused <- insert() }()
	waittest.Until(in.t, "the insert waits", func() (waits bool) {
		in.control.QueryRow(in.t.Context(), "SELECT wait_event = 'advisory' FROM pg_stat_activity WHERE pid = $1", pid).Scan(&waits)
		return waits
	})
}

func (in *interleaving) read() {
	ctx, outbox, store := in.t.Context(), in.relay.replica.outbox, sharedStore{in.relay}
	switch step := in.rng.IntN(40); {
	case step < 12:
		outbox.steppedAt = time.Time{}
		for name, w := range outbox.writers {
			outbox.writers[name] = writer{w.floor, time.Now().Add([]time.Duration{-time.Hour, -time.Hour, time.Hour}[step%3])}
		}
		succeed(in.t, outbox.scan(ctx))
		in.checkCount()
	case step < 15:
		succeed(in.t, outbox.prune(ctx))
	case step < 17:
		succeed(in.t, outbox.audit(ctx))
		if n := outbox.overlooked.Load(); n > 0 {
			in.t.Fatalf("a full read found %d messages behind the position", n)
		}
	case step < 25:
		lanes, _, err := store.ReadOutbox(ctx, "bus", nil, 64)
		in.checkAndDelete(lanes, err)
	case step < 27:
		lanes, _, err := in.old.Shared().ReadOutbox(ctx, "bus", nil, 64)
		in.checkAndDelete(lanes, err)
	case step == 27 && in.rng.IntN(3) == 0:
		moved, err := in.old.Admin().(operator.Outbox).RenameOutbox(ctx, operator.OutboxFilter{Endpoint: "bus", Destination: "0"}, core.Destination{Name: "1"})
		succeed(in.t, err)
		in.counts["moved"] += moved
	case step < 34:
		in.raiseLate()
	case in.mark == nil:
		in.mark = new(outbox.markLanes([]laneID{{"bus", hash("0")}, {"bus", hash("1")}, {"bus", hash("2")}}))
	default:
		in.countSituations()
		lanes, err := store.readMarked(ctx, *in.mark, 64)
		in.checkAndDelete(lanes, err)
		in.mark = nil
	}
}

// raiseLate updates the relay's read position from stale data. It applies the result of the query from its
// previous call, then runs the query again and holds that result back for the next call.
func (in *interleaving) raiseLate() {
	if in.raise != nil {
		in.raise()
	}
	outbox := in.relay.replica.outbox
	m, firsts := outbox.mark(everyLane), make(map[laneID]int64)
	for i, l := range m.lanes {
		var first int64
		const query = "SELECT coalesce(min(id), 0) FROM longshore.outbox WHERE lane = $1 AND id > $2"
		succeed(in.t, in.control.QueryRow(in.t.Context(), query, l.lane, m.floors[i]).Scan(&first))
		firsts[l] = first
	}
	in.raise = func() { outbox.raise(m, firsts) }
}

func (in *interleaving) countSituations() {
	for name := range in.mark.passed {
		var locks, ids int
		succeed(in.t, in.control.QueryRow(in.t.Context(), "SELECT count(*), count(transactionid) FROM pg_locks WHERE virtualtransaction = $1", name).Scan(&locks, &ids))
		switch {
		case locks == 0:
			in.counts["retreated"]++
		case ids == 0:
			in.counts["passed without a transaction ID"]++
		default:
			in.counts["passed"]++
		}
	}
}

func (in *interleaving) committed() []int64 {
	var ids []int64
	succeed(in.t, in.control.QueryRow(in.t.Context(), "SELECT ARRAY(SELECT id FROM longshore.outbox ORDER BY lane, id)").Scan(&ids))
	return ids
}

// checkAndDelete checks that a read returned every committed message, in order. It then deletes the first
// few messages of each ordered group in lanes, as if they had been published.
func (in *interleaving) checkAndDelete(lanes [][]stored.Outgoing, err error) {
	succeed(in.t, err)
	got, published := []int64{}, []int64{}
	for _, messages := range lanes {
		first := len(got)
		for _, m := range messages {
			got = append(got, m.ID)
		}
		published = append(published, got[first:first+min(in.rng.IntN(5), len(messages))]...)
	}
	if diff := cmp.Diff(got, in.committed()); diff != "" {
		in.t.Fatalf("the read differs from the table (-got +want):\n%s", diff)
	}
	in.exec(in.control, "DELETE FROM longshore.outbox WHERE id = ANY($1)", published)
}

func (in *interleaving) checkCount() {
	counts := make(map[string]int)
	succeed(in.t, in.relay.db.transact(in.t.Context(), 0, func(b *pgx.Batch) { in.relay.replica.outbox.count(b, counts) }))
	if want := len(in.committed()); counts["bus"] != want {
		in.t.Fatalf("counted %d messages, want %d", counts["bus"], want)
	}
}

// outboxStatements records the latest parameters of each statement that reads the outbox.
type outboxStatements struct {
	multitracer.Tracer
	mu   sync.Mutex
	args map[string][]any
}

func (s *outboxStatements) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.Contains(q.SQL, "FROM longshore.outbox") {
		s.args[q.SQL] = q.Args
	}
}

func (s *outboxStatements) take() map[string][]any {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.args)
	return maps.Clone(s.args)
}

func TestReadsSkipTheRowsThatASnapshotKeeps(t *testing.T) {
	t.Parallel()
	const deleted, maxPages = 100_000, 50 // the deleted rows fill over 1,000 pages
	ctx, url := t.Context(), server.Database(t)
	statements := &outboxStatements{args: make(map[string][]any)}
	config, err := pgxpool.ParseConfig(url)
	succeed(t, err)
	config.ConnConfig.Tracer, config.MaxConns = statements, 4
	pool, err := pgxpool.NewWithConfig(ctx, config)
	succeed(t, err)
	t.Cleanup(pool.Close)
	n := newNode(t, pool)
	n.broker.FailPublishes("stuck", hosttest.Unavailable, hosttest.Always)
	commit(t, n.journal, "stuck:x", "events:1")
	n.start(nil).awaitPublished("events", "1")

	// An old transaction holds a snapshot and an uncommitted message. Then many rows are inserted and deleted,
	// half of them for one destination and half for distinct keys.
	old, err := pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	succeed(t, err, host.PublishTx(ctx, n.journal.Tx(old), n.bus.To("events"), []byte("late")))
	defer old.Rollback(ctx)
	execute(t, pool, fmt.Sprintf(`INSERT INTO longshore.outbox (service, endpoint, lane, message)
		SELECT 'shop', 'bus', CASE WHEN i %% 2 = 0 THEN %d ELSE i END, repeat('x', 50)::bytea FROM generate_series(1, %d) i;
		DELETE FROM longshore.outbox WHERE id > 3`, hash("events"), deleted))
	outbox := n.journal.replica.outbox
	// If the big insert was slow, the relay may have skipped its rows. The relay then rewinds once after the commit.
	waittest.Until(t, "the position has passed them after their commit", func() bool {
		m := outbox.mark(everyLane)
		return m.id > deleted && len(m.passed) == 1 && outbox.isComplete()
	})
	awaitHeartbeat := func() {
		after := time.Now()
		waittest.Until(t, "a heartbeat", func() bool { return n.journal.Shared().View().At.After(after) })
	}
	awaitHeartbeat() // the previous heartbeat may have started before the read position advanced
	statements.take()
	commit(t, n.journal, "events:2")
	n.awaitPublished("events", "1", "2")
	awaitHeartbeat()

	for sql, args := range statements.take() {
		var plans []struct {
			Plan struct {
				Hit  int `json:"Shared Hit Blocks"`
				Read int `json:"Shared Read Blocks"`
			}
		}
		succeed(t, n.journal.db.transact(ctx, 0, func(b *pgx.Batch) {
			b.Queue(preferIndexes)
			b.Queue("EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) "+sql, args...).QueryRow(scanInto(&plans))
		}))
		if pages := plans[0].Plan.Hit + plans[0].Plan.Read; pages > maxPages {
			t.Errorf("this read %d pages: %s", pages, sql)
		}
	}
	succeed(t, old.Commit(ctx))
	commit(t, n.journal, "events:3")
	n.awaitPublished("events", "1", "2", "late", "3")
}

// awaitPosition starts a relay, and waits until its read position is past all outbox messages.
func awaitPosition(t *testing.T, n *node) *outboxScanner {
	commit(t, n.journal, "events:1")
	n.start(nil).awaitPublished("events", "1")
	n.awaitEmptyPosition()
	return n.journal.replica.outbox
}

func (n *node) awaitEmptyPosition() {
	waittest.Until(n.t, "the position has passed all messages", func() bool {
		m := n.journal.replica.outbox.mark(everyLane)
		return m.id > 0 && len(m.lanes) == 0
	})
}

// hideMessage inserts an outbox message with an ID below the relay's position, where normal reads miss it.
func hideMessage(t *testing.T, n *node, pool *pgxpool.Pool) {
	row := n.journal.db.outboxRow(&host.Copy{To: n.bus.To("events"), Message: core.Message{Payload: []byte("hidden")}}, time.Time{})
	_, err := pool.Exec(t.Context(), "INSERT INTO longshore.outbox (id, service, endpoint, lane, due, message) OVERRIDING SYSTEM VALUE VALUES (1, $1, $2, $3, $4, $5)", row...)
	succeed(t, err)
}

func TestFullReadFindsAndReportsAMessageBehindThePosition(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	outbox := awaitPosition(t, n)
	hideMessage(t, n, pool)
	succeed(t, outbox.audit(t.Context()))
	n.awaitPublished("events", "1", "hidden")
	n.awaitLogged("found behind the relay's position", "messages=1")
}

func TestNewRelayAndNewServerStartWithoutAPosition(t *testing.T) {
	t.Parallel()
	pg := postgres.New(t)
	pool := postgres.Pool(t, pg.URL("postgres"))
	a, b := newNode(t, pool), newNode(t, pool)
	awaitPosition(t, a)
	b.start(nil).awaitEmptyPosition()
	hideMessage(t, a, pool)
	a.broker.Down()
	b.awaitPublished("events", "hidden")

	b.awaitEmptyPosition()
	hideMessage(t, b, pool)
	pg.Stop()
	pg.Start(t)
	b.awaitPublished("events", "hidden", "hidden")
	if lines := b.log.Lines("found behind"); len(lines) > 0 {
		t.Errorf("only the full read found them: %q", lines)
	}
}

func TestRelayFollowsASequenceThatRestarts(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	execute(t, pool, "ALTER TABLE longshore.outbox ALTER id RESTART 1000")
	awaitPosition(t, n)
	execute(t, pool, "TRUNCATE longshore.outbox RESTART IDENTITY")
	commit(t, n.journal, "events:2")
	n.awaitPublished("events", "1", "2")
}

func TestMoreLanesThanThePositionListsAreAllRead(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	j := open(t, pool, "shop")
	const total = arrivalsPage + maxListedLanes
	execute(t, pool, fmt.Sprintf("INSERT INTO longshore.outbox (service, endpoint, lane, message) SELECT 'shop', 'bus', i, '' FROM generate_series(1, %d) i", total))
	outbox := j.replica.outbox
	succeed(t, outbox.scan(ctx), outbox.scan(ctx), outbox.scan(ctx))
	listed := outbox.mark(everyLane).lanes
	var busy []int64
	for _, l := range listed {
		busy = append(busy, l.lane)
	}
	lanes, _, err := j.Shared().ReadOutbox(ctx, "bus", busy, 1)
	succeed(t, err)
	if len(listed) >= total || len(lanes) != 1 || slices.Contains(busy, lanes[0][0].Lane) {
		t.Errorf("listed %d lanes and read %d, want a bounded list and one of the other lanes", len(listed), len(lanes))
	}
}

func TestRoleThatCannotReadTheSequencesRelaysAndIsWarned(t *testing.T) {
	t.Parallel()
	admin, limited, role := limitedRole(t, -1)
	open(t, admin, "shop")
	execute(t, admin, fmt.Sprintf(`GRANT USAGE ON SCHEMA longshore TO %[1]s; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO %[1]s;
		REVOKE ALL ON ALL SEQUENCES IN SCHEMA longshore FROM PUBLIC`, role))
	n := newNode(t, limited).start(nil)
	commit(t, n.journal, "events:1")
	n.awaitPublished("events", "1")
	_, warnings, err := n.journal.Check(t.Context())
	if err != nil || !strings.Contains(strings.Join(warnings, " "), "GRANT SELECT ON SEQUENCE") {
		t.Errorf("got the warnings %q, %v, want one that asks for the grant", warnings, err)
	}
}
