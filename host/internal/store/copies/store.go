// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// leaseMargin is how much longer than the publish timeout a claim lasts.
	leaseMargin = time.Minute

	// These constants set the delay before a parked record is tried again.
	firstParkDelay = 5 * time.Second
	maxParkDelay   = 5 * time.Minute
	parkJitter     = 0.25
)

// Journal is the part of journaltype.Journal that keeps copies.
type Journal interface {
	Write(ctx context.Context, b journaltype.JournalBatch) (ids []string, err error)
	Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error)
	Stats(ctx context.Context) ([]journaltype.JournalStats, error)
}

// StoreOptions configure a Store.
type StoreOptions struct {
	Journal        Journal
	Logger         *slog.Logger
	PublishTimeout time.Duration
	// Configured reports whether an endpoint exists. Records for others are left alone.
	Configured func(endpoint string) bool
	// CanPublish, if set, reports whether an endpoint's due records may be claimed. Until then they
	// keep their order in the journal.
	CanPublish func(endpoint string) bool
	// NewKey, if set, supplies the key of each new record that has none.
	NewKey func() string
}

// Store keeps records in the journal until they are due. One goroutine commits the writes that
// queued up during its previous commit, and claims due records for the scheduler.
//
// Writes do not block: each calls done exactly once, on any goroutine, when it is durable or has failed.
// Failed writes are tried again until shutdown, while their deliveries stay unsettled.
// The credit windows therefore bound the queue.
type Store struct {
	o       StoreOptions
	health  *batch.Health
	orphans *lograte.Orphans

	mu       monitor.Monitor
	writer   *batch.Writer[write]
	claims   claims
	status   Status
	claiming string // the endpoint whose records are being claimed
}

// Status describes a Store.
type Status struct {
	Waiting   int
	Scheduled int // see host.JournalStats
	Parked    int
	Orphaned  int                        // records for endpoints that are not configured
	Writes    int                        // writes that have not finished
	NextDue   time.Time                  // the earliest due time of an unclaimed record, or zero
	Endpoints []journaltype.JournalStats // the statistics of each configured endpoint; must not be modified
	Err       error                      // why the journal does not work, or nil
}

// NewStore returns a store. Load starts its goroutine.
func NewStore(o StoreOptions) *Store {
	o.PublishTimeout = cmp.Or(o.PublishTimeout, publish.DefaultTimeout)
	b := &Store{o: o, claims: newClaims()}
	b.health = &batch.Health{Log: o.Logger, Failed: "journal failed; messages that need it stay unacked", Recovered: "journal works again"}
	b.orphans = lograte.NewOrphans(o.Logger, "journal holds retries or scheduled messages for an endpoint that is not configured; they are kept",
		"if it was renamed, run longshore retries move; otherwise add it again, or run longshore retries cancel and longshore scheduled cancel")
	b.writer = batch.NewWriter(batch.Options[write]{
		Lock: &b.mu, Health: b.health,
		Apply: b.apply, Refuse: write.refuse, IsRemoval: write.isRemoval, Skip: b.skip,
	})
	return b
}

// Load starts feeding due records to the scheduler. It returns after the first batch.
func (b *Store) Load(ctx context.Context, to *Scheduler) error {
	if _, err := b.o.Journal.Stats(ctx); err != nil {
		return fmt.Errorf("read stored retries: %w", err)
	}
	_, err := b.claimDue(ctx, to)
	b.health.Set(err)
	b.writer.Start(func(ctx context.Context) (time.Duration, error) {
		writeErr := b.writer.Commit(ctx)
		wait, claimErr := b.claimDue(ctx, to)
		return wait, cmp.Or(writeErr, claimErr)
	})
	return nil
}

// Wake makes the store look for due records now.
func (b *Store) Wake() { b.writer.Wake() }

// Save stores a new record, and passes its ID to done.
func (b *Store) Save(r *Record, done func(string, error)) {
	w := write{op: opAdd, record: r, due: r.Due, done: done}
	if r.Letter != nil {
		w.op = opAddLetter
	}
	b.enqueue(w)
}

// Park keeps a record, saved or not, that could not be published. It is tried again after a growing delay.
func (b *Store) Park(r *Record, reason string, done func(error)) {
	due := time.Now().Add(backoff.Jitter(backoff.Delay(firstParkDelay, maxParkDelay, r.Failures), parkJitter))
	w := write{opReschedule, r, due, r.Failures + 1, reason, func(_ string, err error) { done(err) }}
	if r.ID == "" {
		w.op = opAdd
	}
	b.enqueue(w)
}

