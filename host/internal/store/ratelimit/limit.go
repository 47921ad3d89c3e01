// SPDX-License-Identifier: Apache-2.0

package ratelimit

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// queryInterval keeps a replica to 25 queries a second for each limit.
	queryInterval = 40 * time.Millisecond
	queryTimeout  = 5 * time.Second
	// retryInterval is the longest pause after a query that got no tokens.
	retryInterval = time.Second
	// minValidity is the shortest life of a permit. It lets a replica spread a batch over two query intervals.
	minValidity = 100 * time.Millisecond
	// maxValidity is the longest life of a permit. It keeps a low rate's permits from being used close together.
	maxValidity = time.Second
	// exactOver is the period over which the rate and the burst are guaranteed.
	exactOver = 10 * time.Second
)

// permit allows one delivery to start. It expires, or replicas could save up more than the burst.
type permit struct{ from, until time.Time }

func (p permit) expired(now time.Time) bool { return !now.Before(p.until) }

// limit is one host's part of a named limit.
type limit struct {
	bucket   shared.Bucket
	validity time.Duration  // how long a permit is valid
	store    shared.Buckets // nil if the limit is for this host alone
	local    *rate.Limiter  // an in-memory limiter, used if the store is nil or fails during shutdown
	log      *slog.Logger
	wake     chan struct{} // signaled when a pacer begins to wait
	stopping atomic.Bool

	roundTrip time.Duration // the duration of the previous query; only the method reserve uses it

	mu        sync.Mutex
	spare     []permit // the unused permits, earliest first
	waiting   []*Pacer // the pacers that wait for a permit, in the order they are served
	used      int      // the permits used since limit.demand was last called
	lastUse   time.Time
	nextQuery time.Time // when the next query is due; in the past while a pacer waits for a running query
	err       error     // the error of the latest query
}

