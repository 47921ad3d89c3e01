// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Move is like journal.Admin.Move. It does not move the outbox. Named messages move last, in
// transactions of their own, so after an error the result counts what has moved so far.
func (a admin) Move(ctx context.Context, from, to core.Destination) (journal.Moved, error) {
	if err := stored.CheckRename(from, to); err != nil {
		return journal.Moved{}, err
	}
	m := &renamer{d: a.d, from: from, to: to}
	if err := a.d.writeLock.with(ctx, func() error {
		return a.d.pool.runTx(ctx, func(tx pgx.Tx) error {
			m.tx = tx
			return m.run(ctx)
		})
	}); err != nil {
		return journal.Moved{}, a.d.wrapError(err)
	}
	if from.Name != "" {
		return m.Moved, nil
	}
	named, err := a.renameNamed(ctx, from.Endpoint, to.Endpoint)
	m.Scheduled += named
	return m.Moved, err
}

func (a admin) renameNamed(ctx context.Context, from, to string) (moved int, err error) {
	r, err := a.changeNamed(ctx, stored.Selection{Filter: journal.Filter{Endpoint: from}}, func(c *condition) string {
		return "UPDATE longshore.scheduled SET endpoint = " + c.arg([]byte(to))
	})
	if err == nil && r.Publishing > 0 {
		err = a.d.wrapError(fmt.Errorf("move scheduled messages: open transactions have locked %d of them: repeat the move when those have ended", r.Publishing))
	}
	return r.Changed, err
}

// renamer holds the state of one Move call.
type renamer struct {
	journal.Moved
	d        *database
	tx       pgx.Tx
	from, to core.Destination
}

// sourceQueue is a queue that is to be moved from the old name.
type sourceQueue struct {
	id           int64
	local        bool
	subscription string
	entries      int
	scheduled    int // how many of the entries are scheduled messages
}

func (m *renamer) send(ctx context.Context, queue func(b *pgx.Batch)) error {
	var b pgx.Batch
	queue(&b)
	return m.tx.SendBatch(ctx, &b).Close()
}

func (m *renamer) run(ctx context.Context) error {
	var (
		live    []shared.Replica
		q       sourceQueue
		sources []sourceQueue
	)
	if err := m.send(ctx, func(b *pgx.Batch) {
		m.d.lockMessages(b)
		m.d.readReplicas(b, &live)
		queueEach(b, "SELECT id, local, subscription, entries, "+countUnnamed+
			" FROM longshore.queues q WHERE service = $1 AND endpoint = $2 AND $3::bytea IN ('', subscription)",
			[]any{m.d.service, []byte(m.from.Endpoint), []byte(m.from.Name)}, []any{&q.id, &q.local, scanText(&q.subscription), &q.entries, &q.scheduled},
			func() { sources = append(sources, q) })
	}); err != nil {
		return err
	}
	if r := servedBy(live, m.from); r != nil {
		return stored.NotRenamed("the replica %q still uses the old name: stop it first", r.Name)
	}
	replays, err := m.d.readReplays(ctx, "state = $2", "running") // replays cannot change while this transaction holds the lock
	if err != nil {
		return err
	}
	if err := stored.CheckReplays(replays, m.from); err != nil {
		return err
	}
	for _, q := range sources {
		if err := m.renameQueue(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

// renameQueue moves one queue's contents to the new name. It keeps the claims of dead replicas, which a
// later takeover finds in the new queue.
func (m *renamer) renameQueue(ctx context.Context, source sourceQueue) error {
	subscription := cmp.Or(m.to.Name, source.subscription)
	queues := m.d.newQueueSet()
	target := queues.id(source.local, m.to.Endpoint, subscription)
	var letters int
	if err := m.send(ctx, func(b *pgx.Batch) {
		queues.create(b)
		b.Queue("UPDATE longshore.entries SET queue = $2, subscription = CASE WHEN local THEN $3 ELSE subscription END WHERE queue = $1", source.id, target, []byte(subscription))
		b.Queue("UPDATE longshore.queues t SET (entries, parked) = (SELECT t.entries + entries, t.parked + parked FROM longshore.queues WHERE id = $1) WHERE id = $2", source.id, target)
		b.Queue("UPDATE longshore.queues SET entries = 0, parked = 0 WHERE id = $1", source.id)
		if !source.local {
			// Recount, because the stored counts can be wrong; see scheduledCopies.
			b.Queue("UPDATE longshore.queues q SET scheduled = "+countUnnamed+" WHERE id IN ($1, $2)", source.id, target)
		}
		b.Queue(`WITH groups AS MATERIALIZED (
				SELECT id, `+groupIDSQL+` AS target FROM (SELECT id, $2::bigint AS queue, pattern FROM longshore.letter_groups WHERE queue = $1) g),
			moved AS (UPDATE longshore.letters l SET queue = $2, group_id = g.target FROM groups g WHERE l.queue = $1 AND l.group_id = g.id RETURNING 1)
			SELECT count(*) FROM moved`, source.id, target).QueryRow(scanInto(&letters))
	}); err != nil {
		return err
	}
	m.Retries += source.entries - source.scheduled
	m.Scheduled += source.scheduled
	m.DeadLetters += letters
	return m.renameLines(ctx, source.id, target, subscription)
}

// renameLines moves a queue's order keys (the lines table), a page at a time. An order key's ID is a hash
// that includes the queue's names, so the entries and dead letters that refer to it must get the new ID.
func (m *renamer) renameLines(ctx context.Context, source, target int64, subscription string) error {
	// Each page starts after the previous page's last key, to skip the rows that were already deleted.
	const page = "SELECT id, key, sha256(key) FROM longshore.lines WHERE queue = $1 AND sha256(key) > $2 ORDER BY sha256(key) LIMIT $3"
	last := []byte{}
	for {
		var (
			id             int64
			key            string
			oldIDs, newIDs []int64
		)
		if err := m.send(ctx, func(b *pgx.Batch) {
			queueEach(b, page, []any{source, last, stored.PageEntries}, []any{&id, scanText(&key), &last}, func() {
				oldIDs, newIDs = append(oldIDs, id), append(newIDs, m.d.lineID(m.to.Endpoint, subscription, key))
			})
		}); err != nil || len(oldIDs) == 0 {
			return err
		}
		if err := m.mergeLines(ctx, oldIDs, newIDs, target); err != nil {
			return err
		}
	}
}

// mergeLines merges the entries of each order key oldIDs[i] into the key newIDs[i] of the queue target.
func (m *renamer) mergeLines(ctx context.Context, oldIDs, newIDs []int64, target int64) error {
	const pairs = " FROM unnest($1::bigint[], $2::bigint[]) u (before, after)"
	return m.send(ctx, func(b *pgx.Batch) {
		// Mark all entries of the merged order keys as held. change_lines then releases the oldest of each key.
		b.Queue("UPDATE longshore.entries SET held = true WHERE line = ANY($1) AND NOT held", newIDs)
		b.Queue("UPDATE longshore.entries SET held = true, line = after"+pairs+" WHERE line = before AND line = ANY($1)", oldIDs, newIDs)
		b.Queue("UPDATE longshore.holds SET queue = $3, line = after"+pairs+" WHERE line = before AND line = ANY($1)", oldIDs, newIDs, target)
		b.Queue(`SELECT longshore.change_lines(array_agg((id, queue, key, -entries, -letters)::longshore.lines) || array_agg((after, $3, key, entries, letters)::longshore.lines))`+
			pairs+", longshore.lines WHERE id = before AND id = ANY($1)", oldIDs, newIDs, target)
	})
}
