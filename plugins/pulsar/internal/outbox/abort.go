// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// resetInterval is how often an abort resets the connections while a producer is closing.
const resetInterval = 20 * time.Millisecond

// Abort fails all unconfirmed messages, and keeps them from reaching a broker later. Consumers share
// the connections, so they have to reconnect.
func (o *Outbox) Abort(ctx context.Context) error {
	why := fault.Transient(core.FaultUnavailable, "check the connection to the broker", "the publish was aborted, so that it cannot arrive late")
	o.mu.Lock()
	lanes := slices.Collect(maps.Values(o.lanes))
	o.mu.Unlock()
	for _, l := range lanes {
		l.fail(why, func(*post) bool { return true })
	}
	// A closing producer waits for the broker, and resends its messages if it reconnects first.
	// Each reset ends that wait, and the last one discards what was resent.
	for {
		closed := !o.hasClosingProducer()
		if err := o.client.ResetConnections(); err != nil || closed {
			return err
		}
		if !backoff.Sleep(ctx, resetInterval) {
			return ctx.Err()
		}
	}
}

// hasClosingProducer reports whether a producer is still closing, and so could resend a failed message.
func (o *Outbox) hasClosingProducer() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p := range o.producers {
		if p.ctx.Err() != nil {
			return true
		}
	}
	return false
}

// track keeps p in o.producers until p can no longer send.
func (o *Outbox) track(p *producer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.producers[p] = struct{}{}
	p.onSilent = func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.producers, p)
	}
}
