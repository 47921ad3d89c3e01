// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/client/pgclient"
)

const (
	// arrivalsPage is how many messages one request of a scan reads.
	arrivalsPage = 10_000
	// followTimeout limits a background scan. It leaves time to skip tens of millions of deleted rows after a reset.
	followTimeout = 30 * time.Second
	// A full read of the outbox runs every auditInterval, or after auditRest times the previous read's
	// duration if that is longer.
	auditInterval = time.Minute
	auditRest     = 500
)

// readCounters reads the server's start time and the outbox's sequences. It returns no row
// without the grants, or if sessions cache sequence values, which takes IDs out of insert order.
const readCounters = "SELECT " + pgclient.ServerStartSQL + `,
	coalesce(pg_sequence_last_value(moves), 0), coalesce(pg_sequence_last_value(ids), 0)
FROM to_regclass('longshore.outbox_id_seq') ids, to_regclass('longshore.outbox_moves') moves
WHERE has_sequence_privilege(ids, 'SELECT') AND has_sequence_privilege(moves, 'SELECT') AND NOT ` + outboxCachesIDs

const outboxCachesIDs = "EXISTS (SELECT FROM pg_sequence WHERE seqrelid = to_regclass('longshore.outbox_id_seq') AND seqcache > 1)"

// readWriters lists the transactions that may still add to the outbox, including prepared ones. It uses table
// locks, because an insert locks the table before it allocates a row ID, but may get its transaction ID only later.
// If there is a transaction ID, it checks the snapshot instead, because locks outlast the visible commit.
const readWriters = `SELECT virtualtransaction FROM pg_locks, pg_current_snapshot() s
WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' OR mode = 'RowExclusiveLock' AND relation = 'longshore.outbox'::regclass
	AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
GROUP BY 1 HAVING count(relation) > 0 AND bool_or(age(transactionid) <= age(pg_snapshot_xmax(s)::xid)
	OR transactionid IN (SELECT pg_snapshot_xip(pg_current_snapshot())::xid)) IS NOT FALSE`

// arrivalsAfter is SQL that selects the messages of service $1 with an ID > $2. It uses the index outbox_arrivals.
const arrivalsAfter = "FROM longshore.outbox WHERE service || '' = $1 AND id + 0 > $2 ORDER BY id + 0"

const readArrivals = "SELECT endpoint, lane, count(*), max(id) FROM (SELECT endpoint, lane, id " + arrivalsAfter + " LIMIT $3) page GROUP BY 1, 2"

// outboxEpoch identifies a period in which no outbox row can appear below the relay's read position. Rows
// appear there when an operator moves them, and when a failover undoes their deletion.
type outboxEpoch struct{ serverStarted, moves int64 }

// observation is the state of the outbox's ID sequence and open writers, as read from the database.
type observation struct {
	epoch   outboxEpoch     // zero if readCounters returned no row
	drawn   int64           // the highest allocated ID
	writers map[string]bool // the open transactions that write to the outbox, by virtual transaction ID
}

type scanRequest struct {
	step    bool  // if true, also list the open transactions that write to the outbox
	list    bool  // if true, also read a page of new messages
	after   int64 // the page of new messages starts after this ID
	rewinds int
}

// arrivals summarizes a page of new outbox messages, read in ID order.
type arrivals struct {
	lanes []laneID
	end   int64 // the last ID, or math.MaxInt64 on the last page
}

// outboxScanner keeps track of the ID from which a replica must read the outbox; see position.
type outboxScanner struct {
	db *database
	position
	scanLock   contextMutex
	scans      atomic.Int64 // the number of scans started
	overlooked atomic.Int64 // the number of messages that normal reads missed and the method audit found
}

// observe adds statements to a batch. They read the outbox's ID sequence, and optionally its open writers, into o.
func observe(b *pgx.Batch, o *observation, writers bool) {
	queueEach(b, readCounters, nil, []any{&o.epoch.serverStarted, &o.epoch.moves, &o.drawn}, func() {})
	if !writers {
		return
	}
	var name string
	o.writers = make(map[string]bool)
	queueEach(b, readWriters, nil, []any{&name}, func() { o.writers[name] = true })
}

// transact runs statements that read the outbox. A failure resets the position, because the server
// may have crashed and lost the latest deletions.
func (s *outboxScanner) transact(ctx context.Context, queue func(b *pgx.Batch)) error {
	err := s.db.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue(preferIndexes)
		queue(b)
	})
	if err != nil {
		s.reset()
	}
	return s.db.wrapError(err)
}

// scan looks for new outbox messages, and advances the read position. A caller skips its own scan if
// another one began while it waited for the lock.
func (s *outboxScanner) scan(ctx context.Context) error {
	before := s.scans.Load()
	return s.scanLock.with(ctx, func() error {
		if !s.scans.CompareAndSwap(before, before+1) {
			return nil
		}
		for r, more := s.beginScan(), true; more; {
			var o observation
			var page arrivals
			if err := s.transact(ctx, func(b *pgx.Batch) {
				observe(b, &o, r.step)
				if r.list {
					s.readArrivals(b, r.after, &page)
				}
			}); err != nil {
				return err
			}
			r, more = s.advance(r, o, page)
		}
		return nil
	})
}

