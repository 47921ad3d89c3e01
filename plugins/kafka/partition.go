// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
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
	leaving  bool // the partition is being revoked, so its records are no longer delivered

	read      kgo.EpochOffset // the offset after the last record or transaction marker taken from the queue
	finished  kgo.EpochOffset // the offset to commit; all records before it are acked
	committed int64

	queue       []*kgo.Record // records that were fetched but not yet delivered
	sent, acked int64         // total numbers of delivered and acked records
	taken       int           // how many records have left the queue since consumer.checkedAt
	servedAt    time.Time     // when records were last taken from the queue
	pace        pace
}

// handle identifies a delivery. It has no reference to the record, so the record can be garbage
// collected before it is acked.
type handle struct {
	partition *partition
	next      kgo.EpochOffset
	number    int64 // the value of partition.sent after this delivery
}

// moveTo forgets the queued records and the unacked deliveries, and continues at an offset.
func (p *partition) moveTo(offset int64) {
	p.dropQueue()
	p.read = kgo.EpochOffset{Epoch: unknown, Offset: offset}
	p.finished = p.read
	p.acked = p.sent
}

// unacked returns the number of deliveries from the oldest unacked one onward.
func (p *partition) unacked() int { return int(p.sent - p.acked) }

// nextToFetch returns the offset after the last fetched record.
func (p *partition) nextToFetch() int64 {
	if len(p.queue) > 0 {
		return p.queue[len(p.queue)-1].Offset + 1
	}
	return p.read.Offset
}

func (p *partition) push(records []*kgo.Record) {
	p.queue = append(p.queue, records...)
	for _, r := range records {
		p.consumer.queuedBytes += memoryOf(r)
	}
}

// take removes up to n records from the queue, with the transaction markers around them.
func (p *partition) take(n int) []*kgo.Record {
	end := 0
	for _, r := range p.queue {
		if !r.Attrs.IsControl() {
			if n == 0 {
				break
			}
			n--
		}
		p.consumer.queuedBytes -= memoryOf(r)
		end++
	}
	records := p.queue[:end]
	p.queue = p.queue[end:]
	p.taken += end
	return records
}

func (p *partition) dropQueue() {
	p.take(len(p.queue))
	p.queue = nil
}

// finish marks all records before the given offset as acked. If no delivery remains unacked, it also
// advances past any transaction markers and aborted records that follow. They would otherwise count as
// backlog until the next record arrives.
func (p *partition) finish(next kgo.EpochOffset) {
	p.finished = next
	if p.unacked() == 0 {
		p.finished = p.read
	}
	monitor.Signal(p.consumer.progress)
}

// Settle records acks in memory. The member commits them in the background, so that handlers never
// wait for a commit request or a rebalance.
func (s *session) Settle(_ context.Context, verdicts []pluginapi.Verdict, _ func(int, error)) {
	for _, v := range verdicts {
		h := v.Handle.(*handle)
		p := h.partition
		p.consumer.mu.Lock()
		if h.number > p.acked { // ignore the ack of a delivery that predates a seek
			p.acked = h.number
			p.finish(h.next)
		}
		p.consumer.mu.Unlock()
	}
}

// reportExpired logs and counts the records that retention has deleted. It counts offsets, so it can
// overestimate the loss in a compacted or transactional topic.
func (c *consumer) reportExpired(p *partition, from, to int64) {
	c.session.log.Error("records were deleted before they were read; raise the topic's retention, or read faster",
		"partition", p.scope, "offsets", fmt.Sprintf("%d to %d", from, to-1))
	c.session.lost.Add(int(to - from))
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
