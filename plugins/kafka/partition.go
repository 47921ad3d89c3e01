// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// unknown stands for an offset or a leader epoch that is not known yet.
const unknown = -1

// partition tracks a partition from its assignment to its revocation. As in a Kafka commit, each
// offset refers to the next record, not to the last one processed.
type partition struct {
	consumer *consumer
	id       int32
	scope    string
	leaving  bool // it is being given up, so its records are no longer delivered

	read      kgo.EpochOffset // the offset after the last record or transaction marker fetched
	delivered int64           // the offset after the last record delivered to the host
	finished  kgo.EpochOffset // the offset to commit; all records before it are acked
	committed int64
}

// handle identifies a delivery. It has no reference to the record, so the record can be garbage
// collected before it is acked.
type handle struct {
	partition *partition
	next      kgo.EpochOffset
}

func (p *partition) moveTo(offset int64) {
	p.read = kgo.EpochOffset{Epoch: unknown, Offset: offset}
	p.delivered, p.finished = offset, p.read
}

// idle reports whether all deliveries are acked.
func (p *partition) idle() bool { return p.finished.Offset >= p.delivered }

// finish marks all records before next as acked. If no delivery remains unacked, it also advances
// past any transaction markers and aborted records that follow. They would otherwise count as
// backlog until the next record arrives.
func (p *partition) finish(next kgo.EpochOffset) {
	p.finished = next
	if p.idle() {
		p.finished = p.read
	}
	select {
	case p.consumer.progress <- struct{}{}:
	default:
	}
}

// Settle records acks in memory. The member commits them in the background, so that handlers never
// wait for a commit request or a rebalance.
func (s *session) Settle(_ context.Context, verdicts []pluginapi.Verdict, _ func(int, error)) {
	for _, v := range verdicts {
		h := v.Handle.(*handle)
		h.partition.consumer.mu.Lock()
		h.partition.finish(h.next)
		h.partition.consumer.mu.Unlock()
	}
}

// convert appends the deliveries for one partition's records to c.deliveries.
func (c *consumer) convert(fetched *kgo.FetchPartition) {
	p := c.resume(fetched)
	if p == nil {
		return
	}
	records, headerCount := fetched.Records, 0
	for _, r := range records {
		headerCount += len(r.Headers)
		if r.Key != nil {
			headerCount++
		}
	}
	handles, headers, identities := make([]handle, len(records)), make(core.Headers, 0, headerCount), make([]byte, 0, len(records)*identitySize)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, r := range records {
		p.read = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
		if r.Attrs.IsControl() {
			continue
		}
		p.delivered, handles[i] = p.read.Offset, handle{p, p.read}
		headers, identities = appendHeaders(headers[len(headers):], r), appendIdentity(identities[len(identities):], c.topicSum, r)
		c.deliveries = append(c.deliveries, pluginapi.Delivery{
			Handle: &handles[i], Scope: p.scope, Identity: identities, Position: identities[:positionSize], PublishedAt: r.Timestamp,
			Message: core.Message{Name: r.Topic, Headers: slices.Clip(headers), Payload: r.Value},
		})
	}
	if p.idle() || c.options.Temporary { // a temporary subscription gets no acks
		p.finish(p.read)
	}
}

// resume returns the partition of the fetched records, or nil if the consumer does not own it.
//
// The client silently resets an offset that is out of range. resume detects this by comparing the
// first fetched offset with the expected one, and logs the truncation or the deleted records.
func (c *consumer) resume(fetched *kgo.FetchPartition) *partition {
	c.mu.Lock()
	p := c.partitions[fetched.Partition]
	if p == nil || p.leaving {
		c.mu.Unlock()
		return nil
	}
	expected, first := p.read.Offset, fetched.Records[0].Offset
	c.mu.Unlock()
	switch {
	case expected == unknown:
	case first < expected:
		c.session.log.Error("the partition was truncated, and is read again from an earlier offset", "partition", p.scope, "from", expected, "to", first)
		// Void the earlier deliveries. The truncated log reuses their offsets, so acking them would
		// commit past new records.
		c.sub.Revoke(p.scope)
	case first > expected && fetched.LogStartOffset > expected:
		c.reportExpired(p, expected, min(first, fetched.LogStartOffset))
		return p
	default:
		return p
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.moveTo(first)
	return p
}

func (c *consumer) reportExpired(p *partition, from, to int64) {
	c.session.log.Error("records were deleted before they were read; raise the topic's retention, or read faster",
		"partition", p.scope, "offsets", fmt.Sprintf("%d to %d", from, to-1))
}

// seek moves the partitions that this consumer owns to a position. An exact position applies to
// only one partition. The other partitions then rewind to their first unacked record, because a
// seek voids all deliveries.
func (c *consumer) seek(ctx context.Context, to pluginapi.Position) (err error) {
	var targets offsets
	if to.Kind == pluginapi.PositionExact {
		id, offset, ok := parsePosition(to.Value, c.topicSum)
		if !ok {
			return &core.Fault{Code: core.FaultInvalid, Message: "seek: the position is not from this topic; use the position of one of its messages"}
		}
		targets = offsets{id: offset}
	} else if targets, err = c.offsetsAt(ctx, to); err != nil {
		return fault("seek", err)
	}
	c.ownership.Lock()
	defer c.ownership.Unlock()
	moved := make(map[int32]kgo.EpochOffset)
	c.mu.Lock()
	owned := false
	for id := range targets {
		owned = owned || c.partitions[id] != nil
	}
	if !owned {
		c.mu.Unlock()
		return &core.Fault{Code: core.FaultConflict, Message: "seek: this group member owns no partition at that position; seek on the member that does"}
	}
	for id, p := range c.partitions {
		offset, ok := targets[id]
		if !ok {
			offset = p.finished.Offset
		}
		// The partition has delivered nothing, so leave it alone. The client would interpret -1 as
		// the end of the partition.
		if offset == unknown {
			continue
		}
		p.moveTo(offset)
		p.finish(p.read)
		moved[id] = p.read
	}
	c.mu.Unlock()
	c.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{c.sub.Name: moved})
	return nil
}
