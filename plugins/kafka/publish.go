// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// publishTimeout is how long the client tries to deliver a topic's records without a confirmation.
	publishTimeout = 30 * time.Second
	// stickyBytes is how much keyless data goes to one partition before the next is chosen.
	stickyBytes = 64 << 10
	// minRequestBytes is the lowest limit on a produce request's size, used when max_message_size is lower. It
	// keeps publishing to many partitions fast, and Azure Event Hubs accepts it.
	minRequestBytes = 1_000_000
	// requestOverhead is enough for a request's header, with the longest client ID and topic name.
	requestOverhead = 2 << 10
)

// destination is a session's state for a topic that it publishes to. Only the topic's running
// sendRound uses it.
type destination struct {
	name    string
	id      [16]byte    // the topic's ID when openDestination last checked it successfully
	via     *producers  // the session's producers when openDestination last succeeded
	client  *kgo.Client // the producer's client when openDestination last succeeded
	checked bool        // true if openDestination succeeded, and no publish has had an unknown outcome since
	next    link        // the link that continues the latest chain; zero if no chain began since openDestination last checked
}

// publish is a queued record and the callback for its receipt.
type publish struct {
	record *kgo.Record
	via    *producers // the session's producers when the record was queued
	large  bool       // whether the record exceeds max_message_size
	link   link
	index  int
	done   func(int, pluginapi.Receipt)
}

// producerOptions returns the client options for publishing. Idempotent writes and acks from all
// in-sync replicas are not listed, because they are the client's defaults.
func (s *session) producerOptions() []kgo.Opt {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	var hasher kgo.PartitionerHasher // nil selects murmur2, as in the Java client
	if s.settings.Partitioner == "librdkafka" {
		hasher = func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }
	}
	return []kgo.Opt{
		kgo.ProducerBatchCompression(codecs[s.settings.Compression]), kgo.ProducerBatchMaxBytes(s.settings.MaxMessageSize),
		// A request holds one batch for each partition, and some brokers limit its total size.
		kgo.BrokerMaxWriteBytes(max(s.settings.MaxMessageSize, minRequestBytes) + requestOverhead),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(stickyBytes, true, true, hasher)),
		kgo.AllowIdempotentProduceCancellation(), // otherwise a record that was sent never times out
		kgo.MaxBufferedRecords(math.MaxInt32),    // buffering must never block (see responseGate); the host's window limits it
		kgo.WithHooks(&s.timeouts),
	}
}

// largeOptions returns the options of the client that publishes records above max_message_size.
// Kafka limits a batch's size after compression, but the client limits it before. This client gets
// one record at a time, and leaves the limit to the broker.
//
// Such a record may have fit its source topic only because of zstd. Gzip comes close to that, and
// every consumer can read it.
func (s *session) largeOptions() []kgo.Opt {
	codec := kgo.GzipCompression()
	if s.settings.Compression == "zstd" {
		codec = kgo.ZstdCompression()
	}
	const batchBytes = maxMessageSize + batchOverhead
	return append(s.producerOptions(),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes), kgo.BrokerMaxWriteBytes(batchBytes+requestOverhead))
}

func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	records := make([]kgo.Record, len(msgs))
	byTopic := make(map[string][]publish)
	limit := int(s.settings.MaxMessageSize) - batchOverhead
	via := s.producers.Load()
	for i := range msgs {
		m, r := &msgs[i], &records[i]
		*r = toRecord(&m.Message)
		p := publish{record: r, via: via, large: m.Message.Size() > limit, link: link{m.Chain, m.ChainIndex}, index: i, done: done}
		byTopic[r.Topic] = append(byTopic[r.Topic], p)
	}
	// Queue each topic's records in one call. Otherwise the first record would be sent alone.
	for name, publishes := range byTopic {
		s.queue.Add(name, publishes...)
	}
}

// sendRound publishes a round: all records that were queued for a topic while the previous round ran.
// Only one round is in flight, so if the broker rejects a batch, its records can be resent before any later
// round.
func (s *session) sendRound(name string, round []publish, _ <-chan struct{}) {
	via := round[len(round)-1].via
	for ; round[0].via != via; round = round[1:] { // refuse the records that were queued before AbortPublishes
		round[0].done(round[0].index, pluginapi.Refused(fault("publish to "+name, kgo.ErrClientClosed)))
	}
	d, f := s.openDestination(name, via)
	if f != nil {
		for _, p := range round {
			p.done(p.index, pluginapi.Refused(f))
		}
		return
	}
	ctx, stop := s.timeouts.start(via.ctx, name)
	defer stop()
	for len(round) > 0 {
		n := d.nextRun(round)
		s.produce(ctx, d, refuseChained(round[:n], d.breaksChain))
		round = round[n:]
	}
}

