// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// publishTimeout is how long the client tries to deliver a round of records.
	publishTimeout = 30 * time.Second
	// stickyBytes is how much keyless data goes to one partition before the next is chosen.
	stickyBytes = 64 << 10
)

// outbox publishes to one topic in rounds. Each round takes all messages that arrived during the
// previous one. If the broker refuses a batch, its messages can therefore be sent again without
// being overtaken. The host's publish window bounds the queue.
type outbox struct {
	name    string
	queue   []publish // guarded by session.mu
	sending bool      // a goroutine runs session.drain; guarded by session.mu

	topic   topic // as it was when last checked
	checked bool  // the topic was writable then, and no publish has failed since
}

// publish is a record that needs a receipt.
type publish struct {
	record *kgo.Record
	index  int
	done   func(int, pluginapi.Receipt)
}

// producerOptions relies on the client's defaults for idempotence and acks from all in-sync replicas.
func (s *session) producerOptions() []kgo.Opt {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	var hasher kgo.PartitionerHasher // nil is Java's murmur2
	if s.settings.Partitioner == "librdkafka" {
		hasher = func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }
	}
	return []kgo.Opt{
		kgo.ProducerBatchCompression(codecs[s.settings.Compression]), kgo.ProducerBatchMaxBytes(s.settings.MaxMessageSize),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(stickyBytes, true, true, hasher)),
		kgo.AllowIdempotentProduceCancellation(), // otherwise a record that was sent never times out
	}
}

func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	records := make([]kgo.Record, len(msgs))
	for i := range msgs {
		records[i] = toRecord(&msgs[i].Message)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return // the driver package gives the missing receipts
	}
	for i := range records {
		o := s.outboxes[records[i].Topic]
		if o == nil {
			o = &outbox{name: records[i].Topic}
			s.outboxes[o.name] = o
		}
		o.queue = append(o.queue, publish{&records[i], i, done})
		if !o.sending {
			o.sending = true
			s.senders.Go(func() { s.drain(o) })
		}
	}
}

// drain sends rounds until the queue is empty.
func (s *session) drain(o *outbox) {
	for {
		s.mu.Lock()
		round := o.queue
		o.queue, o.sending = nil, len(round) > 0
		if len(round) == 0 && o.topic.partitions == 0 {
			delete(s.outboxes, o.name) // a handler can make up any number of missing topics
		}
		s.mu.Unlock()
		if len(round) == 0 {
			return
		}
		if f := s.check(o); f != nil {
			for _, p := range round {
				p.done(p.index, pluginapi.Refused(f))
			}
			continue
		}
		ctx, cancel := context.WithTimeout(s.ctx, publishTimeout)
		s.produce(ctx, o, round)
		cancel()
	}
}

// check returns a fault if the topic cannot be written to. It runs before records are sent,
// because only then is it certain that a missing topic or permission kept them out.
func (s *session) check(o *outbox) *core.Fault {
	if o.checked {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, publishTimeout)
	defer cancel()
	t, err := s.openTopic(ctx, o.name, kmsg.ACLOperationWrite)
	if err != nil {
		f := fault("publish to "+o.name, err)
		f.Transient = f.Transient || f.Code == core.FaultDenied // credentials may be in rotation
		return f
	}
	if o.topic.partitions > 0 && t.id != o.topic.id {
		s.client.PurgeTopicsFromProducing(o.name) // the client does not follow a recreated topic
	}
	o.topic, o.checked = t, true
	return nil
}

// produce sends records and gives their receipts. One record that is too large or invalid fails
// its whole batch, and the partition's later batches. produce then sends the failed records
// again in halves, until each bad one is alone.
func (s *session) produce(ctx context.Context, o *outbox, round []publish) {
	records := make([]*kgo.Record, len(round))
	for i, p := range round {
		records[i] = p.record
	}
	failed := make(map[*kgo.Record]error)
	for _, result := range s.client.ProduceSync(ctx, records...) {
		if result.Err != nil {
			failed[result.Record] = result.Err
		}
	}
	var again []publish
	for _, p := range round {
		err := failed[p.record]
		if err == nil {
			p.done(p.index, pluginapi.Confirmed())
			continue
		}
		switch f := fault("publish to "+o.name, err); {
		case f.Code != core.FaultTooLarge && f.Code != core.FaultInvalid:
			// The client retries, so an earlier attempt may have been stored whatever the last error says.
			o.checked, f.Code, f.Transient = false, core.FaultTimeout, true
			if errors.Is(err, context.DeadlineExceeded) {
				f.Message += "; check that the partition has a leader and enough in-sync replicas"
			}
			p.done(p.index, pluginapi.Unknown(f))
		case len(round) == 1:
			p.done(p.index, pluginapi.Refused(f))
		default:
			p.record = &kgo.Record{Topic: o.name, Key: p.record.Key, Value: p.record.Value, Headers: p.record.Headers}
			again = append(again, p)
		}
	}
	for half := range slices.Chunk(again, max((len(again)+1)/2, 1)) {
		s.produce(ctx, o, half)
	}
}
