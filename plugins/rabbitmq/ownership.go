// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
)

// minOwnership is the shortest time for which ownership is confirmed. It applies near and after the
// consumer timeout. Refusing to confirm instead would stall the subscription permanently if the
// broker's timeout is longer than the declared one.
const minOwnership = time.Second

// confirm checks that the broker has not requeued the deliveries, and returns how long it will keep
// them for a silent consumer. The broker requeues them by closing the channel, so any answer on the
// channel shows that it has not.
func (c *consumer) confirm(ctx context.Context) (time.Duration, error) {
	c.update(func() {
		c.ordered = true // the host calls confirm only if it keeps key order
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

// ownershipLeft returns the time until the broker could close the channel of a consumer that falls
// silent now. It does so at the heartbeat timeout, or when a delivery reaches the consumer timeout.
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
