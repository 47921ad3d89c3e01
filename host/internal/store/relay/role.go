// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/fate"
)

// abortTimeout bounds the wait for a plugin to abort its publishes. It is no longer than a lease, so
// a stuck plugin delays a takeover no more than a crashed replica does.
const abortTimeout = 8 * time.Second

// role decides when this replica may publish an endpoint's outbox, and when another may take over.
//
// A publish without a receipt can still arrive, after the newer messages of the next relay. Such
// publishes are therefore aborted before the replica resigns, and as soon as its lease runs out.
// The other replicas wait two seconds longer than the lease.
// Waiting for the receipts instead would delay a takeover for as long as a network partition lasts.
type role struct {
	Endpoint
	r *Relay

	mu           sync.Mutex
	term         *term // the current term; nil unless this replica may have publishes in flight
	resignations int
	resignedAt   time.Time
}

// tenure identifies a period in which no other replica can have been the relay.
type tenure struct {
	owner        int64
	resignations int
}

// claim reports whether a heartbeat should make or keep this replica the relay. Otherwise the replica resigns.
func (ro *role) claim() bool {
	ready := ro.Ready()
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if ready || ro.term != nil {
		return true
	}
	ro.resignations++
	ro.resignedAt = time.Now()
	return false
}

// lead returns the term in which the replica may publish now, or nil.
func (ro *role) lead() *term {
	view := ro.r.Store.View()
	if ro.r.running.Err() != nil || !ro.leads(view) {
		return nil
	}
	ro.mu.Lock()
	defer ro.mu.Unlock()
	// A resignation may have been committed even if its heartbeat failed, so wait for a later heartbeat.
	if ro.term == nil && view.At.After(ro.resignedAt) {
		t := newTerm(tenure{view.Lease.Owner, ro.resignations})
		ro.term = t
		ro.r.watchers.Go(func() { ro.watch(t) })
	}
	if t := ro.term; t != nil && t.owner == view.Lease.Owner && !t.hasEnded() {
		return t
	}
	return nil
}

// leads reports whether the replica is the relay and should remain so. Without a broker connection, it
// remains the relay only if there is no other replica.
func (ro *role) leads(view *shared.View) bool {
	return view.Lease.Valid() && slices.Contains(view.Relays, ro.Name) && (len(view.Replicas) == 1 || ro.Ready())
}

// lasts reports whether the replica may still publish in t.
func (ro *role) lasts(t *term) bool {
	view := ro.r.Store.View()
	return view.Lease.Owner == t.owner && ro.leads(view)
}

// tenure identifies the current period in which no other replica can have been the relay.
func (ro *role) tenure() tenure {
	owner := ro.r.Store.View().Lease.Owner
	ro.mu.Lock()
	defer ro.mu.Unlock()
	return tenure{owner, ro.resignations}
}

// watch ends t once the replica may no longer publish. The pump cannot do that, because its journal call may hang.
func (ro *role) watch(t *term) {
	for ro.lasts(t) {
		if !backoff.Sleep(ro.r.watching, idleInterval) {
			return
		}
	}
	if unconfirmed := t.end(); unconfirmed > 0 {
		ro.abort(unconfirmed)
	}
	ro.mu.Lock()
	defer ro.mu.Unlock()
	ro.term = nil
}

func (ro *role) abort(unconfirmed int) {
	ctx, cancel := context.WithTimeout(ro.r.watching, abortTimeout)
	defer cancel()
	log := ro.r.Log.With("endpoint", ro.Name, "messages", unconfirmed)
	if err := ro.AbortPublishes(ctx); err == nil {
		log.Info("unconfirmed outbox messages were aborted, and will be published again")
	} else if ro.r.watching.Err() == nil {
		lograte.Log(log, slog.LevelWarn, fate.LogCopy, "unconfirmed outbox messages could not be aborted, so duplicates may arrive after newer messages",
			"error", err, "fix", "use the inbox in their consumers")
	}
}
