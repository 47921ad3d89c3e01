// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	// maxClaim limits the messages per claim, which keeps the query short and its result within the socket's buffer.
	maxClaim = 1000
	// minPollInterval is the wait after the first empty claim. It grows with each further one,
	// until the poller takes over.
	minPollInterval = 5 * time.Millisecond
	// quietTime replaces the first waits and their claims, while notifications cover all messages.
	quietTime = 35 * time.Millisecond
)

// reader leases the messages of one subscription.
type reader struct {
	db           *database
	sub          *driver.Subscription
	group        int32
	lease        time.Duration
	pollInterval time.Duration
	wake         chan struct{} // signaled when messages may have become available
	waiting      atomic.Bool   // the reader is in await, and needs the poller
	failed       *failedClaim
	pacer        *settlePacer
	coverage     coverage

	quietUntil  time.Time // the next claim waits until this time, unless the reader is woken
	averageSize int64     // average size of the last claim's messages; 0 before the first claim
}

// handle identifies one delivery. It stays valid through a reconnect.
type handle struct {
	origin
	message int64
	token   int64 // identifies the claim that leased the message
}

// origin identifies the group and server on which a claim was made.
type origin struct {
	group  int32
	server int64 // the server's start time, which changes at each restart or failover
}

// claimed is the result of the SQL function claim.
type claimed struct {
	origin
	token     int64
	ids       []int64
	attempts  []uint32
	locations pgtype.Text // the messages' row locations; an array that is passed back to the server unparsed
}

func (r *reader) fetch(ctx context.Context, room pluginapi.Room) error {
	if err := r.refundFailedClaim(ctx); err != nil {
		return err
	}
	wait := minPollInterval
	if left := time.Until(r.quietUntil); left > 0 {
		r.quietUntil = time.Time{}
		sleep(ctx, left, r.wake) // the poller can skip this reader, because a claim follows
		wait = quietTime
	}
	for ctx.Err() == nil {
		// Do not cancel a running claim, which could leave messages leased with no consumer.
		found, more, err := r.claim(context.WithoutCancel(ctx), room)
		r.pacer.setAwaited(more || r.sub.KeepOrder)
		switch {
		case err != nil || found:
			return err
		case !more:
			r.await(ctx, wait)
			wait = min(nextWait(wait), r.pollInterval)
		}
	}
	r.pacer.setAwaited(true) // the window is full, or the subscription is pausing or stopping
	return nil
}

// nextWait lengthens the wait between empty claims. Short waits grow slowly, because a steady trickle without
// notifications is found only by these claims.
func nextWait(wait time.Duration) time.Duration {
	if wait < quietTime/2 {
		return wait * 3 / 2
	}
	return 2 * wait
}

// await waits until r is woken. If wait is shorter than the poll interval, it also returns after wait.
func (r *reader) await(ctx context.Context, wait time.Duration) {
	r.waiting.Store(true)
	defer r.waiting.Store(false)
	if wait < r.pollInterval {
		sleep(ctx, wait, r.wake)
		return
	}
	select {
	case <-r.wake:
	case <-ctx.Done():
	}
}

// claimQuery leases nothing and returns no row unless the server's start time is $6. After a restart or
// failover, the next ping closes the session, which could strand messages that the query had just leased.
const claimQuery = "SELECT * FROM longshore_queue.claim($1, $2, $3, $4, $5) WHERE " + pgclient.ServerStartSQL + " = $6"

// claim leases messages and passes them to the driver. The result `more` means that another claim may find messages.
func (r *reader) claim(ctx context.Context, room pluginapi.Room) (found, more bool, err error) {
	limit := min(int64(room.Messages), maxClaim, room.Bytes/max(r.averageSize, 1)+1)
	c, began := claimed{origin: origin{r.group, r.db.server}, token: rand.Int64()}, time.Now() //nolint:gosec // it only tells claims apart
	r.coverage.beginClaim()
	err = r.db.transact(ctx, func(b *pgx.Batch) {
		b.Queue(claimQuery, c.group, r.sub.KeepOrder, limit, c.token, r.lease, c.server).QueryRow(func(row pgx.Row) error {
			err := row.Scan(&c.ids, &c.locations, &c.attempts, &more)
			if errors.Is(err, pgx.ErrNoRows) {
				return errServerChanged
			}
			return err
		})
	})
	var deliveries []pluginapi.Delivery
	if err == nil && len(c.ids) > 0 {
		deliveries, err = r.load(ctx, c, room.Bytes, began)
	}
	if err != nil {
		r.failed.record(c.token, deliveries) // call this before Put, which replaces the handles
	}
	r.coverage.endClaim(len(c.ids))
	if len(deliveries) > 0 {
		r.sub.Put(deliveries...)
		tookAll := err == nil && !more && len(deliveries) == len(c.ids)
		if tookAll && r.coverage.isComplete() {
			r.quietUntil = time.Now().Add(min(quietTime, r.pollInterval))
		}
	}
	return len(deliveries) > 0, more, err
}

// load returns the claimed messages that fit in maxBytes, and requeues the others without counting an attempt.
// It can return some messages together with an error.
func (r *reader) load(ctx context.Context, c claimed, maxBytes int64, began time.Time) ([]pluginapi.Delivery, error) {
	deliveries, others, readErr := r.read(ctx, c, maxBytes)
	_, settleErr := r.db.settle(ctx, others)
	var renewErr error
	// The driver starts timing the leases on delivery, and allows for a tenth to have passed. Renew them if more has.
	if time.Since(began) > r.lease/10 {
		deliveries, renewErr = r.renew(ctx, deliveries)
	}
	return deliveries, cmp.Or(readErr, settleErr, renewErr)
}

