// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// The timings are those of package pgjournal, which gives their reasons.
const (
	heartbeatInterval = time.Second
	heartbeatTimeout  = 4 * time.Second
	takeoverAfter     = 10 * time.Second
	leaseMargin       = 2 * time.Second
	reconnectGrace    = 3 * time.Second
)

var errLeaseExpired = errors.New("this replica's lease has expired")

// Join implements [shared.Membership].
func (j *Journal) Join(ctx context.Context, m shared.Member) error {
	return j.heartbeatLock.with(ctx, func() error {
		if j.member.Changed != nil {
			return errors.New("another host has used this journal: call Open for each host")
		}
		j.member = m
		if err := j.start(ctx); err != nil {
			return err
		}
		return j.takeOver(ctx)
	})
}

// Leave implements [shared.Membership].
func (j *Journal) Leave(ctx context.Context) { _ = j.Close(ctx) } // if this fails, another replica takes over later

// View implements [shared.Membership].
func (j *Journal) View() *shared.View { return j.view.Load() }

// SetPaused implements [shared.Membership].
func (j *Journal) SetPaused(ctx context.Context, at core.Destination, paused bool) error {
	err := j.transact(ctx, CallOther, func() {
		j.db.pauses[at] = shared.Pause{Paused: paused, Version: j.db.pauses[at].Version + 1}
	})
	if err != nil {
		return err
	}
	return j.heartbeatLock.with(ctx, func() error { return j.heartbeat(ctx) })
}

// ownerID returns the replica ID that is recorded on claims. Without Join, the first call
// registers the replica.
func (j *Journal) ownerID(ctx context.Context) (int64, error) {
	if id := j.View().Lease.Owner; id != 0 {
		return id, nil
	}
	err := j.heartbeatLock.with(ctx, func() error { return j.start(ctx) })
	return j.View().Lease.Owner, err
}

// start sends one heartbeat. If it succeeds, start launches the heartbeat and takeover loops.
func (j *Journal) start(ctx context.Context) error {
	if err := j.heartbeat(ctx); err != nil || j.loopsStarted {
		return err
	}
	j.loopsStarted = true
	j.runPeriodically(func(ctx context.Context) {
		_ = j.heartbeatLock.with(ctx, func() error { return j.heartbeat(ctx) }) // View reports the error
	})
	j.runPeriodically(func(ctx context.Context) {
		if j.stable.Load() {
			_ = j.takeOver(ctx) // the next round tries again
		}
	})
	return nil
}

func (j *Journal) runPeriodically(f func(context.Context)) {
	j.routines.Go(func() {
		ticker := time.NewTicker(heartbeatInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-j.lifetime.Done():
				return
			}
			ctx, cancel := context.WithTimeout(j.lifetime, heartbeatTimeout)
			f(ctx)
			cancel()
		}
	})
}

// heartbeat renews the lease and updates the result of View. The caller holds heartbeatLock.
func (j *Journal) heartbeat(ctx context.Context) error {
	if j.lifetime.Err() != nil {
		return errClosed
	}
	old := j.View()
	view, err := j.renew(ctx, old.Lease.Owner)
	if err == nil && view == nil { // the replica is new or was taken over, so it needs a new ID
		var owner int64
		if owner, err = query(ctx, j, CallHeartbeat, func() int64 { return j.db.register(j) }); err == nil {
			old = &shared.View{Lease: shared.Lease{Owner: owner}, Sources: old.Sources}
			view, err = j.renew(ctx, owner)
		}
	}
	if err == nil && view == nil {
		err = errLeaseExpired
	}
	if err != nil {
		view, j.lastFailureAt = new(*old), time.Now()
		view.Err = err
	}
	j.view.Store(view)
	j.stable.Store(time.Since(j.lastFailureAt) > reconnectGrace)
	if j.member.Changed != nil && j.lifetime.Err() == nil {
		j.member.Changed(view)
	}
	return err
}

