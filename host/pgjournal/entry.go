// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"crypto/rand"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/localretry"
)

// never is the due time of a damaged copy.
const never int64 = math.MaxInt64

// Expressions on the queue q.
const (
	earliestDue   = "(SELECT due FROM longshore.entries WHERE queue = q.id AND owner IS NULL AND NOT held AND NOT damaged ORDER BY due LIMIT 1)"
	earliestLease = "(SELECT lease FROM longshore.entries WHERE queue = q.id AND owner IS NOT NULL ORDER BY lease LIMIT 1)"
)

// namesOf selects the endpoint and subscription of a row's queue.
func namesOf(row string) string {
	return "(SELECT endpoint FROM longshore.queues WHERE id = " + row + ".queue), (SELECT subscription FROM longshore.queues WHERE id = " + row + ".queue)"
}

// queueSet collects the queues of a batch, as rows by ID.
type queueSet struct {
	d    *database
	ids  map[core.Destination]int64
	rows [][]any
}

// id returns the ID of a subscription's queue, or of an endpoint's if local is false. One set
// holds only one kind.
func (s *queueSet) id(local bool, endpoint, subscription string) int64 {
	at := core.Destination{Endpoint: endpoint, Name: subscription}
	id, ok := s.ids[at]
	if !ok {
		if id = s.d.copyQueue(endpoint); local {
			id = s.d.localQueue(endpoint, subscription)
		}
		s.ids[at], s.rows = id, append(s.rows, []any{id, local, []byte(endpoint), []byte(subscription)})
	}
	return id
}

// create queues the insertion of the queues that do not exist yet.
func (s *queueSet) create(b *pgx.Batch) {
	queueRows(b, `INSERT INTO longshore.queues (service, id, local, endpoint, subscription)
		SELECT $1, * FROM unnest($2::bigint[], $3::bool[], $4::bytea[], $5::bytea[]) ON CONFLICT DO NOTHING`, s.rows, s.d.service)
}

func (d *database) newQueueSet() *queueSet {
	return &queueSet{d: d, ids: make(map[core.Destination]int64)}
}

func (d *database) copyQueue(endpoint string) int64 { return hash(d.service, endpoint) }

func (d *database) localQueue(endpoint, subscription string) int64 {
	return hash(d.service, endpoint, subscription)
}

func (d *database) line(endpoint, subscription, key string) int64 {
	return hash(d.service, endpoint, subscription, key)
}

// dedup returns a value by which a new row can be found. Rows of one kind with the same non-empty
// key get the same value.
func (d *database) dedup(kind, key string) []byte {
	if key == "" {
		return []byte(rand.Text())
	}
	return digest(d.service, kind, key)
}

// entryRow is a copy or a local retry as it is stored. Copy is set only by decode.
type entryRow struct {
	host.JournalEntry
	id, attempt                      int64
	local, recovered                 bool
	endpoint, subscription, orderKey string
	body                             []byte
	size                             int              // of the message; only for inserts
	retry                            localretry.Entry // set by decode, if local
}

// entryColumns selects from the entry e what entryRow.dest takes.
const entryColumns = "id, local, recovered, (SELECT endpoint FROM longshore.queues WHERE id = e.queue), subscription, order_key, key, due, attempt, failures, reason, body"

func (r *entryRow) dest(d *database) []any {
	return []any{
		&r.id, &r.local, &r.recovered, text(&r.endpoint), text(&r.subscription), text(&r.orderKey), text(&r.Key),
		d.instant(&r.Due), &r.attempt, &r.Failures, text(&r.Reason), &r.body,
	}
}

// decode completes a row that has been scanned.
func (r *entryRow) decode() (err error) {
	r.ID, r.Attempt = stored.FormatID(r.id), uint64(r.attempt)
	if !r.local {
		r.Copy, err = stored.DecodeCopy(r.body)
		r.Copy.To.Endpoint, r.Copy.Subscription = r.endpoint, r.subscription
		return err
	}
	e := &r.retry
	*e, err = stored.DecodeLocal(r.body)
	e.ID, e.Endpoint, e.Subscription, e.Due, e.Key, e.OrderKey, e.Recovered = r.ID, r.endpoint, r.subscription, r.Due, r.Key, r.orderKey, r.recovered
	return err
}
