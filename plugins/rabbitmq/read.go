// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// Read consumes a queue on a channel of its own. Closing the channel returns the unacked messages.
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
	action := fmt.Sprintf("subscribe to %q", sub.Name)
	ch, err := s.consuming.Channel()
	if err != nil {
		return classify(action, err)
	}
	c := newConsumer(s, sub, src, ch)
	defer c.close()
	if err = s.prepare(ch, src); err == nil {
		err = c.consume()
	}
	if err != nil {
		if src.Temporary && src.queue != "" { // only a queue that has had a consumer deletes itself
			_ = s.consuming.withChannel(func(ch *amqp.Channel) error {
				_, err := ch.QueueDelete(src.queue, false, false, false)
				return err
			})
		}
		return classify(action, err)
	}
	sub.Capabilities.MaxDeliveries = src.maxDeliveries()
	sub.OnBacklog(func(ctx context.Context) (int, error) {
		n, err := s.backlog(ctx, src.queue)
		if isMissing(err) { // a broker that is starting does not cancel the consumer
			sub.SourceLost()
			sub.Fail(transientf(core.FaultUnavailable, "queue %q was deleted", src.queue))
		}
		return n, err
	})
	return sub.Poll(c.fetch)
}

// claim refuses a second subscription that reads the same queue under another name, because each
// handler would get the other's messages.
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

// backlog counts a queue's ready messages. AMQP does not tell the number of unacked ones.
func (s *session) backlog(ctx context.Context, queue string) (int, error) {
	select {
	case s.inspecting <- struct{}{}:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	var found amqp.Queue
	answered := make(chan error, 1)
	go func() { // the client's calls take no context, but end when the connection closes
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
		return found.Messages, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
