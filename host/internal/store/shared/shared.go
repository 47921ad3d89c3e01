// SPDX-License-Identifier: Apache-2.0

// Package shared is the contract between a host and a journal that several replicas use at
// once. It is internal so that it can change; package pgjournal implements it.
package shared

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// ErrUnavailable marks a failure of the database or the connection, as opposed to a problem with a message.
var ErrUnavailable = errors.New("the database is unavailable")

// ErrDisconnected accompanies ErrUnavailable if an inbox transaction has lost its connection
// although the database still answers. The handler may have caused that.
var ErrDisconnected = errors.New("the inbox transaction lost its connection")

// ErrLocked accompanies ErrUnavailable if BeginInbox has stopped waiting for another transaction
// although the database still answers. Other marks may be free.
var ErrLocked = errors.New("the message's inbox row has been locked")

// ErrConflict marks an inbox transaction that the database has rolled back because of a
// serialization failure or a deadlock. It may succeed if it runs again.
var ErrConflict = errors.New("the inbox transaction conflicted with another")

// Store is the part of a shared journal that a single host does not need.
type Store interface {
	Membership
	Outbox
	Buckets
	Clock
	// BlockedAmong returns those of a subscription's order keys that have entries in the journal.
	BlockedAmong(ctx context.Context, at core.Destination, keys []string) ([]string, error)
	// BeginInbox starts a transaction and inserts or locks marks, in order. It waits for any other
	// transaction with one of them, so the marks must be distinct and sorted to prevent deadlocks.
	// It only reads the mark lookUp, which may be nil, and may do so before that wait.
	// All errors match ErrUnavailable.
	BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, opts InboxOptions) (InboxTx, error)
	// IsServer reports whether text is a connection string for the journal's database server.
	IsServer(text string) bool
	// InboxLimit returns how many inbox transactions can be open at once, or 0 if that is unknown.
	InboxLimit() int
}

// Clock is the clock that decides when a journal's messages are due.
type Clock interface {
	// ClockLag returns how far the journal's clock is behind this process's, or 0 if it is not behind.
	ClockLag() time.Duration
}

// Membership is a host's place among the replicas of its service.
type Membership interface {
	// Join registers the host and keeps its lease until Leave.
	Join(ctx context.Context, m Member) error
	// Leave ends the host's claims.
	Leave(ctx context.Context)
	// View returns the result of the latest heartbeat, without I/O. It must not be modified.
	View() *View
	// SetPaused stores a pause for all replicas, and returns once View includes it.
	SetPaused(ctx context.Context, at core.Destination, paused bool) error
	// CrashCount returns the highest count among the crash marks that replicas had under a key
	// when they were taken over. certain is false if another replica has that mark now, and has
	// sent no heartbeat within the given time, so it may have crashed.
	CrashCount(ctx context.Context, key string, within time.Duration) (count int, certain bool, err error)
}

// Member describes a host to the other replicas.
type Member struct {
	Endpoints     []string
	Subscriptions []core.Destination
	// Connected is called before each heartbeat. It reports whether the replica takes or keeps the
	// role of an endpoint's relay.
	Connected func(endpoint string) bool
	// Retired, if set, reports whether the replica has stopped serving an endpoint's subscriptions permanently.
	Retired func(endpoint string) bool
	// Problems, if set, is called before each heartbeat. It returns the replica's encoded health problems.
	Problems func() []byte
	// Changed is called after each heartbeat, one call at a time.
	Changed func(*View)
}

// Served returns the subscriptions that a heartbeat announces. A replay runs on a replica that serves it.
func (m *Member) Served() []core.Destination {
	return slices.DeleteFunc(slices.Clone(m.Subscriptions), func(at core.Destination) bool { return m.Retired != nil && m.Retired(at.Endpoint) })
}

// View is the state of the service as of a replica's heartbeat.
type View struct {
	At       time.Time // when the heartbeat began
	Lease    Lease
	Replicas []Replica // the live replicas, oldest first
	Crashed  []Replica // the silent replicas that this one has recently taken over from, unless they have returned
	Pauses   map[core.Destination]Pause
	// Sources is the record of sources, which includes the moves. It is nil if the schema has none.
	Sources *sources.Record
	// Relays lists the endpoints whose outbox this replica publishes.
	Relays []string
	// Outbox counts waiting messages by endpoint, up to a limit.
	Outbox map[string]int
	// Overlooked counts the outbox messages that a full read has found since the previous heartbeat,
	// and that the other reads had missed.
	Overlooked int64
	// Crashes counts the crash marks of replicas that were taken over, or have been silent for
	// three heartbeats. A key's count is its highest stored count, or the number of those replicas
	// that have it if that is higher. It is only a hint; CrashCount is authoritative.
	Crashes map[string]int
	// TableBytes has the sizes of the journal's tables, by name. It is nil until they are known.
	TableBytes map[string]int64
	// Shortage is set if inbox handlers have waited since the previous heartbeat, because the
	// database has too few connections.
	Shortage error
	// Lock is set while this replica's inbox transactions, or the journal's own, wait for a lock of
	// another session. It is current even if Err is set, and may be the cause.
	Lock *LockWait
	Err  error // why the latest heartbeat failed; the other fields are then older
}

// LockWait describes the lock that has held up the most transactions for 10 s or longer.
type LockWait struct {
	Waiting int       // the number of waiting transactions; for a journal table, on all replicas
	Since   time.Time // when the first transaction began to wait
	Lock    string    // describes the lock, such as `a row of table orders`
	Holder  string    // such as `session 4711 (user app, psql, idle in transaction)`, without its query
}

// Lease is a replica's right to its claims.
type Lease struct {
	// Owner identifies the replica. It changes if the others have taken over its work.
	Owner int64
	Until time.Time // the end of the lease on this process's monotonic clock, safely before any takeover
}

