// SPDX-License-Identifier: Apache-2.0

// Package outbox publishes through library producers. Each destination has its own
// queue and goroutine, so that a blocked topic does not delay others. The host bounds
// the queues by limiting its unconfirmed publishes.
package outbox

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// Destination identifies a producer.
type Destination struct {
	Topic  topic.Name
	Schema lib.Schema // nil for plain bytes
}

// Outbox publishes messages and gives each message exactly one receipt. See lane.deadline for the timeout.
type Outbox struct {
	client      *client.Client
	slots       chan struct{} // a semaphore that limits the open destinations to max_producers
	unconfirmed sync.WaitGroup
	running     sync.WaitGroup

	mu        sync.Mutex // also guards each lane and its queued messages
	lanes     map[Destination]*lane
	producers map[*producer]struct{} // the producers that can still send
	err       error                  // the error that ended publishing, if any
}

// New returns an empty outbox.
func New(c *client.Client) *Outbox {
	o := &Outbox{client: c, slots: make(chan struct{}, c.Settings.MaxProducers), lanes: map[Destination]*lane{}, producers: map[*producer]struct{}{}}
	c.OnForbiddenMessage(o.onForbidden)
	return o
}

// Add queues a message. Unless it returns an error, it calls done once. If check is not nil, it runs just
// before the send, and can refuse the message with a fault. A slow check delays only this destination.
func (o *Outbox) Add(to Destination, m *lib.ProducerMessage, check func(context.Context) *core.Fault, done func(pluginapi.Receipt)) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	l := o.lanes[to]
	if l == nil {
		l = newLane(o, to)
		o.lanes[to] = l
		o.running.Go(l.run)
	}
	o.unconfirmed.Add(1)
	l.add(&post{message: m, check: check, done: done})
	o.evict()
	return nil
}

// evict closes the least recently used idle destinations while there are too many.
func (o *Outbox) evict() {
	for len(o.lanes) > cap(o.slots) {
		var oldest *lane
		for _, l := range o.lanes {
			if len(l.posts) == 0 && (oldest == nil || l.usedAt.Before(oldest.usedAt)) {
				oldest = l
			}
		}
		if oldest == nil {
			return
		}
		oldest.cancel()
		delete(o.lanes, oldest.to)
	}
}

// onForbidden handles a message that a policy of topic n forbids. The library ignores the broker's
// error and all later responses, so the topic's producers are replaced.
//
// The error does not identify the message. A message is blamed only if it was the only one in flight,
// which is the case when the host probes the topic.
func (o *Outbox) onForbidden(n topic.Name, why *core.Fault) {
	var inFlight int
	var suspect *post
	var suspectLane *lane
	producers := map[*producer]bool{}
	o.mu.Lock()
	for to, l := range o.lanes {
		if to.Topic.Base() != n {
			continue
		}
		for _, p := range l.posts[:l.sent] {
			if p.done != nil {
				inFlight++
				suspect, suspectLane = p, l
				producers[p.producer] = true
			}
		}
	}
	o.mu.Unlock()
	if inFlight == 1 {
		suspectLane.finish(suspect, pluginapi.Refused(why))
	}
	for p := range producers {
		p.cancel(why)
	}
}

// Fail ends publishing, and fails all unconfirmed messages with err.
func (o *Outbox) Fail(err error) {
	o.mu.Lock()
	o.err = err
	lanes := slices.Collect(maps.Values(o.lanes))
	o.mu.Unlock()
	for _, l := range lanes {
		l.cancel()
		l.fail(client.Explain("send", err), func(*post) bool { return true })
	}
}

// Close waits for outstanding receipts until ctx is done, then closes the producers.
func (o *Outbox) Close(ctx context.Context) error {
	closed := fault.Permanent(core.FaultClosed, "the endpoint is closed")
	o.mu.Lock()
	o.err = closed
	for _, l := range o.lanes {
		monitor.Signal(l.wake)
	}
	o.mu.Unlock()
	err := client.Do(ctx, func() error { o.unconfirmed.Wait(); return nil })
	o.Fail(closed)
	return cmp.Or(err, client.Do(ctx, func() error { o.running.Wait(); return nil }))
}
