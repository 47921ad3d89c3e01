// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/shared"
)

// outboxTx is an application's transaction. The database's lock guards its fields.
type outboxTx struct {
	db       *Database
	messages []shared.Outgoing
	ended    bool
}

// Transact calls f, and commits its messages to the outbox if it returns nil.
func (d *Database) Transact(f func(host.Tx) error) error {
	t := &outboxTx{db: d}
	err := f(t)
	d.mu.Lock()
	defer d.mu.Unlock()
	t.ended = true
	if err != nil {
		return err
	}
	for i := range t.messages {
		d.addOutgoing(&t.messages[i])
	}
	return nil
}

// Enqueue implements [host.Tx]. It commits the message at once, in a transaction of its own.
func (d *Database) Enqueue(ctx context.Context, c host.Copy, delay time.Duration) error {
	return d.Transact(func(tx host.Tx) error { return tx.Enqueue(ctx, c, delay) })
}

func (t *outboxTx) Enqueue(_ context.Context, c host.Copy, delay time.Duration) error {
	o := outgoingOf(new(cloneCopy(&c))) // the publisher reuses its buffers
	if delay > 0 {
		o.Due = time.Now().Add(delay)
	}
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	if t.ended {
		return errors.New("the transaction has ended; publish before the function passed to Transact returns")
	}
	t.messages = append(t.messages, o)
	return nil
}
