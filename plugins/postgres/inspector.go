// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/hex"
	"math"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// maxScanned is how many rows a page with a filter examines. It keeps the query to a few milliseconds.
const maxScanned = 4000

// inspector implements pluginapi.QueueChanger. It never migrates the schema.
type inspector struct {
	db     *database
	schema *schema
	store  string
}

// storeIdentityQuery identifies the database. The result is the same through any host name or pooler, and on
// a promoted standby. It starts with the schema name, which the command line parses.
const storeIdentityQuery = `SELECT format('longshore_queue@%s/%s', system_identifier, oid)
FROM pg_control_system(), pg_database WHERE datname = current_database()`

func newInspector(ctx context.Context, db *database, schema *schema) *inspector {
	i := &inspector{db: db, schema: schema}
	_ = db.call(ctx, storeIdentityQuery, nil, &i.store) // if the role may not read it, the identity is unknown
	return i
}

func (i *inspector) QueueStore() string { return i.store }

// transact runs statements in a transaction. It does nothing if the schema does not exist yet, and
// fails if the schema needs a migration.
func (i *inspector) transact(ctx context.Context, queue func(*pgx.Batch)) error {
	if err := i.schema.refresh(ctx); err != nil || !i.schema.exists() {
		return err
	}
	if i.schema.isOutdated() {
		return i.schema.outdated()
	}
	return i.db.transactOnIndexes(ctx, queue)
}

func (i *inspector) Queues(ctx context.Context) (queues []pluginapi.Queue, err error) {
	err = i.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT topic, name FROM groups UNION ALL SELECT topic, '' FROM unread_slots WHERE slot = 0").Query(func(rows pgx.Rows) error {
			queues, err = pgx.CollectRows(rows, pgx.RowToStructByPos[pluginapi.Queue])
			return err
		})
	})
	return queues, err
}

// withGroup is a CTE that defines g as the group $2 of the topic $1. An empty name selects the messages that
// wait for the topic's first group.
const withGroup = `WITH g AS MATERIALIZED (
	SELECT id, topic, slot FROM groups WHERE topic = $1 AND name = $2
	UNION ALL
	SELECT NULL, $1, 0 WHERE $2 = '' AND NOT EXISTS (SELECT FROM groups WHERE topic = $1 AND slot = 0)
)`

// withIDs and withNewest add a CTE named listed, with some of the group's messages and their list positions.
// withIDs selects the IDs in $3. withNewest selects the $5 newest messages with an ID below $3, in one scan.
// Each OFFSET 0 forces the planner to look rows up by ID.
const (
	withIDs = withGroup + `, listed AS (
	SELECT m.*, g.id AS group_id, u.position FROM g, unnest($3::bigint[]) WITH ORDINALITY u (id, position),
		LATERAL (SELECT ctid AS location, * FROM messages WHERE topic = g.topic AND slot = g.slot AND id = u.id OFFSET 0) m
)`

	withNewest = withGroup + `, listed AS (
	SELECT m.*, g.id AS group_id, -m.id AS position FROM g,
		LATERAL (SELECT * FROM messages WHERE topic = g.topic AND slot = g.slot AND id < $3 ORDER BY id DESC LIMIT $5) m
)`
)

// andQueued adds a CTE named queued, which gives each listed message its state. No other query computes states.
const andQueued = `, queued AS (
	SELECT m.*, coalesce(d.attempt, 0) AS attempt, d.message_id IS NOT NULL AS admitted, wait.due, CASE
		WHEN wait.due > now() AND d.lease IS NOT NULL THEN 'leased'
		WHEN wait.due > now() AND d.attempt > 0 THEN 'retrying'
		WHEN wait.due > now() THEN 'delayed'
		WHEN d.message_id IS NOT NULL AND d.due IS NULL THEN 'held'
		WHEN d.attempt > 0 THEN 'retrying'
		WHEN d.message_id IS NULL
			AND (SELECT message_id > 0 FROM deliveries WHERE group_id = m.group_id AND key = m.key ORDER BY place DESC LIMIT 1) THEN 'held'
		ELSE 'ready'
	END AS state
	FROM listed m
	LEFT JOIN LATERAL (SELECT message_id, attempt, due, lease FROM deliveries WHERE message_id = m.id OFFSET 0) d ON true
	CROSS JOIN LATERAL (SELECT CASE WHEN d.message_id IS NULL THEN m.not_before ELSE d.due END AS due) wait
)`

