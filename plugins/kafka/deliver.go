// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// readAheadTime is how much extra work, measured in handler time, each partition delivers beyond the
	// host's free window. It keeps fast handlers from waiting for fetch. A slow partition gets no extra
	// records, because the other partitions would wait behind them.
	readAheadTime = 10 * time.Millisecond
	// maxReadAhead limits those extra records, for all partitions together.
	maxReadAhead = 2048
)

// share is the part of one partition's queue that is being delivered.
type share struct {
	partition *partition
	records   []*kgo.Record
}

// deliver passes queued records to the host. room is the number of free slots in the host's window.
func (c *consumer) deliver(room int) {
	c.mu.Lock()
	c.divide(room)
	c.convert()
	c.mu.Unlock()
	c.sub.Put(c.deliveries...)
	clear(c.deliveries)
	c.deliveries = c.deliveries[:0]
}

// divide fills c.shares with the records to deliver. It gives the free slots in the host's window to the
// partitions with the fewest unacked deliveries, so that one busy key cannot fill the window while other
// partitions have records. The caller must hold c.mu.
func (c *consumer) divide(room int) {
	for _, p := range c.partitions {
		if len(p.queue) > 0 {
			c.shares = append(c.shares, share{partition: p})
		}
	}
	slices.SortFunc(c.shares, func(a, b share) int {
		return cmp.Or(cmp.Compare(a.partition.unacked(), b.partition.unacked()), a.partition.servedAt.Compare(b.partition.servedAt))
	})
	level, now := fillLevel(c.shares, room), time.Now()
	for i := range c.shares {
		p := c.shares[i].partition
		n := min(max(level-p.unacked(), 0), room)
		room -= n
		n += min(p.pace.readAhead(now, p.acked), maxReadAhead/len(c.shares))
		if n > 0 {
			c.shares[i].records = p.take(n)
			p.servedAt = now
		}
	}
}

// fillLevel spreads new deliveries evenly over the least busy partitions, and returns the resulting number of
// unacked deliveries on each. room is the number to spread. shares must be sorted by unacked deliveries.
func fillLevel(shares []share, room int) (level int) {
	total := room
	for i, s := range shares {
		if i > 0 && s.partition.unacked() >= level {
			break
		}
		total += s.partition.unacked()
		level = (total + i) / (i + 1) // rounded up
	}
	return level
}

// convert turns c.shares into c.deliveries, with three allocations for all records. The caller must
// hold c.mu.
func (c *consumer) convert() {
	var recordCount, headerCount int
	for _, s := range c.shares {
		recordCount += len(s.records)
		for _, r := range s.records {
			headerCount += len(r.Headers)
			if r.Key != nil {
				headerCount++
			}
		}
	}
	handles := make([]handle, 0, recordCount)
	headers := make(core.Headers, 0, headerCount)
	identities := make([]byte, 0, recordCount*identitySize)
	for _, s := range c.shares {
		p := s.partition
		for _, r := range s.records {
			p.read = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
			if r.Attrs.IsControl() {
				continue
			}
			if !c.options.Temporary { // a temporary subscription gets no acks
				p.sent++
			}
			handles = append(handles, handle{partition: p, next: p.read, number: p.sent})
			headers = appendHeaders(headers[len(headers):], r)
			identities = appendIdentity(identities[len(identities):], c.topicSum, r)
			c.deliveries = append(c.deliveries, pluginapi.Delivery{
				Handle: &handles[len(handles)-1], Scope: p.scope, Identity: identities, Position: identities[:positionSize], PublishedAt: r.Timestamp,
				Message: core.Message{Name: r.Topic, Headers: slices.Clip(headers), Payload: r.Value},
			})
		}
		if p.unacked() == 0 {
			p.finish(p.read)
		}
		clear(s.records) // the records share the queue's array, which would keep them in memory
	}
	clear(c.shares)
	c.shares = c.shares[:0]
}

// pace measures how fast a partition's deliveries are acked.
type pace struct {
	since time.Time
	acked int64 // the partition's ack count when the measurement began
	ahead int64
}

// readAhead estimates how many deliveries are acked per readAheadTime, given the partition's total ack count.
func (p *pace) readAhead(now time.Time, acked int64) int {
	if elapsed := now.Sub(p.since); elapsed >= readAheadTime {
		fit := (acked - p.acked) * int64(readAheadTime) / int64(elapsed)
		// Grow gradually, because acks are cumulative: finishing one slow record can ack thousands at once.
		*p = pace{since: now, acked: acked, ahead: min(fit, 2*p.ahead+1)}
	}
	return int(p.ahead)
}
