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
	// pollRecords is how many records to take from the client at once. It fetches again only when
	// its buffer is empty, and these keep the handlers busy meanwhile.
	pollRecords = 2048
	// fetchWait is how long a broker holds an empty fetch. A partition that becomes readable
	// meanwhile waits for the next one.
	fetchWait = 500 * time.Millisecond
	// watchInterval is the time between checks that the topic still exists.
	watchInterval = 2 * time.Second
	// clockSkew is how far a producer's clock may be behind ours.
	clockSkew = time.Minute
)

// consumer reads one topic for one call of Read.
type consumer struct {
	session  *session
	sub      *driver.Subscription
	options  settings.SubscribeOptions
	topic    topic
	topicSum uint32 // identifies the topic in positions
	client   *kgo.Client

	deliveries []pluginapi.Delivery // reused by fetch

	// ownership is held during a commit, a seek and the end of a revoke. A commit therefore cannot
	// outlive the ownership of its partitions. Lock it before mu.
	ownership sync.Mutex
	mu        sync.Mutex // guards the next two fields, and those of each partition
	// partitions holds the partitions that this consumer owns.
	partitions map[int32]*partition
	commitErr  error         // set while commits keep failing
	progress   chan struct{} // signaled when there may be something to commit
}

func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	c := &consumer{session: s, sub: sub, partitions: make(map[int32]*partition), progress: make(chan struct{}, 1)}
	err := c.read(ctx)
	if f, ok := errors.AsType[*core.Fault](err); ok && !sub.Opened.IsZero() {
		again := *f
		again.Transient = true // it worked before, so wait for the topic or the group to be repaired
		return &again
	}
	return err
}

// recreated records the topic id of a subscription's first Read, and reports whether id differs from it.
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
	if c.session.recreated(c.sub.ID, c.topic.id) {
		start.Kind = pluginapi.PositionBeginning // all of its records are new to this subscription
	} else if start.Kind == pluginapi.PositionEnd && !c.sub.Opened.IsZero() && !c.options.Temporary {
		// If the group has lost its commits, today's end would skip the unread records.
		start = pluginapi.Position{Kind: pluginapi.PositionTime, Time: c.sub.Opened.Add(-clockSkew)}
	}
	var first offsets
	if c.options.Temporary || start.Kind != pluginapi.PositionBeginning {
		if first, err = c.offsetsAt(ctx, start); err != nil {
			return fault("find the start of "+name, err)
		}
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

// addPartitions makes a temporary subscription read each of n partitions that it does not read
// yet. One without an offset in first starts at its beginning.
func (c *consumer) addPartitions(n int, first offsets) {
	c.ownership.Lock()
	defer c.ownership.Unlock()
	added := make(map[int32]kgo.Offset)
	c.mu.Lock()
	for id := int32(len(c.partitions)); int(id) < n; id++ {
		added[id] = kgo.NewOffset().AtStart()
		p := c.own(id)
		if offset, ok := first[id]; ok {
			added[id] = kgo.NewOffset().At(offset)
			p.moveTo(offset)
		}
	}
	c.mu.Unlock()
	if len(added) > 0 {
		c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.sub.Name: added})
	}
}

func (c *consumer) scope(id int32) string { return c.sub.Name + "/" + strconv.Itoa(int(id)) }

// own starts to track a partition. c.mu is held.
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

// watchTopic restarts Read if the topic is deleted, which the client would wait out silently.
func (c *consumer) watchTopic(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for missing := 0; missing < 2; { // one answer could come from a broker with old metadata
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
				c.addPartitions(t.partitions, nil)
			}
		}
	}
	c.session.log.Error("the topic was deleted, with any unread records", "topic", c.sub.Name)
	c.sub.SourceLost()
	c.sub.Fail(&core.Fault{Code: core.FaultNotFound, Message: "the topic was deleted; create it again", Transient: true})
}

func (c *consumer) fetch(ctx context.Context, room pluginapi.Room) (err error) {
	c.mu.Lock()
	failing := c.commitErr != nil
	c.mu.Unlock()
	if failing {
		return nil // reading on would add without limit to what a crash repeats
	}
	if !c.options.Temporary { // without acks, records beyond the room would count as lost at shutdown
		room.Messages = max(room.Messages, pollRecords)
	}
	fetches := c.client.PollRecords(ctx, room.Messages)
	defer c.client.AllowRebalance() // until then, no partition of these records is revoked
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

// fetchFault returns nil for the errors that the client recovers from by itself.
func (c *consumer) fetchFault(err error) error {
	if _, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
		return nil // member.OnGroupManageError has it
	}
	if _, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		c.session.log.Error("the broker lost records; check its replication settings", "error", err)
		return nil
	}
	if _, ok := errors.AsType[*net.OpError](err); ok || kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage) {
		return nil // Ping and watchTopic report those that last
	}
	f := fault("fetch", err)
	f.Transient = true
	return f
}
