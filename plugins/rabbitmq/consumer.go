// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	// sparePrefetch is part of the initial prefetch, which is two messages per worker plus
	// sparePrefetch. It is small so that a slow replica leaves the backlog to other replicas. Also,
	// a restart increments the delivery count of every prefetched message.
	sparePrefetch = 16
	// prefetchBytes limits the growth of the prefetch when messages are large. RabbitMQ itself can
	// limit the prefetch only by message count.
	prefetchBytes = 32 << 20
	// lastDeliveryWait is the timeout of awaitLastDeliveries. It allows for one round trip to the
	// queue.
	lastDeliveryWait = 100 * time.Millisecond
	maxPrefetch      = 1<<16 - 1 // AMQP's limit
	usualWindow      = 1024      // assumed if the host does not report its window
)

// consumer reads one queue on one channel.
type consumer struct {
	session *session
	sub     *driver.Subscription
	source  *source
	ch      *amqp.Channel
	closed  chan *amqp.Error
	arrived chan struct{} // wakes fetch
	pumps   sync.WaitGroup

	// settling prevents acks from being sent while grow raises the prefetch. Lock it before mu.
	settling sync.Mutex

	mu         sync.Mutex
	generation int    // the number of the current AMQP consumer; see grow
	prefetch   int    // of the current AMQP consumer
	firstTag   uint64 // the lowest delivery tag that the current AMQP consumer can have
	lastTag    uint64
	unacked    []uint64 // delivery tags, in ascending order
	size       int      // moving average of the message size in bytes
	buffer     []pluginapi.Delivery
}

// handle identifies a delivery.
type handle struct {
	consumer *consumer
	tag      uint64
}

func newConsumer(s *session, sub *driver.Subscription, src *source, ch *amqp.Channel) *consumer {
	c := &consumer{session: s, sub: sub, source: src, ch: ch, closed: ch.NotifyClose(make(chan *amqp.Error, 1)), arrived: make(chan struct{}, 1)}
	c.prefetch = cmp.Or(src.Prefetch, min(2*sub.Workers+sparePrefetch, c.prefetchLimit()))
	return c
}

// prefetchLimit returns the maximum prefetch. It is twice the host's largest window, so that one
// window of messages can be in transit while the host processes another.
func (c *consumer) prefetchLimit() int {
	return min(2*cmp.Or(c.sub.MaxWindow, usualWindow), maxPrefetch)
}

// consume starts an AMQP consumer, and then cancels the previous one. If it canceled first, the
// broker would delete an auto-delete queue for having no consumers.
func (c *consumer) consume() error {
	c.mu.Lock()
	c.generation++
	c.firstTag = c.lastTag + 1
	generation, prefetch := c.generation, c.prefetch
	c.mu.Unlock()
	if err := c.ch.Qos(prefetch, 0, false); err != nil {
		return err
	}
	var args amqp.Table
	if c.source.QueueType == classic {
		// Ask the broker to cancel the consumer if the queue restarts. Otherwise the broker would
		// resume the consumer silently, and we would not learn that its unacked deliveries are no
		// longer valid.
		args = amqp.Table{"x-cancel-on-ha-failover": true}
	}
	deliveries, err := c.ch.Consume(c.source.queue, consumerTag(generation), false, false, false, false, args)
	if err != nil {
		return err
	}
	c.pumps.Go(func() { c.pump(deliveries, generation) })
	if generation == 1 {
		return nil
	}
	return c.ch.Cancel(consumerTag(generation-1), false)
}

func consumerTag(generation int) string { return fmt.Sprint("longshore-", generation) }

// pump moves an AMQP consumer's deliveries to the buffer, whose size is limited by the prefetch. If
// the broker ends the consumer, pump fails the subscription. It runs independently of fetch, so it
// detects this even while the host has no room.
func (c *consumer) pump(deliveries <-chan amqp.Delivery, generation int) {
	for d := range deliveries {
		c.add(&d)
	}
	c.mu.Lock()
	replaced := generation != c.generation
	c.mu.Unlock()
	if !replaced {
		c.sub.Fail(c.whyEnded())
	}
}

