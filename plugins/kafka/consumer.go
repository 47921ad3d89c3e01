// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"hash/crc32"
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

// watchInterval is the time between checks that the topic still exists.
const watchInterval = 2 * time.Second

// consumer reads one topic for one call of Read.
type consumer struct {
	session  *session
	sub      *driver.Subscription
	options  settings.SubscribeOptions
	topic    topic
	topicSum uint32 // checksum of the topic's ID and name, stored in positions
	client   *kgo.Client

	// These fields are used only by the method fetch.
	budget     *budget
	paused     []int32              // the partitions that the client does not fetch
	checkedAt  time.Time            // when the client was last polled or the paused list was last updated
	shares     []share              // reusable buffer that the method divide fills
	deliveries []pluginapi.Delivery // reusable buffer that the method convert fills

	// ownership is held during a commit, a seek and the last step of a revoke. It ensures that a
	// partition is not given up while its offset is being committed. Lock it before mu.
	ownership sync.Mutex
	mu        sync.Mutex // guards the fields below and those of each partition
	// partitions holds the partitions that this consumer owns.
	partitions  map[int32]*partition
	queuedBytes int           // memory used by the records in the partitions' queues
	commitErr   error         // the commit error, while commits keep failing; otherwise nil
	fetching    *runningFetch // the latest call of fetch, or nil
	progress    chan struct{} // signaled when there may be something to commit
}

func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	c := &consumer{session: s, sub: sub, budget: newBudget(), partitions: make(map[int32]*partition), progress: make(chan struct{}, 1)}
	return c.read(ctx)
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
	c.addPartitions(len(c.topic.partitions), first)
	return c.poll(ctx)
}

func (c *consumer) newClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	if *c.options.ReadCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	options = append(options, kgo.KeepControlRecords(), kgo.FetchMaxWait(fetchWait))
	// If the client cannot tell where a partition was truncated, it would otherwise guess, and could skip records.
	options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	return c.session.newClient(ctx, append(options, c.budget.options()...)...)
}

// addPartitions makes a temporary subscription read all n partitions of the topic. Each added partition
// starts at its position in the argument first.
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
			c.followLeaders(t)
			if c.options.Temporary {
				c.addPartitions(len(t.partitions), starts{})
			}
		}
	}
	c.session.log.Error("the topic was deleted, with any unread records", "topic", c.sub.Name)
	c.sub.SourceLost()
	c.sub.Fail(&core.Fault{Code: core.FaultNotFound, Message: "the topic was deleted; create it again", Transient: true})
}

// followLeaders refreshes the client's metadata if t has a newer leader. A leader that is cut off from
// its cluster answers fetches without an error, and the client's own refresh may keep asking that broker.
func (c *consumer) followLeaders(t topic) {
	for i := range t.partitions {
		p := &t.partitions[i]
		if leader, epoch, err := c.client.PartitionLeader(c.sub.Name, p.Partition); err == nil && leader >= 0 && epoch < p.LeaderEpoch {
			c.client.ForceMetadataRefresh()
			return
		}
	}
}
