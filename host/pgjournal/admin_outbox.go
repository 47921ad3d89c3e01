// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Limits on the result of OutboxBacklogs.
const (
	shownDestinations = 10   // the most destinations listed per endpoint
	shownLanes        = 1000 // the most rows listed in total
	previewBytes      = 256
)

// keyLaneDestination is SQL for an outbox message's destination if it is ordered by key, and otherwise NULL.
// In the stored.AppendCopy format, the name comes after one byte and a varint of its length plus one.
var keyLaneDestination = fmt.Sprintf(`CASE WHEN lane < %d AND octet_length(message) > 3 THEN CASE
	WHEN get_byte(message, 1) < 128 THEN substr(message, 3, greatest(get_byte(message, 1) - 1, 0))
	ELSE substr(message, 4, greatest(get_byte(message, 1) - 128 + get_byte(message, 2) * 128 - 1, 0)) END END`, int64(shared.KeyLanes))

// readBacklogs counts outbox messages per destination, for the service $1 and for unknown services. It
// skips through the index, so it does not read other services' messages. Messages that are ordered by key
// are counted separately from those that are ordered by destination.
var readBacklogs = `
WITH RECURSIVE services (name) AS (
	SELECT min(service) FROM longshore.outbox
	UNION ALL
	SELECT (SELECT min(service) FROM longshore.outbox WHERE service > s.name) FROM services s WHERE s.name IS NOT NULL
), known (name) AS (
	SELECT service FROM longshore.replicas UNION SELECT service FROM longshore.relays UNION SELECT service FROM longshore.queues
), lanes AS (
	SELECT service, endpoint, (min(ARRAY[id, lane]))[2] AS lane, count(*) AS messages, min(id) AS first,
		(sum(count(*)) OVER whole)::bigint AS total, row_number() OVER (whole ORDER BY min(id)) AS place
	FROM longshore.outbox WHERE service = ANY(ARRAY(SELECT name FROM services WHERE name = $1 OR name NOT IN (SELECT name FROM known)))
	GROUP BY 1, 2, coalesce(` + keyLaneDestination + `, int8send(outbox.lane))
	WINDOW whole AS (PARTITION BY service, endpoint)
)
SELECT service, endpoint, total, messages, first, (SELECT message FROM longshore.outbox WHERE service = l.service AND endpoint = l.endpoint AND lane = l.lane AND id = l.first)
FROM lanes l WHERE place <= $2 ORDER BY service <> $1, service, endpoint, place LIMIT $3`

func (a admin) OutboxBacklogs(ctx context.Context) (all []operator.Backlog, err error) {
	var (
		live     []shared.Replica
		row      operator.Backlog
		messages int
		firstRow int64
		first    []byte
	)
	addLane := func() {
		if n := len(all); n == 0 || all[n-1].Service != row.Service || all[n-1].Endpoint != row.Endpoint {
			row.UnknownService = row.Service != a.d.service
			row.Served = !row.UnknownService && servedBy(live, core.Destination{Endpoint: row.Endpoint}) != nil
			all = append(all, row)
		}
		backlog := &all[len(all)-1]
		found := describeLane(messages, firstRow, first)
		isSame := func(d operator.Destination) bool { return d.Name == found.Name && d.Name != "" }
		if i := slices.IndexFunc(backlog.Destinations, isSame); i >= 0 {
			backlog.Destinations[i].Messages += messages
		} else {
			backlog.Destinations = append(backlog.Destinations, found)
		}
	}
	err = a.read(ctx, func() error {
		return a.d.transact(ctx, 0, func(b *pgx.Batch) {
			b.Queue(preferIndexes)
			a.d.readReplicas(b, &live)
			queueEach(b, readBacklogs, []any{a.d.service, shownDestinations, shownLanes},
				[]any{&row.Service, scanText(&row.Endpoint), &row.Messages, &messages, &firstRow, &first}, addLane)
		})
	})
	return all, err
}

