// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// blocker is the lock at the root of a chain of waiting transactions. Its holder is not waiting.
type blocker struct {
	shared.LockWait
	transaction string // the holder's virtual transaction ID
}

// findBlocker returns the lock that blocks the most of the replica's transactions, or nil. The argument earlier is
// the result of the previous call, or nil. findBlocker also reports whether that lock's holder has ended.
func (d *database) findBlocker(ctx context.Context, view *shared.View, earlier *blocker) (found *blocker, released bool, err error) {
	var (
		row blockerRow
		age time.Duration
	)
	err = d.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue("SELECT set_config('statement_timeout', '1s', true), set_config('jit', 'off', true)")
		queueEach(b, selectBlocker, []any{uint32(lockReplica), uint32(view.Lease.Owner), reportLockAfter}, []any{
			&row.waiting, &age, &row.kind, &row.tables, &row.key,
			&row.pid, &row.transaction, &row.preparedID, &row.replica, &row.user, &row.application, &row.state,
		}, func() {
			found = &blocker{transaction: row.transaction, LockWait: shared.LockWait{
				Waiting: row.waiting, Since: time.Now().Add(-age), Lock: row.lock(), Holder: row.holder(view.Replicas),
			}}
		})
		if earlier != nil {
			b.Queue("SELECT NOT EXISTS (SELECT FROM pg_locks WHERE virtualtransaction = $1)", earlier.transaction).QueryRow(scanInto(&released))
		}
	})
	return found, released, err
}

// selectBlocker returns a blockerRow for the replica whose advisory lock has the keys $1 and $2. It
// prefers a lock that has been waited for longer than $3. It locks none of the journal's tables, and
// needs no privileges. A prepared transaction has the process ID 0.
const selectBlocker = `
WITH RECURSIVE locks AS MATERIALIZED (
	SELECT coalesce(pid, 0) AS pid, virtualtransaction, granted, waitstart, mode, locktype, relation, transactionid, classid, objid, objsubid,
		concat_ws('/', locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid, objsubid) AS target,
		CASE WHEN locktype = 'advisory' AND objsubid = 2 AND classid = $1 AND granted
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) THEN objid END AS replica
	FROM pg_locks
), waits AS MATERIALIZED (
	SELECT * FROM locks WHERE NOT granted
), chain AS (
	-- A statement that waits for one of the journal's tables may not have taken the replica's lock yet.
	SELECT pid AS origin, coalesce(waitstart, now()) AS since, 0 AS waiter, pid AS holder FROM waits
	WHERE pid IN (SELECT pid FROM locks WHERE replica = $2)
		OR locktype = 'relation' AND relation IN (SELECT oid FROM pg_class WHERE relnamespace = 'longshore'::regnamespace)
		AND pid IN (SELECT pid FROM pg_stat_activity WHERE usename = session_user AND datname = current_database())
	UNION
	-- Following one blocker of each session is enough, and keeps a long queue cheap.
	SELECT origin, since, holder, (
		SELECT pid FROM unnest(pg_blocking_pids(holder)) pid LEFT JOIN waits USING (pid) ORDER BY waitstart NULLS FIRST, pid LIMIT 1)
	FROM chain WHERE holder IN (SELECT pid FROM waits)
), root AS (
	SELECT holder, min(waiter) AS waiter, count(DISTINCT origin) AS waiting, clock_timestamp() - min(since) AS age
	FROM chain WHERE holder IS NOT NULL AND holder NOT IN (SELECT pid FROM waits)
	GROUP BY holder ORDER BY now() - min(since) >= $3 DESC, waiting DESC, age DESC LIMIT 1
)
SELECT waiting, age, w.locktype,
	-- A wait for a transaction names no table. The first in line for a row has a tuple lock, which does.
	-- Otherwise, as with a duplicate key, the row is in a table that both transactions have written to.
	coalesce(w.relation::regclass::text,
		(SELECT min(relation::regclass::text) FROM locks WHERE pid = waiter AND locktype = 'tuple'),
		(SELECT string_agg(oid::regclass::text, ' or ' ORDER BY oid::regclass::text) FROM pg_class WHERE relkind = 'r' AND oid IN (
			SELECT relation FROM locks WHERE pid = waiter AND mode LIKE 'Row%'
			INTERSECT SELECT relation FROM locks WHERE virtualtransaction = h.virtualtransaction AND mode LIKE 'Row%')), ''),
	CASE w.objsubid WHEN 1 THEN (w.classid::bigint << 32 | w.objid::bigint)::text ELSE concat('(', w.classid::int, ', ', w.objid::int, ')') END,
	holder, h.virtualtransaction,
	coalesce((SELECT min(gid) FROM pg_prepared_xacts JOIN locks ON transactionid = transaction WHERE virtualtransaction = h.virtualtransaction), ''),
	coalesce((SELECT min(replica::bigint) FROM locks WHERE pid = holder), 0),
	coalesce(a.usename, ''), coalesce(a.application_name, ''), coalesce(a.state, '')
FROM root JOIN waits w ON w.pid = waiter
JOIN locks h ON h.pid = holder AND h.target = w.target AND h.granted
LEFT JOIN pg_stat_activity a ON a.pid = holder
LIMIT 1`

// blockerRow is a result of selectBlocker. It omits the holder's query, which may have personal data.
type blockerRow struct {
	waiting int
	kind    string // pg_locks.locktype
	tables  string
	key     string // the key, if the lock is an advisory lock

	pid                      int
	transaction, preparedID  string
	replica                  int64  // the replica whose transaction holds the lock, or 0
	user, application, state string // the holder's session; PostgreSQL hides the state if it has another role
}

func (r *blockerRow) lock() string {
	tables := errtext.OneLine(r.tables, errtext.Short)
	switch {
	case r.kind == "advisory":
		return "advisory lock " + r.key
	case r.kind == "relation":
		return "table " + tables
	case tables != "" && (r.kind == "tuple" || r.kind == "transactionid"):
		return "a row of table " + tables
	}
	return "a lock of type " + r.kind
}

func (r *blockerRow) holder(replicas []shared.Replica) string {
	if r.pid == 0 {
		return fmt.Sprintf("prepared transaction %q", r.preparedID) // at most 200 bytes
	}
	var details []string
	if i := slices.IndexFunc(replicas, func(other shared.Replica) bool { return other.ID == r.replica }); i >= 0 {
		details = append(details, "a handler of replica "+replicas[i].Name)
	}
	if r.user != "" {
		details = append(details, "user "+r.user)
	}
	details = append(details, r.application, r.state)
	details = slices.DeleteFunc(details, func(detail string) bool { return detail == "" })
	if len(details) == 0 {
		return fmt.Sprintf("session %d", r.pid)
	}
	return fmt.Sprintf("session %d (%s)", r.pid, errtext.OneLine(strings.Join(details, ", "), errtext.Short))
}
