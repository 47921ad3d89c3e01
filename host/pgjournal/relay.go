// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// laneCursors holds, for each endpoint, the lane (ordered message group) after which the next outbox read starts.
type laneCursors struct{ sync.Map }

// firstMessages is the end of a query that selects the first messages of each lane (ordered message group) in
// the relation l. The parameters are the service, the endpoint, and the per-lane limits in messages and bytes.
const firstMessages = `, LATERAL (
	SELECT id, due, message, sum(octet_length(message)) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) - octet_length(message) AS before
	FROM (SELECT id, due, message ` + aboveFloor + ` LIMIT $3) first
) m WHERE before < $4 ORDER BY l.lane, m.id`

const outgoingColumns = "l.lane, m.id, m.due, m.message, (SELECT " + pgclient.ServerStartSQL + ")"

const aboveFloor = "FROM longshore.outbox WHERE service = $1 AND endpoint = $2 AND lane = l.lane AND id > l.floor ORDER BY id"

// readNextLanes reads up to $7 lanes (ordered groups of outbox messages) after lane $5, except those in $6. It
// needs no position. It skips from lane to lane in the index, so a long lane does not slow down the others.
// Unlike <> ALL, NOT IN uses a hash table, which matters when thousands of lanes are failing.
const readNextLanes = `
WITH RECURSIVE lanes (lane) AS (
	SELECT $5::bigint
	UNION ALL
	SELECT (SELECT lane FROM longshore.outbox WHERE service = $1 AND endpoint = $2 AND lane > l.lane ORDER BY lane LIMIT 1)
	FROM lanes l WHERE l.lane IS NOT NULL
)
SELECT ` + outgoingColumns + `
FROM (SELECT lane, 0 AS floor FROM lanes WHERE lane > $5 AND lane NOT IN (SELECT unnest((SELECT $6::bigint[]))) LIMIT $7) l` + firstMessages

// readGivenLanes reads the first $7 non-empty outbox lanes in the array $5. It reads each after its ID in $6.
const readGivenLanes = "SELECT " + outgoingColumns + ` FROM (
	SELECT lane, floor FROM unnest($5::bigint[], $6::bigint[]) WITH ORDINALITY l (lane, floor, place)
	WHERE (SELECT id ` + aboveFloor + ` LIMIT 1) IS NOT NULL ORDER BY place LIMIT $7
) l` + firstMessages

// awaitOutboxOnStandby keeps the relay from publishing the messages of a transaction that a failover
// could still undo. Its parameters are the service and the endpoint.
var awaitOutboxOnStandby = awaitStandbyIf("(SELECT lane FROM longshore.outbox WHERE service = $1 AND endpoint = $2 ORDER BY lane LIMIT 1) IS NOT NULL")

// ReadOutbox implements shared.Outbox.
func (s sharedStore) ReadOutbox(ctx context.Context, endpoint string, busy []int64, n int) (lanes [][]stored.Outgoing, more bool, err error) {
	cursor, resumed := s.j.cursors.LoadAndDelete(endpoint)
	if !resumed {
		cursor = int64(-1)
	}
	lanes, err = s.nextLanes(ctx, endpoint, cursor.(int64), busy, n)
	if err != nil {
		return nil, false, err
	}
	if len(lanes) == n {
		s.j.cursors.Store(endpoint, lanes[n-1][0].Lane)
	}
	return lanes, resumed || len(lanes) == n, nil
}

// nextLanes reads up to n lanes (ordered groups of outbox messages) after cursor, skipping those in busy.
func (s sharedStore) nextLanes(ctx context.Context, endpoint string, cursor int64, busy []int64, n int) (lanes [][]stored.Outgoing, err error) {
	outbox := s.j.replica.outbox
	if outbox.isComplete() { // if the last scan did not reach the end, leave scanning to the background goroutine
		if err := outbox.scan(ctx); err != nil {
			return nil, err
		}
	}
	if outbox.isComplete() {
		skipped := slices.Sorted(slices.Values(busy))
		return s.readMarked(ctx, outbox.mark(func(l laneID) bool {
			_, isBusy := slices.BinarySearch(skipped, l.lane)
			return l.endpoint == endpoint && l.lane > cursor && !isBusy
		}), n)
	}
	d := s.j.db
	if err := outbox.transact(ctx, func(b *pgx.Batch) {
		d.readLanes(b, endpoint, &lanes, readNextLanes, cursor, append([]int64{}, busy...), n)
		b.Queue(awaitOutboxOnStandby, d.service, []byte(endpoint))
	}); err != nil {
		return nil, err
	}
	return lanes, nil
}

// ReadOutboxLanes implements shared.Outbox.
func (s sharedStore) ReadOutboxLanes(ctx context.Context, endpoint string, lanes []int64) ([][]stored.Outgoing, error) {
	ids := make([]laneID, len(lanes))
	for i, lane := range lanes {
		ids[i] = laneID{endpoint, lane}
	}
	return s.readMarked(ctx, s.j.replica.outbox.markLanes(ids), len(lanes))
}