// Remove deletes a saved record.
func (b *Store) Remove(r *Record, done func(error)) {
	b.enqueue(write{op: opRemove, record: r, done: func(_ string, err error) { done(err) }})
}

// Release gives back a saved record whose published copy was lost, so that it is sent again.
func (b *Store) Release(r *Record) {
	b.enqueue(write{opReschedule, r, r.Due, r.Failures, r.Reason, func(string, error) {}})
}

// Rewound reports a seek. Messages that are read again after it do not count as redeliveries.
func (b *Store) Rewound() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.claims.forgetKeys()
}

// Status returns a snapshot, without I/O.
func (b *Store) Status() Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.status
	s.Err, s.Writes = b.health.Err(), b.writer.Pending()
	return s
}

// Stop stops claiming records. Failed writes are then no longer tried again.
func (b *Store) Stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writer.Stop()
}

// Drain waits for outstanding writes, or until ctx ends. It also ends the leases of unpublished records.
func (b *Store) Drain(ctx context.Context) {
	var claimed []*Record
	idle := func() bool {
		claimed = slices.Collect(maps.Values(b.claims.records))
		return b.writer.Pending() == 0
	}
	if b.mu.Wait(ctx, idle) != nil {
		return
	}
	for _, r := range claimed {
		b.Release(r)
	}
	_ = b.mu.Wait(ctx, idle) // if ctx ends first, the leases just expire
}

// Close cancels outstanding writes and waits for them, or until ctx ends.
func (b *Store) Close(ctx context.Context) { b.writer.Close(ctx) }

// claimDue passes due records to the scheduler and returns when to look again. Each
// endpoint has its own window, so one that is down does not hold up the others.
func (b *Store) claimDue(ctx context.Context, to *Scheduler) (wait time.Duration, err error) {
	stats, err := b.o.Journal.Stats(ctx)
	if err != nil {
		return 0, err
	}
	var status Status
	orphans := make(lograte.OrphanCounts)
	defer b.orphans.Update(orphans)
	wait = batch.PollInterval
	for _, s := range stats {
		if !b.o.Configured(s.Endpoint) {
			total := s.Waiting + s.Scheduled + s.Parked
			status.Orphaned += total
			orphans[core.Destination{Endpoint: s.Endpoint}] = total
			continue
		}
		status.Endpoints = append(status.Endpoints, s)
		status.Waiting += s.Waiting
		status.Scheduled += s.Scheduled
		status.Parked += s.Parked
		if !b.canPublish(s.Endpoint) {
			continue
		}
		status.NextDue = clock.Earliest(status.NextDue, s.NextDue)
		if until := time.Until(s.NextDue); until > 0 {
			wait = min(wait, until)
		} else if n, claimErr := b.claim(ctx, s.Endpoint, to); claimErr != nil {
			err = claimErr
		} else if n > 0 {
			wait = 0
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status = status
	return wait, err
}

func (b *Store) canPublish(endpoint string) bool {
	return b.o.CanPublish == nil || b.o.CanPublish(endpoint)
}

func (b *Store) claim(ctx context.Context, endpoint string, to *Scheduler) (int, error) {
	b.mu.Lock()
	room, running := b.claims.room(endpoint), !b.writer.Stopped()
	b.claiming = endpoint
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.claiming = ""
	}()
	if !running || !b.canPublish(endpoint) { // ask again, because a move may have seen no claim in progress
		return 0, nil
	}
	if room.messages <= 0 || room.bytes <= 0 {
		to.crowded(endpoint)
		return 0, nil
	}
	entries, err := b.o.Journal.Claim(ctx, journaltype.JournalClaim{
		Endpoint: endpoint, Now: time.Now(), Lease: b.o.PublishTimeout + leaseMargin, Messages: room.messages, Bytes: room.bytes,
	})
	if err != nil {
		return 0, err
	}
	records := make([]*Record, len(entries))
	for i := range entries {
		records[i] = recordOf(&entries[i])
	}
	b.mu.Lock()
	// Skip records that this host is still publishing. Their lease had expired, and the claim renewed it.
	records = slices.DeleteFunc(records, func(r *Record) bool { return !b.claims.add(r) })
	b.mu.Unlock()
	for _, r := range records {
		to.restore(r)
	}
	return len(entries), nil
}
