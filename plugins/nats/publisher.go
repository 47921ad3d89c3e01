// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// maxKnownSubjects bounds the cache of stream subjects.
const maxKnownSubjects = 4096

// noRetries keeps the client from resending a message, which would let later ones overtake it.
var noRetries = []jetstream.PublishOpt{jetstream.WithRetryAttempts(0)}

// publisher matches the server's answers with published messages. The host's publish window
// bounds its maps of messages.
type publisher struct {
	session *session
	lookups sync.WaitGroup

	mu      sync.Mutex // the client calls finish with its own lock held, so never call it under mu
	closed  bool
	count   uint64
	pending map[*nats.Msg]receiver // messages without a receipt
	// These are used with auto_create. Their key is the first token of a subject.
	known  map[string][]string    // the subjects of streams that exist
	queued map[string][]*nats.Msg // messages that wait, in order, while a stream is looked up
}

// receiver says where a message's receipt goes.
type receiver struct {
	done   func(int, pluginapi.Receipt)
	index  int
	number uint64 // orders the messages
}

func (p *publisher) init(s *session) {
	p.session, p.pending = s, make(map[*nats.Msg]receiver)
	p.known, p.queued = make(map[string][]string), make(map[string][]*nats.Msg)
}

func (p *publisher) options() []jetstream.JetStreamOpt {
	return []jetstream.JetStreamOpt{
		jetstream.WithPublishAsyncTimeout(confirmTimeout), jetstream.WithPublishAsyncMaxPending(math.MaxInt),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, _ *jetstream.PubAck) { p.finish(m, nil) }),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) { p.fail(m, err) }),
	}
}

// Send implements [driver.Session].
func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	maxPayload := int(s.conn.MaxPayload())
	for i := range msgs {
		if m, err := encode(&msgs[i], maxPayload); err != nil {
			done(i, driver.Receipt(err))
		} else if s.publisher.add(m, receiver{done: done, index: i}) {
			s.publisher.publish(m)
		}
	}
}

// add records a message. It reports false if the message must not be published yet.
func (p *publisher) add(m *nats.Msg, r receiver) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false // the driver gives it an unknown receipt
	}
	p.count++
	r.number = p.count
	p.pending[m] = r
	if !p.session.settings.AutoCreate {
		return true
	}
	first := firstToken(m.Subject)
	queue, waits := p.queued[first]
	if !waits && p.hasStream(m.Subject) {
		return true
	}
	p.queued[first] = append(queue, m)
	if !waits {
		p.lookups.Go(func() { p.publishQueued(first) })
	}
	return false
}

// hasStream reports whether a stream is known to store subject. p.mu is held.
func (p *publisher) hasStream(subject string) bool {
	return slices.ContainsFunc(p.known[firstToken(subject)], func(stored string) bool { return covers(stored, subject) })
}

// publishQueued publishes a queue's messages, and first creates the streams that they need.
func (p *publisher) publishQueued(first string) {
	failed := make(map[string]error) // by subject, so that a queue waits for each timeout only once
	for {
		p.mu.Lock()
		queue := p.queued[first]
		p.queued[first] = nil
		if len(queue) == 0 {
			delete(p.queued, first)
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
		clear(failed)
		for _, m := range queue {
			if failed[m.Subject] == nil {
				failed[m.Subject] = p.ensureStream(m.Subject)
			}
			if err := failed[m.Subject]; err != nil {
				p.finish(m, err)
			} else {
				p.publish(m)
			}
		}
	}
}

func (p *publisher) ensureStream(subject string) error {
	p.mu.Lock()
	known := p.hasStream(subject)
	p.mu.Unlock()
	if known {
		return nil
	}
	stream, err := p.session.findStream(p.session.ctx, subject, true)
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultTimeout {
		f.Code = core.FaultUnavailable // the message was certainly not sent
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.known) >= maxKnownSubjects {
		clear(p.known)
	}
	first := firstToken(subject)
	p.known[first] = append(p.known[first], stream.CachedInfo().Config.Subjects...)
	return nil
}

func (p *publisher) publish(m *nats.Msg) {
	if _, err := p.session.js.PublishMsgAsync(m, noRetries...); err != nil {
		p.fail(m, err)
	}
}

func (p *publisher) fail(m *nats.Msg, err error) {
	if !errors.Is(err, jetstream.ErrNoStreamResponse) {
		p.finish(m, classify("publish to "+m.Subject, cmp.Or(context.Cause(p.session.ctx), err)))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.known, firstToken(m.Subject))
	if p.closed {
		return
	}
	// A stream that is electing a leader does not answer either, and then a retry helps.
	p.lookups.Go(func() {
		names, err := p.session.streamNames(p.session.ctx, m.Subject)
		f := noStream(m.Subject)
		f.Transient = p.session.settings.AutoCreate
		if err != nil {
			f = transient(core.FaultUnavailable, "publish to %s: no stream answered: %v", m.Subject, err)
		} else if len(names) > 0 {
			f = transient(core.FaultUnavailable, "publish to %s: stream %s is not available", m.Subject, names[0])
		}
		p.finish(m, f)
	})
}

// deny refuses the oldest message for a subject. The server sends one denial for each message.
func (p *publisher) deny(d denial) {
	var oldest *nats.Msg
	number := uint64(math.MaxUint64)
	p.mu.Lock()
	for m, r := range p.pending {
		if r.number < number && m.Subject == d.subject {
			oldest, number = m, r.number
		}
	}
	p.mu.Unlock()
	p.finish(oldest, d.fault())
}

// finish gives a message its receipt, unless it has one.
func (p *publisher) finish(m *nats.Msg, err error) {
	p.mu.Lock()
	r, ok := p.pending[m]
	delete(p.pending, m)
	p.mu.Unlock()
	if ok {
		r.done(r.index, driver.Receipt(err))
	}
}

// close waits until no goroutine uses a message's bytes.
func (p *publisher) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.lookups.Wait()
	if js := p.session.js; js != nil {
		js.CleanupPublisher()
	}
}