func describeLane(messages int, firstRow int64, first []byte) operator.Destination {
	d := operator.Destination{Messages: messages, OutboxID: stored.OutboxID(firstRow)}
	if c, err := stored.DecodeCopy(first); err == nil {
		payload := c.Message.Payload
		d.Name, d.FirstID, d.Preview = c.To.Name, c.Message.ID(), bytes.Clone(payload[:min(len(payload), previewBytes)])
	}
	return d
}

// servedBy returns a replica that has the subscription, or the endpoint if at has no name. It
// returns nil if there is none.
func servedBy(replicas []shared.Replica, at core.Destination) *shared.Replica {
	for i := range replicas {
		r := &replicas[i]
		if slices.Contains(r.Subscriptions, at) || at.Name == "" && slices.Contains(r.Endpoints, at.Endpoint) {
			return r
		}
	}
	return nil
}

func (a admin) Serves(ctx context.Context, at core.Destination) (bool, error) {
	var live []shared.Replica
	err := a.d.transact(ctx, 0, func(b *pgx.Batch) { a.d.readReplicas(b, &live) })
	return servedBy(live, at) != nil, a.d.wrapError(err)
}

func (a admin) outboxCondition(f operator.OutboxFilter) *condition {
	toDestination := fmt.Sprintf("(lane = %d OR %s = ?)", hash(f.Destination), keyLaneDestination)
	return new(condition).andIf(true, "service = ?", cmp.Or(f.Service, a.d.service)).
		andIf(f.Endpoint != "", "endpoint = ?", []byte(f.Endpoint)).
		andIf(f.Destination != "", toDestination, []byte(f.Destination)).
		andIf(len(f.IDs) > 0, "id = ANY(?)", outboxRows(f.IDs)).
		andIf(f.After != "", "id > ?", stored.OutboxRow(f.After)).
		andIf(f.LastID != 0, "id <= ?", f.LastID)
}

func outboxRows(ids []string) (rows []int64) {
	for _, id := range ids {
		rows = append(rows, stored.OutboxRow(id))
	}
	return rows
}

func (a admin) CountOutbox(ctx context.Context, f operator.OutboxFilter) (n int, lastID int64, err error) {
	c := a.outboxCondition(f)
	err = a.eachRow(ctx, "SELECT count(*), coalesce(max(id), 0) FROM longshore.outbox WHERE "+c.String(), c, []any{&n, &lastID}, func() {})
	return n, lastID, err
}

func (a admin) DeleteOutbox(ctx context.Context, f operator.OutboxFilter) (int, error) {
	if err := a.refuseRunningService(ctx, f.Service); err != nil {
		return 0, err
	}
	c := a.outboxCondition(f)
	return a.changeOutbox(ctx, "DELETE FROM longshore.outbox WHERE "+c.String(), c)
}

func (a admin) RenameOutbox(ctx context.Context, f operator.OutboxFilter, to core.Destination) (int, error) {
	switch {
	case len(to.Endpoint) > maxEndpointBytes:
		return 0, stored.NotRenamed("the endpoint's name exceeds %d bytes: use a shorter one", maxEndpointBytes)
	case to.Name != "" && len(f.IDs) == 0 && (f.Endpoint == "" || f.Destination == ""):
		return 0, stored.NotRenamed("the old destination is incomplete: give its endpoint and its name")
	case cmp.Or(f.Service, a.d.service) == a.d.service && cmp.Or(to.Endpoint, f.Endpoint) == f.Endpoint && cmp.Or(to.Name, f.Destination) == f.Destination:
		return 0, stored.NotRenamed("the messages already have that name: change the service, endpoint or destination")
	}
	if err := a.refuseRunningService(ctx, f.Service); err != nil {
		return 0, err
	}
	if to.Name != "" && to.Name != f.Destination {
		return a.redirectOutbox(ctx, f, to)
	}
	c := a.outboxCondition(f)
	return a.changeOutbox(ctx, "UPDATE longshore.outbox SET "+a.setOwner(c, to.Endpoint)+" WHERE "+c.String(), c)
}

// setOwner returns SQL assignments that set the service column to the journal's service, and the
// endpoint column to endpoint unless that is empty.
func (a admin) setOwner(c *condition, endpoint string) string {
	set := "service = " + c.arg(a.d.service)
	if endpoint != "" {
		set += ", endpoint = " + c.arg([]byte(endpoint))
	}
	return set
}

