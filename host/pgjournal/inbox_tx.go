// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// rollbackTimeout limits a rollback. After a timeout the connection is closed, which
// also rolls back.
const rollbackTimeout = 5 * time.Second

var (
	errHostOwnsTx = errors.New("the host ends the inbox transaction; return nil to commit it, or an error to roll it back")
	errRolledBack = fmt.Errorf("the handler has run ROLLBACK: %w", errHostOwnsTx)
)

// The values of pgconn.PgConn.TxStatus.
const (
	noTransaction = 'I'
	inTransaction = 'T'
)

// inboxTx is one inbox transaction. It keeps its connection until Commit succeeds, or until Abort or Rollback.
type inboxTx struct {
	db      *database
	replica *replica
	conn    *stdlib.Conn   // the transaction's connection; nil once it is released
	raw     *pgconn.PgConn // conn's underlying connection
	tag     txTag
	pooled  pooledTx
	handler handlerTx
	sql     sqlHandle
	found   map[string]bool // the inbox rows that already existed, by hash
	added   []byte          // the hash of one of the new inbox rows

	sqlErr  error // the error from closeSQL, if any
	undoErr error // the error from a failed rollback to a savepoint, if any
}

func (t *inboxTx) Found(mark []byte) bool {
	return len(t.found) > 0 && t.found[string(t.db.inboxMark(mark))]
}

func (t *inboxTx) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, inboxKey{}, t)
}

func (t *inboxTx) Savepoint(ctx context.Context) (undo func(), err error) {
	if err := t.exec(ctx, "SAVEPOINT longshore_call"); err != nil {
		return nil, t.explain("continue", err)
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
		defer cancel()
		t.undoErr = cmp.Or(t.undoErr, t.exec(ctx, "ROLLBACK TO longshore_call"))
	}, nil
}

// exec runs one of the host's own statements. It locks out database/sql, which middleware may still be using.
func (t *inboxTx) exec(ctx context.Context, statement string) error {
	return t.sql.exclusively(func() error {
		_, err := t.handler.Exec(ctx, statement)
		return err
	})
}

func (t *inboxTx) CancelScheduled(ctx context.Context, name string) (found bool, err error) {
	err = t.sql.exclusively(func() error {
		return t.handler.QueryRow(ctx, cancelScheduled, t.db.service, []byte(name)).Scan(&found)
	})
	return found, t.db.wrapError(err)
}

func (t *inboxTx) Failed() bool {
	return t.closeSQL() != nil || t.raw.IsClosed() || t.raw.IsBusy() || t.raw.TxStatus() != inTransaction
}

func (t *inboxTx) Commit(ctx context.Context, messages []stored.Outgoing) error {
	if err := t.closeSQL(); err != nil {
		return err
	}
	if err := t.db.inbox.check(t.conn.Conn(), t.commit(ctx, messages)); err != nil {
		return t.explain("commit", err)
	}
	t.release()
	for i := range messages {
		if m := &messages[i]; m.Name == "" {
			t.db.writes.Report(m.Copy.To.Endpoint)
		}
	}
	return nil
}

func (t *inboxTx) release() {
	t.db.inbox.pooler.remove(&t.pooled)
	t.db.locks.end(t.tag)
	t.db.abandoned.addIfBroken(t.tag, t.raw)
	t.db.inbox.release(t.conn)
	t.conn = nil
}

// commit stores the messages and commits. That takes one round trip, or two if statements precede the COMMIT
// and t.handler.exposed is set. In that case pgx must end the transaction itself.
func (t *inboxTx) commit(ctx context.Context, messages []stored.Outgoing) error {
	if t.undoErr != nil { // the transaction has work that should have been undone
		return t.undoErr
	}
	var b pgx.Batch
	if t.handler.mayHaveEnded.Load() || t.raw.TxStatus() == noTransaction {
		t.queueMarkCheck(&b)
	}
	for i := range messages {
		if m := &messages[i]; m.Name != "" {
			b.Queue(upsertScheduled, t.db.scheduledRow(m)...)
		} else {
			b.Queue(insertOutbox, t.db.outboxRow(&m.Copy, m.Due)...)
		}
	}
	tx := t.handler.Tx
	if b.Len() == 0 {
		return tx.Commit(ctx)
	}
	if t.handler.exposed {
		if err := tx.SendBatch(ctx, &b).Close(); err != nil {
			return err
		}
		return tx.Commit(ctx)
	}
	// COMMIT cannot silently roll back here: in an aborted transaction, the batch's first statement would fail.
	b.Queue("COMMIT")
	if err := tx.SendBatch(ctx, &b).Close(); err != nil {
		return err
	}
	t.handler.close()
	return nil
}

// queueMarkCheck makes a batch fail if the handler's own SQL rolled back the inbox rows. If the handler committed
// them instead, a retry would be skipped as a duplicate, so the batch goes on to store the messages. The check reads
// the inbox only if the original transaction has ended, because the read would make serializable transactions conflict.
func (t *inboxTx) queueMarkCheck(b *pgx.Batch) {
	const divisionByZero = "22012"
	const query = "SELECT 1 / (current_setting('" + firstTxSetting + "', true) IS NOT DISTINCT FROM 'on' OR EXISTS (" + selectMark + "))::int"
	b.Queue(query, t.added).QueryRow(func(row pgx.Row) error {
		err := row.Scan(nil)
		if hasSQLState(err, divisionByZero) {
			return errRolledBack
		}
		return err
	})
}

func (t *inboxTx) Abort() error {
	defer t.release()
	err := t.rollBack()
	if t.sqlErr != nil {
		return t.sqlErr
	}
	if isUnavailable(err) || exceededTimeout(t.raw) != nil {
		return t.explain("roll back", err)
	}
	if cause := cmp.Or(metConflict(t.raw), triedIsolation(t.raw)); cause != nil {
		return t.explain("roll back", cause)
	}
	return nil
}

func (t *inboxTx) Rollback() {
	if t.conn == nil {
		return
	}
	defer t.release()
	_ = t.rollBack() // a failure closes the connection, which also rolls back
}

func (t *inboxTx) rollBack() error {
	_ = t.closeSQL() // if closeSQL breaks the connection, pgx notices during the rollback
	ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
	defer cancel()
	return t.handler.Tx.Rollback(ctx)
}
