// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const (
	heartbeatInterval = time.Second
	heartbeatTimeout  = 4 * time.Second
	// takeoverAfter is how long a replica may miss heartbeats before others release its claims. With the time
	// for the next heartbeat and claim, another replica has the work within 15 s.
	takeoverAfter = 10 * time.Second
	// leaseMargin is a safety margin. If a replica's heartbeats fail, it stops starting claimed work this long
	// before another replica could take over.
	leaseMargin = 2 * time.Second
	// reconnectGrace is how long a replica waits, after one of its own heartbeats fails, before it takes over
	// from others. The delay gives the other replicas time to reconnect after a database outage.
	reconnectGrace = 3 * time.Second
)

var errClosed = errors.New("the journal is closed")

// replica sends heartbeats that renew this process's row in the replicas table. It also
// takes over the claims of replicas whose heartbeats have stopped.
type replica struct {
	db        *database
	outbox    *outboxScanner
	view      atomic.Pointer[shared.View]
	lifetime  context.Context // cancelled when the replica leaves
	stop      context.CancelFunc
	routines  sync.WaitGroup
	leaveOnce sync.Once
	leaveErr  error
	crashed   crashedReplicas
	stable    atomic.Bool // true if no heartbeat has failed within reconnectGrace

	heartbeatLock contextMutex // held during a heartbeat; guards the fields below
	member        shared.Member
	started       time.Time
	lastFailureAt time.Time // when a heartbeat last failed
	serverStarted time.Time // the database server's start time at the last successful heartbeat
	loopsStarted  bool
	sources       recordCache
}

func newReplica(db *database) *replica {
	r := &replica{db: db, heartbeatLock: make(contextMutex, 1), started: time.Now()}
	r.outbox = &outboxScanner{db: db, scanLock: make(contextMutex, 1)}
	r.lifetime, r.stop = context.WithCancel(context.Background())
	r.view.Store(new(shared.View))
	return r
}

// healthy reports whether the latest heartbeat has succeeded, and is recent enough for a lease.
func (r *replica) healthy() bool {
	view := r.view.Load()
	return view.Err == nil && view.Lease.Valid()
}

// ownerID returns the replica ID that is recorded on claims. Normally Join has
// registered the replica. Otherwise, as when a wrapper type hides Journal.Shared, the
// first call registers it.
func (r *replica) ownerID(ctx context.Context) (int64, error) {
	if id := r.view.Load().Lease.Owner; id != 0 {
		return id, nil
	}
	err := r.heartbeatLock.with(ctx, func() error { return r.start(ctx) })
	return r.view.Load().Lease.Owner, err
}

// start sends one heartbeat. If it succeeds, start launches the heartbeat and
// maintenance loops, unless they are already running.
func (r *replica) start(ctx context.Context) error {
	if err := r.heartbeat(ctx); err != nil || r.loopsStarted {
		return err
	}
	r.loopsStarted = true
	r.routines.Go(func() {
		runPeriodically(r.lifetime, func(ctx context.Context) { _ = r.heartbeatLock.with(ctx, func() error { return r.heartbeat(ctx) }) }) // errors are reported in r.view
	})
	r.routines.Go(func() { runPeriodically(r.lifetime, r.maintain) })
	r.routines.Go(func() { r.outbox.follow(r.lifetime) })
	return nil
}

func runPeriodically(life context.Context, f func(context.Context)) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-life.Done():
			return
		}
		ctx, cancel := context.WithTimeout(life, heartbeatTimeout)
		f(ctx)
		cancel()
	}
}

// leave stops the heartbeats and releases the claims. It tries only once, because
// another replica takes over the claims if it fails.
func (r *replica) leave(ctx context.Context) error {
	r.leaveOnce.Do(func() { r.leaveErr = r.deregister(ctx) })
	return r.leaveErr
}

func (r *replica) deregister(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	r.stop()
	defer r.routines.Wait()
	return r.heartbeatLock.with(ctx, func() error {
		if owner := r.view.Load().Lease.Owner; owner != 0 {
			r.db.abandoned.terminate(ctx, r.db.pool)
			if _, err := r.db.removeReplica(ctx, 0, owner, false); err != nil {
				return err
			}
		}
		r.view.Store(new(shared.View))
		return nil
	})
}

// servedElsewhere reports whether another live replica serves the given subscription
// and this replica does not. If the destination has no name, it checks the endpoint
// instead.
func (r *replica) servedElsewhere(at core.Destination) bool {
	view, elsewhere := r.view.Load(), false
	for _, other := range view.Replicas {
		if slices.Contains(other.Subscriptions, at) || at.Name == "" && slices.Contains(other.Endpoints, at.Endpoint) {
			if other.ID == view.Lease.Owner {
				return false
			}
			elsewhere = true
		}
	}
	return elsewhere
}