// readMarked reads outbox messages from the first n non-empty lanes in m.lanes, which must share one endpoint.
func (s sharedStore) readMarked(ctx context.Context, m mark, n int) ([][]stored.Outgoing, error) {
	if len(m.lanes) == 0 {
		return nil, nil
	}
	outbox := s.j.replica.outbox
	_, numbers := m.columns()
	for {
		var lanes [][]stored.Outgoing
		var o observation
		if err := outbox.transact(ctx, func(b *pgx.Batch) {
			s.j.db.readLanes(b, m.lanes[0].endpoint, &lanes, readGivenLanes, numbers, m.floors, n)
			observe(b, &o, len(m.passed) > 0)
			b.Queue(awaitStandby) // do not publish messages whose transaction a failover could still undo
		}); err != nil {
			return nil, err
		}
		if m.holds(o) {
			outbox.raise(m, firstIDs(m.lanes, lanes, n))
			return lanes, nil
		}
		m.retreat()
	}
}

// firstIDs returns the lowest message ID of each requested lane, or 0 for an empty lane. It omits the lanes that
// the read did not reach because it stopped after n lanes.
func firstIDs(asked []laneID, found [][]stored.Outgoing, n int) map[laneID]int64 {
	firsts := make(map[laneID]int64)
	for _, l := range asked {
		if len(found) < n || l.lane < found[n-1][0].Lane {
			firsts[l] = 0
		}
	}
	for _, messages := range found {
		firsts[laneID{messages[0].Copy.To.Endpoint, messages[0].Lane}] = messages[0].ID
	}
	return firsts
}

// readLanes adds a query to a batch that reads outbox messages, grouped by lane (ordered message group). The query
// must end in firstMessages, which takes the parameters $1 to $4. selection supplies the parameters from $5 on.
func (d *database) readLanes(b *pgx.Batch, endpoint string, into *[][]stored.Outgoing, query string, selection ...any) {
	var (
		lane, id int64
		server   int64
		due      *int64
		message  []byte
	)
	args := append([]any{d.service, []byte(endpoint), shared.MaxLaneMessages, shared.MaxLaneBytes}, selection...)
	queueEach(b, query, args, []any{&lane, &id, &due, &message, &server}, func() {
		lanes := *into
		if len(lanes) == 0 || lanes[len(lanes)-1][0].Lane != lane {
			lanes = append(lanes, nil)
		}
		o := d.decodeOutgoing(message, due)
		o.ID, o.Lane, o.Server, o.Copy.To.Endpoint = id, lane, server, endpoint
		lanes[len(lanes)-1] = append(lanes[len(lanes)-1], o)
		*into = lanes
	})
}

// decodeOutgoing decodes an outbox row. For a damaged message, it uses the raw bytes as the payload and sets
// a due time that never comes, so that the message stays parked.
func (d *database) decodeOutgoing(message []byte, due *int64) stored.Outgoing {
	c, err := stored.DecodeCopy(message)
	if err != nil {
		return stored.Outgoing{Copy: host.Copy{Message: core.Message{Payload: message}}, Due: time.Unix(0, math.MaxInt64), Reason: err.Error()}
	}
	o := stored.Outgoing{Copy: c}
	o.Token, o.Copy.Endpoint = c.Endpoint, "" // outboxRow stored the dedup token in the Endpoint field
	o.Copy.Message.Name = c.To.Name
	if due != nil {
		o.Due = d.fromDBNanos(*due)
	}
	return o
}

// localCommit makes a transaction wait for the primary's disk, but not for a standby.
const localCommit = "SELECT set_config('synchronous_commit', 'local', true)"

// SettleOutbox implements shared.Outbox. It locks this replica's rows in the relays table, so that no other
// replica takes over before the commit.
//
// If a deletion is lost, the later messages must be published again too, or the older one would arrive last.
// SettleOutbox therefore does not delete messages read before a restart or failover. It also waits for the disk,
// because a server keeps its start time when it recovers from the crash of one of its processes.
func (s sharedStore) SettleOutbox(ctx context.Context, done []stored.Outgoing) error {
	var (
		endpoints  [][]byte
		lanes, ids []int64
		servers    []int64
		copies     []host.JournalEntry
	)
	for i := range done {
		o := &done[i]
		endpoints, lanes, ids = append(endpoints, []byte(o.Copy.To.Endpoint)), append(lanes, o.Lane), append(ids, o.ID)
		servers = append(servers, o.Server)
		if !o.Due.IsZero() {
			copies = append(copies, o.Entry())
		}
	}
	d, owner := s.j.db, s.View().Lease.Owner
	settle := func(b *pgx.Batch) {
		b.Queue(preferIndexes)
		b.Queue(localCommit)
		d.insertCopies(b, copyRows(copies))
		b.Queue(`DELETE FROM longshore.outbox WHERE ctid = ANY(ARRAY( -- one index probe each, whatever the statistics say
			SELECT (SELECT ctid FROM longshore.outbox WHERE service = $1 AND endpoint = d.endpoint AND lane = d.lane AND id = d.id)
			FROM unnest($2::bytea[], $3::bigint[], $4::bigint[], $6::bigint[]) d (endpoint, lane, id, server)
			WHERE d.server = (SELECT `+pgclient.ServerStartSQL+`) AND d.endpoint = ANY(ARRAY(SELECT endpoint FROM longshore.relays WHERE service = $1 AND owner = $5 AND endpoint = ANY($2) FOR SHARE))))`,
			d.service, endpoints, lanes, ids, owner, servers)
	}
	if len(copies) > 0 {
		return s.j.writeUnfenced(ctx, settle)
	}
	return d.wrapError(d.transact(ctx, owner, settle))
}
