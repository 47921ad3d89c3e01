// SPDX-License-Identifier: Apache-2.0

// Package replay hands stored dead letters to their subscriptions again, and deletes those
// that are past their retention. A letter stays in the store until its handler has succeeded.
package replay

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/host/internal/stream"
)

const (
	// pollInterval is how soon requests and cancellations are noticed, and how often a
	// failing store is tried again.
	pollInterval   = time.Second
	expireInterval = time.Minute
)

// Target is a subscription that takes replays.
type Target struct {
	*stream.Injector
	Capacity int // messages that its workers can hold
}

// Options configure a Replayer.
type Options struct {
	Store     dlq.Store
	Log       *slog.Logger
	Targets   map[core.Destination]Target // by endpoint and subscription
	Retention time.Duration               // 0 keeps dead letters forever
}

// Replayer runs a store's replays, one at a time for each subscription. A nil Replayer
// does nothing.
type Replayer struct {
	Options
	running, open context.Context // until Stop, and until Close returns
	stop, close   context.CancelFunc
	closing       chan struct{}
	goroutines    sync.WaitGroup
	wake          chan struct{}
	busy          atomic.Bool
	errorLog      rate.Sometimes

	jobs map[core.Destination]*job // used by poll alone
}

// Start resumes the unfinished replays and watches for new ones. Close must be called.
func Start(o Options) *Replayer {
	r := &Replayer{Options: o, closing: make(chan struct{}), wake: make(chan struct{}, 1), jobs: make(map[core.Destination]*job)}
	r.open, r.close = context.WithCancel(context.Background())
	r.running, r.stop = context.WithCancel(r.open)
	r.errorLog.Interval = time.Minute
	r.busy.Store(true)
	r.goroutines.Go(func() {
		r.expire() // first, so that a service with finite input applies the retention too
		if o.Retention > 0 {
			r.goroutines.Go(func() { r.every(expireInterval, nil, r.expire) })
		}
		r.poll()
		r.every(pollInterval, r.wake, r.poll)
	})
	return r
}

// Busy reports whether a replay may be running.
func (r *Replayer) Busy() bool { return r != nil && r.busy.Load() }

// Stop starts no more messages. The replays continue in the host's next run.
func (r *Replayer) Stop() {
	if r != nil {
		r.stop()
	}
}

// Close records the results so far, unless ctx ends first.
func (r *Replayer) Close(ctx context.Context) {
	if r != nil {
		r.stop()
		close(r.closing)
		_ = monitor.Join(ctx, &r.goroutines) // unrecorded messages are replayed again
		r.close()
	}
}

func (r *Replayer) every(interval time.Duration, wake <-chan struct{}, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-wake:
		case <-r.running.Done():
			return
		}
		f()
	}
}

func (r *Replayer) poll() {
	// Before the query, so that its result includes the last write of each finished job.
	maps.DeleteFunc(r.jobs, func(_ core.Destination, j *job) bool { return j.finished.Load() })
	defer func() { r.busy.Store(len(r.jobs) > 0) }()
	replays, err := r.Store.RunningReplays(r.running)
	if !r.succeeded(err) || r.running.Err() != nil {
		return
	}
	for _, j := range r.jobs {
		if !slices.ContainsFunc(replays, func(p dlq.Replay) bool { return p.ID == j.ID }) {
			j.cancel()
		}
	}
	for _, p := range replays {
		if at := (core.Destination{Endpoint: p.Endpoint, Name: p.Subscription}); r.jobs[at] == nil {
			r.jobs[at] = newJob(r, p, r.Targets[at])
			r.goroutines.Go(r.jobs[at].run)
		}
	}
}

func (r *Replayer) expire() {
	before := time.Now().Add(-r.Retention)
	for r.Retention > 0 && r.running.Err() == nil {
		n, err := r.Store.ExpireDeadLetters(r.open, before)
		if !r.succeeded(err) || n == 0 {
			return
		}
		lograte.Log(r.Log, slog.LevelWarn, core.LogExpired, "deleted dead letters that are older than the retention", "count", n, "retention", r.Retention)
	}
}

// succeeded reports whether err is nil, and logs an error at most once a minute.
func (r *Replayer) succeeded(err error) bool {
	if err != nil && !errors.Is(err, context.Canceled) {
		r.errorLog.Do(func() {
			lograte.Log(r.Log, slog.LevelError, core.LogJournal, "dead-letter store failed; replays and retention wait until it works", "error", err)
		})
	}
	return err == nil
}
