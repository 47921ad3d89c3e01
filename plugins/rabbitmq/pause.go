// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	// maxPauseGrace is how long a paused subscription keeps its prefetched messages, up to half the consumer
	// timeout. Returning a message raises its delivery count, so this exceeds a circuit breaker's usual pauses.
	maxPauseGrace = 90 * time.Second
	// pauseCheckInterval is how often a long pause checks whether it can return the prefetched messages.
	pauseCheckInterval = time.Second
)

// setDemand begins or ends a pause. A long pause returns the prefetched messages to the queue.
//
// On a classic queue the consumer stays, because the broker deletes an auto-delete queue without consumers.
// A classic queue also has no delivery limit that a long pause could use up.
func (r *reader) setDemand(ctx context.Context, wanted bool) {
	r.endPause()
	if wanted || r.source.QueueType != quorum {
		return
	}
	paused, cancel := context.WithCancel(ctx)
	r.cancelPause = cancel
	r.pausing.Go(func() {
		if r.awaitIdle(paused) {
			r.returnPrefetch(ctx) // use ctx, because this must finish even if the pause ends
		}
	})
}

func (r *reader) endPause() {
	if r.cancelPause != nil {
		r.cancelPause()
	}
	r.pausing.Wait()
}

// awaitIdle waits until the prefetched messages may be returned. It reports false if ctx ends first.
func (r *reader) awaitIdle(ctx context.Context) bool {
	began := time.Now()
	delay := min(maxPauseGrace, time.Duration(r.source.ConsumerTimeout)/2)
	for backoff.Sleep(ctx, delay) {
		if r.consumer.Load().mayReturn(time.Since(began)) {
			return true
		}
		delay = pauseCheckInterval
	}
	return false
}

// mayReturn reports whether a pause of the given length may return the unacked messages.
func (c *consumer) mayReturn(pause time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Repeated pauses must not bring a message to its delivery limit, or reorder it among other returned
	// messages. A redelivered message therefore stays here until the consumer timeout.
	if slices.ContainsFunc(c.unacked, func(a arrival) bool { return a.redelivered }) {
		return false
	}
	// Taking messages back from the host waits for running handlers, and blocks the other workers meanwhile. Do it
	// only if the host has no messages, or the pause has lasted twice as long as the slowest ack.
	hostIsEmpty := len(c.unacked) == len(c.buffer)
	return hostIsEmpty || c.pace.slowest > 0 && pause > 2*c.pace.slowest
}

// returnPrefetch takes the unstarted messages back from the host, and returns them to the queue in
// order. The new consumer takes nothing until the next fetch.
func (r *reader) returnPrefetch(ctx context.Context) {
	handover, cancel := context.WithTimeout(ctx, time.Duration(r.source.ConsumerTimeout))
	defer cancel()
	_ = r.sub.HandOver(handover, "") // ignore a timeout: by then the broker has requeued the messages anyway
	if ctx.Err() != nil {
		return
	}
	next, err := r.newConsumer()
	if err != nil {
		r.sub.Fail(err)
		return
	}
	r.consumer.Swap(next).close()
	r.session.log.Debug("returned the prefetch of a paused subscription", "queue", r.source.queue)
}
