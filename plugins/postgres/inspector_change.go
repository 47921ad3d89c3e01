// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/pluginapi"
)

// deleteQuery deletes messages that are not leased. It makes the first remaining message of each key due,
// unless that message already has a due time. It cannot use release_keys, which would let the successor of a
// deleted middle message overtake the first one.
const deleteQuery = withIDs + andQueued + `, deleted AS (
	DELETE FROM messages WHERE ctid = ANY (ARRAY(SELECT location FROM queued WHERE state <> 'leased')) RETURNING id
), undelivered AS (
	DELETE FROM deliveries WHERE message_id = ANY (ARRAY(SELECT id FROM deleted)) RETURNING key
), released AS (
	UPDATE deliveries SET due = now() WHERE due IS NULL AND message_id = ANY (ARRAY(
		SELECT (
			SELECT message_id FROM deliveries
			WHERE group_id = g.id AND key = k.key AND message_id > 0 AND message_id NOT IN (SELECT id FROM deleted) ORDER BY place LIMIT 1
		) FROM g, (SELECT DISTINCT key FROM undelivered) k))
), saved AS (
	UPDATE cursors SET version = version + 1, due_from = least(due_from, now()), admitted = admitted - (SELECT count(*) FROM undelivered)
	WHERE group_id = (SELECT id FROM g)
)
SELECT array_agg(id::text) FROM deleted`

// runQuery ends the delays of messages, and leaves key order to the next claim. It updates a message's row only
// if the message has no delivery, because a delivery stores the row's location, which an update changes.
const runQuery = withIDs + andQueued + `, chosen AS (
	SELECT id, location, admitted FROM queued WHERE state IN ('delayed', 'retrying')
), unread AS (
	UPDATE messages SET not_before = NULL WHERE ctid = ANY (ARRAY(SELECT location FROM chosen WHERE NOT admitted))
), made_due AS (
	UPDATE deliveries SET due = least(due, now()) WHERE message_id = ANY (ARRAY(SELECT id FROM chosen))
), saved AS (
	UPDATE cursors SET version = version + 1, due_from = least(due_from, now()) WHERE group_id = (SELECT id FROM g)
)
SELECT array_agg(id::text) FROM chosen`

func (i *inspector) DeleteQueued(ctx context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return i.change(ctx, deleteQuery, q, ids)
}

func (i *inspector) RunQueued(ctx context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return i.change(ctx, runQuery, q, ids)
}

// change runs a query while it holds the topic's and the group's locks, which block group creation and claims.
func (i *inspector) change(ctx context.Context, query string, q pluginapi.Queue, ids []string) (changed []string, err error) {
	if err := i.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT lock_topic($1), "+pgclient.FlushCommitSQL, q.Name)
		b.Queue("SELECT lock_group(id) FROM groups WHERE topic = $1 AND name = $2", q.Name, q.Group)
		queueRow(b, query, []any{q.Name, q.Group, parseIDs(ids)}, &changed)
	}); err != nil {
		return nil, err
	}
	return changed, nil
}
