// SPDX-License-Identifier: Apache-2.0

// Package memjournal is an in-memory journal that replicas share, for tests. It has the timings
// and the fencing of package pgjournal, and works in a testing/synctest bubble.
//
//	db := memjournal.New()
//	j := db.Open("a", nil)
//	h := host.New(host.WithJournal(j))
//
// A [Link] lies between each replica and the database, so that a test can delay or fail calls.
// [Database.CutPower] undoes the writes that a SQLite journal would not have synced.
//
// # Caveats
//
// The journal has no administrator, so it never has a replay. It scans its lists in each call,
// and suits only a few thousand messages. It does not detect deadlocks: transactions that lock
// schedule names in different orders wait until a context ends.
package memjournal

import (
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Database holds what the replicas of one service share. It is safe for concurrent use.
type Database struct {
	mu       sync.Mutex // held for each transaction, and never while waiting
	lastID   int64
	watcher  func(Change)
	onSQL    func()
	keyLanes bool

	entries     []*entry // oldest first, like the other lists
	letters     []localretry.DeadLetter
	outbox      []stored.Outgoing
	named       map[string]stored.Outgoing
	lockedNames map[string]*nameTx

	replicas   []*shared.Replica
	pauses     map[core.Destination]shared.Pause
	buckets    map[string]bucket
	crashMarks []*crashMark
	relays     map[string]int64     // the replica that publishes each endpoint's outbox, or 0
	inbox      map[string]time.Time // when each committed mark expires
	open       map[string]*inboxTx  // the open transactions, by mark

	sources        *sources.Record
	encodedSources []byte

	disk disk
}

// Change is something that has happened to a stored message.
type Change struct {
	Replica string // the replica's name, as passed to Open; empty for the action Named
	Action  Action
	Message core.Message
}

// Action is the kind of a [Change].
type Action string

// The actions.
const (
	Stored       Action = "stored" // the message was stored as a local retry
	Copied       Action = "stored as a copy"
	Named        Action = "stored under a name"
	Claimed      Action = "claimed"
	Rescheduled  Action = "rescheduled"
	Released     Action = "released"
	Removed      Action = "removed"
	DeadLettered Action = "dead-lettered"
)

// Contents lists the messages in a database, oldest first.
type Contents struct {
	Copies       []journaltype.JournalEntry
	LocalRetries []localretry.Entry
	DeadLetters  []dlq.Letter
	Outbox       []stored.Outgoing
	Named        []stored.Outgoing // in the order of their due times
}

// New returns an empty database.
func New() *Database {
	return &Database{
		pauses:      make(map[core.Destination]shared.Pause),
		buckets:     make(map[string]bucket),
		named:       make(map[string]stored.Outgoing),
		lockedNames: make(map[string]*nameTx),
		relays:      make(map[string]int64),
		inbox:       make(map[string]time.Time),
		open:        make(map[string]*inboxTx),
	}
}

// Watch calls f for each change to a copy, local retry or dead letter, and for each named message
// that is stored. The database is locked during the call. Call Watch before Open.
func (d *Database) Watch(f func(Change)) { d.watcher = f }

// OnSQL calls f when a handler tries to run SQL in its inbox transaction. Call OnSQL before Open.
func (d *Database) OnSQL(f func()) { d.onSQL = f }

// Contents returns the stored messages, which the caller must not modify.
func (d *Database) Contents() Contents {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := Contents{Outbox: slices.Clone(d.outbox), Named: d.namedByDue()}
	for _, e := range d.entries {
		if e.local {
			c.LocalRetries = append(c.LocalRetries, e.asRetry())
		} else {
			c.Copies = append(c.Copies, e.asCopy())
		}
	}
	for i := range d.letters {
		c.DeadLetters = append(c.DeadLetters, d.letters[i].Letter)
	}
	return c
}

// Pending counts the waiting retries and copies, and the messages in the outbox. It leaves out
// scheduled messages, and the parked copies and held retries that need an operator.
func (d *Database) Pending() (waiting, outbox int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	held := make(map[queue]lines)
	for _, q := range d.queues(true) {
		held[q] = d.linesOf(q)
	}
	for _, e := range d.entries {
		scheduled := !e.local && e.copied.Copy.Subscription == ""
		if !scheduled && e.copied.Failures == 0 && held[e.queue][e.retry.OrderKey].letters == 0 {
			waiting++
		}
	}
	return waiting, len(d.outbox)
}

func (d *Database) newID() int64 {
	d.lastID++
	return d.lastID
}

func (d *Database) report(replica string, a Action, m core.Message) {
	if d.watcher != nil {
		d.watcher(Change{replica, a, m})
	}
}
