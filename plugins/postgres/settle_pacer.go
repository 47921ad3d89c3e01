// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"sync/atomic"
	"time"
)

// settlePause is the pause between batches of acks. It is several times as long as a commit on a local disk,
// and far shorter than the shortest lease.
const settlePause = 10 * time.Millisecond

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

// await waits until the next batch of acks may be sent. Call done after sending it.
func (p *settlePacer) await(ctx context.Context) (done func()) {
	if left := settlePause - time.Since(*p.lastEnd.Load()); left > 0 && p.keepingUp.Load() {
		sleep(ctx, left, p.behind)
	}
	return func() { p.lastEnd.Store(new(time.Now())) }
}
