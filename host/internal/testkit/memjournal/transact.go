// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// outboxTx is an application's transaction. The database's lock guards its fields.
type outboxTx struct {
	*nameTx
	messages []stored.Outgoing
}

// Transact calls f, and commits its messages to the outbox if it returns nil.
func (d *Database) Transact(f func(journaltype.Tx) error) error {
	t := &outboxTx{nameTx: d.newNameTx()}
	err := f(t)
	d.mu.Lock()
	defer d.mu.Unlock()
	t.unlock()
	if err != nil {
		return err
	}
	t.applyChanges()
	for i := range t.messages {
		d.addOutgoing(&t.messages[i])
	}
	return nil
}

// Enqueue implements [journaltype.Tx]. It commits the message at once, in a transaction of its own.
func (d *Database) Enqueue(ctx context.Context, c journaltype.Copy, delay time.Duration) error {
	return d.Transact(func(tx journaltype.Tx) error { return tx.Enqueue(ctx, c, delay) })
}

func (t *outboxTx) Enqueue(_ context.Context, c journaltype.Copy, delay time.Duration) error {
	o := cloneOutgoing(&stored.Outgoing{Copy: c}) // the publisher reuses its buffers
	if delay > 0 {
		o.Due = time.Now().Add(delay)
	}
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	if t.hasEnded {
		return errEnded
	}
	t.messages = append(t.messages, o)
	return nil
}

// ClockLag implements [shared.Clock].
func (*outboxTx) ClockLag() time.Duration { return 0 }
