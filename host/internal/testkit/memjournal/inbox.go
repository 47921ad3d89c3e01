// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var errTerminated = errors.New("the transaction was terminated")

type inboxKey struct{}

// inboxTx is an open transaction. It locks its marks until it ends.
type inboxTx struct {
	j       *Journal
	owner   int64
	marks   []string
	expires time.Time
	*nameTx

	// Guarded by the database's lock.
	found      map[string]bool
	work       []func()
	terminated bool
}

// OnCommit adds work to the inbox transaction in a handler's context. The database calls work
// when it commits the transaction, with its lock held. OnCommit panics if ctx has no transaction.
func OnCommit(ctx context.Context, work func()) {
	t := ctx.Value(inboxKey{}).(*inboxTx)
	t.j.db.mu.Lock()
	defer t.j.db.mu.Unlock()
	t.work = append(t.work, work)
}

// BeginInbox implements [shared.Store].
func (j *Journal) BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, opts shared.InboxOptions) (shared.InboxTx, error) {
	lease := j.View().Lease
	if !lease.Valid() {
		return nil, unavailable(CallBeginInbox, errLeaseExpired)
	}
	t := &inboxTx{j: j, owner: lease.Owner, expires: time.Now().Add(opts.Retention), nameTx: j.db.newNameTx()}
	for _, mark := range marks {
		t.marks = append(t.marks, string(mark))
	}
	for {
		holder, err := query(ctx, j, CallBeginInbox, func() *inboxTx { return t.lockMarks(string(lookUp)) })
		switch {
		case err != nil:
			t.Rollback()
			return nil, err
		case holder == t:
			return t, nil
		}
		select {
		case <-holder.ended:
		case <-ctx.Done():
			return nil, unavailable(CallBeginInbox, ctx.Err())
		}
	}
}

// lockMarks returns the transaction that holds the marks, which is t if they were free.
func (t *inboxTx) lockMarks(lookUp string) *inboxTx {
	d := t.j.db
	for _, mark := range t.marks {
		if holder := d.open[mark]; holder != nil {
			return holder
		}
	}
	t.found = map[string]bool{lookUp: d.hasMark(lookUp)}
	for _, mark := range t.marks {
		t.found[mark] = d.hasMark(mark)
		d.open[mark] = t
	}
	return t
}

func (t *inboxTx) storeMarks() {
	for _, mark := range t.marks {
		if !t.j.db.hasMark(mark) {
			t.j.db.inbox[mark] = t.expires
		}
	}
}

func (d *Database) hasMark(mark string) bool { return time.Now().Before(d.inbox[mark]) }

// InboxLimit implements [shared.Store]. There is no limit.
func (*Journal) InboxLimit() int { return 0 }

// IsServer implements [shared.Store]. The database's address is [Address].
func (*Journal) IsServer(text string) bool { return text == Address }

// ClockLag implements shared.Clock.
func (*Journal) ClockLag() time.Duration { return 0 }

func (t *inboxTx) Found(mark []byte) bool {
	t.j.db.mu.Lock()
	defer t.j.db.mu.Unlock()
	return t.found[string(mark)]
}

func (t *inboxTx) Context(ctx context.Context) context.Context {
	ctx = shared.WithoutSQL(ctx, &shared.NoSQL{Report: t.j.db.onSQL, Ended: t.ended})
	return context.WithValue(ctx, inboxKey{}, t)
}

func (t *inboxTx) Savepoint(context.Context) (undo func(), err error) {
	d := t.j.db
	d.mu.Lock()
	defer d.mu.Unlock()
	n, changes := len(t.work), len(t.changes)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		t.work, t.changes = t.work[:n], t.changes[:changes]
	}, nil
}

func (t *inboxTx) CancelScheduled(ctx context.Context, name string) (bool, error) {
	err := t.j.transact(ctx, CallWriteNamed, func() {})
	if err != nil {
		return false, err
	}
	return t.nameTx.CancelScheduled(ctx, name)
}

func (t *inboxTx) Failed() bool {
	t.j.db.mu.Lock()
	defer t.j.db.mu.Unlock()
	return t.terminated
}

func (t *inboxTx) Commit(ctx context.Context, messages []stored.Outgoing) error {
	defer t.Rollback() // a failed commit closes the connection
	d := t.j.db
	for i := range messages {
		if m := &messages[i]; m.Name != "" {
			if err := t.Schedule(ctx, m); err != nil {
				return unavailable(CallCommitInbox, err)
			}
		}
	}
	committed, err := query(ctx, t.j, CallCommitInbox, func() bool {
		if !t.end() {
			return false
		}
		t.storeMarks()
		t.applyChanges()
		for i := range messages {
			if m := &messages[i]; m.Name == "" {
				d.addOutgoing(m)
				t.j.writes.Report(m.Copy.To.Endpoint)
			}
		}
		for _, work := range t.work {
			work()
		}
		return true
	})
	if err == nil && !committed {
		return unavailable(CallCommitInbox, errTerminated)
	}
	return err
}

// Abort bypasses the link, because a database also rolls back when it loses the connection.
func (t *inboxTx) Abort() error {
	t.j.db.mu.Lock()
	defer t.j.db.mu.Unlock()
	t.end()
	if t.terminated {
		return unavailable(CallCommitInbox, errTerminated)
	}
	return nil
}

func (t *inboxTx) Rollback() { _ = t.Abort() } // Rollback has no error to return

// end unlocks the marks, and reports whether the transaction was still open.
func (t *inboxTx) end() bool {
	if t.j.db.open[t.marks[0]] != t {
		return false
	}
	for _, mark := range t.marks {
		delete(t.j.db.open, mark)
	}
	t.unlock()
	return true
}

// terminate rolls back the open transactions that match.
func (d *Database) terminate(match func(*inboxTx) bool) {
	for _, t := range d.open {
		if match(t) {
			t.terminated = true
			t.end()
		}
	}
}
