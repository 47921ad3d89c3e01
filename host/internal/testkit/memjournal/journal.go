// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
)

// Address is the fake connection string of every [Database].
const Address = "memory://journal"

var errClosed = errors.New("the journal is closed")

// Link carries one call from a replica to the database. It calls transact at most once, before
// it returns. To lose the reply to a commit, it calls transact and returns an error.
type Link func(ctx context.Context, call Call, transact func()) error

// Call names a round trip to the database.
type Call string

// The calls.
const (
	CallWrite        Call = "write"       // copies and dead letters
	CallWriteLocal   Call = "write-local" // local retries
	CallClaim        Call = "claim"
	CallStats        Call = "stats"
	CallHeldKeys     Call = "held-keys"
	CallLookup       Call = "lookup"
	CallHeartbeat    Call = "heartbeat"
	CallReadOutbox   Call = "read-outbox"
	CallSettleOutbox Call = "settle-outbox"
	CallBeginInbox   Call = "begin-inbox"
	CallCommitInbox  Call = "commit-inbox"
	CallCrashMark    Call = "crash-mark"
	CallWriteNamed   Call = "write-named" // schedules and cancels, also in an inbox transaction
	CallReadNamed    Call = "read-named"
	CallTakeTokens   Call = "take-tokens"
	CallOther        Call = "other"
)

// Single has the methods of durable.Single. This package cannot import durable, because the engine's
// tests use it and durable imports the engine.
type Single interface {
	journaltype.Journal
	dlq.Counter
	Schedule() schedule.Store
	PostProblems(encoded []byte) error
}

// Journal is one replica's connection to a [Database]. It is safe for concurrent use.
type Journal struct {
	db   *Database
	name string
	link Link

	writes shared.OutboxWrites

	writeLock contextMutex // held during each change to messages; guards claims
	claims    map[int64]claim
	nextSweep atomic.Pointer[time.Time] // when to look for unknown claims again; nil until the first claim

	view      atomic.Pointer[shared.View]
	lifetime  context.Context // cancelled when the replica leaves or is killed
	stop      context.CancelFunc
	routines  sync.WaitGroup
	leaveOnce sync.Once
	leaveErr  error
	killed    atomic.Bool
	stable    atomic.Bool // no heartbeat has failed within reconnectGrace

	heartbeatLock contextMutex // held during a heartbeat; guards the fields below
	member        shared.Member
	started       time.Time
	lastFailureAt time.Time
	loopsStarted  bool
}

// Open returns the journal of a new replica. A nil link delivers every call at once.
func (d *Database) Open(name string, link Link) *Journal {
	j := &Journal{
		db: d, name: name, link: link, started: time.Now(),
		writeLock: make(contextMutex, 1), heartbeatLock: make(contextMutex, 1), claims: make(map[int64]claim),
	}
	j.lifetime, j.stop = context.WithCancel(context.Background())
	j.view.Store(new(shared.View))
	return j
}

// Alone returns j as the journal of a single host, like a SQLite file. It ends the claims of all
// earlier hosts, which must have stopped, and sends no heartbeats. Call it right after Open.
func (j *Journal) Alone() Single {
	d := j.db
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.entries {
		e.release()
	}
	d.sync()
	if len(d.replicas) == 0 {
		d.register(j)
	}
	j.view.Store(&shared.View{Lease: shared.Lease{Owner: d.replicas[0].ID}})
	return struct{ Single }{j}
}

// PostProblems implements [Single]. It does nothing, because no tool can read this journal.
func (*Journal) PostProblems([]byte) error { return nil }

// Shared implements durable.Replicated.
func (j *Journal) Shared() shared.Store { return j }

// Close hands this replica's claims to the others. Closing twice is harmless.
func (j *Journal) Close(ctx context.Context) error {
	j.leaveOnce.Do(func() { j.leaveErr = j.deregister(ctx) })
	return j.leaveErr
}

// Kill acts as if the replica's process had died. Its transactions roll back, its heartbeats
// stop, and all later calls fail. Its claims remain until another replica takes over.
func (j *Journal) Kill() {
	j.killed.Store(true)
	j.stop()
	j.db.mu.Lock()
	defer j.db.mu.Unlock()
	j.db.terminate(func(t *inboxTx) bool { return t.j == j })
}

// transact runs f as one transaction. After an error, f may have run or not.
func (j *Journal) transact(ctx context.Context, call Call, f func()) error {
	if err := ctx.Err(); err != nil {
		return unavailable(call, err)
	}
	locked := func() {
		j.db.mu.Lock()
		defer j.db.mu.Unlock()
		if !j.killed.Load() {
			f()
		}
	}
	if j.link == nil {
		locked()
	} else if err := j.link(ctx, call, locked); err != nil {
		return unavailable(call, err)
	}
	if j.killed.Load() {
		return unavailable(call, errClosed)
	}
	return nil
}

// query is like transact, for a transaction with a result. The result is zero after an error.
func query[T any](ctx context.Context, j *Journal, call Call, f func() T) (T, error) {
	var result, zero T
	if err := j.transact(ctx, call, func() { result = f() }); err != nil {
		return zero, err
	}
	return result, nil
}

func unavailable(call Call, err error) error {
	return fmt.Errorf("journal call %s: %w: %w", call, shared.ErrUnavailable, err)
}

// contextMutex is a mutex whose wait ends when a context is done. Unlike a sync.Mutex, it lets
// the time in a synctest bubble advance.
type contextMutex chan struct{}

func (m contextMutex) with(ctx context.Context, f func() error) error {
	select {
	case m <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-m }()
	return f()
}
