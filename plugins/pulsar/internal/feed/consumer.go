// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	libbackoff "github.com/apache/pulsar-client-go/pulsar/backoff"
	"github.com/apache/pulsar-client-go/pulsar/crypto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	// The library sends due nacks every nackDelay/3. It rounds their due times down to
	// 2^nackPrecision ms, so a coarse precision sends them all at the next tick.
	nackDelay     = 30 * time.Millisecond
	nackPrecision = 16
	// chunkTimeout is how long a message may lack chunks before it is logged. The library keeps a goroutine
	// that long for every chunked message. Package client keeps the library from acking the message.
	chunkTimeout = 10 * time.Minute
)

var errDisconnected = errors.New("the broker has disconnected the consumer")

var types = map[string]lib.SubscriptionType{
	settings.TypeShared:    lib.Shared,
	settings.TypeKeyShared: lib.KeyShared,
	settings.TypeExclusive: lib.Exclusive,
	settings.TypeFailover:  lib.Failover,
}

// consumer wraps a library consumer and implements its callbacks.
type consumer struct {
	lib.Consumer
	partition *partition
	ctx       context.Context
	cancel    context.CancelCauseFunc // makes the partition replace this consumer
	reconnect chan struct{}           // signals the start of a reconnect, then its success
	prefetch  prefetch
	passing   sync.Mutex // held while a message moves from the library's queue to the intake.Lane
	arrivals  arrivals
	asking    atomic.Int32 // the number of running lastMessageID calls; each calls the reconnecting method without a disconnect

	activation activation
	silence    silence
	overlooked bool // whether the last replaceIfOverlooked call found this consumer active but idle

	tally        tally
	cursor       sync.Mutex    // keeps a cumulative ack from reaching the broker after a seek
	ackedThrough lib.MessageID // the position of the latest cumulative ack; guarded by the cursor mutex
}

func (p *partition) subscribe(ctx context.Context, atStartup bool) error {
	o := &p.feed.config.Options
	c := &consumer{partition: p, reconnect: make(chan struct{})}
	c.prefetch.size, c.prefetch.maxSize = p.queueSize, p.pace.limit
	c.ctx, c.cancel = context.WithCancelCause(p.ctx)
	options := lib.ConsumerOptions{
		Topic: p.Scope, SubscriptionName: o.Subscription, Type: types[o.Type], Name: o.ConsumerName,
		SubscriptionInitialPosition:    lib.SubscriptionPositionEarliest,
		ReadCompacted:                  o.ReadCompacted,
		ReceiverQueueSize:              p.queueSize,
		MessageChannel:                 make(chan lib.ConsumerMessage), // a buffer would keep stale messages across a reconnect
		AckWithResponse:                true,
		AckGroupingOptions:             &lib.AckGroupingOptions{},
		EnableBatchIndexAcknowledgment: true,
		StartMessageIDInclusive:        true,          // otherwise a seek would ack its target message
		AutoDiscoveryPeriod:            math.MaxInt64, // the feed discovers partitions itself
		ExpireTimeOfIncompleteChunk:    cmp.Or(p.feed.config.ChunkTimeout, chunkTimeout),
		// The default action nacks an encrypted message until the consumer stalls.
		Decryption:        &lib.MessageDecryptionInfo{ConsumerCryptoFailureAction: crypto.ConsumerCryptoFailureActionConsume},
		BackOffPolicyFunc: c.reconnecting,
		EventListener:     c,
		Interceptors:      lib.ConsumerInterceptors{c},
	}
	if p.feed.config.Intake.Profile.Counts == core.CountNative { // only the types that count deliveries use nacks
		options.NackRedeliveryDelay, options.NackPrecisionBit = nackDelay, new(int64(nackPrecision))
	}
	// After startup, a durable subscription must miss nothing on a new or recreated topic.
	if o.InitialPosition != settings.PositionEarliest && (atStartup || o.Temporary) {
		options.SubscriptionInitialPosition = lib.SubscriptionPositionLatest
	}
	if o.Temporary {
		options.SubscriptionMode = lib.NonDurable
	} else {
		// Disable the library's reconnect, which would hide its errors and send old acks on the new connection.
		// The partition creates a new consumer instead.
		options.MaxReconnectToBroker = new(uint(0))
		p.client.OnDisconnect(c.ctx, &options, c.onDisconnect)
	}
	subscribe := func() (lib.Consumer, error) {
		if p.feed.config.Intake.Cumulative {
			return p.client.SubscribeWatching(c.ctx, &options, c.tally.receive)
		}
		return p.client.Subscribe(options)
	}
	var err error
	if c.Consumer, err = client.Call(ctx, subscribe); err != nil {
		c.cancel(err)
		return err
	}
	p.consumer.Store(c)
	return nil
}

