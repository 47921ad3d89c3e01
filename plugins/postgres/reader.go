// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	// maxClaim keeps a claim short, and its result small enough for the socket's buffer.
	maxClaim = 1000
	// minPollInterval is the wait after the first empty claim. It doubles with each further one.
	minPollInterval = 5 * time.Millisecond
)

// reader leases the messages of one subscription.
type reader struct {
	db           *database
	sub          *driver.Subscription
	group        int32
	lease        time.Duration
	pollInterval time.Duration
	wake         chan struct{} // signaled when messages may have become available

	averageSize int64 // of the last messages; 0 before the first
}

// handle identifies one delivery. It stays valid through a reconnect.
type handle struct {
	group   int32
	message int64
	token   int64 // of the claim
}

func (r *reader) fetch(ctx context.Context, room pluginapi.Room) error {
	for wait := minPollInterval; ctx.Err() == nil; {
		// An interrupted claim could leave messages leased to nobody.
		found, more, err := r.claim(context.WithoutCancel(ctx), room)
		switch {
		case err != nil || found:
			return err
		case !more:
			sleep(ctx, wait, r.wake)
			wait = min(2*wait, r.pollInterval)
		}
	}
	return nil
}

// claim leases messages and passes them to the driver. more means that another claim may find some.
func (r *reader) claim(ctx context.Context, room pluginapi.Room) (found, more bool, err error) {
	limit := min(int64(room.Messages), maxClaim, room.Bytes/max(r.averageSize, 1)+1)
	token, began := rand.Int64(), time.Now() //nolint:gosec // it only tells claims apart
	var ids []int64
	const query = "SELECT * FROM longshore_queue.claim($1, $2, $3, $4, $5)"
	if err := r.db.call(ctx, query, []any{r.group, r.sub.KeepOrder, limit, token, r.lease}, &ids, &more); err != nil || len(ids) == 0 {
		return false, more, err
	}
	deliveries, err := r.read(ctx, ids, token, room.Bytes)
	// The host has no room for the rest, or reading has failed.
	if n := len(deliveries); n > 0 {
		ids = ids[slices.Index(ids, deliveries[n-1].Handle.(handle).message)+1:]
	}
	var surplus []any
	for _, id := range ids {
		surplus = append(surplus, handle{r.group, id, token})
	}
	err = cmp.Or(err, r.release(ctx, surplus, actionUndo))
	// The driver starts its own clock for the leases now.
	if time.Since(began) > r.lease/10 {
		deliveries = r.renew(ctx, deliveries)
	}
	r.sub.Put(deliveries...)
	return len(deliveries) > 0, more, err
}

// read returns the first of the leased messages, up to about maxBytes.
func (r *reader) read(ctx context.Context, ids []int64, token, maxBytes int64) ([]pluginapi.Delivery, error) {
	deliveries := make([]pluginapi.Delivery, 0, len(ids))
	var (
		id, bytes   int64
		attempt     uint32
		publishedAt time.Time
		headers     [][]byte
		payload     []byte
	)
	err := r.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		const query = "SELECT * FROM longshore_queue.read($1, $2, $3, $4)"
		rows, _ := conn.Query(ctx, query, pgx.QueryExecModeCacheDescribe, r.group, ids, token, maxBytes) // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&id, &attempt, &publishedAt, &headers, &payload}, func() error {
			m := core.Message{Name: r.sub.Name, Headers: pairHeaders(headers), Payload: payload}
			bytes += int64(m.Size())
			deliveries = append(deliveries, pluginapi.Delivery{
				Handle: handle{r.group, id, token}, Message: m, Attempt: attempt, PublishedAt: publishedAt, Identity: identity(id, publishedAt),
			})
			return nil
		})
		return err
	})
	if err != nil || len(deliveries) == 0 {
		return nil, err
	}
	r.averageSize = bytes / int64(len(deliveries))
	return deliveries, nil
}

// renew extends the leases of deliveries that were slow to arrive, and returns those that it still holds.
func (r *reader) renew(ctx context.Context, deliveries []pluginapi.Delivery) []pluginapi.Delivery {
	changes := make([]change, len(deliveries))
	for i, d := range deliveries {
		changes[i] = change{d.Handle.(handle), actionExtend, r.lease}
	}
	held, _ := r.db.settle(ctx, changes) // after an error, the leases expire
	return slices.DeleteFunc(deliveries, func(d pluginapi.Delivery) bool { return !held[d.Handle.(handle)] })
}

// release ends the leases of deliveries now.
func (r *reader) release(ctx context.Context, handles []any, action string) error {
	changes := make([]change, len(handles))
	for i, h := range handles {
		changes[i] = change{h.(handle), action, 0}
	}
	_, err := r.db.settle(ctx, changes)
	return err
}

func (r *reader) backlog(ctx context.Context) (unread, unacked int, err error) {
	err = r.db.call(ctx, "SELECT * FROM longshore_queue.backlog($1)", []any{r.group}, &unread, &unacked)
	return unread, unacked, err
}

func pairHeaders(flat [][]byte) (headers core.Headers) {
	for i := 0; i+1 < len(flat); i += 2 {
		headers = append(headers, core.Header{Name: string(flat[i]), Value: flat[i+1]})
	}
	return headers
}

// identity includes the time, because a failover to an asynchronous standby can reuse an ID.
func identity(id int64, publishedAt time.Time) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(id))      //nolint:gosec // only the bits matter
	return binary.BigEndian.AppendUint64(b, uint64(publishedAt.UnixMicro())) //nolint:gosec // likewise
}