func (s *outboxScanner) readArrivals(b *pgx.Batch, after int64, page *arrivals) {
	var (
		l                           laneID
		count, last, total, highest int64
	)
	page.end = math.MaxInt64
	queueEach(b, readArrivals, []any{s.db.service, after, arrivalsPage}, []any{scanText(&l.endpoint), &l.lane, &count, &last}, func() {
		page.lanes, total, highest = append(page.lanes, l), total+count, max(highest, last)
		if total == arrivalsPage {
			page.end = highest
		}
	})
}

// follow keeps the outbox read position current, even on a replica that publishes nothing and only counts
// messages. It ignores failures, because the heartbeat reports a failing database.
func (s *outboxScanner) follow(life context.Context) {
	nextAudit := time.Now().Add(auditInterval)
	for again := true; again; again = backoff.Sleep(life, heartbeatInterval) {
		ctx, cancel := context.WithTimeout(life, followTimeout)
		if s.prune(ctx) == nil && s.scan(ctx) == nil && time.Now().After(nextAudit) {
			began := time.Now()
			_ = s.audit(ctx)
			nextAudit = time.Now().Add(max(auditInterval, auditRest*time.Since(began)))
		}
		cancel()
	}
}

// markedLanes is a SQL relation with alias l. Each row has a lane from mark.lanes, and the ID to read it after.
// markArgs supplies its parameters.
const markedLanes = "unnest($3::bytea[], $4::bigint[], $5::bigint[]) l (endpoint, lane, floor)"

// inMarkedLane selects the remaining messages of the lane l from markedLanes, up to the ID $2.
const inMarkedLane = "FROM longshore.outbox WHERE service = $1 AND endpoint = l.endpoint AND lane = l.lane AND id > l.floor AND id <= $2 ORDER BY id"

func (s *outboxScanner) markArgs(m mark, more ...any) []any {
	endpoints, lanes := m.columns()
	return append([]any{s.db.service, m.id, endpoints, lanes, m.floors}, more...)
}

// prune updates where each tracked lane (ordered message group) starts, and drops the empty ones. It may also
// drop a lane whose messages are all above the position, but the next scan finds that lane again.
func (s *outboxScanner) prune(ctx context.Context) error {
	m := s.mark(everyLane)
	if len(m.lanes) == 0 {
		return nil
	}
	var l laneID
	var first int64
	firsts := make(map[laneID]int64, len(m.lanes))
	if err := s.transact(ctx, func(b *pgx.Batch) {
		queueEach(b, "SELECT endpoint, lane, coalesce((SELECT id "+inMarkedLane+" LIMIT 1), 0) FROM "+markedLanes, s.markArgs(m),
			[]any{scanText(&l.endpoint), &l.lane, &first}, func() { firsts[l] = first })
	}); err != nil {
		return err
	}
	s.raise(m, firsts)
	return nil
}

// count adds a query to a batch that counts each endpoint's outbox messages, up to maxOutboxCount in total.
func (s *outboxScanner) count(b *pgx.Batch, into map[string]int) {
	messages := "SELECT endpoint FROM longshore.outbox WHERE service = $1 ORDER BY endpoint LIMIT $2"
	args := []any{s.db.service, maxOutboxCount}
	if m := s.mark(everyLane); m.id > 0 {
		messages = "SELECT endpoint FROM " + markedLanes + ", LATERAL (SELECT " + inMarkedLane + " LIMIT $6) m " +
			"UNION ALL (SELECT endpoint " + arrivalsAfter + " LIMIT $6) LIMIT $6"
		args = s.markArgs(m, maxOutboxCount)
	}
	b.Queue(preferIndexes)
	b.Queue("SELECT endpoint, count(*) FROM ("+messages+") o GROUP BY 1", args...).Query(func(rows pgx.Rows) error { return scanCounts(rows, into) })
}

// audit reads the whole outbox, and resets the position if it has skipped a message. That happens only
// after a change from outside longshore, such as an insert with an explicit ID.
func (s *outboxScanner) audit(ctx context.Context) error {
	m := s.mark(everyLane)
	if m.id == 0 {
		return nil
	}
	var behind int64
	var o observation
	// A timeout must not reset the position, so this bypasses s.transact.
	err := s.db.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue(stablePlans)
		b.Queue("SELECT count(*) FROM longshore.outbox LEFT JOIN "+markedLanes+" USING (endpoint, lane) WHERE service = $1 AND id <= coalesce(floor, $2)",
			s.markArgs(m)...).QueryRow(scanInto(&behind))
		observe(b, &o, len(m.passed) > 0)
	})
	if err == nil && behind > 0 && m.holds(o) {
		s.overlooked.Add(behind)
		s.reset()
	}
	return err
}
