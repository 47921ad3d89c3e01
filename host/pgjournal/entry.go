// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"crypto/rand"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// neverDue is the due time given to a damaged copy, so that it is never claimed.
const neverDue int64 = math.MaxInt64

// isClaimable is the SQL condition for an entry that can be claimed. The partial indexes for claims use it too.
const isClaimable = "owner IS NULL AND NOT held AND NOT damaged"

// Subqueries for the earliest due time and the earliest lease expiry in the queue with
// the alias q.
const (
	earliestDue   = "(SELECT due FROM longshore.entries WHERE queue = q.id AND " + isClaimable + " ORDER BY due LIMIT 1)"
	earliestLease = "(SELECT lease FROM longshore.entries WHERE queue = q.id AND owner IS NOT NULL ORDER BY lease LIMIT 1)"
)

// queueNamesSQL returns two SQL columns: the endpoint and subscription of the queue of
// the row with the given alias.
func queueNamesSQL(row string) string {
	return "(SELECT endpoint FROM longshore.queues WHERE id = " + row + ".queue), (SELECT subscription FROM longshore.queues WHERE id = " + row + ".queue)"
}

// queueSet collects the queues that a batch uses, so that missing ones can be created.
// A queue holds one endpoint's copies, or one subscription's local retries and dead
// letters.
type queueSet struct {
	d    *database
	ids  map[core.Destination]int64
	rows [][]any
}

// id adds a queue to the set and returns its ID. It is the subscription's queue if
// local is true, and otherwise the endpoint's queue of copies. All calls on one set
// must pass the same value of local.
func (s *queueSet) id(local bool, endpoint, subscription string) int64 {
	at := core.Destination{Endpoint: endpoint, Name: subscription}
	id, ok := s.ids[at]
	if !ok {
		id = s.d.copyQueueID(endpoint)
		if local {
			id = s.d.localQueueID(endpoint, subscription)
		}
		s.ids[at], s.rows = id, append(s.rows, []any{id, local, []byte(endpoint), []byte(subscription)})
	}
	return id
}

// create adds a statement to the batch that inserts the missing queues.
func (s *queueSet) create(b *pgx.Batch) {
	queueRows(b, `INSERT INTO longshore.queues (service, id, local, endpoint, subscription)
		SELECT $1, * FROM unnest($2::bigint[], $3::bool[], $4::bytea[], $5::bytea[]) ON CONFLICT DO NOTHING`, s.rows, s.d.service)
}

func (d *database) newQueueSet() *queueSet {
	return &queueSet{d: d, ids: make(map[core.Destination]int64)}
}

func (d *database) copyQueueID(endpoint string) int64 { return hash(d.service, endpoint) }

func (d *database) localQueueID(endpoint, subscription string) int64 {
	return hash(d.service, endpoint, subscription)
}

func (d *database) lineID(endpoint, subscription, key string) int64 {
	return hash(d.service, endpoint, subscription, key)
}

// dedupValue returns the value of a new row's unique dedup column. Rows of one kind
// with the same non-empty key get the same value. A row without a key gets a random
// one.
func (d *database) dedupValue(kind, key string) []byte {
	if key == "" {
		return []byte(rand.Text())
	}
	return digest(d.service, kind, key)
}

// entryRow is a copy or a local retry as it is stored. The field Copy is empty until the method decode runs.
type entryRow struct {
	host.JournalEntry
	id, attempt                      int64
	local, recovered                 bool
	endpoint, subscription, orderKey string
	body, history                    []byte
	awaits                           core.Destination // the destination that the entry waits for; claims do not read it
	size                             int              // the message's size; set only for inserts
	retry                            localretry.Entry // the decoded body of a local retry
}

// entryColumns lists the columns that entryRow.dest scans, from an entries row with the
// alias e.
const entryColumns = "id, local, recovered, (SELECT endpoint FROM longshore.queues WHERE id = e.queue), subscription, order_key, key, due, attempt, failures, reason, body, history"

func (r *entryRow) dest(d *database) []any {
	return []any{
		&r.id, &r.local, &r.recovered, scanText(&r.endpoint), scanText(&r.subscription), scanText(&r.orderKey), scanText(&r.Key),
		d.scanTime(&r.Due), &r.attempt, &r.Failures, scanText(&r.Reason), &r.body, &r.history,
	}
}

// splitHistory returns a copy's body and history columns. The history is stored separately, because
// a replica built for schema version 1 would treat a body that includes it as damaged.
func (r *entryRow) splitHistory() (body, history []byte) {
	c := r.Copy
	if len(c.History) == 0 {
		return r.body, nil
	}
	c.History = nil
	return stored.AppendCopy(nil, &c), stored.AppendCopy(nil, &host.Copy{History: r.Copy.History})
}

// decode decodes the body of a scanned row into Copy or retry.
func (r *entryRow) decode() (err error) {
	r.ID, r.Attempt = stored.FormatID(r.id), uint64(r.attempt)
	if !r.local {
		r.Copy, err = stored.DecodeCopy(r.body)
		r.Copy.To.Endpoint, r.Copy.Subscription = r.endpoint, r.subscription
		if c, damage := stored.DecodeCopy(r.history); damage == nil {
			r.Copy.History = c.History
		}
		return err
	}
	e := &r.retry
	*e, err = stored.DecodeLocal(r.body)
	e.ID, e.Endpoint, e.Subscription, e.Due, e.Key, e.OrderKey, e.Recovered = r.ID, r.endpoint, r.subscription, r.Due, r.Key, r.orderKey, r.recovered
	return err
}
