// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Timing of blocking reads.
const (
	// poll is how often a subscription scans for expired holds.
	poll = time.Second
	// replyTimeout ends a fetch even if the server hangs.
	replyTimeout = 3 * time.Second
	// unblockPause is the delay between CLIENT UNBLOCK attempts.
	unblockPause = 2 * time.Millisecond
)

// newWaiter returns a single-connection client that records its id for CLIENT UNBLOCK.
func (c *consumer) newWaiter() *redis.Client {
	o := c.session.settings.clientOptions()
	o.PoolSize, o.MaxActiveConns, o.PipelinePoolSize = 1, 1, -1
	o.ReadTimeout += poll
	o.OnConnect = func(ctx context.Context, cn *redis.Conn) error {
		id, err := cn.ClientID(ctx).Result()
		c.waiterID.Store(id)
		return err
	}
	return redis.NewClient(o)
}

// await blocks until an entry arrives, the time limit passes, ctx ends or the consumer is woken. It then
// unblocks the read and consumes the reply. Closing the connection instead could hide an in-flight
// entry until its hold expires.
func (c *consumer) await(ctx context.Context, limit time.Time) ([]entry, error) {
	wait := time.Until(limit)
	if wait <= 0 {
		return nil, nil
	}
	reading, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait+replyTimeout)
	defer cancel()
	over := make(chan struct{})
	var unblocker sync.WaitGroup
	unblocker.Go(func() {
		exact := time.NewTimer(wait) // server timeouts have a resolution of 100ms
		defer exact.Stop()
		select {
		case <-exact.C:
		case <-ctx.Done():
		case <-c.woken:
		case <-over:
			return
		}
		c.unblock(reading, over)
	})
	entries, err := c.readNew(reading, wait)
	if err != nil && code(err) == "" {
		c.waiterID.Store(0) // the server may reuse a broken connection's id
	}
	close(over)
	unblocker.Wait()
	return entries, err
}

// unblock interrupts the blocking read. It retries, because the read may not have
// reached the server yet.
func (c *consumer) unblock(ctx context.Context, over <-chan struct{}) {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-again.C:
		case <-over:
			return
		}
		if id := c.waiterID.Load(); id != 0 {
			if n, err := c.session.client.ClientUnblock(ctx, id).Result(); n == 1 || err != nil {
				return // if CLIENT UNBLOCK is denied, the read ends by its own timeout
			}
		}
		again.Reset(unblockPause)
	}
}