// renew renews a lease and reads what the replicas share. The view is nil if the database does
// not know the replica.
func (j *Journal) renew(ctx context.Context, owner int64) (*shared.View, error) {
	d, sent := j.db, time.Now()
	connected := slices.DeleteFunc(slices.Clone(j.member.Endpoints), func(e string) bool { return !j.member.Connected(e) })
	return query(ctx, j, CallHeartbeat, func() *shared.View {
		r := d.replica(owner)
		if r == nil {
			return nil
		}
		r.Seen, r.Endpoints, r.Subscriptions = time.Now(), j.member.Endpoints, j.member.Served()
		if j.member.Problems != nil {
			r.Problems = j.member.Problems()
		}
		return &shared.View{
			At:       sent,
			Lease:    shared.Lease{Owner: owner, Until: sent.Add(takeoverAfter - leaseMargin)},
			Replicas: d.liveReplicas(),
			Pauses:   maps.Clone(d.pauses),
			Sources:  d.sources,
			Relays:   d.leaseRelays(owner, connected),
			Outbox:   d.countOutbox(),
			Crashes:  d.crashes(),
		}
	})
}

// takeOver removes the replicas whose heartbeats have stopped, and deletes expired crash marks.
func (j *Journal) takeOver(ctx context.Context) error {
	d, owner := j.db, j.View().Lease.Owner
	return j.transact(ctx, CallOther, func() {
		for _, r := range slices.Clone(d.replicas) {
			if r.ID != owner && time.Since(r.Seen) > takeoverAfter {
				d.removeReplica(j.name, r.ID, true)
			}
		}
		d.crashMarks = slices.DeleteFunc(d.crashMarks, func(m *crashMark) bool {
			return !m.crashed.IsZero() && time.Since(m.crashed) > crashMarkRetention
		})
	})
}

func (j *Journal) deregister(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	j.stop()
	defer j.routines.Wait()
	return j.heartbeatLock.with(ctx, func() error {
		if j.loopsStarted {
			owner := j.View().Lease.Owner
			if err := j.transact(ctx, CallOther, func() { j.db.removeReplica(j.name, owner, false) }); err != nil {
				return err
			}
		}
		j.view.Store(new(shared.View))
		return nil
	})
}

// servedElsewhere reports whether another live replica serves a subscription and this one does
// not. If the destination has no name, it checks the endpoint instead.
func (j *Journal) servedElsewhere(at core.Destination) bool {
	view, elsewhere := j.View(), false
	for i := range view.Replicas {
		r := &view.Replicas[i]
		if slices.Contains(r.Subscriptions, at) || at.Name == "" && slices.Contains(r.Endpoints, at.Endpoint) {
			if r.ID == view.Lease.Owner {
				return false
			}
			elsewhere = true
		}
	}
	return elsewhere
}

func (d *Database) register(j *Journal) int64 {
	r := &shared.Replica{ID: d.newID(), Name: j.name, Started: j.started, Seen: time.Now()}
	d.replicas = append(d.replicas, r)
	return r.ID
}

// replica returns a replica, or nil if it has left or was taken over.
func (d *Database) replica(id int64) *shared.Replica {
	for _, r := range d.replicas {
		if r.ID == id {
			return r
		}
	}
	return nil
}

func (d *Database) isLive(id int64) bool { return d.replica(id) != nil }

func (d *Database) liveReplicas() (live []shared.Replica) {
	for _, r := range d.replicas {
		if time.Since(r.Seen) < takeoverAfter {
			live = append(live, *r)
		}
	}
	slices.SortStableFunc(live, func(a, b shared.Replica) int { return a.Started.Compare(b.Started) })
	return live
}

// removeReplica deletes a replica, and releases its claims and relays.
func (d *Database) removeReplica(by string, id int64, crashed bool) {
	d.replicas = slices.DeleteFunc(d.replicas, func(r *shared.Replica) bool { return r.ID == id })
	for _, e := range d.entries {
		if e.owner == id {
			e.release()
			e.recovered = e.recovered || e.local && crashed
			d.report(by, Released, e.message())
		}
	}
	for endpoint, owner := range d.relays {
		if owner == id {
			d.relays[endpoint] = 0
		}
	}
	if !crashed {
		d.crashMarks = slices.DeleteFunc(d.crashMarks, func(m *crashMark) bool { return m.replica == id })
		return
	}
	d.terminate(func(t *inboxTx) bool { return t.owner == id })
	for _, m := range d.crashMarks {
		if m.replica == id {
			m.crashed = time.Now()
		}
	}
}
