// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// A pull request stays open after the fetch that opened it, so messages can arrive when the host has no room.
// The reader buffers them while the prefetch window is full, and naks them when the host pauses.

// renew periodically extends the leases of the buffered messages. This is necessary because the host
// assumes that a lease starts when it receives the message. During a pause, renew first naks the
// messages that other replicas may take.
func (r *reader) renew() {
	lease := min(r.sub.Capabilities.MaxHold, defaultAckWait) // cap the interval, or a long ack wait would delay the naks during a pause
	ticker := time.NewTicker(max(lease/renewalsPerLease, time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-r.ctx.Done():
			return
		}
		r.mu.Lock()
		r.collect()
		if r.paused && r.arrivals == nil {
			r.giveBack()
		}
		for _, m := range r.waiting {
			_ = m.InProgress() // fails only if the connection is lost, which ends Read
		}
		r.mu.Unlock()
	}
}

// setDemand closes the pull request when the host pauses, and naks the buffered messages.
//
// Closing a pull can drop a message that the server is just sending. With max_deliver, that could be the
// message's last delivery. Such a pull is left to fill or expire, and the renewal loop naks its messages later.
func (r *reader) setDemand(wanted bool) error {
	r.mu.Lock()
	r.paused = !wanted
	r.keepPull()
	r.collect()
	open := r.arrivals != nil
	r.mu.Unlock()
	if wanted || open && r.sub.Capabilities.MaxDeliveries > 0 {
		return nil
	}
	if open {
		// Wait for the messages in transit. Do not hold r.mu meanwhile, so that renew continues.
		if err := r.session.flush(r.ctx); err != nil {
			return err
		}
		backoff.Sleep(r.ctx, pullGrace)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.giveBack()
	return nil
}

// keepPull cancels the delayed close that an interrupted fetch has scheduled. The caller holds r.mu.
func (r *reader) keepPull() {
	if r.closeTimer != nil {
		r.closeTimer.Stop()
		r.closeTimer = nil
	}
}

// giveBack naks the buffered messages, so that other replicas can handle them. It closes the pull request
// first, or the server would redeliver them to this replica. The caller holds r.mu.
func (r *reader) giveBack() {
	r.closePull()
	// Keep redeliveries. The server redelivers in the order of the naks, so a second nak would put a message
	// after later ones. With KeepOrder there is no other replica to take the messages.
	if r.sub.KeepOrder || slices.ContainsFunc(r.waiting, isRedelivery) {
		return
	}
	r.waiting = slices.DeleteFunc(r.waiting, func(m jetstream.Msg) bool { return r.hasSpareDelivery(m) && m.Nak() == nil })
}

func isRedelivery(m jetstream.Msg) bool {
	meta, err := m.Metadata()
	return err == nil && meta.NumDelivered > 1
}

// closePull closes the pull, and moves its messages to r.waiting. The caller holds r.mu.
func (r *reader) closePull() {
	if r.pull == nil {
		return
	}
	r.cancelPull()
	for r.arrivals != nil {
		m, ok := <-r.arrivals
		r.receive(m, ok)
	}
	r.pull = nil // ignore the pull's error: the next pull will report the same problem
}

// hasSpareDelivery reports whether it is safe to nak m during a pause. Every delivery counts towards
// max_deliver, and the server discards a message if its last delivery is interrupted. So a message whose
// next delivery would be its last stays leased until the host resumes.
func (r *reader) hasSpareDelivery(m jetstream.Msg) bool {
	limit := uint64(r.sub.Capabilities.MaxDeliveries)
	meta, err := m.Metadata()
	return limit == 0 || err == nil && meta.NumDelivered+1 < limit
}
