// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// settlePause is the pause between batches of acks. It is several times as long as a commit on a local disk.
	settlePause = 10 * time.Millisecond
	// tricklePause replaces it before fewer than minAckBatch acks, so that the acks of a light load share commits too.
	// An ack can wait through two pauses, which is still far shorter than the shortest lease.
	tricklePause = 60 * time.Millisecond
	minAckBatch  = 4
)

// settlePacer keeps a subscription's acks from delaying its new messages.
//
// Acks and claims take turns at their group's lock, and each holds it until its commit is on disk.
// Under a steady load, every claim would wait for an ack of a few messages. The pacer therefore
// pauses between batches of acks, but only while no message waits for them.
type settlePacer struct {
	keepingUp atomic.Bool
	behind    chan struct{} // a signal on this channel ends the pause between batches of acks
	lastEnd   atomic.Pointer[time.Time]
}

func newSettlePacer() *settlePacer {
	p := &settlePacer{behind: make(chan struct{}, 1)}
	p.lastEnd.Store(new(time.Time))
	return p
}

// setAwaited records whether messages may be waiting for acks, which free their keys or make room in the window.
func (p *settlePacer) setAwaited(awaited bool) {
	if wasKeepingUp := p.keepingUp.Swap(!awaited); wasKeepingUp && awaited {
		signal(p.behind)
	}
}

// await waits until a batch of changes may be sent. Call done after sending it.
func (p *settlePacer) await(ctx context.Context, changes []change) (done func()) {
	pause := settlePause
	if len(changes) < minAckBatch && !slices.ContainsFunc(changes, func(c change) bool { return c.action != actionAck }) {
		pause = tricklePause
	}
	if left := pause - time.Since(*p.lastEnd.Load()); left > 0 && p.keepingUp.Load() {
		sleep(ctx, left, p.behind)
	}
	return func() { p.lastEnd.Store(new(time.Now())) }
}
