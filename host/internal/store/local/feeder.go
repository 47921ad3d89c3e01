// SPDX-License-Identifier: Apache-2.0

// Package local stores local retries in the journal. When an entry is due, the package passes it
// back to its subscription through a stream.Injector. The entry stays in the journal until an
// attempt has settled it, so a crash does not lose it.
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// Feeder writes and claims the local retries of all subscriptions of a host, on one goroutine. A
// nil Feeder does nothing.
//
//  1. Queue adds each subscription, and Load reads their state from the journal.
//  2. Start begins to write entries and to claim the due ones.
//  3. Stop ends the claiming. Writes continue.
//  4. Close writes the remaining results.
type Feeder struct {
	// Delayed, if set before Load, returns a recent result of shared.DelayCounter without blocking.
	Delayed func() map[core.Destination]int

	store   localretry.Store
	shared  shared.Store  // nil unless replicas share the journal
	newKey  func() string // generates unique entry keys; nil unless replicas share the journal
	queues  map[core.Destination]*Queue
	health  *batch.Health
	orphans *lograte.Orphans

	// Only the feeder's goroutine uses these fields.
	stats       []localretry.Stats
	statsReadAt time.Time

	mu     monitor.Monitor // also guards the queues
	writer *batch.Writer[write]
	// staleStats is set from a commit until the stats are read again.
	staleStats        bool
	orphaned          int
	orphanedScheduled int
	closing           context.Context // the context of Close, set once Close has released the claimed entries
}

// Status describes a Feeder.
type Status struct {
	Waiting           int       // retries of the host's subscriptions
	Scheduled         int       // delayed messages of those subscriptions, stored by a move between brokers
	Orphaned          int       // entries of other subscriptions
	OrphanedScheduled int       // how many of the orphaned entries are delayed messages
	NextDue           time.Time // when the next unclaimed entry should start, or zero
	Busy              bool      // a write is pending, or an entry is running or scheduled to run
	Err               error     // why the journal does not work, or nil
}

// NewFeeder returns a feeder without queues. replicas is nil unless the journal is shared.
func NewFeeder(store localretry.Store, replicas shared.Store, log *slog.Logger) *Feeder {
	f := &Feeder{store: store, queues: make(map[core.Destination]*Queue)}
	f.orphans = lograte.NewOrphans(log, "journal holds retries for a subscription that is not configured; they are kept",
		"if it was renamed, run longshore retries move; otherwise add it again, or run longshore retries cancel")
	f.health = &batch.Health{
		Log:       log,
		Failed:    "journal failed; local retries wait, and failed messages stay unacked",
		Recovered: "journal stores local retries again",
	}
	f.writer = batch.NewWriter(batch.Options[write]{
		Lock: &f.mu, Health: f.health,
		Apply: f.apply, Refuse: write.finish, IsRemoval: write.isRemoval, IsUpdate: write.isUpdate, Read: f.lookUpAlone,
		Skip: f.skip, Postpone: f.postpone,
		// If an earlier message of a key goes back to the broker, a later one must not be stored.
		NoGaps: true,
	})
	if replicas != nil {
		f.shared, f.newKey = replicas, shared.NewKeys()
	}
	return f
}

// Load reads which ordering keys are blocked. It must return before the first message is handled.
func (f *Feeder) Load(ctx context.Context) error {
	if f == nil {
		return nil
	}
	stats, err := f.readStats(ctx)
	for _, s := range stats {
		if q := f.queueOf(&s); q != nil && s.HeldKeys > 0 && err == nil {
			err = q.loadKeys(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("read local retries: %w", err)
	}
	return nil
}

// Start begins to write entries and to claim the due ones.
func (f *Feeder) Start() {
	if f != nil {
		f.writer.Start(f.round)
	}
}

// Wake makes the feeder look for entries now, because a destination has recovered.
func (f *Feeder) Wake() {
	if f != nil {
		f.writer.Wake()
	}
}

// Status returns a snapshot, without I/O.
func (f *Feeder) Status() (s Status) {
	if f == nil {
		return s
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s = Status{Orphaned: f.orphaned, OrphanedScheduled: f.orphanedScheduled, Busy: f.writing(), Err: f.health.Err()}
	for _, q := range f.queues {
		scheduled := f.scheduled(&q.stats)
		s.Waiting += q.stats.Waiting - scheduled
		s.Scheduled += scheduled
		s.Busy = s.Busy || len(q.claimed) > 0 || claimable(&q.stats)
		s.NextDue = clock.Earliest(s.NextDue, q.lateFrom())
	}
	return s
}

// Stop ends the claiming of due entries. Writes continue.
func (f *Feeder) Stop() {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.writer.Stop()
		f.writer.Wake()
	}
}

// Close writes the queued results and releases the entries that are still claimed. It gives up
// when ctx ends. An entry whose result was not written runs again after a restart.
func (f *Feeder) Close(ctx context.Context) {
	if f == nil {
		return
	}
	f.mu.Lock()
	f.closing = ctx
	for _, q := range f.queues {
		for id := range q.claimed {
			f.enqueue(write{op: opRelease, entry: localretry.Entry{ID: id}})
		}
		clear(q.claimed)
	}
	f.mu.Unlock()
	f.Stop()
	_ = f.mu.Wait(ctx, func() bool { return !f.writing() })
	f.writer.Close(ctx)
}

// releaseLate releases entries whose claim returned after Close had released the others. Claims do not
// expire, so the next host on the same open journal would never get these entries. It bypasses the
// writer, which may already refuse writes. Close waits for the round that calls it.
func (f *Feeder) releaseLate(entries []localretry.Entry) error {
	if len(entries) == 0 || f.shared != nil { // a replica's claims end when it leaves
		return nil
	}
	var b localretry.Batch
	for i := range entries {
		b.Release = append(b.Release, entries[i].ID)
	}
	return f.store.WriteLocal(f.closing, b)
}

// writing reports whether there are writes that the queues' stats do not include yet. The caller
// holds the lock.
func (f *Feeder) writing() bool { return f.writer.Pending() > 0 || f.staleStats }

// round commits the queued writes, answers the lookups and feeds due entries to their
// subscriptions. It implements batch.Round.
func (f *Feeder) round(ctx context.Context) (time.Duration, error) {
	wait, err := f.commitAndFeed(ctx)
	works := err == nil && (f.shared == nil || f.leased(f.lease()))
	for _, q := range f.queues {
		q.Target.RoundEnded(works)
	}
	return wait, err
}

func (f *Feeder) commitAndFeed(ctx context.Context) (wait time.Duration, err error) {
	f.mu.Lock()
	lookups := f.takeLookups()
	f.mu.Unlock()
	writeErr := f.writer.Commit(ctx)
	writeErr = f.lookUp(ctx, lookups, writeErr)
	if errors.Is(writeErr, batch.ErrRepeat) {
		return 0, nil
	}
	stats, err := f.roundStats(ctx)
	f.mu.Lock()
	stopped := f.writer.Stopped()
	f.mu.Unlock()
	wait = batch.PollInterval
	if err != nil || stopped || f.shared != nil && !f.leased(f.lease()) {
		return wait, cmp.Or(writeErr, err)
	}
	for _, s := range stats {
		if q := f.queueOf(&s); q != nil && (claimable(&s) || q.claimFailed) {
			next, claimErr := q.feed(ctx, &s)
			wait, err = min(wait, next), cmp.Or(err, claimErr)
		}
	}
	for _, q := range f.queues {
		q.noticeForeignEntries()
		err = cmp.Or(err, q.correctKeys(ctx))
	}
	return wait, cmp.Or(writeErr, err)
}
