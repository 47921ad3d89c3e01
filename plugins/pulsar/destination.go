// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"cmp"
	"context"
	"errors"
	"slices"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const fixUnread = "correct the name, or start its consumer first"

// FindDestination checks that a topic exists, accepts the endpoint's producer and keeps messages.
func (c *conn) FindDestination(ctx context.Context, to pluginapi.Target) error {
	var o settings.PublishOptions
	if err := to.Options.Bind(&o); err != nil {
		return err
	}
	n, err := topic.Parse(to.Name)
	if err != nil {
		return err
	}
	partition, exists, err := c.findPartition(ctx, n)
	if err != nil {
		return err
	}
	getsSubscription := to.Subscribed || to.Purpose == pluginapi.PurposeDeadLetter && *c.endpoint.settings.DeadLetterSubscription != ""
	if !exists {
		return c.explainMissing(ctx, n, getsSubscription)
	}
	if o.Schema == nil { // opening a producer with a schema would register that schema
		if err := c.checkProducer(ctx, partition); err != nil {
			return err
		}
	}
	if getsSubscription {
		return nil
	}
	return c.checkRetention(ctx, partition)
}

// FindSource checks that a subscription's topics exist. A pattern may match none yet.
func (c *conn) FindSource(ctx context.Context, source pluginapi.Registration) error {
	r, found := c.endpoint.readRegistration(&source)
	if len(found) > 0 {
		return &found[0]
	}
	var doubt error
	for _, n := range r.topics {
		_, exists, err := c.findPartition(ctx, n)
		if err == nil && !exists {
			err = c.explainMissing(ctx, n, true)
		}
		if _, isDoubt := errors.AsType[*pluginapi.Finding](err); err != nil && !isDoubt {
			return err
		}
		doubt = cmp.Or(doubt, err)
	}
	return doubt
}

// findPartition returns one existing partition of n, or n itself if it has none. It reads the
// namespace's list of topics, because a request for the topic could create it.
func (c *conn) findPartition(ctx context.Context, n topic.Name) (partition topic.Name, exists bool, err error) {
	names, err := c.client.Topics(ctx, n.NamespacePath())
	if err != nil {
		return n, false, client.Explain("list the topics of "+n.NamespacePath(), err)
	}
	slices.Sort(names)
	for _, name := range names {
		if listed, err := topic.ParseListed(name); err == nil && (listed == n || listed.Base() == n) {
			return listed, true, nil
		}
	}
	return n, false, nil
}

// explainMissing returns the fault or finding for a topic that its namespace does not list.
func (c *conn) explainMissing(ctx context.Context, n topic.Name, getsSubscription bool) error {
	// Look up partition 0 instead of the topic, because looking up a partition never creates a topic.
	err := client.Do(ctx, func() error {
		_, err := c.client.TopicPartitions(n.At(0).String())
		return err
	})
	switch {
	case err != nil && client.Explain("look up", err).Code == core.FaultNotFound:
		return fault.Permanent(core.FaultNotFound, "topic %s or its namespace %s does not exist; correct the name, or create them", n.LocalName(), n.NamespacePath())
	case n.NonPersistent: // non-persistent topics are never listed
		return err
	case getsSubscription:
		return &pluginapi.Finding{Message: "the topic does not exist yet", Fix: "create it, unless the broker creates topics automatically"}
	default:
		return &pluginapi.Finding{Risk: true, Message: "the topic does not exist, and a new one discards messages until it has a subscription", Fix: fixUnread}
	}
}

// checkProducer opens a producer without a name or a schema, and sends nothing.
func (c *conn) checkProducer(ctx context.Context, partition topic.Name) error {
	producer, err := client.Call(ctx, func() (lib.Producer, error) {
		return c.client.CreateProducer(lib.ProducerOptions{Topic: partition.String(), DisableBatching: true})
	})
	if err == nil {
		c.client.Dispose(ctx, producer)
		return nil
	}
	why := client.Explain("the topic refuses a producer", err)
	if why.Code == core.FaultUnsupported {
		return &pluginapi.Finding{Risk: true, Message: why.Message, Fix: why.Diagnostics[0].Fix}
	}
	return why
}

// checkRetention checks that a subscription or a retention policy keeps the messages.
func (c *conn) checkRetention(ctx context.Context, partition topic.Name) error {
	subscriptions, err := c.client.Admin.Subscriptions(ctx, partition)
	if err != nil {
		const doubt = "the topic exists, but it may have no subscription to keep its messages"
		return &pluginapi.Finding{Message: doubt, Fix: err.Error()}
	}
	if len(subscriptions) > 0 {
		return nil
	}
	found := &pluginapi.Finding{Risk: true, Message: "the topic has no subscription, so it discards messages", Fix: fixUnread}
	switch retains, err := c.client.Admin.Retains(ctx, partition); {
	case err != nil: // only a tenant's administrator may read policies
		found.Message += " unless it has a retention policy"
	case retains:
		return nil
	}
	return found
}
