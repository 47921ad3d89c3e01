// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/pluginapi"
)

// storeErrorsTimeout limits how long storing handler errors can delay the nacks.
const storeErrorsTimeout = 3 * time.Second

// errorStore stores the last handler error of each requeued message. It uses a separate transaction, so that
// a failure to store the error cannot fail the nack.
type errorStore struct {
	db      *database
	log     *slog.Logger
	failing atomic.Bool // set after a failed write, so that repeated failures are logged only once
}

// save stores the LastError of each verdict. It must run before the verdicts end the leases.
func (s *errorStore) save(ctx context.Context, verdicts []pluginapi.Verdict) {
	var ids, tokens []int64
	var texts [][]byte // send bytes, because the database's encoding may be unable to store the errors as text
	for i := range verdicts {
		if v := &verdicts[i]; v.LastError != "" {
			h := v.Handle.(handle)
			ids = append(ids, h.message)
			tokens = append(tokens, h.token)
			texts = append(texts, []byte(v.LastError))
		}
	}
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeErrorsTimeout)
	defer cancel()
	err := s.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		// The extended protocol keeps the errors out of the server's log.
		const query = "SELECT longshore_queue.store_errors($1, $2, $3)"
		_, err := conn.Exec(ctx, s.db.inSchema(query), pgx.QueryExecModeCacheDescribe, ids, tokens, texts)
		return err
	})
	if wasFailing := s.failing.Swap(err != nil); err != nil && !wasFailing {
		s.log.Warn("could not store why messages failed, so their retries may show an earlier error or none", "error", err)
	}
}

// lastError returns the error that the SQL function store_errors has added to a message's headers.
func lastError(headers [][]byte) string {
	if len(headers)%2 == 0 {
		return ""
	}
	return string(headers[len(headers)-1])
}