// stateNames maps each pluginapi.QueuedState to the state name that andQueued uses.
var stateNames = []string{
	pluginapi.QueuedReady: "ready", pluginapi.QueuedDelayed: "delayed", pluginapi.QueuedRetrying: "retrying",
	pluginapi.QueuedHeld: "held", pluginapi.QueuedLeased: "leased",
}

// Both scans examine the $4 rows before the ID $3. They return the IDs that may match, the number of
// rows, and the last row's ID. scanDeliveries skips the backlog that no replica has reached yet.
const (
	scanMessages = withGroup + `
	SELECT array_agg(m.id) FILTER (WHERE ($5 = '' OR key = hashtextextended($5, 0))
		AND (NOT $6::bool OR not_before > now() OR (SELECT due > now() FROM deliveries WHERE message_id = m.id))), count(*), coalesce(min(m.id), 0)
	FROM g, LATERAL (SELECT id, key, not_before FROM messages WHERE topic = g.topic AND slot = g.slot AND id < $3 ORDER BY id DESC LIMIT $4) m`

	scanDeliveries = withGroup + `
	SELECT array_agg(message_id) FILTER (WHERE group_id = g.id AND attempt > 0), count(*), coalesce(min(message_id), 0)
	FROM g, (SELECT * FROM deliveries WHERE message_id > 0 AND message_id < $3 ORDER BY message_id DESC LIMIT $4) d`
)

// selectPage returns up to $5 listed messages that are in the state $4. It stops once their total size reaches $6.
const selectPage = andQueued + `
SELECT id, state, attempt, published_at, due, headers, payload, total >= $6 FROM (
	SELECT *, sum(size) OVER (ORDER BY position ROWS UNBOUNDED PRECEDING) AS total
	FROM queued, LATERAL (SELECT octet_length(payload) + pg_column_size(headers) AS size) sized
	WHERE $4 IN ('', state) ORDER BY position LIMIT $5
) page WHERE total - size < $6`

// ListQueued returns one page of a queue's messages. It takes no lock.
func (i *inspector) ListQueued(ctx context.Context, q pluginapi.QueueQuery) (page pluginapi.QueuePage, err error) {
	if q.State < 0 || int(q.State) >= len(stateNames) {
		return page, nil
	}
	before := int64(math.MaxInt64)
	if q.Before != "" {
		before, err = strconv.ParseInt(q.Before, 10, 64)
		if err != nil {
			return page, invalid("before", "is not the ID of a message", "continue with the value from the previous page")
		}
	}
	if q.State != 0 || q.Key != "" || len(q.IDs) > 0 {
		return i.listMatching(ctx, q, before)
	}
	messages, isFull, err := i.readPage(ctx, q, withNewest, before)
	page.Messages = messages
	if isFull {
		page.Next = messages[len(messages)-1].ID
	}
	return page, err
}

// listMatching finds the IDs of a page with a filter, and then reads their messages.
func (i *inspector) listMatching(ctx context.Context, q pluginapi.QueueQuery, before int64) (pluginapi.QueuePage, error) {
	ids, page, err := i.scan(ctx, q, before)
	if err != nil || len(ids) == 0 {
		return page, err
	}
	slices.Sort(ids)
	slices.Reverse(ids)
	if q.State == pluginapi.QueuedDelayed && len(ids) > q.Limit { // the scan has already filtered by delay, so most IDs will match
		ids = ids[:q.Limit]
		page.Next, page.Skipped = strconv.FormatInt(ids[q.Limit-1], 10), 0
	}
	messages, isFull, err := i.readPage(ctx, q, withIDs, slices.Compact(ids))
	page.Messages = messages
	if n := len(messages); isFull && n < len(ids) {
		page.Next, page.Skipped = messages[n-1].ID, 0
	}
	return page, err
}

