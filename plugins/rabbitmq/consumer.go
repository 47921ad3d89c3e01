// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// lastDeliveryWait is the timeout of awaitLastDeliveries. It allows for one round trip to the queue.
const lastDeliveryWait = 100 * time.Millisecond

// consumer reads one queue on one channel.
type consumer struct {
	session *session
	sub     *driver.Subscription
	source  *source
	ch      *amqp.Channel
	closed  chan *amqp.Error
	arrived chan struct{} // wakes the goroutine that waits for messages when one arrives
	pumps   sync.WaitGroup

	misfit         chan struct{} // wakes the regulate goroutine when the prefetch should change
	regulating     sync.WaitGroup
	stopRegulating context.CancelFunc
	sharing        sharing // how the queue divides its messages; once consuming, only the regulate goroutine uses it

	consuming atomic.Bool // true once the first AMQP consumer has started

	// The mutex settling blocks acks while the method resize changes the prefetch. Lock it before mu.
	settling sync.Mutex
	// calling is a lock that is held during requests on ch, because the client cannot match concurrent requests
	// to their answers. It is a channel, so that waiting can be canceled. Take it after c.settling.
	calling chan struct{}

	mu          sync.Mutex
	generation  int    // the number of the current AMQP consumer; see resize
	prefetch    int    // the prefetch count of the current AMQP consumer
	minPrefetch int    // how many messages the workers handle at once
	fixed       bool   // true if the prefetch must not change
	ordered     bool   // true if the host keeps key order
	firstTag    uint64 // the lowest delivery tag that the current AMQP consumer can have
	probeTag    uint64 // the delivery tag of the message that c.probe received, if any
	lastTag     uint64
	lastAttempt uint32    // the attempt number of the message with lastTag
	unacked     []arrival // the unacked deliveries, in ascending order of tags
	size        int       // moving average of the message size in bytes
	buffer      []pluginapi.Delivery
	demand      demand
	pace        pace
}

// arrival records when a delivery arrived.
type arrival struct {
	tag         uint64
	arrived     time.Time
	redelivered bool
}

func compareTag(a arrival, tag uint64) int { return cmp.Compare(a.tag, tag) }

// handle identifies a delivery.
type handle struct {
	consumer *consumer
	tag      uint64
}

// newConsumer opens a channel. The consumer takes no message until its first fetch.
func (r *reader) newConsumer() (*consumer, error) {
	ch, err := r.session.consuming.Channel()
	if err != nil {
		return nil, classify(fmt.Sprintf("subscribe to %q", r.sub.Name), err)
	}
	return &consumer{
		session: r.session, sub: r.sub, source: r.source, ch: ch, closed: ch.NotifyClose(make(chan *amqp.Error, 1)),
		arrived: make(chan struct{}, 1), misfit: make(chan struct{}, 1), calling: make(chan struct{}, 1),
		stopRegulating: func() {}, fixed: r.source.Prefetch > 0,
	}, nil
}

// update calls the given function with c.mu held.
func (c *consumer) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// consume starts an AMQP consumer, and then cancels the previous one. If it canceled first, the
// broker would delete an auto-delete queue for having no consumers.
func (c *consumer) consume() error {
	c.mu.Lock()
	c.generation++
	c.firstTag = c.lastTag + 1
	c.pace.fit, c.pace.buffered = 0, 0
	c.pace.restartRound()
	generation, prefetch := c.generation, c.prefetch
	c.mu.Unlock()
	priority := 0
	if c.sharing == singleActive {
		priority = successorPriority
	}
	deliveries, err := c.start(consumerTag(generation), prefetch, priority)
	if err != nil {
		return err
	}
	c.consuming.Store(true)
	c.session.log.Debug("started a consumer", "queue", c.source.queue, "prefetch", prefetch)
	c.pumps.Go(func() { c.pump(deliveries, generation) })
	if generation == 1 {
		return nil
	}
	return c.ch.Cancel(consumerTag(generation-1), false)
}

// start adds an AMQP consumer to the channel.
func (c *consumer) start(tag string, prefetch, priority int) (<-chan amqp.Delivery, error) {
	if err := c.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	args := amqp.Table{}
	if priority != 0 {
		args["x-priority"] = priority
	}
	if c.source.QueueType == classic {
		// Ask the broker to cancel the consumer if the queue restarts. Otherwise the broker would
		// resume the consumer silently, and we would not learn that its unacked deliveries are no
		// longer valid.
		args["x-cancel-on-ha-failover"] = true
	}
	return c.ch.Consume(c.source.queue, tag, false, false, false, false, args)
}

