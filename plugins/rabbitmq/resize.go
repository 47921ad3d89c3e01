// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// probeTimeout is how long consumer.probe waits for a message. It allows for a quorum queue's replica
	// that lags behind its leader.
	probeTimeout = 500 * time.Millisecond
	// probeInterval is the time between tries to change the prefetch while the queue has no ready
	// message.
	probeInterval = 250 * time.Millisecond
	// resizeTimeout is how long resize waits for the broker. It exceeds the time that the majority
	// check takes, so that the reconnect avoids a node in a minority.
	resizeTimeout = 25 * time.Second
	// successorPriority is the consumer priority that makes the broker activate our new consumer instead of another
	// replica's. It is used only on a queue with a single active consumer. On other queues, it would take messages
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

// reviewPrefetch wakes the regulate goroutine if the prefetch should change. The caller must hold c.mu.
func (c *consumer) reviewPrefetch() {
	if size, early := c.nextPrefetch(); size > 0 || early {
		monitor.Signal(c.misfit)
	}
}

// regulate adjusts the prefetch whenever it is too small or too large, until ctx is done.
func (c *consumer) regulate(ctx context.Context) {
	for {
		select {
		case <-c.misfit:
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		size, postponed := c.nextPrefetch()
		usedUp := c.prefetchUsedUp()
		c.mu.Unlock()
		if size > 0 {
			var err error
			if postponed, err = c.resize(size, usedUp); err != nil {
				c.sub.Fail(c.closedBy(err))
				return
			}
		}
		if postponed && !backoff.Sleep(ctx, probeInterval) {
			return
		}
		if usedUp && (size > 0 || postponed) { // poll, because with the prefetch used up no delivery will arrive to trigger a check
			monitor.Signal(c.misfit)
		}
	}
}

// resize takes the next step toward a new prefetch count. It postpones the change while the queue has too
// few messages.
//
// The broker ignores prefetch changes for an existing consumer, so resize replaces the AMQP consumer.
// Messages stay in order, because resize delays acks until the old consumer has reached its prefetch
// limit and receives no more.
func (c *consumer) resize(size int, usedUp bool) (postponed bool, err error) {
	overdue := time.AfterFunc(resizeTimeout, c.abandonConnection)
	defer overdue.Stop()
	if !usedUp || c.sharing == unknownSharing {
		if ready, err := c.countReady(); ready == 0 {
			return true, err
		}
	}
	c.settling.Lock()
	defer c.settling.Unlock()
	if !c.awaitLastDeliveries() {
		return true, nil
	}
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	if c.sharing == unknownSharing { // c.probe can receive a message, so decide again after it
		c.sharing, err = c.probe()
		return c.sharing == unknownSharing, err
	}
	if c.sharing == singleActive && c.source.QueueType == quorum && c.session.consuming.isVersion3() {
		c.update(func() { c.fixed = true }) // RabbitMQ 3 would ignore successorPriority
		return false, nil
	}
	c.update(func() { c.prefetch = size })
	return false, c.consume()
}

// abandonConnection ends a request that the broker does not answer, and causes a reconnect. A quorum
// queue can lose a request when its leader changes. The channel then neither delivers nor acks for
// over a minute, and cannot be closed.
func (c *consumer) abandonConnection() {
	c.session.log.Warn("RabbitMQ did not answer a change of the prefetch; reconnecting", "queue", c.source.queue, "timeout", resizeTimeout)
	_ = c.session.consuming.socket.Close() // the only way to interrupt the client
}

func (c *consumer) countReady() (int, error) {
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	q, err := c.inspect()
	return q.Messages, err
}

// probe finds out whether the queue has a single active consumer, which AMQP has no request for. It adds a
// second consumer for a moment. If that consumer gets nothing although messages are ready, the queue has a single
// active consumer. The result is unknownSharing if no message is ready.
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
			c.addProbed(&d)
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
	for d := range deliveries { // collect any message that arrived after the timeout
		c.addProbed(&d)
		found = competing
	}
	return found, nil
}

func (c *consumer) addProbed(d *amqp.Delivery) {
	c.update(func() { c.probeTag = d.DeliveryTag })
	c.add(d)
}
