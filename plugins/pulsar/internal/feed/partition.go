// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	// maxRejections is how many permanent errors in a row end the subscription. A broker
	// that is starting can reject a request by mistake. Denials are never permanent.
	maxRejections = 3
	// moveTime is how long a partition may take to move to another broker before its
	// subscription is reported as down.
	moveTime = 20 * time.Second
)

// partition keeps one partition subscribed. It replaces its consumer after a
// disconnect or a seek, or to resize its queue.
type partition struct {
	*message.Source
	feed     *Feed
	client   *client.Client
	lane     *intake.Lane
	log      *slog.Logger
	ctx      context.Context
	cancel   context.CancelFunc
	seeks    chan seekRequest
	consumer atomic.Pointer[consumer] // the current consumer; nil while it is being replaced
	// unannounced is true from when watchActivation replaces a consumer until the broker picks an active one.
	unannounced atomic.Bool
	// silentBacklog is the end of the backlog for which watchSilence last replaced a consumer. Only watchSilence uses it.
	silentBacklog lib.MessageID

	// Used only by the run goroutine.
	queueSize    int
	pace         pace
	standIn      lib.Consumer // a placeholder that keeps the subscription in use while the consumer is replaced
	warnedAt     time.Time
	ledgers      ledgerTimes
	doubtedStart lib.MessageID // the first message that verifyStart last could not verify
}

func newPartition(f *Feed, s *message.Source) *partition {
	p := &partition{
		Source: s, feed: f, client: f.config.Client, log: f.log.With("topic", s.Scope),
		seeks: make(chan seekRequest), queueSize: f.config.Options.ReceiverQueue,
	}
	p.pace.limit, p.pace.maxLimit = p.queueSize, p.queueSize
	p.ctx, p.cancel = context.WithCancel(f.ctx)
	p.lane = f.NewLane(p.ctx, p)
	return p
}

// open subscribes at startup.
func (p *partition) open(ctx context.Context) error {
	if err := p.subscribe(ctx, true); err != nil {
		return client.Explain(p.Scope, err)
	}
	return nil
}

func (p *partition) run() {
	for p.consumer.Load() != nil || p.resubscribe() {
		c := p.consumer.Load()
		p.consume(c)
		p.lane.Disconnect()
		p.consumer.Store(nil)
		why := context.Cause(c.ctx)
		if errors.Is(why, errDisconnected) {
			go c.Close() // do not wait, because the broker has dropped the consumer and Close can take operation_timeout
			continue
		}
		if p.ctx.Err() == nil && !errors.Is(why, errSeek) && !errors.Is(why, errPace) {
			p.log.Info("Pulsar consumer is being recreated", "error", client.Explain("consume", why))
		}
		p.client.Dispose(context.Background(), c)
	}
	if p.feed.ctx.Err() == nil {
		p.lane.Remove()
	}
}

// resubscribe retries until it has a new consumer. It reports false if the partition or subscription has ended.
func (p *partition) resubscribe() bool {
	if p.standIn != nil {
		defer p.client.Dispose(context.Background(), p.standIn)
		p.standIn = nil
	}
	defer p.client.Link.Accept(p)
	defer p.feed.problems.remove(p)
	delays, rejections, warned, began := client.Backoff(), 0, false, time.Now()
	for p.client.Link.Await(p.ctx, true) {
		err := p.subscribe(p.ctx, false)
		if err == nil {
			p.lane.Reset()
			return true
		}
		doing := "subscribe to " + p.Scope
		why := client.Explain(doing, err)
		rejection := p.client.Link.Rejection()
		switch {
		case p.isProblem(why, time.Since(began)):
			p.feed.problems.add(p, why)
		case why.Code == core.FaultConflict: // the topic works again, but another consumer has the subscription
			p.feed.problems.remove(p)
		}
		moving := why.Transient && why.Code != core.FaultConflict && rejection == nil && time.Since(began) < moveTime
		if why.Code == core.FaultDenied {
			why = client.Temporary(why)
		} else if why.Transient && rejection != nil {
			why = p.client.Link.Refuse(p, client.Explain(doing, rejection))
		}
		if why.Transient || why.Code == core.FaultNotFound {
			rejections = 0
		} else {
			rejections++
			if rejections == maxRejections {
				p.feed.Fail(why)
				<-p.ctx.Done()
			}
		}
		if !warned && !moving && p.ctx.Err() == nil {
			warned = true
			p.log.Warn("Pulsar topic cannot be read for now", "error", why)
		}
		backoff.Sleep(p.ctx, delays.Next())
	}
	return false
}

// isProblem reports whether a failure to subscribe marks the subscription as down. The duration is how long
// the partition has been retrying.
func (p *partition) isProblem(why *core.Fault, tried time.Duration) bool {
	config := &p.feed.config
	switch {
	case p.ctx.Err() != nil:
		return false
	case why.Code == core.FaultDenied:
		return true
	case why.Code == core.FaultNotFound && config.Pattern == nil: // for a pattern, discovery removes the missing topic instead
		return true
	case why.Code == core.FaultNotFound:
		return tried >= moveTime+time.Duration(p.client.Settings.DiscoveryInterval)
	case why.Code == core.FaultConflict && config.Options.Type == settings.TypeExclusive: // this consumer is on standby
		return false
	default:
		return tried >= moveTime
	}
}

