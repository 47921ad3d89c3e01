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
	"github.com/longshore-go/longshore/host/internal/shared"
)

const (
	heartbeatInterval = time.Second
	heartbeatTimeout  = 4 * time.Second
	// takeoverAfter is how long a replica may be silent. With the next heartbeat and claim of
	// another replica, its work moves within 15 s.
	takeoverAfter = 10 * time.Second
	// leaseMargin is how long before a takeover a replica stops starting claimed work.
	leaseMargin = 2 * time.Second
	// settleTime lets all replicas reconnect after an outage, before any is taken for dead.
	settleTime = 3 * time.Second
)

var errLeft = errors.New("the journal is closed")

// replica keeps this process's row in the replicas table alive, and takes over from others
// whose row is not.
type replica struct {
	db       *database
	view     atomic.Pointer[shared.View]
	life     context.Context // ends at leave
	stop     context.CancelFunc
	routines sync.WaitGroup
	leaving  sync.Once
	leaveErr error
	settled  atomic.Bool // no heartbeat has failed within settleTime

	turn    slot // held during a heartbeat, and guards the fields below
	member  shared.Member
	started time.Time
	failed  time.Time // the latest failed heartbeat
	running bool
}

func newReplica(db *database) *replica {
	r := &replica{db: db, turn: make(slot, 1), started: time.Now()}
	r.life, r.stop = context.WithCancel(context.Background())
	r.view.Store(new(shared.View))
	return r
}

// owner returns the ID for claims. If no host has joined, as when a wrapper hides Shared, the
// first call registers the replica.
func (r *replica) owner(ctx context.Context) (int64, error) {
	if id := r.view.Load().Lease.Owner; id != 0 {
		return id, nil
	}
	err := r.turn.with(ctx, func() error { return r.start(ctx) })
	return r.view.Load().Lease.Owner, err
}

// start makes a heartbeat, and starts the periodic ones if they are not running.
func (r *replica) start(ctx context.Context) error {
	if err := r.heartbeat(ctx); err != nil || r.running {
		return err
	}
	r.running = true
	r.routines.Go(func() {
		every(r.life, func(ctx context.Context) { _ = r.turn.with(ctx, func() error { return r.heartbeat(ctx) }) }) // the view has the error
	})
	r.routines.Go(func() { every(r.life, r.maintain) })
	return nil
}

func every(life context.Context, f func(context.Context)) {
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

// leave stops the heartbeats and releases the claims. It tries once, because a takeover makes up
// for a failure.
func (r *replica) leave(ctx context.Context) error {
	r.leaving.Do(func() { r.leaveErr = r.resign(ctx) })
	return r.leaveErr
}

func (r *replica) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	r.stop()
	defer r.routines.Wait()
	return r.turn.with(ctx, func() error {
		if owner := r.view.Load().Lease.Owner; owner != 0 {
			if err := r.db.retire(ctx, 0, owner, false); err != nil {
				return err
			}
		}
		r.view.Store(new(shared.View))
		return nil
	})
}

// servedElsewhere reports whether another live replica has an endpoint, or one of its
// subscriptions if at has a name, and this one does not.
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
