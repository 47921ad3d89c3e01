// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
)

// post is a message that awaits its receipt.
type post struct {
	message  *lib.ProducerMessage
	done     func(pluginapi.Receipt)           // receives the receipt; nil once it has been called
	check    func(context.Context) *core.Fault // runs just before the send and can refuse the message; may be nil
	addedAt  time.Time
	producer *producer // the producer that sends the message; nil until the message is passed to the library
}

// lane publishes to one destination, in order. It applies publish_timeout itself,
// because the library's timeout excludes the time to create a producer, and can fire late.
type lane struct {
	outbox  *Outbox
	to      Destination
	timeout time.Duration
	ctx     context.Context
	cancel  context.CancelFunc
	wake    chan struct{}

	// Used only by the run goroutine.
	refused bool // this lane has called Link.Refuse, so the link is reported as down

	// Guarded by Outbox.mu.
	posts    []*post     // the queued messages, oldest first; the first one has no receipt yet
	sent     int         // how many of the queued messages the run goroutine has taken
	timer    *time.Timer // triggers the next timeout check; nil if none is scheduled
	obstacle *core.Fault // the reason why the lane has no producer, if any
	usedAt   time.Time
	movedAt  time.Time // when the oldest message was last confirmed
}

func newLane(o *Outbox, to Destination) *lane {
	l := &lane{outbox: o, to: to, timeout: time.Duration(o.client.Settings.PublishTimeout), wake: make(chan struct{}, 1)}
	l.obstacle = fault.Transient(core.FaultExhausted, "raise max_producers", "all %d producers are busy with other topics", cap(o.slots))
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// add queues p. The caller holds Outbox.mu.
func (l *lane) add(p *post) {
	l.usedAt = time.Now()
	p.addedAt = l.usedAt
	l.posts = append(l.posts, p)
	if l.timer == nil {
		l.timer = time.AfterFunc(l.timeout, l.expire)
	}
	monitor.Signal(l.wake)
}

// run opens a producer whenever there are messages and no working producer.
func (l *lane) run() {
	o := l.outbox
	select {
	case o.slots <- struct{}{}:
		defer func() { <-o.slots }()
	case <-l.ctx.Done():
		return
	}
	l.setObstacle(nil)
	link, delays := o.client.Link, client.Backoff()
	defer link.Accept(l)
	// After a refusal, reconnect without waiting for a message, because the host sends none while the link is down.
	for l.refused && link.Await(l.ctx, true) || l.await(l.ctx, nil) {
		p, err := newProducer(l.ctx, o.client, l.to)
		if err != nil {
			if l.onOpenFailure(client.Explain("create producer", err)) {
				backoff.Sleep(l.ctx, delays.Next())
			}
			continue
		}
		delays.Reset()
		l.accept()
		l.publish(p)
	}
}

// onOpenFailure handles a failure to create a producer. It either fails the queued messages, or reports true
// if they should wait for another attempt.
func (l *lane) onOpenFailure(why *core.Fault) (waiting bool) {
	switch rejection := l.outbox.client.Link.Rejection(); {
	case l.ctx.Err() != nil:
	case why.Transient && rejection != nil:
		l.refuse(rejection)
	// This exception comes from the backlog quota policy that rejects publishes, instead of holding them.
	case !why.Transient || strings.Contains(why.Message, "ProducerBlockedQuotaExceededException"):
		l.accept()
		l.fail(blameTopic(why), func(*post) bool { return true })
		return false
	case !l.refused:
		l.setObstacle(why)
	}
	return true
}

// blameTopic turns a broker's refusal of a producer into a transient fault, so that the host waits. The
// refusal cannot be due to a message, because none was sent, and the topic's policies or schemas can change.
func blameTopic(why *core.Fault) *core.Fault {
	switch {
	case why.Code == core.FaultDenied, strings.Contains(why.Message, "NotAllowedError"):
		why.Code, why.Transient = core.FaultDenied, true
	case why.Code == core.FaultUnsupported, strings.Contains(why.Message, "InvalidSchemaData"):
		why.Code, why.Transient = core.FaultConflict, true
	}
	return why
}

// refuse is called when brokers reject new connections. It reports the link as down until this destination
// has a producer again.
func (l *lane) refuse(why *core.Fault) {
	c := l.outbox.client
	why = fault.Wrap(l.to.Topic.String(), why)
	if !l.refused {
		c.Log.Warn("Pulsar topic cannot be published to for now", "error", why)
	}
	l.refused = true
	l.setObstacle(c.Link.Refuse(l, why))
}

func (l *lane) accept() {
	l.refused = false
	l.setObstacle(nil)
	l.outbox.client.Link.Accept(l)
}

// publish sends messages until the producer fails or the lane ends.
func (l *lane) publish(p *producer) {
	l.outbox.track(p)
	for l.await(p.ctx, p) {
		if next, m := l.take(p); next != nil && l.passesCheck(next, p) {
			p.send(m, func(id lib.MessageID, _ *lib.ProducerMessage, err error) { l.finish(next, p.receipt(id, err)) })
		}
	}
	why := client.Explain("send", lib.ErrProducerClosed)
	if refusal, ok := errors.AsType[*core.Fault](context.Cause(p.ctx)); ok {
		why = client.Temporary(refusal)
	}
	l.outbox.client.Dispose(context.Background(), p)
	// Dispose can return before the producer has closed and called back for its messages.
	l.fail(why, func(x *post) bool { return x.producer == p })
}

// passesCheck runs a message's check, and reports whether it passed and p is still usable. The producer can
// fail while the check waits.
func (l *lane) passesCheck(next *post, p *producer) bool {
	if next.check == nil {
		return true
	}
	err := next.check(l.ctx)
	if err != nil {
		l.finish(next, pluginapi.Refused(err))
	}
	return err == nil && p.ctx.Err() == nil
}

// await waits for an unsent message and a connection. At shutdown it flushes p.
func (l *lane) await(ctx context.Context, p *producer) bool {
	for ctx.Err() == nil {
		l.outbox.mu.Lock()
		ready, closing := l.sent < len(l.posts), l.outbox.err != nil
		l.outbox.mu.Unlock()
		if ready {
			return l.outbox.client.Link.Await(ctx, true)
		}
		if closing && p != nil {
			p.flush()
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// take assigns the next unsent message to p. It returns nil if all unsent messages have just failed.
func (l *lane) take(p *producer) (*post, *lib.ProducerMessage) {
	l.outbox.mu.Lock()
	defer l.outbox.mu.Unlock()
	for l.sent < len(l.posts) {
		next := l.posts[l.sent]
		l.sent++
		if next.done != nil {
			next.producer = p
			return next, next.message
		}
	}
	return nil, nil
}

func (l *lane) setObstacle(f *core.Fault) {
	l.outbox.mu.Lock()
	defer l.outbox.mu.Unlock()
	l.obstacle = f
}

// deadline returns when p times out. The timeout restarts whenever the oldest message is confirmed, so that
// messages queued on a slow link do not time out and get sent twice. The caller holds Outbox.mu.
func (l *lane) deadline(p *post) time.Time {
	if l.movedAt.After(p.addedAt) {
		return l.movedAt.Add(l.timeout)
	}
	return p.addedAt.Add(l.timeout)
}

// expire fails the messages whose deadline has passed.
func (l *lane) expire() {
	o, now := l.outbox, time.Now()
	o.mu.Lock()
	why := cmp.Or(l.obstacle, fault.Transient(core.FaultTimeout, "check the broker and the topic's backlog quota, or raise publish_timeout", "the broker did not respond"))
	o.mu.Unlock()
	if !o.client.Link.Up() {
		why = o.client.Link.Fault()
	}
	why = fault.Wrap(fmt.Sprintf("timed out after %v", l.timeout), why)
	why.Transient = true
	l.fail(why, func(p *post) bool { return !l.deadline(p).After(now) })

	o.mu.Lock()
	defer o.mu.Unlock()
	if len(l.posts) > 0 {
		l.timer.Reset(time.Until(l.deadline(l.posts[0])))
	} else {
		l.timer = nil
	}
}

// fail fails messages from the oldest onward, until one does not match. It closes their producer, which may be
// stuck and must not send them later.
func (l *lane) fail(why *core.Fault, match func(*post) bool) {
	o := l.outbox
	for {
		o.mu.Lock()
		if len(l.posts) == 0 || !match(l.posts[0]) {
			o.mu.Unlock()
			return
		}
		p, r := l.posts[0], pluginapi.Refused(why)
		if p.producer != nil {
			p.producer.cancel(nil)
			r = unknown(why)
		}
		done := l.remove(p)
		o.mu.Unlock()
		done(r)
		o.unconfirmed.Done()
	}
}

// finish delivers p's receipt, unless it already has one.
func (l *lane) finish(p *post, r pluginapi.Receipt) {
	l.outbox.mu.Lock()
	if r.Status == pluginapi.ReceiptConfirmed && len(l.posts) > 0 && l.posts[0] == p {
		l.movedAt = time.Now()
	}
	done := l.remove(p)
	l.outbox.mu.Unlock()
	if done != nil {
		done(r)
		l.outbox.unconfirmed.Done()
	}
}

// remove marks p as finished and returns its callback. The caller holds Outbox.mu.
func (l *lane) remove(p *post) func(pluginapi.Receipt) {
	done := p.done
	p.done, p.message = nil, nil
	for len(l.posts) > 0 && l.posts[0].done == nil {
		l.posts[0] = nil
		l.posts, l.sent = l.posts[1:], max(l.sent-1, 0)
	}
	if len(l.posts) == 0 {
		l.outbox.evict()
	}
	return done
}
