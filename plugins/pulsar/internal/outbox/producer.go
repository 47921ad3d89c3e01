// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"cmp"
	"context"
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	libbackoff "github.com/apache/pulsar-client-go/pulsar/backoff"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	defaultBatchDelay    = time.Millisecond
	defaultBatchMessages = 1000
)

var compressions = map[string]lib.CompressionType{
	settings.CompressionNone: lib.NoCompression,
	settings.CompressionLZ4:  lib.LZ4,
	settings.CompressionZLib: lib.ZLib,
	settings.CompressionZSTD: lib.ZSTD,
}

// producer wraps a library producer, which can close itself at any time and then fails all sends.
type producer struct {
	inner       lib.Producer
	ctx         context.Context
	cancel      context.CancelCauseFunc // causes this producer to be replaced
	topic       topic.Name
	base        string // the topic's full name
	partitioned bool
	batching    bool
	used        usedPartitions
	onSilent    func() // called by Close once the producer can no longer send
}

func newProducer(ctx context.Context, c *client.Client, to Destination) (*producer, error) {
	partitions, err := c.Partitions(ctx, to.Topic)
	if err != nil {
		return nil, err
	}
	o := producerOptions(c, to)
	p := &producer{topic: to.Topic, base: to.Topic.Base().String(), partitioned: partitions[0] != to.Topic, batching: !o.DisableBatching}
	p.used = usedPartitions{}
	o.Interceptors = lib.ProducerInterceptors{p.used}
	p.ctx, p.cancel = context.WithCancelCause(ctx)
	o.BackOffPolicyFunc = func() libbackoff.Policy {
		return client.ReconnectBackoff(func() { p.endIfRefused(c) })
	}
	if p.inner, err = client.Call(ctx, func() (lib.Producer, error) { return c.CreateProducer(o) }); err != nil {
		p.cancel(nil)
		return nil, err
	}
	return p, nil
}

// endIfRefused ends p if a broker has refused its reconnect, with the refusal as the cause. The
// library would otherwise retry forever without reporting it.
func (p *producer) endIfRefused(c *client.Client) {
	if why := c.ProducerRefusal(p.topic); why != nil {
		p.cancel(why)
	}
}

func producerOptions(c *client.Client, to Destination) lib.ProducerOptions {
	s := c.Settings
	o := lib.ProducerOptions{
		Topic: to.Topic.String(), Schema: to.Schema, Name: s.ProducerName,
		SendTimeout:                     -1, // lane.expire applies the timeout instead
		MaxPendingMessages:              s.PublishWindow,
		CompressionType:                 compressions[s.Compression],
		DisableBatching:                 !s.Batching,
		BatchingMaxPublishDelay:         cmp.Or(time.Duration(s.BatchDelay), defaultBatchDelay),
		BatchingMaxMessages:             uint(cmp.Or(s.BatchMessages, defaultBatchMessages)),
		BatchingMaxSize:                 uint(min(128<<10, c.MaxMessageSize()/2)), // the library's default, with room for metadata
		EnableChunking:                  s.Chunking && !to.Topic.NonPersistent,
		PartitionsAutoDiscoveryInterval: time.Duration(s.DiscoveryInterval),
	}
	o.MessageRouter = router(s.KeyHashing, &o)
	if o.EnableChunking {
		// The window must hold all chunks of a message, even if metadata fills half of each chunk.
		o.MaxPendingMessages = max(s.PublishWindow, 2*(int(s.MaxMessageSize)/max(c.MaxMessageSize(), 1)+1))
	}
	return o
}

// send blocks while the publish window is full.
func (p *producer) send(m *lib.ProducerMessage, done func(lib.MessageID, *lib.ProducerMessage, error)) {
	if p.batching && (m.OrderingKey != "" || !m.DeliverAt.IsZero()) {
		// The library's batches support neither an ordering key nor a delay, so send this message alone.
		m.ReplicationClusters = []string{} // a non-nil list makes the library bypass batching
	}
	p.inner.SendAsync(p.ctx, m, done)
}

func (p *producer) flush() {
	if p.batching {
		_ = p.inner.FlushWithCtx(p.ctx) // ignore the error, because each message's callback reports its own
	}
}

// Close first closes the producers of the partitions in use. The library would leave them open, and
// resending, until its check for new partitions has ended. That can take operation_timeout.
func (p *producer) Close() {
	var closing sync.WaitGroup
	for partition := range p.used {
		closing.Go(partition.Close)
	}
	closing.Wait()
	p.onSilent()
	p.inner.Close()
}

// usedPartitions collects the library's per-partition producers, which it exposes only to an interceptor.
type usedPartitions map[lib.Producer]struct{}

// BeforeSend runs within [producer.send].
func (u usedPartitions) BeforeSend(p lib.Producer, _ *lib.ProducerMessage) { u[p] = struct{}{} }

func (usedPartitions) OnSendAcknowledgement(lib.Producer, *lib.ProducerMessage, lib.MessageID) {}

// receipt converts the result of a send. Most errors also end the producer.
func (p *producer) receipt(id lib.MessageID, err error) pluginapi.Receipt {
	if err != nil {
		why := client.Explain("send", err)
		if why.Code == core.FaultTooLarge {
			return pluginapi.Refused(why)
		}
		p.cancel(nil)
		if why.Code == core.FaultCanceled || why.Code == core.FaultDenied {
			why.Code, why.Transient = core.FaultUnavailable, true
		}
		return unknown(why)
	}
	r := pluginapi.Confirmed()
	switch stored := id.LedgerID() >= 0 && id.EntryID() >= 0; {
	case p.topic.NonPersistent && !stored:
		return pluginapi.Refused(fault.Transient(core.FaultExhausted, "lower publish_window", "the broker is overloaded and dropped the message"))
	case !p.topic.NonPersistent && stored: // a deduplicated message is not stored, so it gets no position
		partition := p.topic.Partition
		if p.partitioned {
			partition = int(id.PartitionIdx())
		}
		r.Position = topic.AppendPosition(make([]byte, 0, topic.MaxPosition+len(p.base)), p.base, message.ID(id, partition))
	}
	return r
}

func unknown(why *core.Fault) pluginapi.Receipt {
	f := *why
	f.Message += "; the message may have been stored"
	return pluginapi.Unknown(&f)
}
