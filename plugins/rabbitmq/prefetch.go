// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// sparePrefetch is part of the initial prefetch, which is two messages per worker plus
	// sparePrefetch. It is small so that a slow replica leaves the backlog to other replicas. Also,
	// a restart increments the delivery count of every prefetched message.
	sparePrefetch = 16
	// prefetchBytes limits the growth of the prefetch when messages are large. RabbitMQ itself can
	// limit the prefetch only by message count.
	prefetchBytes = 32 << 20
	maxPrefetch   = 1<<16 - 1 // AMQP's limit
	usualWindow   = 1024      // assumed if the host does not report its window

	// probeTimeout is how long probe waits for a message. It allows for a quorum queue's replica
	// that lags behind its leader.
	probeTimeout = 500 * time.Millisecond
	// probeInterval is the time between probes while the queue has no ready message.
	probeInterval = 250 * time.Millisecond
	// successorPriority makes the broker activate our new consumer instead of another replica's.
	// Only a queue with a single active consumer gets it. On other queues, it would take messages
	// away from the other replicas.
	successorPriority = 1
)

// sharing is how a queue divides its messages among its consumers.
type sharing int

const (
	unknownSharing sharing = iota
	competing              // every consumer gets messages
	singleActive           // one consumer gets all messages until it is canceled
)

// prefetchLimit returns the maximum prefetch. It is twice the host's largest window, so that one
// window of messages can be in transit while the host processes another.
func (c *consumer) prefetchLimit() int {
	return min(2*cmp.Or(c.sub.MaxWindow, usualWindow), maxPrefetch)
}

// prefetchUsedUp reports whether the current AMQP consumer has reached its prefetch limit, so that
// the broker sends nothing until it gets an ack. The caller must hold c.mu.
func (c *consumer) prefetchUsedUp() bool {
	older, _ := slices.BinarySearchFunc(c.unacked, c.firstTag, compareTag)
	return len(c.unacked)-older >= c.prefetch
}

// grow raises the prefetch if it is exhausted while the host still has room. That happens when the
// handler is fast, or when many messages are waiting for a delayed requeue. If grow reports that it
// has postponed the change, call it again after probeInterval.
//
// The broker ignores prefetch changes for an existing consumer, so grow replaces the AMQP consumer.
// Messages stay in order, because the old consumer has reached its prefetch limit and receives no
// more.
func (c *consumer) grow(room pluginapi.Room) (postponed bool, err error) {
	if c.source.Prefetch > 0 {
		return false, nil
	}
	c.settling.Lock()
	defer c.settling.Unlock()
	c.mu.Lock()
	usedUp := len(c.buffer) == 0 && c.prefetchUsedUp()
	c.mu.Unlock()
	if !usedUp {
		return false, nil
	}
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	if c.sharing == unknownSharing {
		c.sharing, err = c.probe()
		if err != nil || c.sharing == unknownSharing {
			return true, err
		}
	}
	if c.sharing == singleActive && c.source.QueueType == quorum && c.session.consuming.isVersion3() {
		return false, nil // it would ignore successorPriority
	}
	c.mu.Lock()
	c.prefetch = min(2*max(c.prefetch, room.Messages), c.prefetchLimit(), prefetchBytes/(c.size+1)+1)
	c.mu.Unlock()
	return false, c.consume()
}

// probe finds out whether the queue has a single active consumer, which AMQP has no request for. It
// adds a second consumer for a moment. If that gets nothing although messages are ready, it is a
// standby. The result is unknownSharing if no message is ready.
//
// The prefetch must be used up, and the caller must hold c.settling and c.calling.
func (c *consumer) probe() (sharing, error) {
	const tag = "longshore-probe"
	if q, err := c.inspect(); q.Messages == 0 {
		return unknownSharing, err
	}
	deliveries, err := c.start(tag, 1, 0)
	if err != nil {
		return unknownSharing, err
	}
	found := unknownSharing
	timeout := time.NewTimer(probeTimeout)
	defer timeout.Stop()
	select {
	case d, open := <-deliveries:
		if open {
			c.add(&d)
			found = competing
		}
	case <-timeout.C:
		// Ask again, because another consumer may have emptied the queue.
		q, err := c.inspect()
		if err != nil {
			return unknownSharing, err
		}
		if q.Messages > 0 {
			found = singleActive
		}
	}
	if err := c.ch.Cancel(tag, false); err != nil {
		return unknownSharing, err
	}
	for d := range deliveries { // a message that arrived after the timeout
		c.add(&d)
		found = competing
	}
	return found, nil
}
