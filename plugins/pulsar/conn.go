// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/feed"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

const (
	// deadLetterTimeout is the timeout for creating the dead-letter subscriptions at startup.
	deadLetterTimeout = 10 * time.Second
	// batchWait is how long a retry waits for the rest of its batch to be settled.
	batchWait = time.Second
)

// conn is a connected endpoint.
type conn struct {
	*publisher
	endpoint *endpoint
	finder   schemaFinder
	// clusterConfirmed is set once the admin API has listed one of our consumers, and so belongs to this cluster.
	clusterConfirmed atomic.Bool

	mu   sync.Mutex
	open map[*subscription]struct{} // the open subscriptions; nil after Close
}

// Connect connects to the cluster, retrying until connect_timeout.
func (e *endpoint) Connect(ctx context.Context, _ []byte) (pluginapi.Conn, error) {
	doing, s := "connect endpoint "+e.name, &e.settings
	schemas := schemaCache{}
	for _, schema := range e.schemas {
		if _, err := schemas.load(schema); err != nil {
			return nil, fault.Wrap(doing, err)
		}
	}
	c, err := client.Connect(ctx, e.address, s, e.log, e.lost)
	if err != nil {
		return nil, fault.Wrap(doing, err)
	}
	if !e.address.TLS && len(credentials(s)) > 0 {
		e.log.Warn("credentials are sent unencrypted", "url", e.address.String(), "fix", "use pulsar+ssl:// in url")
	}
	if s.AdminURL != "" && !client.AdminUsesTLS(s) && len(credentials(s)) > 0 {
		e.log.Warn("credentials are sent unencrypted", "url", s.AdminURL, "fix", "use https:// in admin_url")
	}
	e.retainDeadLetters(ctx, c)
	connected := &conn{publisher: newPublisher(c, schemas), endpoint: e, open: map[*subscription]struct{}{}}
	connected.labels = &labelChecker{find: connected.FindSchema, log: e.log}
	return connected, nil
}

// retainDeadLetters gives each dead-letter topic a subscription, because a topic without one discards
// its messages. A failure is only a warning, since an operator can create the subscription.
func (e *endpoint) retainDeadLetters(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, deadLetterTimeout)
	defer cancel()
	name := *e.settings.DeadLetterSubscription
	check := func(n topic.Name, err error) {
		if err != nil {
			e.log.Warn(fmt.Sprintf("dead-letter topic %s keeps nothing until it has a subscription", n),
				"error", client.Explain("create subscription", err), "fix", "create the topic and the subscription "+name)
		}
	}
	var all sync.WaitGroup
	for _, n := range e.dead {
		all.Go(func() {
			partitions, err := c.Partitions(ctx, n)
			check(n, err)
			for _, p := range partitions {
				all.Go(func() { check(p, c.CreateSubscription(ctx, p, name)) })
			}
		})
	}
	all.Wait()
}

// ReportLink reports whether any broker is connected.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) { c.client.Link.Watch(report) }

// Subscribe returns once every partition has a consumer.
func (c *conn) Subscribe(ctx context.Context, g pluginapi.Registration) (pluginapi.Subscription, error) {
	doing := "subscribe to " + shown(g.Name)
	r, found := c.endpoint.readRegistration(&g)
	if len(found) > 0 {
		f := &core.Fault{Code: core.FaultInvalid, Message: doing}
		for _, x := range found {
			f.Diagnostics = append(f.Diagnostics, core.Diagnostic{Path: x.Option, Message: x.Message, Fix: x.Fix})
		}
		return nil, f
	}
	config := r.feed(c.client)
	config.ChunkTimeout = c.endpoint.chunkTimeout
	f, err := feed.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	s := &subscription{f, c}
	c.mu.Lock()
	closed := c.open == nil
	if !closed {
		c.open[s] = struct{}{}
	}
	c.mu.Unlock()
	switch {
	case closed:
		return nil, errors.Join(fault.Closed(doing), f.Close(ctx))
	case r.nonPersistent():
		return s, nil
	case r.keepOrder && config.Intake.KeepOrder:
		return pluginapi.Held(orderedSubscription{s}, 0), nil
	}
	return pluginapi.Held(s, 0), nil
}

// Close flushes publishes and acks, then disconnects.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	open := c.open
	c.open = nil
	c.mu.Unlock()
	if open == nil {
		return nil, nil
	}
	results := make(chan error, len(open))
	for s := range open {
		go func() { results <- s.Close(ctx) }()
	}
	err := c.outbox.Close(ctx)
	for range open {
		err = cmp.Or(err, <-results)
	}
	c.client.Shutdown(ctx)
	if err != nil {
		return nil, fmt.Errorf("close endpoint %s: %w", c.endpoint.name, err)
	}
	return nil, nil
}

// subscription wraps a [feed.Feed]. Closing the conn also closes any subscription that the host has left open.
type subscription struct {
	*feed.Feed
	conn *conn
}

func (s *subscription) Close(ctx context.Context) error {
	err := s.Feed.Close(ctx)
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	delete(s.conn.open, s)
	return err
}

// orderedSubscription is a subscription whose keys belong to one consumer at a time.
type orderedSubscription struct{ *subscription }

// ConfirmOwnership implements [pluginapi.OwnershipConfirmer].
func (s orderedSubscription) ConfirmOwnership(ctx context.Context) (time.Duration, error) {
	return feed.OwnershipTime, s.ConfirmConsumers(ctx)
}
