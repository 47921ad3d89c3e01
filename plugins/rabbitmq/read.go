// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// reader holds the state of one call of Read.
type reader struct {
	session  *session
	sub      *driver.Subscription
	source   *source
	bound    *boundQueue
	consumer atomic.Pointer[consumer] // the current consumer; a long pause replaces it
	unseen   int                      // the number of consecutive backlog queries that showed no consumer

	pausing     sync.WaitGroup
	cancelPause context.CancelFunc // ends the current pause; nil before the first pause
}

// Read consumes a queue on a dedicated channel. When it closes the channel, the broker requeues the
// unacked messages.
func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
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
	if err := s.prepare(src); err != nil {
		return classify(fmt.Sprintf("subscribe to %q", sub.Name), err)
	}
	r := &reader{session: s, sub: sub, source: src, bound: &boundQueue{source: src}}
	if len(src.bindings) > 0 {
		s.bound.Store(r.bound, nil)
		defer s.bound.Delete(r.bound)
	}
	return r.poll(ctx)
}

func (r *reader) poll(ctx context.Context) error {
	first, err := r.newConsumer()
	if err != nil {
		return err
	}
	r.consumer.Store(first)
	defer func() {
		r.endPause()
		r.consumer.Load().close()
	}()
	r.sub.Capabilities.MaxDeliveries = r.source.maxDeliveries()
	r.sub.OnConfirm(func(ctx context.Context) (time.Duration, error) { return r.consumer.Load().confirm(ctx) })
	r.sub.OnBacklogStats(func(ctx context.Context) (pluginapi.Stats, error) {
		ready, err := r.backlog(ctx)
		return pluginapi.Stats{Backlog: ready}, err // leave CountedAt zero, because the count omits unacked messages
	})
	r.sub.OnDemand(func(wanted bool) error {
		r.setDemand(ctx, wanted)
		return nil
	})
	return r.sub.Poll(func(ctx context.Context, room pluginapi.Room) error { return r.consumer.Load().fetch(ctx, room) })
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

// backlog returns the number of ready messages in the queue, because AMQP does not report unacked ones.
// backlog also detects a queue that is deleted or has no leader.
func (r *reader) backlog(ctx context.Context) (int, error) {
	queue, consuming := r.source.queue, r.consumer.Load().consuming.Load()
	q, err := r.session.inspect(ctx, queue)
	// While the broker is starting, it does not cancel the consumers of a deleted queue, so
	// pump would not detect the deletion.
	if isMissing(err) {
		r.sub.SourceLost()
		r.sub.Fail(transientf(core.FaultUnavailable, "queue %q was deleted", queue))
	}
	if err != nil {
		return 0, err
	}
	// A node that cannot reach a quorum queue's leader answers with no messages and no consumers.
	if q.Consumers == 0 && consuming {
		err := transientf(core.FaultUnavailable, "the broker reports no consumers for queue %q, although this one is open; the queue may have no leader", queue)
		r.unseen++
		if r.unseen > 1 { // require two such answers, because a busy leader can miss one query
			r.sub.SetProblem(err)
		}
		return 0, err
	}
	r.unseen = 0
	if missing := r.bound.missing.Load(); missing != nil {
		r.sub.SetProblem(missing)
	} else {
		r.sub.SetProblem(nil)
	}
	if lost := r.session.majority.lost.Load(); lost != nil {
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