// inspect returns the numbers of the queue's ready messages and consumers.
func (c *consumer) inspect() (amqp.Queue, error) {
	return c.ch.QueueDeclarePassive(c.source.queue, false, false, false, false, nil)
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
	c.session.majority.noteActivity()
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
		c.unacked = append(c.unacked, arrival{c.lastTag, time.Now(), d.Redelivered})
	}
	c.lastAttempt = delivery.Attempt
	size := delivery.Message.Size()
	c.size = cmp.Or(c.size, size)
	c.size += (size - c.size) / 8
	c.buffer = append(c.buffer, delivery)
	if len(c.buffer) == 1 {
		monitor.Signal(c.arrived)
	}
	if c.mustTakeReturned() {
		c.reviewPrefetch()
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
		return transientf(core.FaultUnavailable, "the broker canceled the consumer of queue %q; the queue may have been deleted, or its node may be down", queue)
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
	if err := c.startOnDemand(ctx, room); err != nil {
		return c.closedBy(err)
	}
	for !c.put(room) {
		select {
		case <-c.arrived:
		case <-ctx.Done():
			c.update(func() { c.demand = demand{} })
			return nil
		}
	}
	return nil
}

// startOnDemand starts the first AMQP consumer, unless it has been started. It runs only once the host asks for
// messages, so that a failed startup or a pause does not raise any message's delivery count.
func (c *consumer) startOnDemand(ctx context.Context, room pluginapi.Room) error {
	if c.consuming.Load() {
		return nil
	}
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	c.setFirstPrefetch(room.Messages)
	if err := c.consume(); err != nil {
		return err
	}
	ctx, c.stopRegulating = context.WithCancel(context.WithoutCancel(ctx))
	c.regulating.Go(func() { c.regulate(ctx) })
	return nil
}

// put passes buffered deliveries to the host, and reports whether there were any.
func (c *consumer) put(room pluginapi.Room) bool {
	batch := c.take(room.Messages)
	c.sub.Put(batch...)
	clear(batch)
	return len(batch) > 0
}

// take removes up to the given number of deliveries from the buffer, and records how long they waited there.
// If the buffer is empty, it records that the host is waiting.
func (c *consumer) take(room int) []pluginapi.Delivery {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(c.buffer), room)
	if n == 0 {
		c.demand, c.pace.buffered = demand{room, time.Now()}, 0
	} else {
		first := c.unacked[max(len(c.unacked)-len(c.buffer), 0)]
		c.demand, c.pace.buffered = demand{}, time.Since(first.arrived)
	}
	batch := c.buffer[:n]
	c.buffer = c.buffer[n:]
	c.reviewPrefetch()
	return batch
}

// close closes the channel, so that the broker requeues the unacked messages. It does not cancel the consumer
// first, because a standby consumer would then get later messages before the requeued ones.
func (c *consumer) close() {
	c.stopRegulating()
	c.regulating.Wait()
	c.calling <- struct{}{}
	defer func() { <-c.calling }()
	c.mu.Lock()
	replaced, received := c.generation > 1, c.lastTag > 0
	if len(c.buffer) > 0 && c.ch.IsClosed() {
		c.session.overfetched.Store(c.sub.ID, nil)
	}
	c.generation++ // this keeps c.pump from reporting the close as a failure
	c.mu.Unlock()
	if received && c.source.QueueType == quorum {
		c.flushAcks(replaced)
	}
	_ = c.ch.Close() // if it fails, the connection is broken and the broker closes the channel
	c.pumps.Wait()
}

// flushAcks waits for a quorum queue to apply the channel's acks. The broker buffers them while the
// queue is busy, and loses them if the channel closes first.
func (c *consumer) flushAcks(replaced bool) {
	// If the broker has refilled the prefetch, the queue has applied the current AMQP consumer's acks. That proves
	// nothing about the acks of earlier AMQP consumers on this channel.
	if c.awaitLastDeliveries() && !replaced {
		return
	}
	// Start a consumer only to force a round trip to the queue. Its priority is low, so it gets a message only if
	// the current consumer can take no more. That message keeps its place in the queue, unless the queue is so
	// slow that acks are still buffered.
	_, _ = c.start("longshore-flush", 1, -1)
}

// awaitLastDeliveries waits briefly for the messages that the broker sends in response to the last
// acks. It reports whether they have used up the prefetch.
func (c *consumer) awaitLastDeliveries() bool {
	for end := time.Now().Add(lastDeliveryWait); time.Now().Before(end) && !c.ch.IsClosed(); time.Sleep(lastDeliveryWait / 50) {
		c.mu.Lock()
		usedUp := c.prefetchUsedUp()
		c.mu.Unlock()
		if usedUp {
			return true
		}
	}
	return false
}