// nextRun returns how many records from the start of round can be sent together. A large record is sent
// alone. So is a topic's first chained record, because for an unknown topic the client buffers records
// asynchronously, where the responseGate cannot protect them.
func (d *destination) nextRun(round []publish) int {
	alone := func(p publish) bool { return p.large || p.chained() && d.next == link{} }
	if i := slices.IndexFunc(round, alone); i >= 0 {
		return max(i, 1)
	}
	return len(round)
}

// openDestination returns a fault if the topic is missing, the user may not write to it, or the
// broker refuses a producer ID. It runs before records are sent, so that they can be reported as
// definitely not sent. The same error from a produce request would leave their outcome unknown.
//
// It caches only topics that exist, because handlers can publish to any number of missing ones.
func (s *session) openDestination(name string, via *producers) (*destination, *core.Fault) {
	s.mu.Lock()
	known := s.destinations[name]
	s.mu.Unlock()
	if known != nil && known.checked && known.via == via {
		return known, nil
	}
	ctx, cancel := context.WithTimeout(via.ctx, publishTimeout)
	defer cancel()
	t, err := s.openTopic(ctx, name, kmsg.ACLOperationWrite)
	var client *kgo.Client
	if err == nil {
		client, err = via.normal.open(ctx)
	}
	if err != nil {
		f := fault("publish to "+name, err)
		// A denial is transient here, because the credentials may be in the middle of a rotation.
		f.Transient = f.Transient || f.Code == core.FaultDenied
		return nil, f
	}
	if known != nil && t.id != known.id {
		// The topic was recreated. The client cannot publish to it until it forgets the old one.
		via.normal.forget(name)
		via.large.forget(name)
	}
	d := &destination{name: name, id: t.id, via: via, client: client, checked: true}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.destinations[name] = d
	return d, nil
}

// produce sends records and reports their receipts.
//
// A record that is too large or invalid fails its whole batch, and all later batches for the same
// partition. produce then splits the failed records in half and resends each half, recursively,
// until it has isolated the bad records.
func (s *session) produce(ctx context.Context, d *destination, round []publish) {
	if !d.checked { // an earlier record may have been lost, so refuse the ordered ones
		round = refuseChained(round, publish.chained)
	}
	failed := make(map[*kgo.Record]error)
	for _, result := range d.produceOnce(ctx, round) {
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
		if errors.Is(err, ctx.Err()) {
			err = context.Cause(ctx) // distinguishes a timeout from an abort
		}
		switch f := fault("publish to "+d.name, err); {
		case f.Code != core.FaultTooLarge && f.Code != core.FaultInvalid:
			// The outcome is unknown whatever the error is. The client retries internally, so the
			// broker may have stored an earlier attempt.
			d.checked, f.Code, f.Transient = false, core.FaultTimeout, true
			if errors.Is(err, context.DeadlineExceeded) {
				f.Message += "; no broker confirmed the record, so its partition may have no leader or too few in-sync replicas, the link may be too slow, or max_message_size may exceed the broker's limit on a request"
			}
			p.done(p.index, pluginapi.Unknown(f))
		case len(round) == 1:
			p.done(p.index, pluginapi.Refused(f))
		default:
			p.record = &kgo.Record{Topic: d.name, Key: p.record.Key, Value: p.record.Value, Headers: p.record.Headers}
			again = append(again, p)
		}
	}
	for half := range slices.Chunk(again, max((len(again)+1)/2, 1)) {
		s.produce(ctx, d, half)
	}
}

// produceOnce passes records to the normal or the large-record client, and waits for their results.
func (d *destination) produceOnce(ctx context.Context, round []publish) kgo.ProduceResults {
	records := make([]*kgo.Record, len(round))
	for i, p := range round {
		records[i] = p.record
	}
	switch {
	case len(round) == 1 && round[0].large:
		large, err := d.via.large.open(ctx)
		if err != nil {
			return kgo.ProduceResults{{Record: records[0], Err: err}}
		}
		return large.ProduceSync(ctx, records...)
	case slices.ContainsFunc(round, publish.chained):
		return d.via.gate.produce(ctx, d.client, records)
	}
	return d.client.ProduceSync(ctx, records...)
}
