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
	// sparePrefetch is the first prefetch beyond two messages for each worker. It is small, so
	// that a slow replica leaves the backlog to the others, and a restart counts against few messages.
	sparePrefetch = 16
	// prefetchBytes stops the prefetch from growing when messages are large. RabbitMQ has no limit in bytes.
	prefetchBytes = 32 << 20
	// lastDeliveryWait covers a round trip through the queue.
	lastDeliveryWait = 100 * time.Millisecond
	maxPrefetch      = 1<<16 - 1 // AMQP's limit
	usualWindow      = 1024      // for a host that does not tell its window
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

	// settling keeps acks from being sent while the prefetch grows. Lock it before mu.
	settling sync.Mutex

	mu         sync.Mutex
	generation int    // numbers the AMQP consumers; the latest one is current
	prefetch   int    // of the current AMQP consumer
	firstTag   uint64 // the lowest delivery tag that the current AMQP consumer can have
	lastTag    uint64
	unacked    []uint64 // delivery tags, in ascending order
	size       int      // moving average of the messages' bytes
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

// prefetchLimit allows one window in the host, and another on its way.
func (c *consumer) prefetchLimit() int {
	return min(2*cmp.Or(c.sub.MaxWindow, usualWindow), maxPrefetch)
}

// consume starts an AMQP consumer, and then cancels the previous one. In the other order, the
// broker would delete an auto-delete queue.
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
		// If the queue restarts, the broker would otherwise consume again and void the deliveries unnoticed.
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

// pump moves deliveries to the buffer, which the prefetch bounds. It reports the consumer's end
// even while the host has no room.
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
	for c.lastTag < d.DeliveryTag { // a skipped tag is recorded too, so that no multiple ack covers it
		c.lastTag++
		c.unacked = append(c.unacked, c.lastTag)
	}
	c.size += (delivery.Message.Size() - c.size) / 8
	c.buffer = append(c.buffer, delivery)
	if len(c.buffer) == 1 {
		signal(c.arrived)
	}
}

// whyEnded returns the error for a consumer that the broker has ended.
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

// closedBy returns the error that restarts Read after the broker has closed the channel, as it
// does at the consumer timeout, or that reconnects.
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

// grow raises the prefetch if it is used up although the host has room. That happens with a fast
// handler, and when delayed requeues occupy it. A quorum queue ignores a change of prefetch, so
// a new AMQP consumer takes over. The order is kept, since the old one can get no more messages.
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

// prefetchUsedUp reports whether the broker can send nothing more before an ack. c.mu is held.
func (c *consumer) prefetchUsedUp() bool {
	older, _ := slices.BinarySearch(c.unacked, c.firstTag)
	return len(c.unacked)-older >= c.prefetch
}

// awaitLastDeliveries waits briefly for the messages that the last acks made room for. One that
// is on its way at a cancel is requeued alone, and so loses its place among the unacked ones.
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
	c.generation++ // no pump reports this end
	c.mu.Unlock()
	if last > 0 && c.source.QueueType == quorum {
		c.awaitLastDeliveries()
		// A channel holds back acks for a busy quorum queue, and loses them if it closes first.
		// This round trip through the queue lets it send them.
		_ = c.ch.Cancel(consumerTag(last), false)
	}
	_ = c.ch.Close() // if it fails, the connection is broken and the broker closes the channel
	c.pumps.Wait()
}

// signal wakes the goroutine that waits on c, which has capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
