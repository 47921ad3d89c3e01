// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// lateArrival is how long a transaction may still reach the server after its connection broke. pgx keeps the
// socket open for 15 s.
const lateArrival = 20 * time.Second

// txTag is the key of an advisory lock that identifies a transaction on the server. A process ID would not
// work, because a connection pooler hides it.
type txTag int64

func newTxTag() txTag { return txTag(rand.Int64()) }

// abandonedTxs tracks transactions whose connections broke. The server or a pooler may not notice for hours,
// and their locks would block other work meanwhile. The set cannot grow during an outage, because no new
// connection opens.
type abandonedTxs struct{ brokenAt sync.Map }

// addIfBroken records the transaction if its connection broke. Call it after the transaction's last statement.
func (a *abandonedTxs) addIfBroken(tag txTag, conn *pgconn.PgConn) {
	if conn.IsClosed() {
		a.brokenAt.Store(tag, time.Now())
	}
}

// terminate ends the transactions that are still open on the server.
func (a *abandonedTxs) terminate(ctx context.Context, p *pool) {
	var tags []int64
	var expired []txTag
	for key, at := range a.brokenAt.Range {
		tag := key.(txTag)
		tags = append(tags, int64(tag))
		if time.Since(at.(time.Time)) > lateArrival {
			expired = append(expired, tag)
		}
	}
	if len(tags) == 0 {
		return
	}
	_, err := p.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_locks
		WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = ANY($1)`, tags)
	if isUnavailable(err) {
		return
	}
	for _, tag := range expired {
		a.brokenAt.Delete(tag)
	}
}