// scan returns the IDs that may belong to a page, and the page without its messages.
func (i *inspector) scan(ctx context.Context, q pluginapi.QueueQuery, before int64) (ids []int64, page pluginapi.QueuePage, err error) {
	if len(q.IDs) > 0 {
		return slices.DeleteFunc(parseIDs(q.IDs), func(id int64) bool { return id >= before }), page, nil
	}
	query, args := scanDeliveries, []any{q.Queue.Name, q.Queue.Group, before, maxScanned}
	if q.State != pluginapi.QueuedRetrying && q.State != pluginapi.QueuedLeased {
		query, args = scanMessages, append(args, hex.EncodeToString([]byte(q.Key)), q.State == pluginapi.QueuedDelayed)
	}
	var scanned int
	var last int64
	err = i.transact(ctx, func(b *pgx.Batch) { queueRow(b, query, args, &ids, &scanned, &last) })
	page.Skipped = scanned - len(ids)
	if scanned == maxScanned {
		page.Next = strconv.FormatInt(last, 10)
	}
	return ids, page, err
}

// readPage reads one page. The parameter `with` is withIDs or withNewest, and `selection` is that query's $3.
// isFull reports whether the page reached the query's count or size limit.
func (i *inspector) readPage(ctx context.Context, q pluginapi.QueueQuery, with string, selection any) (messages []pluginapi.QueuedMessage, isFull bool, err error) {
	err = i.transact(ctx, func(b *pgx.Batch) {
		// Without the cursor, the simple protocol would send payloads in hexadecimal, which is much slower.
		b.Queue("DECLARE page BINARY NO SCROLL CURSOR FOR "+with+selectPage, q.Queue.Name, q.Queue.Group, selection, stateNames[q.State], q.Limit, q.MaxBytes)
		b.Queue("FETCH ALL page").Query(func(rows pgx.Rows) (err error) {
			messages, isFull, err = collectQueued(rows, q.Queue.Name)
			return err
		})
	})
	if err != nil || len(messages) == 0 {
		return nil, false, err
	}
	return messages, isFull || len(messages) == q.Limit, nil
}

// collectQueued reads the rows of selectPage.
func collectQueued(rows pgx.Rows, topic string) (messages []pluginapi.QueuedMessage, isFull bool, err error) {
	var (
		id               int64
		state            string
		attempts         uint32
		publishedAt, due pgtype.Timestamptz
		headers          pgtype.FlatArray[[]byte]
		payload          []byte
	)
	_, err = pgx.ForEachRow(rows, []any{&id, &state, &attempts, &publishedAt, &due, &headers, &payload, &isFull}, func() error {
		messages = append(messages, pluginapi.QueuedMessage{
			ID: strconv.FormatInt(id, 10), Identity: identity(id, publishedAt.Time),
			Message:  core.Message{Name: topic, Headers: pairHeaders(headers), Payload: payload},
			State:    pluginapi.QueuedState(slices.Index(stateNames, state)), //nolint:gosec // one of five
			Attempts: attempts, PublishedAt: publishedAt.Time, Due: due.Time, LastError: lastError(headers),
		})
		return nil
	})
	return messages, isFull, err
}

// parseIDs parses message IDs, and skips invalid ones.
func parseIDs(texts []string) (ids []int64) {
	for _, text := range texts {
		if id, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(id, 10) == text {
			ids = append(ids, id)
		}
	}
	return ids
}
