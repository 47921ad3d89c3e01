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
	// poll is how often a subscription scans for other consumers' expired holds.
	poll = time.Second
	// answerLimit is the reply timeout. Receive must return within five seconds of
	// cancellation, even if the server hangs.
	answerLimit = 3 * time.Second
	// unblockPause is the delay between CLIENT UNBLOCK attempts.
	unblockPause = 2 * time.Millisecond
)

// newWaiter returns a single-connection client that records its id for CLIENT UNBLOCK.
func (s *subscription) newWaiter() *redis.Client {
	o := s.conn.endpoint.clientOptions()
	o.PoolSize, o.MaxActiveConns, o.PipelinePoolSize = 1, 1, -1
	o.ReadTimeout += poll
	o.OnConnect = func(ctx context.Context, cn *redis.Conn) error {
		id, err := cn.ClientID(ctx).Result()
		s.waiterID.Store(id)
		return err
	}
	return redis.NewClient(o)
}

// await blocks until a new entry, limit, cancellation or a wake-up. It unblocks the
// read and consumes the reply. Closing the connection instead could hide an in-flight
// entry until its hold expires.
func (s *subscription) await(ctx context.Context, limit time.Time) ([]entry, error) {
	wait := time.Until(limit)
	if wait <= 0 {
		return nil, nil
	}
	reading, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait+answerLimit)
	defer cancel()
	over := make(chan struct{})
	var unblocker sync.WaitGroup
	unblocker.Go(func() {
		exact := time.NewTimer(wait) // server timeouts have a resolution of 100ms
		defer exact.Stop()
		select {
		case <-exact.C:
		case <-ctx.Done():
		case <-s.woken:
		case <-over:
			return
		}
		s.unblock(reading, over)
	})
	entries, err := s.readNew(reading, wait)
	if err != nil && code(err) == "" {
		s.waiterID.Store(0) // the server may reuse a broken connection's id
	}
	close(over)
	unblocker.Wait()
	return entries, err
}

// unblock interrupts the blocking read. It retries, because the read may not have
// reached the server yet.
func (s *subscription) unblock(ctx context.Context, over <-chan struct{}) {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-again.C:
		case <-over:
			return
		}
		if id := s.waiterID.Load(); id != 0 {
			if n, err := s.conn.client.ClientUnblock(ctx, id).Result(); n == 1 || err != nil {
				return // without the permission the wait ends at poll
			}
		}
		again.Reset(unblockPause)
	}
}

// sleep waits until at, or until ctx ends or the subscription is woken.
func (s *subscription) sleep(ctx context.Context, at time.Time) {
	timer := time.NewTimer(time.Until(at))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.woken:
	case <-ctx.Done():
	}
}

// wake makes Receive look again.
func (s *subscription) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}
