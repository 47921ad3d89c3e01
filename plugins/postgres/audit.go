// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// A group's cursor relies on message IDs that only grow. That fails if the ID sequence has a cache or
// has been reset, and the cursor then skips messages. An audit finds these hidden messages.

const (
	// The pause between audits is auditInterval, or auditRest times the last audit's duration if that is
	// longer. An audit can be slow, because it reads the dead rows that an old snapshot keeps alive.
	auditInterval = 5 * time.Second
	auditRest     = 100
	// resetListed is how long Health keeps listing the warning about a reset ID sequence.
	resetListed = 10 * time.Minute
)

const (
	cacheWarning = "the sequence of longshore_queue.messages has a CACHE above 1, so messages arrive late and out of order"
	cacheFix     = `run "ALTER TABLE longshore_queue.messages ALTER id SET CACHE 1" as its owner`
	resetWarning = "the sequence of longshore_queue.messages has been reset, so messages arrive late and out of order"
	resetFix     = "never use RESTART IDENTITY or setval on it; running replicas find those messages by themselves"
)

const cachesIDsSQL = `EXISTS (SELECT FROM pg_sequence
	WHERE seqrelid = pg_get_serial_sequence('longshore_queue.messages', 'id')::regclass AND seqcache > 1)`

// hasHiddenSQL tests whether the cursor of the group g has skipped a message, so that no claim will lease it.
// It ignores messages from transactions that were still open at the time, because claims do find those.
const hasHiddenSQL = `EXISTS (
	SELECT FROM (SELECT * FROM longshore_queue.cursors WHERE group_id = g.id ORDER BY version DESC LIMIT 1) c
	JOIN longshore_queue.messages m ON m.topic = g.topic AND m.slot = g.slot AND m.id <= c.last_id
	WHERE c.server_start = pg_postmaster_start_time() AND (m.xid >= c.horizon OR pg_visible_in_snapshot(m.xid, c.snapshot))
		AND (SELECT true FROM longshore_queue.deliveries WHERE message_id = m.id AND group_id = g.id) IS NULL)`

// audit reports whether the ID sequence has a cache, and whether a group matching condition has hidden messages.
func (db *database) audit(ctx context.Context, condition string, arg any) (cachesIDs, hasHidden bool, err error) {
	err = db.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SET LOCAL enable_seqscan = off")
		b.Queue("SET LOCAL jit = off")
		queueRow(b, "SELECT "+cachesIDsSQL+", EXISTS (SELECT FROM longshore_queue.groups g WHERE "+condition+" AND "+hasHiddenSQL+")",
			[]any{arg}, &cachesIDs, &hasHidden)
	})
	return cachesIDs, hasHidden, err
}

// rewind makes the group's next claim scan from the beginning, as after a server restart. It also recounts
// the deliveries, in case that table was truncated too.
func (db *database) rewind(ctx context.Context, group int32) error {
	return db.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SET LOCAL search_path = longshore_queue, pg_temp")
		b.Queue("SELECT lock_group($1)", group)
		b.Queue(`UPDATE cursors SET version = version + 1, server_start = NULL,
			admitted = (SELECT count(*) FROM deliveries WHERE group_id = $1 AND message_id > 0) WHERE group_id = $1`, group)
	})
}

// auditCursor audits r's group until ctx ends. It rewinds the cursor to hidden messages, and reports the cause.
func (s *session) auditCursor(ctx context.Context, r *reader) {
	var resetAt time.Time
	for rest := auditInterval; sleep(ctx, rest, nil); {
		began := time.Now()
		cachesIDs, hasHidden, err := s.db.audit(ctx, "g.id = $1", r.group)
		rest = max(auditInterval, auditRest*time.Since(began))
		if hasHidden {
			err = s.db.rewind(ctx, r.group)
			signal(r.wake)
		}
		switch {
		case err != nil:
			s.log.Debug("audit the group's cursor", "topic", r.sub.Name, "error", err) // log at debug level, because failing claims already report an outage
		case cachesIDs:
			r.sub.SetWarning(s.db.inSchema(cacheWarning + ": " + cacheFix))
		case hasHidden:
			resetAt = time.Now()
			s.log.Warn(s.db.inSchema(resetWarning), "topic", r.sub.Name, "fix", resetFix)
			r.sub.SetWarning(s.db.inSchema(resetWarning) + ": " + resetFix)
		case time.Since(resetAt) > resetListed:
			r.sub.SetWarning("")
		}
	}
}
