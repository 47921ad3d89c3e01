// SPDX-License-Identifier: Apache-2.0

// Package replay hands stored dead letters to their subscriptions again, and deletes those
// that are past their retention. A letter stays in the store until its handler has succeeded.
package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// pollInterval is how soon requests and cancellations are noticed, and how often a
	// failing store is tried again.
	pollInterval   = time.Second
	expireInterval = time.Minute
	// A subscription starts no further replay while maxStalled replays are waiting for retries, or while their
	// letters reach the size limit below.
	maxStalled      = 64
	maxStalledBytes = 64 << 20
)

// Target is a subscription that takes replays.
type Target struct {
	NewInjector func() *stream.Injector // called once per replay, so that a replay withdraws only its own letters
	Capacity    int                     // how many messages the subscription's workers can hold
}

// Options configure a Replayer.
type Options struct {
	Store     dlq.Store
	Log       *slog.Logger
	Targets   map[core.Destination]Target // by endpoint and subscription
	Retention time.Duration               // 0 keeps dead letters forever
	Memory    *budget.Budget              // may be nil
}

// Replayer runs a store's replays, one at a time for each subscription, except that a replay
// that only waits for retries lets the next one run. A nil Replayer does nothing.
type Replayer struct {
	Options
	running, open context.Context // Stop cancels r.running; r.open is cancelled when Close returns
	stop, close   context.CancelFunc
	closing       chan struct{}
	goroutines    sync.WaitGroup
	wake          chan struct{}
	busy          atomic.Bool
	errorLog      rate.Sometimes

	jobs map[string]*job // the running jobs by replay ID; only poll uses it
}

// Start resumes the unfinished replays and watches for new ones. Close must be called.
func Start(o Options) *Replayer {
	r := &Replayer{Options: o, closing: make(chan struct{}), wake: make(chan struct{}, 1), jobs: make(map[string]*job)}
	r.open, r.close = context.WithCancel(context.Background())
	r.running, r.stop = context.WithCancel(r.open)
	r.errorLog.Interval = time.Minute
	r.busy.Store(true)
	r.goroutines.Go(func() {
		r.expire() // expire letters first, in case the service exits soon because its input is finite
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
		_ = monitor.Join(ctx, r.goroutines.Wait) // after a timeout, messages without a recorded result are replayed again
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
	// Remove finished jobs before the query, so that its result includes their last writes.
	maps.DeleteFunc(r.jobs, func(_ string, j *job) bool { return j.finished.Load() })
	defer func() { r.busy.Store(len(r.jobs) > 0) }()
	replays, err := r.Store.RunningReplays(r.running)
	if !r.succeeded(err) || r.running.Err() != nil {
		return
	}
	// ahead summarizes the replays that started earlier for the same subscription.
	type ahead struct {
		active      bool
		jobs, bytes int64
	}
	all, ending := make(map[core.Destination]ahead), make(map[core.Destination]bool)
	for _, j := range r.jobs {
		if !slices.ContainsFunc(replays, func(p dlq.Replay) bool { return p.ID == j.ID }) {
			j.cancel()
			ending[sourceOf(&j.Replay)] = true // a new replay may have the same letters, and must wait for this job to end
		}
	}
	for _, p := range replays {
		j, a := r.jobs[p.ID], all[targetOf(&p)]
		turn := !a.active && !ending[sourceOf(&p)] && a.jobs < maxStalled && a.bytes < maxStalledBytes
		switch {
		case j != nil:
			j.turn.Store(turn)
		case turn:
			j = newJob(r, p)
			r.jobs[p.ID] = j
			r.goroutines.Go(j.run)
		default:
			if p.Waiting > 0 { // a crashed host left this count behind; reset it
				r.succeeded(r.Store.RecordReplay(r.running, p.ID, dlq.Progress{Checkpoint: &p.Checkpoint}))
			}
			continue
		}
		all[targetOf(&p)] = ahead{a.active || !j.stalled.Load(), a.jobs + 1, a.bytes + j.bytes.Load()}
	}
}

// sourceOf returns the subscription in which a replay's letters failed.
func sourceOf(p *dlq.Replay) core.Destination {
	return core.Destination{Endpoint: p.Endpoint, Name: p.Subscription}
}

// targetOf returns the subscription that receives a replay's letters.
func targetOf(p *dlq.Replay) core.Destination {
	return core.Destination{Endpoint: cmp.Or(p.ToEndpoint, p.Endpoint), Name: cmp.Or(p.ToSubscription, p.Subscription)}
}

// unknownTarget returns the reason to stop a replay to a subscription that the service lacks.
func (r *Replayer) unknownTarget(at core.Destination) string {
	var known []string
	for t := range r.Targets {
		known = append(known, t.String())
	}
	slices.Sort(known)
	return fmt.Sprintf("the service has no handler for %s: add one, or replay to another subscription (--to, --to-endpoint); it has %s",
		at, cmp.Or(strings.Join(known, ", "), "none"))
}

func (r *Replayer) expire() {
	before := time.Now().Add(-r.Retention)
	for r.Retention > 0 && r.running.Err() == nil {
		n, err := r.Store.ExpireDeadLetters(r.open, before)
		if !r.succeeded(err) || n == 0 {
			return
		}
		lograte.Log(r.Log, slog.LevelWarn, fate.LogExpired, "deleted dead letters that are older than the retention", "count", n, "retention", r.Retention)
	}
}

// succeeded reports whether err is nil, and logs an error at most once a minute.
func (r *Replayer) succeeded(err error) bool {
	if err != nil && !errors.Is(err, context.Canceled) {
		r.errorLog.Do(func() {
			lograte.Log(r.Log, slog.LevelError, fate.LogJournal, "dead-letter store failed; replays and retention wait until it works", "error", err)
		})
	}
	return err == nil
}
