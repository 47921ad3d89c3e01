// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// Read consumes a queue on a dedicated channel. When it closes the channel, the broker requeues the
// unacked messages.
func (s *session) Read(_ context.Context, sub *driver.Subscription) error {
	src, err := parseSource(s.settings, sub.Registration)
	if err != nil {
		return err
	}
	release, err := s.claim(sub, src.queue)
	if err != nil {
		return err
	}
	defer release()
	defer s.deleteTemporaryQueue(src)
	action := fmt.Sprintf("subscribe to %q", sub.Name)
	if err := s.prepare(src); err != nil {
		return classify(action, err)
	}
	ch, err := s.consuming.Channel()
	if err != nil {
		return classify(action, err)
	}
	c := newConsumer(s, sub, src, ch)
	defer c.close()
	if len(src.bindings) > 0 {
		s.bound.Store(c.bound, nil)
		defer s.bound.Delete(c.bound)
	}
	sub.Capabilities.MaxDeliveries = src.maxDeliveries()
	sub.OnConfirm(c.confirm)
	sub.OnBacklog(c.backlog)
	return sub.Poll(c.fetch)
}

// claim records that sub reads queue. It fails if a subscription with a different name already
// reads that queue, because each handler would receive the other's messages.
func (s *session) claim(sub *driver.Subscription, queue string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, its := range s.readers {
		if queue != "" && its == queue && other.Name != sub.Name {
			return nil, faultf(core.FaultInvalid, "subscriptions %q and %q would get each other's messages from queue %q; give each its own group, or use one with bindings",
				other.Name, sub.Name, queue)
		}
	}
	s.readers[sub] = queue
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.readers, sub)
	}, nil
}

// backlog returns the number of ready messages in the queue. AMQP does not report the number of
// unacked messages. It also reports a queue that is deleted or has no leader.
func (c *consumer) backlog(ctx context.Context) (int, error) {
	queue, consuming := c.source.queue, c.consuming.Load()
	q, err := c.session.inspect(ctx, queue)
	// While the broker is starting, it does not cancel the consumers of a deleted queue, so
	// pump would not detect the deletion.
	if isMissing(err) {
		c.sub.SourceLost()
		c.sub.Fail(transientf(core.FaultUnavailable, "queue %q was deleted", queue))
	}
	if err != nil {
		return 0, err
	}
	// A node that cannot reach a quorum queue's leader answers with no messages and no consumers.
	if q.Consumers == 0 && consuming {
		err := transientf(core.FaultUnavailable, "the broker reports no consumers for queue %q, although this one is open; the queue may have no leader", queue)
		c.unseen++
		if c.unseen > 1 { // a busy leader can miss one query
			c.sub.SetProblem(err)
		}
		return 0, err
	}
	c.unseen = 0
	if missing := c.bound.missing.Load(); missing != nil {
		c.sub.SetProblem(missing)
	} else {
		c.sub.SetProblem(nil)
	}
	if lost := c.session.majority.lost.Load(); lost != nil {
		return 0, lost
	}
	return q.Messages, nil
}

// inspect returns the numbers of a queue's ready messages and consumers.
func (s *session) inspect(ctx context.Context, queue string) (amqp.Queue, error) {
	select {
	case s.inspecting <- struct{}{}:
	case <-ctx.Done():
		return amqp.Queue{}, ctx.Err()
	}
	var found amqp.Queue
	answered := make(chan error, 1)
	// The client's methods take no context, so call them in a goroutine. They return at the latest
	// when the connection closes.
	go func() {
		defer func() { <-s.inspecting }()
		var err error
		if s.inspector == nil || s.inspector.IsClosed() {
			s.inspector, err = s.consuming.Channel()
		}
		if err == nil {
			found, err = s.inspector.QueueDeclarePassive(queue, false, false, false, false, nil)
		}
		answered <- err
	}()
	select {
	case err := <-answered:
		return found, err
	case <-ctx.Done():
		return amqp.Queue{}, ctx.Err()
	}
}