// redirectOutbox moves messages to another destination. Messages that are ordered by key stay in the same
// ordered group (lane); see laneOf.
func (a admin) redirectOutbox(ctx context.Context, f operator.OutboxFilter, to core.Destination) (total int, err error) {
	// Stop at the current last ID, or a program that keeps adding messages would make the loop endless.
	if _, f.LastID, err = a.CountOutbox(ctx, f); err != nil || f.LastID == 0 {
		return 0, err
	}
	ownLanes := fmt.Sprint("lane >= ", int64(shared.KeyLanes))
	if f.Destination != "" { // match the destination's exact lane value, so that the index can find each page
		ownLanes = fmt.Sprint("lane = ", hash(f.Destination))
	}
	if total, err = a.redirectLanes(ctx, f, to, ownLanes, new(hash(to.Name))); err != nil {
		return total, err
	}
	keyed, err := a.redirectLanes(ctx, f, to, fmt.Sprint("lane < ", int64(shared.KeyLanes)), nil)
	return total + keyed, err
}

// redirectLanes redirects the messages that match both f and the SQL condition passed as lanes. It works in pages,
// oldest first, because each message must be re-encoded. If newLane is not nil, it replaces their lane column.
func (a admin) redirectLanes(ctx context.Context, f operator.OutboxFilter, to core.Destination, lanes string, newLane *int64) (total int, err error) {
	selection := func() *condition {
		c := a.outboxCondition(f)
		c.terms = append(c.terms, lanes)
		return c
	}
	for {
		var (
			id       int64
			message  []byte
			ids      []int64
			messages [][]byte
		)
		c := selection()
		if err := a.eachRow(ctx, outboxPage("id, message", c, "id", stored.PageEntries), c, []any{&id, &message}, func() {
			ids, messages = append(ids, id), append(messages, redirected(message, to.Name))
		}); err != nil || len(ids) == 0 {
			return total, err
		}
		c = selection().andIf(true, "id = ANY(?)", ids)
		update := fmt.Sprintf("UPDATE longshore.outbox SET %s, lane = coalesce(%s, lane), message = u.body FROM unnest(%s::bigint[], %s::bytea[]) u (entry, body) WHERE id = entry AND ",
			a.setOwner(c, to.Endpoint), c.arg(newLane), c.arg(ids), c.arg(messages))
		n, err := a.changeOutbox(ctx, update+c.String(), c)
		total += n
		if err != nil {
			return total, err
		}
		f.After = stored.OutboxID(id)
	}
}

// redirected re-encodes a stored message with another destination name. It returns a damaged message unchanged.
func redirected(message []byte, name string) []byte {
	c, err := stored.DecodeCopy(message)
	if err != nil {
		return bytes.Clone(message)
	}
	c.To.Name, c.Message.Name = name, name
	return stored.AppendCopy(nil, &c)
}

// changeOutbox runs an UPDATE or DELETE, and returns the number of rows affected.
func (a admin) changeOutbox(ctx context.Context, statement string, c *condition) (n int, err error) {
	if err := a.d.transactDurably(ctx, 0, func(b *pgx.Batch) {
		b.Queue(stablePlans)
		b.Queue("WITH changed AS ("+statement+" RETURNING 1) SELECT count(*) FROM changed", c.args...).QueryRow(scanInto(&n))
	}); err != nil {
		return 0, a.d.wrapError(err)
	}
	return n, nil
}

// refuseRunningService returns an error if service is not the journal's own, and has a live replica.
func (a admin) refuseRunningService(ctx context.Context, service string) error {
	if service == "" || service == a.d.service {
		return nil
	}
	var running bool
	if err := a.d.pool.QueryRow(ctx, "SELECT EXISTS ("+liveReplicas+")", service).Scan(&running); err != nil {
		return a.d.wrapError(err)
	}
	if running {
		return fmt.Errorf("change the outbox of the service %q: %w: it is running, and publishes its own messages: check the name", service, fs.ErrInvalid)
	}
	return nil
}
