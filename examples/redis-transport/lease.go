// SPDX-License-Identifier: Apache-2.0

package main

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

// lease tracks one delivery and serves as its Handle.
type lease struct {
	id    string
	count int64
	until time.Time // when others may claim the entry; never earlier than on the server
	open  bool      // awaiting a verdict; false once requeued
}

// leases tracks a subscription's pending deliveries. Receive adds and expires them,
// and Settle ends them.
type leases struct {
	mu    sync.Mutex
	byID  map[string]*lease
	voids []pluginapi.Void // for the next Receive
}

// add tracks a delivery. If the server redelivered a held entry, add returns a void
// for the earlier delivery.
func (l *leases) add(e entry, until time.Time) (*lease, []pluginapi.Void) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var voids []pluginapi.Void
	if old := l.byID[e.id]; old != nil && old.open {
		voids = append(voids, void(old, true))
	}
	x := &lease{id: e.id, count: e.count, until: until, open: true}
	l.byID[e.id] = x
	return x, voids
}

// end removes x after its entry was acked or claimed by another consumer.
func (l *leases) end(x *lease, acked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.byID[x.id]
	if now == nil || now != x && !acked {
		return
	}
	delete(l.byID, x.id)
	if now != x && now.open { // a late ack permanently voids the newer delivery
		l.voids = append(l.voids, void(now, false))
	}
}

// move updates x's deadline and state.
func (l *leases) move(x *lease, until time.Time, open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x.until, x.open = until, open
}

// expire removes expired leases. It returns the pending voids and whether any lease
// expired.
func (l *leases) expire(now time.Time) (voids []pluginapi.Void, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	voids, l.voids = l.voids, nil
	for id, x := range l.byID {
		if now.Before(x.until) {
			continue
		}
		delete(l.byID, id)
		due = true
		if x.open {
			voids = append(voids, void(x, true))
		}
	}
	return voids, due
}

// next returns the earliest deadline, or limit if that is sooner.
func (l *leases) next(limit time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, x := range l.byID {
		if x.until.Before(limit) {
			limit = x.until
		}
	}
	return limit
}

func void(x *lease, returns bool) pluginapi.Void {
	return pluginapi.Void{Handles: []any{x}, Returns: returns}
}
