// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/internal/backoff"
)

// A pull outlives the fetch that opens it, so messages can arrive when the host has no room. The
// reader keeps them while the host's window is full, and gives them back when the host pauses.

// renew periodically extends the leases of the waiting messages. This is necessary because the host
// assumes that a lease starts when it receives the message.
func (r *reader) renew(interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-r.ctx.Done():
			return
		}
		r.mu.Lock()
		r.collect()
		for _, m := range r.waiting {
			_ = m.InProgress() // fails only if the connection is lost, which ends Read
		}
		r.mu.Unlock()
	}
}

// setDemand closes the pull when the host pauses, and naks the waiting messages so that other
// replicas can handle them. The pull must close first, or the server would deliver them to it again.
func (r *reader) setDemand(wanted bool) error {
	if wanted {
		return nil
	}
	if err := r.awaitTransit(); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closePull()
	r.waiting = slices.DeleteFunc(r.waiting, func(m jetstream.Msg) bool { return r.hasSpareDelivery(m) && m.Nak() == nil })
	return nil
}

// awaitTransit waits for the messages that the server has already sent to an open pull. It does not
// hold r.mu meanwhile, so that renew continues.
func (r *reader) awaitTransit() error {
	r.mu.Lock()
	r.collect()
	open := r.arrivals != nil
	r.mu.Unlock()
	if !open {
		return nil
	}
	if err := r.session.flush(r.ctx); err != nil {
		return err
	}
	backoff.Sleep(r.ctx, pullGrace)
	return nil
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
	r.pull = nil // if it failed, the next pull meets the same problem
}

// hasSpareDelivery reports whether m can be given back. The server counts every delivery towards
// max_deliver, and discards a message whose last one is interrupted. A pause must not bring a
// message to that last delivery, so such a message stays leased until the host resumes.
func (r *reader) hasSpareDelivery(m jetstream.Msg) bool {
	limit := uint64(r.sub.Capabilities.MaxDeliveries)
	meta, err := m.Metadata()
	return limit == 0 || err == nil && meta.NumDelivered+1 < limit
}
