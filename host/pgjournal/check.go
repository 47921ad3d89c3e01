// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// Check warns about a transaction that has been open this long, or is this many transaction IDs old.
// The second limit is needed because PostgreSQL hides the start time of other roles' transactions.
const (
	oldTransaction    = 5 * time.Minute
	oldTransactionAge = 100_000
)

// Check returns the live replicas of the service, oldest first, and warnings about conditions in
// the database that slow the journal down or let a failover lose messages, and about a missing
// privilege. Each warning ends with its fix.
func (j *Journal) Check(ctx context.Context) (replicas []host.Replica, warnings []string, err error) {
	var live []shared.Replica
	var pid int
	var replication replication
	var counters observation
	var cachesIDs bool
	if err := j.db.transact(ctx, 0, func(b *pgx.Batch) {
		j.db.readReplicas(b, &live)
		replication.read(b)
		observe(b, &counters, false)
		b.Queue("SELECT " + outboxCachesIDs).QueryRow(scanInto(&cachesIDs))
		queueEach(b, `SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND usesysid IS NOT NULL AND coalesce(backend_xmin, backend_xid) IS NOT NULL
			AND (xact_start < now() - $1::interval OR greatest(age(backend_xmin), age(backend_xid)) > $2) AND pid <> pg_backend_pid()
			ORDER BY age(backend_xid) DESC NULLS LAST, xact_start LIMIT 1`, []any{oldTransaction, oldTransactionAge}, []any{&pid}, func() {
			warnings = append(warnings, fmt.Sprintf("an old transaction in PostgreSQL process %d keeps vacuum from removing finished retries, which slows the journal down: "+
				"end it, and set idle_in_transaction_session_timeout", pid))
		})
	}); err != nil {
		return nil, nil, j.db.wrapError(err)
	}
	if warning := replication.warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	switch {
	case cachesIDs:
		warnings = append(warnings, "the outbox's sequence has a CACHE above 1, so its messages can overtake each other, and a backup slows it down: "+
			`run "ALTER SEQUENCE longshore.outbox_id_seq CACHE 1" as its owner`)
	case counters.epoch == (outboxEpoch{}):
		warnings = append(warnings, "this role cannot read the outbox's sequences, so a backup slows the outbox down: "+
			`run "GRANT SELECT ON SEQUENCE longshore.outbox_id_seq, longshore.outbox_moves TO PUBLIC" as their owner`)
	}
	self := j.replica.view.Load().Lease.Owner
	for _, r := range live {
		replicas = append(replicas, host.Replica{Name: r.Name, Started: r.Started, Seen: r.Seen, Self: r.ID == self})
	}
	return replicas, warnings, nil
}
