// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"math"
	"strings"
	"sync/atomic"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// Partitions returns a topic's partitions, or n itself if it has none.
func (c *Client) Partitions(ctx context.Context, n topic.Name) ([]topic.Name, error) {
	if n.Partition != topic.NoPartition {
		return []topic.Name{n}, nil
	}
	names, err := Call(ctx, func() ([]string, error) { return c.TopicPartitions(n.String()) })
	if err != nil {
		return nil, err
	}
	if names[0] == n.String() {
		return []topic.Name{n}, nil
	}
	partitions := make([]topic.Name, len(names))
	for i := range partitions {
		partitions[i] = n.At(i)
	}
	return partitions, nil
}

// Topics lists the persistent topics and partitions of a namespace.
//
// The library lists topics only for its pattern consumer, which cannot seek, skips
// the first messages of new topics, and deletes the subscription of a topic that is
// missing from one listing. So Topics opens a pattern that matches nothing, and
// takes the broker's answer from the logger.
func (c *Client) Topics(ctx context.Context, namespace string) ([]string, error) {
	select {
	case c.listing <- struct{}{}:
		defer func() { <-c.listing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	l := &listing{prefix: "persistent://" + namespace + "/"}
	c.events.listing.Store(l)
	defer c.events.listing.Store(nil)
	consumer, err := Call(ctx, func() (lib.Consumer, error) {
		return c.Subscribe(lib.ConsumerOptions{TopicsPattern: l.prefix + "$.", SubscriptionName: "unused"})
	})
	if err != nil {
		return nil, err
	}
	consumer.Close()
	if names := l.names.Load(); names != nil {
		return *names, nil
	}
	return nil, fault.Permanent(core.FaultUnsupported, "this version of pulsar-client-go does not log topic listings; %s", fixVersion)
}

// listing collects the broker's response to one Topics call.
type listing struct {
	prefix string
	names  atomic.Pointer[[]string]
}

func (l *listing) observe(command proto.Message) {
	answer, ok := subcommand(command, "getTopicsOfNamespaceResponse").(interface{ GetTopics() []string })
	if !ok {
		return
	}
	// A late response to an earlier, canceled call must not replace the response to this call.
	if names := answer.GetTopics(); len(names) == 0 {
		l.names.CompareAndSwap(nil, &names)
	} else if strings.HasPrefix(names[0], l.prefix) {
		l.names.Store(&names)
	}
}

// CreateSubscription creates a subscription at the start of one partition, unless it exists. It
// receives no messages.
func (c *Client) CreateSubscription(ctx context.Context, n topic.Name, name string) error {
	consumer, err := c.Join(ctx, n, name)
	if err == nil {
		c.Dispose(ctx, consumer)
	} else if Explain("subscribe", err).Code != core.FaultConflict { // a conflict means that the subscription already exists
		return err
	}
	return nil
}

// Join adds a consumer that receives no messages to a shared subscription.
func (c *Client) Join(ctx context.Context, n topic.Name, name string) (lib.Consumer, error) {
	return Call(ctx, func() (lib.Consumer, error) {
		return c.Subscribe(lib.ConsumerOptions{
			Topic: n.String(), SubscriptionName: name, Type: lib.Shared, SubscriptionInitialPosition: lib.SubscriptionPositionEarliest,
			EnableZeroQueueConsumer: true,
			PriorityLevel:           math.MaxInt32, // the lowest priority
		})
	})
}
