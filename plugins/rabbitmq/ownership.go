// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
)

// minOwnership is the shortest time for which the plugin tells the host that it still owns its deliveries. It
// applies near and after the declared consumer timeout. Reporting no ownership there would stall the subscription
// permanently if the broker's real timeout is longer.
const minOwnership = time.Second

// confirm checks that the broker has not requeued the deliveries, and returns how long they would stay with this
// consumer if it lost contact. The broker requeues by closing the channel, so any answer on the channel shows
// that the deliveries are still valid.
func (c *consumer) confirm(ctx context.Context) (time.Duration, error) {
	c.update(func() {
		c.ordered = true // the host calls this method only if it keeps key order
		c.reviewPrefetch()
	})
	select {
	case c.calling <- struct{}{}:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	validFor := c.ownershipLeft()
	answered := make(chan error, 1)
	// The client's methods take no context. They return at the latest when the connection closes.
	go func() {
		defer func() { <-c.calling }()
		q, err := c.inspect()
		if err == nil && q.Consumers == 0 && c.consuming.Load() { // a node gives this answer if it cannot reach a quorum queue's leader
			err = transientf(core.FaultUnavailable, "queue %q reports no consumers", c.source.queue)
		}
		answered <- err
	}()
	select {
	case err := <-answered:
		return validFor, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// ownershipLeft returns how soon the broker could close the channel if this consumer lost contact now. The
// broker closes it at the heartbeat timeout, or when a delivery reaches the consumer timeout.
func (c *consumer) ownershipLeft() time.Duration {
	heartbeat := c.session.consuming.Config.Heartbeat
	// A delivery may have been in transit for about a heartbeat timeout before it arrived.
	left := time.Duration(c.source.ConsumerTimeout) - heartbeat
	c.mu.Lock()
	if len(c.unacked) > 0 {
		left -= time.Since(c.unacked[0].arrived)
	}
	c.mu.Unlock()
	if heartbeat > 0 {
		left = min(left, heartbeat)
	}
	return max(left, minOwnership)
}
