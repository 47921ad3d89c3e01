// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/backoff"
)

const (
	// pollInterval is how soon changes by other processes are noticed, and how often a
	// failing journal is tried again.
	pollInterval = time.Second
	// leaseMargin is how much longer than the publish timeout a claim lasts.
	leaseMargin = time.Minute

	// The delays before a parked record is tried again.
	firstParkDelay = 5 * time.Second
	maxParkDelay   = 5 * time.Minute
	parkJitter     = 0.25
)

var errClosed = errors.New("journal is closed")

// BatchJournal is host.BatchJournal in the scheduler's terms.
type BatchJournal interface {
	Write(ctx context.Context, add, reschedule []Entry, remove []string, dead []dlq.Letter) (ids []string, err error)
	Claim(ctx context.Context, c Claim) ([]*Record, error)
	Stats(ctx context.Context) ([]Stats, error)
}

// Entry is a record with the schedule to store for it.
type Entry struct {
	Record   *Record
	Due      time.Time
	Failures int
	Reason   string
}

// Claim mirrors host.JournalClaim.
type Claim struct {
	Endpoint string
	Now      time.Time
	Lease    time.Duration
	Messages int
	Bytes    int64
}

// Stats mirrors host.JournalStats.
type Stats struct {
	Endpoint string
	Waiting  int
	Parked   int
	NextDue  time.Time
}

// BatchOptions configure a BatchStore.
type BatchOptions struct {
	Journal        BatchJournal
	Logger         *slog.Logger
	PublishTimeout time.Duration
	// Configured reports whether an endpoint exists. Records for others are left alone.
	Configured func(endpoint string) bool
	// NewKey, if set, supplies the key of each new record that has none.
	NewKey func() string
}

// BatchStore is a Store whose records wait on disk. One goroutine commits the writes that
// queued up during its previous commit, and claims due records for the scheduler.
//
// Failed writes are tried again until shutdown, while their deliveries stay unsettled.
// The credit windows therefore bound the queue.
type BatchStore struct {
	o      BatchOptions
	health health
	wake   chan struct{}
	open   context.Context
	close  context.CancelFunc
	worker sync.WaitGroup

	mu         monitor.Monitor
	phase      phase
	queued     []write
	unfinished int // queued or being committed
	claims     claims
	status     Status
}

// NewBatchStore returns a store. Load starts its goroutine.
func NewBatchStore(o BatchOptions) *BatchStore {
	o.PublishTimeout = cmp.Or(o.PublishTimeout, publish.DefaultTimeout)
	d := &BatchStore{o: o, health: health{log: o.Logger}, wake: make(chan struct{}, 1), claims: newClaims()}
	d.open, d.close = context.WithCancel(context.Background())
	return d
}

// Offloads implements Store.
func (*BatchStore) Offloads() bool { return true }

// Load implements Store.
func (d *BatchStore) Load(ctx context.Context, to Loader) error {
	stats, err := d.o.Journal.Stats(ctx)
	if err != nil {
		return fmt.Errorf("read stored retries: %w", err)
	}
	for _, s := range stats {
		if !d.o.Configured(s.Endpoint) {
			lograte.Log(d.o.Logger, slog.LevelWarn, core.LogJournal, "journal holds retries for an endpoint that is not configured; they are kept",
				"endpoint", s.Endpoint, "count", s.Waiting+s.Parked, "fix", "add the endpoint again, or remove them with longshore retries cancel")
		}
	}
	_, err = d.claimDue(ctx, to)
	d.health.set(err)
	d.worker.Go(func() { d.run(to) })
	return nil
}

// Save implements Store.
func (d *BatchStore) Save(r *Record, done func(string, error)) {
	w := write{opAdd, Entry{Record: r, Due: r.Due}, done}
	if r.Letter != nil {
		w.op = opAddLetter
	}
	d.enqueue(w)
}

// Park implements Store. The record is tried again after a growing delay.
func (d *BatchStore) Park(r *Record, reason string, done func(error)) {
	due := time.Now().Add(backoff.Jitter(backoff.Delay(firstParkDelay, maxParkDelay, r.Failures), parkJitter))
	w := write{opReschedule, Entry{r, due, r.Failures + 1, reason}, func(_ string, err error) { done(err) }}
	if r.ID == "" {
		w.op = opAdd
	}
	d.enqueue(w)
}

