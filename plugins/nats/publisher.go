// SPDX-License-Identifier: Apache-2.0

package nats

import (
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

// maxKnownSubjects bounds publisher.known, the cache of stream subjects. It limits both the number of
// keys and the subjects per key.
const maxKnownSubjects = 4096

// noRetries stops the client from resending a message. A resent message could be stored after later
// ones.
var noRetries = []jetstream.PublishOpt{jetstream.WithRetryAttempts(0)}

// publisher publishes messages asynchronously and matches the server's responses to them. The
// host's publish window limits the number of pending messages.
type publisher struct {
	session *session
	// queue holds messages while auto_create looks up their stream. Its key is a subject's first token.
	queue   *driver.SendQueue[string, *nats.Msg]
	lookups sync.WaitGroup // the goroutines that look up why a message was refused
	begin   sync.Once      // frees the reserved NATS subscription before the first publish

	// Never call the NATS client while holding mu. The client calls finish with its own lock held,
	// so that could deadlock.
	mu      sync.Mutex
	closed  bool
	count   uint64
	pending map[*nats.Msg]receiver // the messages that have no receipt yet
	refused map[string][]*nats.Msg // by subject, the refused messages that wait in order for a lookup of the reason
	known   map[string][]string    // caches the subjects of existing streams by first token, for auto_create
}

// receiver holds the callback for a message's receipt.
type receiver struct {
	done   func(int, pluginapi.Receipt)
	index  int
	number uint64 // the message's sequence number, used to find the oldest pending message
}

func (p *publisher) init(s *session) {
	p.session, p.pending = s, make(map[*nats.Msg]receiver)
	p.refused = make(map[string][]*nats.Msg)
	p.known = make(map[string][]string)
	p.queue = driver.NewSendQueue(p.publishQueued)
}

func (p *publisher) options() []jetstream.JetStreamOpt {
	return []jetstream.JetStreamOpt{
		jetstream.WithPublishAsyncTimeout(confirmTimeout), jetstream.WithPublishAsyncMaxPending(math.MaxInt),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, ack *jetstream.PubAck) { p.finish(m, checkStored(m, ack)) }),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) { p.fail(m, err) }),
	}
}

// checkStored returns a fault if ack does not prove that the stream has m. A NATS 2.10 cluster remembers
// the ID of a message that it has refused, and confirms a resend as a duplicate of sequence 0.
func checkStored(m *nats.Msg, ack *jetstream.PubAck) error {
	if ack.Duplicate && ack.Sequence == 0 {
		return transient(core.FaultTimeout,
			"publish to %s: the stream knows the deduplication ID but has not stored its message; wait for its duplicate_window, or upgrade NATS", m.Subject)
	}
	return nil
}

// Send implements [driver.Session].
func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	maxPayload := int(s.conn.MaxPayload())
	for i := range msgs {
		if m, err := encode(&msgs[i], maxPayload); err != nil {
			done(i, driver.Receipt(err))
		} else if s.publisher.add(m, receiver{done: done, index: i}) {
			s.publisher.publishOrQueue(m)
		}
	}
}

// add registers a message as pending. It returns false if the publisher is closed.
func (p *publisher) add(m *nats.Msg, r receiver) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false // the driver reports the message's outcome as unknown
	}
	p.count++
	r.number = p.count
	p.pending[m] = r
	return true
}

// publishOrQueue publishes m. It queues m instead if m or an earlier message must wait for a stream lookup.
func (p *publisher) publishOrQueue(m *nats.Msg) {
	first := firstToken(m.Subject)
	if p.session.settings.AutoCreate && (p.queue.Busy(first) || !p.hasStream(m.Subject)) {
		p.queue.Add(first, m)
		return
	}
	p.publish(m)
}

// hasStream reports whether a stream is known to store subject.
func (p *publisher) hasStream(subject string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.known[firstToken(subject)], func(stored string) bool { return covers(stored, subject) })
}

// publishQueued publishes messages in order, and creates any missing streams first.
func (p *publisher) publishQueued(_ string, batch []*nats.Msg, _ <-chan struct{}) {
	// Remember failures by subject, so that a batch waits for a lookup timeout once per subject and
	// not once per message.
	failed := make(map[string]error)
	for _, m := range batch {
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

func (p *publisher) ensureStream(subject string) error {
	if p.hasStream(subject) {
		return nil
	}
	subjects, err := p.session.storedSubjects(p.session.ctx, subject)
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultTimeout {
		f.Code = core.FaultUnavailable // only the lookup timed out; the message was not sent
	} else if ok && f.Code == core.FaultInvalid {
		f.Code = core.FaultNotFound // the server refused to create the stream; the message is not at fault
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	first := firstToken(subject)
	if len(p.known) >= maxKnownSubjects || len(p.known[first]) >= maxKnownSubjects {
		clear(p.known)
	}
	p.known[first] = append(p.known[first], subjects...)
	return nil
}

func (p *publisher) publish(m *nats.Msg) {
	if p.joinRefused(m) {
		return
	}
	p.begin.Do(func() { unsubscribe(p.session.inbox) }) // free a subscription slot for the client's publish confirmations
	if _, err := p.session.js.PublishMsgAsync(m, noRetries...); err != nil {
		p.fail(m, err)
	}
}

// deny fails the oldest pending message for the denied subject. The server sends one denial for
// each message.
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

// finish reports the receipt for m. It does nothing if the receipt was already reported.
func (p *publisher) finish(m *nats.Msg, err error) {
	p.mu.Lock()
	r, ok := p.pending[m]
	delete(p.pending, m)
	p.mu.Unlock()
	if ok {
		r.done(r.index, driver.Receipt(err))
	}
}

// close stops the publisher. When it returns, no goroutine is using the memory of a message.
func (p *publisher) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.queue.Close()
	p.lookups.Wait()
	if js := p.session.js; js != nil {
		js.CleanupPublisher()
	}
}
