// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"errors"
	"maps"

	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var errEnded = errors.New("the transaction has ended; use it before the handler, or the function passed to Transact, returns")

// nameTx is the part of a transaction that changes named messages. It locks
// each name until it ends. The database's lock guards its fields.
type nameTx struct {
	db       *Database
	changes  []schedule.Change
	hasEnded bool
	ended    chan struct{}
}

func (d *Database) newNameTx() *nameTx { return &nameTx{db: d, ended: make(chan struct{})} }

func (t *nameTx) Schedule(ctx context.Context, m *stored.Outgoing) error {
	_, err := t.change(ctx, cloneChange(schedule.Change{Name: m.Name, Message: m}))
	return err
}

func (t *nameTx) CancelScheduled(ctx context.Context, name string) (bool, error) {
	return t.change(ctx, schedule.Change{Name: name})
}

// change waits for the name's lock, and reports whether a message had that name before c.
func (t *nameTx) change(ctx context.Context, c schedule.Change) (bool, error) {
	for {
		found, holder, err := t.tryChange(c)
		if holder == nil {
			return found, err
		}
		select {
		case <-holder.ended:
		case <-t.ended:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// tryChange returns the other transaction that has locked the name, if there is one.
func (t *nameTx) tryChange(c schedule.Change) (found bool, holder *nameTx, err error) {
	d := t.db
	d.mu.Lock()
	defer d.mu.Unlock()
	if t.hasEnded {
		return false, nil, errEnded
	}
	if holder := d.lockedNames[c.Name]; holder != nil && holder != t {
		return false, holder, nil
	}
	d.lockedNames[c.Name] = t
	_, found = d.named[c.Name]
	for _, earlier := range t.changes {
		if earlier.Name == c.Name {
			found = earlier.Message != nil
		}
	}
	t.changes = append(t.changes, c)
	return found, nil, nil
}

// The remaining methods need the database's lock.

func (t *nameTx) applyChanges() {
	for _, c := range t.changes {
		t.db.changeNamed(c)
	}
}

// unlock ends the transaction.
func (t *nameTx) unlock() {
	maps.DeleteFunc(t.db.lockedNames, func(_ string, holder *nameTx) bool { return holder == t })
	t.hasEnded = true
	close(t.ended)
}
