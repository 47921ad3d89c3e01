// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"hash/crc32"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const (
	// fetchBytes limits what the client buffers from each broker, before decompression.
	fetchBytes = 4 << 20
	// pollRecords is how many records a group member asks the client for, unless the host has room
	// for more. The client fetches again only when its buffer is empty, so a large batch keeps the
	// handlers busy during that fetch.
	pollRecords = 2048
	// fetchWait is how long a broker may wait for records before it answers a fetch. A partition
	// that becomes readable during the wait, for example in a rebalance, is not read until the next
	// fetch.
	fetchWait = 500 * time.Millisecond
	// watchInterval is the time between checks that the topic still exists.
	watchInterval = 2 * time.Second
)

// consumer reads one topic for one call of Read.
type consumer struct {
	session  *session
	sub      *driver.Subscription
	options  settings.SubscribeOptions
	topic    topic
	topicSum uint32 // checksum of the topic's ID and name, stored in positions
	client   *kgo.Client

	deliveries []pluginapi.Delivery // reused by fetch

	// ownership is held during a commit, a seek and the last step of a revoke. It ensures that a
	// partition is not given up while its offset is being committed. Lock it before mu.
	ownership sync.Mutex
	mu        sync.Mutex // guards partitions, commitErr, fetching and the fields of each partition
	// partitions holds the partitions that this consumer owns.
	partitions map[int32]*partition
	commitErr  error         // set while commits keep failing
	fetching   *runningFetch // the latest one, or nil
	progress   chan struct{} // signaled when there may be something to commit
}

// runningFetch is a call of consumer.fetch.
type runningFetch struct {
	cancel context.CancelFunc
	done   chan struct{}
}

func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	c := &consumer{session: s, sub: sub, partitions: make(map[int32]*partition), progress: make(chan struct{}, 1)}
	err := c.read(ctx)
	if f, ok := errors.AsType[*core.Fault](err); ok && !sub.Opened.IsZero() {
		again := *f
		// The subscription has worked before, so keep retrying until the topic or group is fixed.
		again.Transient = true
		return &again
	}
	return err
}

// recreated reports whether a subscription's topic was recreated, by comparing id with the topic ID
// that its first Read saw. The first call stores that ID.
func (s *session) recreated(registration uint32, id [16]byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, ok := s.firstIDs[registration]
	if !ok {
		s.firstIDs[registration] = id
	}
	return ok && id != first
}

func (c *consumer) read(ctx context.Context) (err error) {
	var start pluginapi.Position
	if c.options, start, err = parseOptions(c.sub.Registration); err != nil {
		return err
	}
	name := c.sub.Name
	if c.topic, err = c.session.openTopic(ctx, name, kmsg.ACLOperationRead); err != nil {
		return fault("open topic "+name, err)
	}
	c.topicSum = crc32.ChecksumIEEE(append(c.topic.id[:], name...))
	first, err := c.findStarts(ctx, start)
	if err != nil {
		return fault("find the start of "+name, err)
	}
	if !c.options.Temporary {
		return c.readInGroup(ctx, first)
	}
	if c.client, err = c.newClient(ctx); err != nil {
		return err
	}
	defer c.client.Close()
	c.addPartitions(c.topic.partitions, first)
	return c.poll(ctx)
}

func (c *consumer) newClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	if *c.options.ReadCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return c.session.newClient(ctx, append(options, kgo.KeepControlRecords(), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxWait(fetchWait))...)
}

// addPartitions makes a temporary subscription read all n partitions of the topic. Each partition
// that it adds starts where first says.
func (c *consumer) addPartitions(n int, first starts) {
	c.ownership.Lock()
	defer c.ownership.Unlock()
	added := make(map[int32]kgo.Offset)
	c.mu.Lock()
	for id := int32(len(c.partitions)); int(id) < n; id++ {
		added[id] = first.of(id)
		p := c.own(id)
		if offset, ok := first.offsets[id]; ok {
			p.moveTo(offset)
		}
	}
	c.mu.Unlock()
	if len(added) > 0 {
		c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.sub.Name: added})
	}
}

func (c *consumer) scope(id int32) string { return c.sub.Name + "/" + strconv.Itoa(int(id)) }

// own starts tracking a partition. The caller must hold c.mu.
func (c *consumer) own(id int32) *partition {
	p := &partition{consumer: c, id: id, scope: c.scope(id), committed: unknown}
	p.moveTo(unknown)
	c.partitions[id] = p
	return p
}

func (c *consumer) poll(ctx context.Context) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() { c.watchTopic(ctx) })
	c.sub.OnSeek(c.seek)
	return c.sub.Poll(c.fetch)
}

// watchTopic restarts Read if the topic is deleted or recreated. The client would keep waiting for
// the topic without reporting an error. For a temporary subscription, watchTopic also adds new
// partitions.
func (c *consumer) watchTopic(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	// Require two misses, because a single one could come from a broker with stale metadata.
	for missing := 0; missing < 2; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		switch t, err := c.session.describe(ctx, c.sub.Name); {
		case errors.Is(err, kerr.UnknownTopicOrPartition), err == nil && t.id != c.topic.id:
			missing++
		case err == nil:
			missing = 0
			if c.options.Temporary {
				c.addPartitions(t.partitions, starts{})
			}
		}
	}
	c.session.log.Error("the topic was deleted, with any unread records", "topic", c.sub.Name)
	c.sub.SourceLost()
	c.sub.Fail(&core.Fault{Code: core.FaultNotFound, Message: "the topic was deleted; create it again", Transient: true})
}

func (c *consumer) fetch(ctx context.Context, room pluginapi.Room) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	running := &runningFetch{cancel: cancel, done: make(chan struct{})}
	defer close(running.done)
	defer cancel()
	c.mu.Lock()
	failing := c.commitErr != nil
	c.fetching = running
	c.mu.Unlock()
	if failing {
		// Stop reading while commits fail. Otherwise there would be no limit on the number of
		// records that are redelivered after a crash.
		return nil
	}
	// Only a group member reads ahead. A temporary subscription has no acks, so records that the
	// host had no room for would count as lost at shutdown.
	if !c.options.Temporary {
		room.Messages = max(room.Messages, pollRecords)
	}
	fetches := c.client.PollRecords(ctx, room.Messages)
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) > 0 {
			c.convert(&p.FetchPartition)
		}
		if p.Err != nil && ctx.Err() == nil && err == nil {
			err = c.fetchFault(p.Err)
		}
	})
	c.sub.Put(c.deliveries...)
	clear(c.deliveries)
	c.deliveries = c.deliveries[:0]
	return err
}

// interruptFetch ends the running fetch, and waits until it has passed its records on. Unlike the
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

// fetchFault converts a fetch error to a transient fault. It returns nil if the client recovers
// from the error by itself.
func (c *consumer) fetchFault(err error) error {
	if _, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
		return nil // handled by member.OnGroupManageError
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