// Remove implements Store.
func (d *BatchStore) Remove(r *Record, done func(error)) {
	d.enqueue(write{opRemove, Entry{Record: r}, func(_ string, err error) { done(err) }})
}

// Release implements Store.
func (d *BatchStore) Release(r *Record) {
	d.enqueue(write{opReschedule, Entry{r, r.Due, r.Failures, r.Reason}, func(string, error) {}})
}

// Rewound implements Store.
func (d *BatchStore) Rewound() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.claims.forgetKeys()
}

// Status implements Store.
func (d *BatchStore) Status() Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.status
	s.Err, s.Writes = d.health.get(), d.unfinished
	return s
}

// Stop implements Store.
func (d *BatchStore) Stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.phase = max(d.phase, phaseDraining)
}

// Drain implements Store. It also ends the leases of unpublished records.
func (d *BatchStore) Drain(ctx context.Context) {
	var claimed []*Record
	idle := func() bool {
		claimed = slices.Collect(maps.Values(d.claims.records))
		return d.unfinished == 0
	}
	if d.mu.Wait(ctx, idle) != nil {
		return
	}
	for _, r := range claimed {
		d.Release(r)
	}
	_ = d.mu.Wait(ctx, idle) // otherwise the leases expire
}

// Close implements Store.
func (d *BatchStore) Close(ctx context.Context) {
	d.mu.Lock()
	d.phase = phaseAborted
	d.mu.Unlock()
	d.close()
	_ = monitor.Join(ctx, &d.worker) // a journal that ignores its context is left behind
	d.fail(d.takeQueued(), errClosed)
}

func (d *BatchStore) run(to Loader) {
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	for d.open.Err() == nil {
		ctx, cancel := context.WithTimeout(d.open, journalTimeout)
		writeErr := d.commit(ctx)
		wait, claimErr := d.claimDue(ctx, to)
		cancel()
		if d.open.Err() != nil {
			return
		}
		wake, err := d.wake, cmp.Or(writeErr, claimErr)
		d.health.set(err)
		if err != nil {
			wake, wait = nil, pollInterval
		}
		timer.Reset(wait)
		select {
		case <-wake:
		case <-timer.C:
		case <-d.open.Done():
		}
	}
}

// claimDue passes due records to the scheduler and returns when to look again. Each
// endpoint has its own window, so one that is down does not hold up the others.
func (d *BatchStore) claimDue(ctx context.Context, to Loader) (wait time.Duration, err error) {
	stats, err := d.o.Journal.Stats(ctx)
	if err != nil {
		return 0, err
	}
	var status Status
	wait = pollInterval
	for _, s := range stats {
		if !d.o.Configured(s.Endpoint) {
			status.Orphaned += s.Waiting + s.Parked
			continue
		}
		status.Waiting += s.Waiting
		status.Parked += s.Parked
		status.NextDue = clock.Earliest(status.NextDue, s.NextDue)
		if until := time.Until(s.NextDue); until > 0 {
			wait = min(wait, until)
		} else if n, claimErr := d.claim(ctx, s.Endpoint, to); claimErr != nil {
			err = claimErr
		} else if n > 0 {
			wait = 0
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status = status
	return wait, err
}

func (d *BatchStore) claim(ctx context.Context, endpoint string, to Loader) (int, error) {
	d.mu.Lock()
	room, running := d.claims.room(endpoint), d.phase == phaseRunning
	d.mu.Unlock()
	if !running {
		return 0, nil
	}
	if room.messages <= 0 || room.bytes <= 0 {
		to.Crowded(endpoint)
		return 0, nil
	}
	records, err := d.o.Journal.Claim(ctx, Claim{endpoint, time.Now(), d.o.PublishTimeout + leaseMargin, room.messages, room.bytes})
	if err != nil {
		return 0, err
	}
	n := len(records)
	d.mu.Lock()
	// A record that outlived its lease here has just had it renewed.
	records = slices.DeleteFunc(records, func(r *Record) bool { return !d.claims.add(r) })
	d.mu.Unlock()
	for _, r := range records {
		to.Restore(r)
	}
	return n, nil
}
