// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"sync"
	"time"
)

// hostGoneKey is the context key that HostGone looks for.
type hostGoneKey struct{}

// HostGone reports whether the host exited without closing the endpoint. Pass it the
// context that [Conn.Close] received. A transport can use it to notify peers of an
// unclean disconnect. Close must still flush.
func HostGone(ctx context.Context) bool { return ctx.Value(hostGoneKey{}) != nil }

// HostSilent reports whether the host's heartbeats have stopped, as they do while it is frozen. Pass
// it the context that [Conn.Subscribe] received. A transport should then neither lease more messages
// nor extend leases, so that other replicas get them.
func HostSilent(ctx context.Context) bool {
	beats, ok := ctx.Value(heartbeatsKey{}).(*heartbeats)
	return ok && beats.stopped()
}

// heartbeatsKey is the context key that HostSilent looks for.
type heartbeatsKey struct{}

// The host counts as silent once it has missed silentBeats heartbeats and minSilence has passed.
const (
	silentBeats = 5
	minSilence  = 5 * time.Second
)

// heartbeats tracks the host's heartbeats. It measures their interval, which the user can change.
type heartbeats struct {
	mu             sync.Mutex
	previous, last time.Time
}

func (h *heartbeats) record() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.previous, h.last = h.last, time.Now()
}

func (h *heartbeats) stopped() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.previous.IsZero() && time.Since(h.last) > max(silentBeats*h.last.Sub(h.previous), minSilence)
}