// lastMessageID asks the broker for the partition's last message. It returns nil if that fails.
func (c *consumer) lastMessageID() lib.MessageID {
	ctx, cancel := context.WithTimeout(c.ctx, statsInterval)
	defer cancel()
	last, err := client.Call(ctx, func() ([]lib.TopicMessageID, error) {
		c.asking.Add(1)
		defer c.asking.Add(-1)
		return c.GetLastMessageIDs()
	})
	if err != nil || len(last) != 1 {
		return nil
	}
	return last[0]
}

// onAckFailure replaces c if an ack timed out, because a broker ignores acks from a consumer that it has dropped.
func (c *consumer) onAckFailure(err error) {
	if why := client.Explain("ack", err); why.Code == core.FaultTimeout {
		c.cancel(why)
	}
}

func (c *consumer) onDisconnect(byBroker bool) {
	if c.ctx.Err() != nil { // c has already ended, for example because of its own seek
		return
	}
	lane := c.partition.lane
	c.startOver(func() {
		if byBroker {
			lane.Dismiss()
		}
		lane.Disconnect()
	})
	c.cancel(errDisconnected)
}

// reconnecting is called when the library starts to reconnect. The library resets the returned policy on
// success. Only temporary subscriptions use the library's reconnect, as a new consumer would lose their position.
func (c *consumer) reconnecting() libbackoff.Policy {
	if !c.partition.feed.config.Options.Temporary {
		if c.asking.Load() == 0 {
			c.onDisconnect(false) // a fallback, in case a different library version does not log the disconnect
		}
		return client.Backoff()
	}
	c.signalReconnect()
	c.prefetch.clear()
	return reconnectPolicy{client.ReconnectBackoff(c.endIfRejected), c}
}

// endIfRejected ends c if a broker has rejected its reconnect, so that the error is reported.
func (c *consumer) endIfRejected() {
	if why := c.partition.client.Link.Rejection(); why != nil {
		c.cancel(why)
	}
}

type reconnectPolicy struct {
	libbackoff.Policy
	consumer *consumer
}

func (r reconnectPolicy) Reset() { r.consumer.signalReconnect() }

func (c *consumer) signalReconnect() {
	select {
	case c.reconnect <- struct{}{}:
	case <-c.ctx.Done():
	}
}

// BeforeConsume is called as a message enters the library's queue.
func (c *consumer) BeforeConsume(m lib.ConsumerMessage) {
	f := c.partition.feed
	c.arrivals.add(m.Message)
	if f.config.Intake.Failover {
		c.silence.receive()
	}
	if c.partition.awaitsActivation() && !c.admit(m.ID()) {
		return
	}
	if f.config.Intake.Cumulative {
		c.tally.queue(m.ID())
	}
	err := c.prefetch.add(m.Message, f.config.Options.ReceiverBytes/max(f.count.Load(), 1))
	if err != nil && !f.config.Options.Temporary { // never resize a temporary subscription: a new consumer would lose its position
		c.cancel(err)
	}
}

func (c *consumer) OnConsumerClose(_ lib.Consumer, err error)      { c.cancel(err) }
func (c *consumer) BecameInactive(lib.Consumer, string, int32)     { c.onFailover(false) }
func (c *consumer) BecameActive(lib.Consumer, string, int32)       { c.onFailover(true) }
func (*consumer) OnAcknowledge(lib.Consumer, lib.MessageID)        {}
func (*consumer) OnNegativeAcksSend(lib.Consumer, []lib.MessageID) {}