// Valid reports whether the lease has not run out.
func (l Lease) Valid() bool { return time.Now().Before(l.Until) }

// Replica is a live host of the service.
type Replica struct {
	ID            int64
	Name          string
	Started, Seen time.Time
	Endpoints     []string
	Subscriptions []core.Destination
	Problems      []byte // the encoded health problems; see Member.Problems
}

// Live converts replicas to the type that the record of sources uses.
func Live(replicas []Replica) (live []sources.Replica) {
	for _, r := range replicas {
		live = append(live, sources.Replica{ID: r.ID, Name: r.Name, Endpoints: r.Endpoints, Subscriptions: r.Subscriptions})
	}
	return live
}

// Mover is the optional part of a Store that a move needs beyond diverting messages.
type Mover interface {
	// EachStored visits the outbox, the scheduled messages and the retries, in pages.
	EachStored(ctx context.Context, visit func([]*stored.Message) error) error
	// Adopt adds local retries and deletes copies, in one transaction. That never commits after ctx's deadline.
	Adopt(ctx context.Context, entries []localretry.Entry, copies []string) error
}

// DelayCounter is the optional part of a Store that distinguishes delayed messages from local retries.
type DelayCounter interface {
	// CountDelayed returns how many local entries of each subscription are delayed messages that a move
	// has stored. It may read all entries.
	CountDelayed(ctx context.Context) (map[core.Destination]int, error)
}

// Pause is the stored state of a subscription. Version grows with each request.
type Pause struct {
	Paused  bool
	Version int64
}

// The limits of one read from an outbox queue. After a crash, up to that many messages can be published twice.
const (
	MaxLaneMessages = 256
	MaxLaneBytes    = 256 << 10 // exceeded by at most one message
)

// Outbox holds the messages that transactions have committed. A lane is an ordered queue within it: the
// messages of one destination or key, or rarely of several, in commit order.
type Outbox interface {
	// WatchOutbox sets the function that is called when this process has stored a message for an
	// endpoint. Its transaction may commit later, or never. written must not block.
	WatchOutbox(endpoint string, written func())
	// UseKeyLanes orders new messages by their key, if they have one, instead of by their destination.
	UseKeyLanes()
	// ReadOutbox returns the first messages of up to n outbox queues that are not busy, and whether it
	// may have missed others. Successive calls rotate through the queues.
	ReadOutbox(ctx context.Context, endpoint string, busy []int64, n int) (lanes [][]stored.Outgoing, more bool, err error)
	// ReadOutboxLanes returns the first messages of the given outbox queues, except those that are empty.
	ReadOutboxLanes(ctx context.Context, endpoint string, lanes []int64) ([][]stored.Outgoing, error)
	// SettleOutbox deletes messages. Those with a Due time become ordinary copies. It deletes
	// nothing unless the replica is their relay, because the next relay must repeat all of them or none.
	SettleOutbox(ctx context.Context, done []stored.Outgoing) error
}

// KeyLanes is the number of outbox queue IDs that are reserved for keys, from 0 up. A destination's ID is a
// 63-bit hash, so it is almost never among them. If it is, its messages are merely published one at a time.
const KeyLanes = 1 << 40

// IsKeyLane reports whether an outbox queue belongs to a key, rather than to a destination.
func IsKeyLane(lane int64) bool { return lane < KeyLanes }

// InboxOptions are the settings of a subscription's inbox transactions.
type InboxOptions struct {
	Retention time.Duration // how long the inbox keeps the marks
	Isolation string        // the SQL isolation level, in lower case; empty for the default
}

// InboxTx is the transaction of one handler call.
type InboxTx interface {
	// Found reports whether a mark that was passed to BeginInbox had been committed before. That
	// is certain to survive a failover only once Commit has succeeded.
	Found(mark []byte) bool
	// Context returns ctx with the transaction, for the handler.
	Context(ctx context.Context) context.Context
	// Savepoint returns a function that undoes the work from now on.
	Savepoint(ctx context.Context) (undo func(), err error)
	// Failed reports, after the handler has returned, whether the transaction is known to refuse
	// further statements.
	Failed() bool
	// CancelScheduled deletes a named message, and reports whether there was one.
	CancelScheduled(ctx context.Context, name string) (bool, error)
	// Commit adds messages to the outbox, schedules those that have a name, and commits.
	Commit(ctx context.Context, messages []stored.Outgoing) error
	// Abort rolls back after a handler has failed. If the transaction had already ended, had met
	// a conflict or was misused, it returns the reason.
	Abort() error
	// Rollback must follow a failed Commit. It does nothing after a successful one, or after Abort.
	Rollback()
}

// NewKeys returns a generator of unique keys for entries that have none. If a commit's reply is lost, the
// commit is repeated, and only a key prevents a duplicate entry.
func NewKeys() func() string {
	prefix, n := GeneratedKey+rand.Text()[:16], new(atomic.Uint64)
	return func() string { return fmt.Sprintf("%s%012x", prefix, n.Add(1)) }
}

// GeneratedKey begins each key from NewKeys.
const GeneratedKey = "~"

// OutboxWrites holds the callbacks of Outbox.WatchOutbox. The zero value is ready to use.
type OutboxWrites struct{ byEndpoint sync.Map }

// Watch sets the callback for an endpoint's outbox writes.
func (w *OutboxWrites) Watch(endpoint string, written func()) { w.byEndpoint.Store(endpoint, written) }

// Report calls the endpoint's callback, if Watch has set one.
func (w *OutboxWrites) Report(endpoint string) {
	if written, ok := w.byEndpoint.Load(endpoint); ok {
		written.(func())()
	}
}