func newLimit(b shared.Bucket, store shared.Buckets, log *slog.Logger) *limit {
	period := seconds(1 / b.PerSecond)
	l := &limit{
		bucket: b, validity: min(max(period, minValidity), maxValidity),
		store: store, local: rate.NewLimiter(rate.Limit(b.PerSecond), b.Burst),
		log: log.With("limit", b.Name), wake: make(chan struct{}, 1),
	}
	// A permit that is valid for longer than 1/rate can be used together with later ones. Lower the rate by
	// up to 1% to make up for that.
	l.bucket.PerSecond *= float64(exactOver) / float64(exactOver+max(l.validity-period, 0))
	return l
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// Pacer gives one subscription its permits. It is safe for concurrent use.
type Pacer struct {
	limit *limit
	next  permit // the pacer's next permit; guarded by the limit's lock
}

// Take returns 0 if a delivery may start now, or else how long to wait before asking again.
func (p *Pacer) Take(now time.Time) time.Duration {
	l := p.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.next.expired(now) {
		p.next = l.nextPermit(now)
	}
	switch {
	case p.next.expired(now):
		return l.enqueue(p, now)
	case now.Before(p.next.from):
		return p.next.from.Sub(now)
	default:
		p.next = permit{}
		l.used, l.lastUse = l.used+1, now
		return 0
	}
}

// nextPermit returns the next permit, or an expired one if none is left. The caller holds the lock.
func (l *limit) nextPermit(now time.Time) (p permit) {
	if l.store == nil || l.err != nil && l.stopping.Load() {
		from := now.Add(l.local.ReserveN(now, 1).DelayFrom(now))
		return permit{from, from.Add(l.validity)}
	}
	for len(l.spare) > 0 && p.expired(now) {
		p, l.spare = l.spare[0], l.spare[1:]
	}
	return p
}

// enqueue makes p wait for the next query, and returns when to look for the result. It needs the lock.
func (l *limit) enqueue(p *Pacer, now time.Time) time.Duration {
	if !slices.Contains(l.waiting, p) {
		l.waiting = append(l.waiting, p)
		monitor.Signal(l.wake)
	}
	if l.nextQuery.IsZero() {
		l.nextQuery = now
	}
	if now.Before(l.nextQuery) {
		return l.nextQuery.Sub(now) + time.Millisecond
	}
	return min(now.Sub(l.nextQuery)/2+time.Millisecond, minValidity/4) // poll less often the longer the query takes
}

// run reserves permits whenever they are needed, until ctx ends. After a failure it keeps querying
// even without demand, to detect the recovery.
func (l *limit) run(ctx context.Context) {
	for ctx.Err() == nil {
		n, hasSpare := l.demand()
		switch {
		case n > 0 || l.failure() != nil:
			next := time.Now().Add(queryInterval)
			if !l.refill(ctx, n) {
				// The jitter keeps one replica from getting every token of a slow limit.
				next = time.Now().Add(retryInterval - rand.N(retryInterval/2)) //nolint:gosec // not for security
			}
			l.setNextQuery(next)
			backoff.Sleep(ctx, time.Until(next))
			l.setNextQuery(time.Time{})
		case hasSpare:
			monitor.AwaitFor(ctx, l.wake, queryInterval)
		default:
			select {
			case <-ctx.Done():
			case <-l.wake:
			}
		}
	}
}

func (l *limit) setNextQuery(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nextQuery = at
}

// demand returns how many permits to reserve. It aims to have enough for two query intervals. After
// a single delivery it reserves none in advance, because unused permits lower the other replicas' rate.
func (l *limit) demand() (n int, hasSpare bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.spare = slices.DeleteFunc(l.spare, func(p permit) bool { return p.expired(now) })
	if now.Sub(l.lastUse) > minValidity {
		l.used = 0
	}
	wanted := 2 * (l.used + len(l.waiting) - 1)
	l.used = 0
	largestBatch := max(int(l.bucket.PerSecond*minValidity.Seconds()), 1)
	return max(min(wanted, largestBatch)-len(l.spare), min(len(l.waiting), largestBatch)), len(l.spare) > 0
}

// refill reserves n permits and hands them out. It reports whether the journal gave any.
func (l *limit) refill(ctx context.Context, n int) bool {
	queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	permits, err := l.reserve(queryCtx, n)
	if ctx.Err() != nil {
		return false
	}
	l.mu.Lock()
	previous := l.err
	l.spare, l.err = append(l.spare, permits...), err
	for len(l.waiting) > 0 && len(l.spare) > 0 {
		l.waiting[0].next = l.spare[0]
		l.waiting, l.spare = l.waiting[1:], l.spare[1:]
	}
	l.mu.Unlock()

	switch {
	case err != nil && previous == nil:
		lograte.Log(l.log, slog.LevelWarn, fate.LogJournal,
			"cannot reach a shared rate limit; its subscriptions wait, and a shutdown applies it to this replica alone", "error", err)
	case err == nil && previous != nil:
		lograte.Log(l.log, slog.LevelInfo, fate.LogJournal, "shared rate limit works again")
	}
	return len(permits) > 0
}

// reserve takes n tokens from the journal, or none if the next one is not due soon.
func (l *limit) reserve(ctx context.Context, n int) ([]permit, error) {
	sent := time.Now()
	balance, taken, err := l.store.TakeTokens(ctx, l.bucket, n)
	if err != nil {
		return nil, fmt.Errorf("rate limit %q: %w", l.bucket.Name, err)
	}
	// Shorten the permits only by how much longer this query took than the previous one. Subtracting its
	// whole duration would leave no valid permit if the database is distant.
	now := time.Now()
	age := max(now.Sub(sent)-l.roundTrip, 0)
	l.roundTrip = now.Sub(sent)
	if !taken {
		return nil, nil
	}
	permits := make([]permit, n)
	for i := range permits {
		debt := -balance - float64(n-1-i)
		from := now.Add(seconds(max(debt, 0) / l.bucket.PerSecond))
		permits[i] = permit{from, from.Add(l.validity - age)}
	}
	return permits, nil
}

func (l *limit) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}
