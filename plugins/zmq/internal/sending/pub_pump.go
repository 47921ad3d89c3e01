// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// pumpBatch limits the messages sent per lock acquisition, because the lock blocks
// publishers.
const pumpBatch = 32

// dueReceipt is a receipt to deliver after unlocking.
type dueReceipt struct {
	ticket sendqueue.Ticket
	routed bool
}

// startPump starts the goroutine that sends the backlog, unless it is running. The
// goroutine exits when the backlog is empty. p.mu must be held.
func (p *Pub) startPump() {
	if p.pumping {
		return
	}
	p.pumping = true
	p.running.Add(1)
	go func() {
		defer p.running.Done()
		timer := time.NewTimer(p.pacing.tickInterval())
		defer timer.Stop()
		for {
			moved, more := p.sendBatch()
			if !more {
				return
			}
			if moved {
				continue
			}
			select {
			case <-p.wake:
			case <-timer.C:
				timer.Reset(p.onTick())
			}
		}
	}()
}

// sendBatch fans out up to pumpBatch messages from the backlog. It reports whether it
// sent any and whether any remain.
func (p *Pub) sendBatch() (moved, more bool) {
	var receipts [pumpBatch]dueReceipt
	n := 0
	p.mu.Lock()
	for n < pumpBatch && p.backlog.len() > 0 && p.hasAudience() {
		next := p.backlog.peek()
		if !p.canSend(&next.message) {
			break
		}
		receipts[n] = dueReceipt{next.ticket, p.fanOut(&next.message)}
		n++
		p.backlog.pop()
	}
	more = p.backlog.len() > 0
	p.pumping = more
	if !more && p.closing {
		monitor.Signal(p.drained)
	}
	line := p.losses.takeLine()
	p.mu.Unlock()
	for _, a := range receipts[:n] {
		complete(a.ticket, queuedReceipt(a.routed))
	}
	line.log(p.config)
	return n > 0, more
}

// onTick checks the subscribers' progress and returns the delay until the next tick. If
// no peer has subscribed yet, it expires old messages instead. They are confirmed as
// unrouted if a peer is connected, and refused otherwise.
func (p *Pub) onTick() time.Duration {
	p.mu.Lock()
	now := time.Now()
	if p.hasAudience() {
		p.checkProgress(now)
		p.mu.Unlock()
		return p.pacing.tickInterval()
	}
	expired := p.backlog.takeExpired(now)
	hasPeers := len(p.subscribers) > 0
	p.mu.Unlock()
	for i := range expired {
		if hasPeers {
			complete(expired[i].ticket, queuedReceipt(false))
		} else {
			refuse(expired[i].ticket, noPeerFault("subscriber", p.config.Address(), expired[i].name(), p.config.PeerWait))
		}
	}
	return min(p.pacing.tickInterval(), p.config.PeerWait)
}