// consume passes c's messages on for delivery until c ends.
func (p *partition) consume(c *consumer) {
	var watching sync.WaitGroup
	defer watching.Wait()
	if p.awaitsActivation() {
		watching.Go(c.watchActivation)
	}
	if p.feed.config.Intake.Failover && !p.feed.config.Options.Temporary { // a new temporary consumer would lose its position
		watching.Go(c.watchSilence)
	}
	var entry partialEntry
	for c.ctx.Err() == nil {
		var blockedAt time.Time
		messages, blocked := c.Chan(), p.lane.Blocked()
		if blocked != nil {
			messages, blockedAt = nil, time.Now()
		}
		select {
		case m := <-messages:
			if p.awaitsActivation() && !c.verifyStart() {
				continue
			}
			c.verifyFirstEntry()
			// Skip temporary subscriptions, because the durable placeholder consumer that followPace adds cannot join them.
			if p.pass(c, m.Message, &entry) && p.feed.config.Intake.Shared && !p.feed.config.Options.Temporary {
				p.followPace(c)
			}
		case <-blocked:
			p.pace.waited += time.Since(blockedAt)
		case <-c.reconnect:
			p.awaitReconnect(c)
		case request := <-p.seeks:
			request.done <- p.move(c, request)
		case <-c.ctx.Done():
		}
	}
	if resize, ok := errors.AsType[resizeError](context.Cause(c.ctx)); ok {
		p.queueSize = int(resize)
	}
}

// partialEntry collects the messages of a batch.
type partialEntry struct {
	messages []intake.Message
	next     lib.MessageID // the ID of the batch's next message
}

// pass adds m to entry. If that completes the entry, pass queues it for delivery and reports true.
func (p *partition) pass(c *consumer, m lib.Message, entry *partialEntry) bool {
	c.passing.Lock()
	defer c.passing.Unlock()
	next, current := c.prefetch.take(m)
	current = current || m.GetEncryptionContext() != nil // the library does not call BeforeConsume for encrypted messages
	if m.ID() != entry.next || !current {                // the rest of the batch was dropped, and will be redelivered
		entry.messages = entry.messages[:0]
	}
	entry.next = next
	if current {
		entry.messages = p.appendMessage(c, entry.messages, m)
	}
	complete := next == nil && len(entry.messages) > 0
	ackThrough := c.cumulativeAck(m.ID(), complete)
	if !complete {
		return false
	}
	entry.messages[0].AckThrough = ackThrough
	p.lane.Add(entry.messages)
	p.pace.taken += len(entry.messages)
	entry.messages = slices.Delete(entry.messages, 0, len(entry.messages))
	return true
}

// awaitReconnect waits until the library has cleared its queue and subscribed again.
func (p *partition) awaitReconnect(c *consumer) {
	p.lane.Disconnect()
	select {
	case <-c.reconnect:
		p.lane.Reset()
	case <-c.ctx.Done():
	}
}

// appendMessage decodes m, or leaves it unacked if it is unreadable.
func (p *partition) appendMessage(c *consumer, entry []intake.Message, m lib.Message) []intake.Message {
	o := &p.feed.config.Options
	if reason := message.Unreadable(m); reason != "" {
		unreadable := c.arrivals.unreadable.Add(1)
		if time.Since(p.warnedAt) >= time.Minute {
			p.warnedAt = time.Now()
			p.log.Warn("Pulsar message cannot be read and stays unacked", "position", message.ID(m.ID(), p.Topic.Partition).String(),
				"error", reason, "messages", unreadable)
		}
		return entry
	}
	// Compaction leaves empty placeholders in a batch, which the library does not filter out.
	blank := o.ReadCompacted && m.ID().BatchSize() > 1 && len(m.Payload())+len(m.Key())+len(m.Properties()) == 0
	return append(entry, intake.Message{ID: m.ID(), Redeliveries: m.RedeliveryCount(), Content: p.Decode(m), Skip: blank})
}

// Ack implements [intake.Broker].
func (p *partition) Ack(ids []lib.MessageID) error {
	c := p.consumer.Load()
	if c == nil {
		return errors.New("not subscribed")
	}
	err := client.Do(c.ctx, func() error { return c.AckIDList(ids) })
	if failures, ok := errors.AsType[lib.AckError](err); ok && failures[ids[0]] != nil {
		c.onAckFailure(failures[ids[0]])
	}
	return err
}

// Nack implements [intake.Broker]. Without a consumer, the broker redelivers anyway.
func (p *partition) Nack(id lib.MessageID) {
	if c := p.consumer.Load(); c != nil {
		c.NackID(id)
	}
}