func (c *consumer) add(d *amqp.Delivery) {
	delivery := decode(d, c.source.QueueType == classic)
	delivery.Handle = handle{c, d.DeliveryTag}
	if delivery.Attempt > 1 && delivery.Attempt == c.source.maxDeliveries() && !c.source.DeadLetterExchange {
		c.session.log.Warn("a message has reached the queue's delivery limit, and RabbitMQ discards it unless this delivery is acked; raise delivery-limit or add a dead-letter exchange",
			"queue", c.source.queue, "message", delivery.Message.ID(), "deliveries", delivery.Attempt)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// Record any skipped tags as unacked too, so that an ack with the multiple flag never covers
	// them.
	for c.lastTag < d.DeliveryTag {
		c.lastTag++
		c.unacked = append(c.unacked, c.lastTag)
	}
	c.size += (delivery.Message.Size() - c.size) / 8
	c.buffer = append(c.buffer, delivery)
	if len(c.buffer) == 1 {
		signal(c.arrived)
	}
}

// whyEnded returns an error that explains why the broker ended the consumer. If the queue was
// deleted, it also tells the host that the source is lost.
func (c *consumer) whyEnded() error {
	queue := c.source.queue
	if !c.ch.IsClosed() {
		if isMissing(c.session.consuming.withChannel(findQueue(queue))) {
			c.sub.SourceLost()
		}
		return transientf(core.FaultUnavailable, "the broker canceled the consumer of queue %q, which was deleted or lost its node", queue)
	}
	return c.closedBy(cmp.Or(<-c.closed, amqp.ErrClosed))
}

// closedBy converts the error that closed the channel. If the broker closed only the channel, as it
// does at the consumer timeout, the result is a transient fault, which restarts Read. Otherwise it
// is a plain error, which causes a reconnect.
func (c *consumer) closedBy(err error) error {
	if e := channelException(err); e != nil {
		return transientf(core.FaultUnavailable, "the broker closed the channel of queue %q: %s", c.source.queue, e.Reason)
	}
	return fmt.Errorf("read queue %q: %w", c.source.queue, err)
}

func (c *consumer) fetch(ctx context.Context, room pluginapi.Room) error {
	for !c.put(room) {
		if err := c.grow(room); err != nil {
			return c.closedBy(err)
		}
		select {
		case <-c.arrived:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// put passes buffered deliveries to the host, and reports whether there were any.
func (c *consumer) put(room pluginapi.Room) bool {
	c.mu.Lock()
	n := min(len(c.buffer), room.Messages)
	batch := c.buffer[:n]
	c.buffer = c.buffer[n:]
	c.mu.Unlock()
	c.sub.Put(batch...)
	clear(batch)
	return n > 0
}

// grow raises the prefetch if it is exhausted while the host still has room. That happens when the
// handler is fast, or when many messages are waiting for a delayed requeue.
//
// A quorum queue ignores prefetch changes for an existing consumer, so grow replaces the AMQP
// consumer. Messages stay in order, because the old consumer has reached its prefetch limit and
// receives no more.
func (c *consumer) grow(room pluginapi.Room) error {
	if c.source.Prefetch > 0 {
		return nil
	}
	c.settling.Lock()
	defer c.settling.Unlock()
	c.mu.Lock()
	usedUp := len(c.buffer) == 0 && c.prefetchUsedUp()
	if usedUp {
		c.prefetch = min(2*max(c.prefetch, room.Messages), c.prefetchLimit(), prefetchBytes/(c.size+1)+1)
	}
	c.mu.Unlock()
	if !usedUp {
		return nil
	}
	return c.consume()
}

// prefetchUsedUp reports whether the current AMQP consumer has reached its prefetch limit, so that
// the broker sends nothing until it gets an ack. The caller must hold c.mu.
func (c *consumer) prefetchUsedUp() bool {
	older, _ := slices.BinarySearch(c.unacked, c.firstTag)
	return len(c.unacked)-older >= c.prefetch
}

// awaitLastDeliveries waits briefly for the messages that the broker sends in response to the last
// acks. If a message is in transit when the consumer is canceled, the broker requeues it separately
// from the other unacked messages, which changes their order.
func (c *consumer) awaitLastDeliveries() {
	for end := time.Now().Add(lastDeliveryWait); time.Now().Before(end) && !c.ch.IsClosed(); time.Sleep(lastDeliveryWait / 50) {
		c.mu.Lock()
		done := c.lastTag == 0 || c.prefetchUsedUp()
		c.mu.Unlock()
		if done {
			return
		}
	}
}

func (c *consumer) close() {
	c.mu.Lock()
	last := c.generation
	c.generation++ // so that pump does not report the close as a failure
	c.mu.Unlock()
	if last > 0 && c.source.QueueType == quorum {
		c.awaitLastDeliveries()
		// The broker buffers a channel's acks while a quorum queue is busy, and loses them if the
		// channel closes first. Canceling the consumer makes a round trip to the queue, which lets
		// the broker flush them.
		_ = c.ch.Cancel(consumerTag(last), false)
	}
	_ = c.ch.Close() // if it fails, the connection is broken and the broker closes the channel
	c.pumps.Wait()
}

// signal wakes the goroutine that waits on c, without blocking. c must have capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