// read returns the first claimed messages, up to about maxBytes, and the changes that requeue the others.
// It returns those changes even with an error.
func (r *reader) read(ctx context.Context, c claimed, maxBytes int64) (deliveries []pluginapi.Delivery, others []change, err error) {
	deliveries = make([]pluginapi.Delivery, 0, len(c.ids))
	var (
		count       int
		bytes       int64
		publishedAt pgtype.Timestamptz
		headers     pgtype.FlatArray[[]byte] // a plain slice would be scanned by reflection
		payload     []byte
	)
	add := func() {
		h, attempt := handle{c.origin, c.ids[count], c.token}, c.attempts[count]
		count++
		if !publishedAt.Valid { // the message was deleted, so ack its delivery to unblock its key
			others = append(others, change{h, actionAck, 0})
			return
		}
		m := core.Message{Name: r.sub.Name, Headers: pairHeaders(headers), Payload: payload}
		bytes += int64(m.Size())
		deliveries = append(deliveries, pluginapi.Delivery{
			Handle: h, Message: m, Attempt: attempt, PublishedAt: publishedAt.Time, Identity: identity(h.message, publishedAt.Time),
			LastError: lastError(headers),
		})
	}
	err = r.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		const query = "SELECT * FROM longshore_queue.read($1, $2, $3::text::tid[], $4)"
		rows, _ := conn.Query(ctx, r.db.inSchema(query), pgx.QueryExecModeCacheDescribe, r.group, c.ids, c.locations, maxBytes) // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&publishedAt, &headers, &payload}, func() error {
			add()
			return nil
		})
		return err
	})
	for _, id := range c.ids[count:] {
		others = append(others, change{handle{c.origin, id, c.token}, actionUndo, 0})
	}
	r.averageSize = bytes / int64(max(len(deliveries), 1))
	return deliveries, others, err
}

// renew extends the leases of deliveries that were slow to arrive, and returns those that it still holds.
func (r *reader) renew(ctx context.Context, deliveries []pluginapi.Delivery) ([]pluginapi.Delivery, error) {
	changes := make([]change, len(deliveries))
	for i, d := range deliveries {
		changes[i] = change{d.Handle.(handle), actionExtend, r.lease}
	}
	held, err := r.db.settle(ctx, changes)
	return slices.DeleteFunc(deliveries, func(d pluginapi.Delivery) bool {
		_, isHeld := held[d.Handle.(handle)]
		return !isHeld
	}), err
}

// handBack requeues deliveries without a delay. Their attempts still count, because a handler has run.
// It also requeues the messages of a failed claim, because no further fetch will do that.
func (r *reader) handBack(ctx context.Context, handles []any) error {
	changes := make([]change, len(handles))
	for i, h := range handles {
		changes[i] = change{h.(handle), actionRequeue, 0}
	}
	if _, err := r.db.settle(ctx, changes); err != nil {
		return err
	}
	return r.refundFailedClaim(ctx)
}

// backlogQuery counts the group's backlog, retries and delayed messages. Its LIMITs keep it fast, and
// messages beyond them count as ordinary backlog.
const backlogQuery = `SELECT b.unread, b.admitted, waiting.retries, waiting.delayed, ahead.delayed
FROM groups g, cursor_of(g.id) c, backlog(g.id) b, LATERAL (
	SELECT count(*) FILTER (WHERE attempt > 0) AS retries, count(*) FILTER (WHERE attempt = 0) AS delayed FROM (
		SELECT attempt, lease, message_id FROM deliveries WHERE group_id = g.id AND due > now() ORDER BY due DESC LIMIT 100000
	) d WHERE lease IS NULL AND message_id > 0
) waiting, LATERAL (
	SELECT count(*) AS delayed FROM (
		SELECT id, not_before FROM messages WHERE topic = g.topic AND slot = g.slot AND id > c.last_id ORDER BY id LIMIT 10000
	) m WHERE not_before > now() AND (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL
) ahead
WHERE g.id = $1`

func (r *reader) backlog(ctx context.Context) (pluginapi.Stats, error) {
	var unread, admitted, retries, delayed, delayedUnread int
	began := time.Now()
	err := r.db.transactOnIndexes(ctx, func(b *pgx.Batch) {
		queueRow(b, backlogQuery, []any{r.group}, &unread, &admitted, &retries, &delayed, &delayedUnread)
	})
	unacked := admitted - delayed
	return pluginapi.Stats{
		Backlog: unread - delayedUnread + unacked, BacklogUnacked: unacked, BacklogRetries: retries, Delayed: delayed + delayedUnread,
		CountedAt: began,
	}, err
}

// pairHeaders converts alternating names and values to headers. It ignores an unpaired last element; see lastError.
func pairHeaders(flat [][]byte) (headers core.Headers) {
	for i := 0; i+1 < len(flat); i += 2 {
		headers = append(headers, core.Header{Name: string(flat[i]), Value: flat[i+1]})
	}
	return headers
}

// identity returns a message's identity. It includes the time, because a failover to an asynchronous standby
// can reuse an ID.
func identity(id int64, publishedAt time.Time) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(id))      //nolint:gosec // only the bits matter
	return binary.BigEndian.AppendUint64(b, uint64(publishedAt.UnixMicro())) //nolint:gosec // only the bits matter
}
