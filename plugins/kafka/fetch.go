// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// fetchWait is how long a broker may wait for records before it answers a fetch. A partition
	// that becomes readable during the wait, for example in a rebalance, is not read until the next
	// fetch.
	fetchWait = 500 * time.Millisecond
	// refillInterval is the time between polls of the client while records are queued.
	refillInterval = 100 * time.Millisecond
	// stockTime is how long a partition's queue must keep the handlers busy for the partition to be paused. It
	// exceeds fetchWait, so that a resumed partition is fetched before its queue is empty.
	stockTime = 2 * fetchWait
	// maxQueuedBytes is the total size of the partitions' queues at which polling stops.
	maxQueuedBytes = 4 * maxFetchTarget
)

// runningFetch lets interruptFetch cancel a call of consumer.fetch and wait for it.
type runningFetch struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// fetch moves records from the client to the partitions' queues, and from those to the host.
func (c *consumer) fetch(ctx context.Context, room pluginapi.Room) error {
	ctx, cancel := context.WithCancel(ctx)
	running := &runningFetch{cancel: cancel, done: make(chan struct{})}
	defer close(running.done)
	defer cancel()
	c.mu.Lock()
	failing, queuedBytes := c.commitErr != nil, c.queuedBytes
	c.fetching = running
	c.mu.Unlock()
	if failing {
		// Stop reading while commits fail. Otherwise there would be no limit on the number of
		// records that are redelivered after a crash.
		return nil
	}
	err := c.refill(ctx, queuedBytes)
	c.deliver(room.Messages)
	return err
}

// interruptFetch cancels the running fetch, and waits until that fetch has delivered its records. Unlike the
// client's BlockRebalanceOnPoll, this lets fetches continue during a handover.
func (c *consumer) interruptFetch() {
	c.mu.Lock()
	running := c.fetching
	c.mu.Unlock()
	if running != nil {
		running.cancel()
		<-running.done
	}
}

// refill moves fetched records from the client to the queues. If the queues are empty, it waits for records.
// Otherwise it polls without waiting, and only while a slow partition is paused.
func (c *consumer) refill(ctx context.Context, queuedBytes int) error {
	if queuedBytes == 0 {
		c.pauseStocked()
		waits := c.client.BufferedFetchRecords() == 0
		fetches := c.client.PollFetches(ctx)
		c.budget.adapt(waits && hasBacklog(fetches))
		return c.enqueue(ctx, fetches)
	}
	if time.Since(c.checkedAt) < refillInterval {
		return nil
	}
	c.pauseStocked()
	if len(c.paused) == 0 || queuedBytes >= maxQueuedBytes {
		return nil
	}
	return c.enqueue(ctx, c.client.PollFetches(nil)) //nolint:staticcheck // nil tells the client not to wait
}

// hasBacklog reports whether a partition has more records than were fetched.
func hasBacklog(fetches kgo.Fetches) (found bool) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 && p.Records[n-1].Offset+1 < p.HighWatermark {
			found = true
		}
	})
	return found
}

// pauseStocked pauses the partitions that have enough records queued, and resumes the others.
// The client fetches from a broker only after the previous response has been polled, so a slow
// partition would otherwise delay the new records of other partitions.
func (c *consumer) pauseStocked() {
	elapsed := max(time.Since(c.checkedAt), refillInterval)
	c.checkedAt = time.Now()
	// With slow handlers the checks are far apart, so a queue must also last for the next two checks.
	intervals := 2 + float64(stockTime)/float64(elapsed)
	var stocked []int32
	c.mu.Lock()
	for id, p := range c.partitions {
		if float64(len(p.queue)) > float64(p.taken)*intervals {
			stocked = append(stocked, id)
		}
		p.taken = 0
	}
	c.mu.Unlock()
	slices.Sort(stocked)
	resumed := slices.DeleteFunc(c.paused, func(id int32) bool {
		_, found := slices.BinarySearch(stocked, id)
		return found
	})
	if len(resumed) > 0 {
		c.client.ResumeFetchPartitions(map[string][]int32{c.sub.Name: resumed})
	}
	if len(stocked) > 0 {
		c.client.PauseFetchPartitions(map[string][]int32{c.sub.Name: stocked})
	}
	c.paused = stocked
}

// enqueue adds the result of a poll to the queues.
func (c *consumer) enqueue(ctx context.Context, fetches kgo.Fetches) (err error) {
	if !errors.Is(fetches.Err0(), context.Canceled) { // an interrupted poll leaves the buffer as it is
		c.budget.polled(c.client)
	}
	c.checkedAt = time.Now()
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) > 0 {
			c.enqueueRecords(&p.FetchPartition)
		}
		if p.Err != nil && ctx.Err() == nil {
			err = cmp.Or(err, c.fetchFault(p.Err))
		}
	})
	return err
}

// enqueueRecords adds one partition's records to its queue, unless the consumer does not own it.
//
// The client silently resets an offset that is out of range. enqueueRecords detects this by
// comparing the first fetched offset with the expected one.
func (c *consumer) enqueueRecords(fetched *kgo.FetchPartition) {
	c.mu.Lock()
	p := c.partitions[fetched.Partition]
	if p == nil || p.leaving {
		c.mu.Unlock()
		return
	}
	expected, first := p.nextToFetch(), fetched.Records[0].Offset
	if expected == unknown {
		p.moveTo(first)
	}
	if first >= expected {
		p.push(fetched.Records)
	}
	c.mu.Unlock()
	switch {
	case first < expected:
		c.session.log.Error("the partition was truncated, and is read again from an earlier offset", "partition", p.scope, "from", expected, "to", first)
		c.rewind(p, first)
	case expected != unknown && first > expected && fetched.LogStartOffset > expected:
		c.reportExpired(p, expected, min(first, fetched.LogStartOffset))
	}
}

// rewind reads a truncated partition again from an offset, or from an earlier unacked record.
func (c *consumer) rewind(p *partition, offset int64) {
	// Void the earlier deliveries. The truncated log reuses their offsets, so acking them would
	// commit past new records.
	c.sub.Revoke(p.scope)
	c.mu.Lock()
	p.moveTo(min(offset, p.finished.Offset))
	to := p.read
	c.mu.Unlock()
	c.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{c.sub.Name: {p.id: to}})
}

// fetchFault converts a fetch error to a transient fault. It returns nil if the client recovers
// from the error by itself.
func (c *consumer) fetchFault(err error) error {
	if _, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
		return nil // handled by member.OnGroupManageError
	}
	if errors.Is(err, errOverBudget) {
		return nil
	}
	if _, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		c.session.log.Error("the broker lost records; check its replication settings", "error", err)
		return nil
	}
	if _, ok := errors.AsType[*net.OpError](err); ok || kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage) {
		return nil // if the problem persists, Ping or watchTopic reports it
	}
	f := fault("fetch", err)
	f.Transient = true
	return f
}
