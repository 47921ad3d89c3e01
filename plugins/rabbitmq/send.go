// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// maxIdleSenders limits the number of publishing channels that stay open while they are idle. Beyond
// it, the least recently used one is closed.
const maxIdleSenders = 128

// publication is a message on its way to the broker.
type publication struct {
	route
	message   amqp.Publishing
	purpose   pluginapi.Purpose
	optional  bool // true if the broker may discard the message when no queue is bound for it
	index     int
	done      func(int, pluginapi.Receipt)
	confirm   *amqp.DeferredConfirmation
	returned  bool // true if the broker returned the message as unroutable
	ambiguous bool // true if the broker returned either this message or another with the same key and payload
}

func (p *publication) finish(err error) { p.done(p.index, driver.Receipt(err)) }

func (p *publication) action() string { return fmt.Sprintf("publish to %q", p.route) }

func (p *publication) isReply() bool { return p.purpose == pluginapi.PurposeReply }

// isDirectReply reports whether p goes straight to a client, instead of to a queue.
func (p *publication) isDirectReply() bool {
	return p.exchange == "" && strings.HasPrefix(p.key, directReplyTo)
}

// target returns the route that identifies p's sender. An exchange has one sender, to preserve order
// across routing keys.
func (p *publication) target() route {
	if p.exchange != "" {
		return route{exchange: p.exchange}
	}
	return p.route
}

// Send queues each message for the sender of its destination.
func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	var (
		batch      = make([]publication, len(msgs))
		options    settings.PublishOptions
		badOptions error
	)
	for i := range msgs {
		m, p := &msgs[i], &batch[i]
		*p = publication{route: parseName(m.Message.Name), purpose: m.Purpose, index: i, done: done}
		p.optional = s.settings.AllowUnroutable && p.exchange != "" && m.Purpose == pluginapi.PurposeApplication
		if i == 0 && !m.Options.IsEmpty() || i > 0 && !m.Options.Equal(msgs[i-1].Options) {
			options = settings.PublishOptions{}
			badOptions = m.Options.Bind(&options)
		}
		err := badOptions
		if blocked := s.blocked.Load(); blocked != nil {
			err = blocked
		}
		if err == nil {
			p.message, err = encode(m, options, s.publishing.Config.FrameSize)
		}
		if err != nil {
			p.finish(fmt.Errorf("%s: %w", p.action(), err))
			continue
		}
		s.sends.Add(p.target(), p)
	}
}

// sendBatch publishes one batch from the session's send queue. It returns once the broker has answered
// all messages, or when more messages are queued.
func (s *session) sendBatch(target route, batch []*publication, more <-chan struct{}) {
	to := s.senderFor(target)
	for _, p := range batch {
		to.send(p)
	}
	for len(to.inFlight) > 0 {
		select {
		case <-to.inFlight[0].confirm.Done():
			to.awaitOldest()
		case <-more:
			return
		case <-s.closing:
			return
		}
	}
	if oldest := s.markIdle(to); oldest != nil && oldest.ch != nil {
		_ = oldest.ch.Close() // nothing is in flight
	}
}

// senderFor returns the sender of a target, which is in use until markIdle.
func (s *session) senderFor(target route) *sender {
	s.mu.Lock()
	defer s.mu.Unlock()
	to := s.senders[target]
	if to == nil {
		to = &sender{session: s, target: target, acceptedKeys: make(map[string]bool)}
		s.senders[target] = to
	}
	if i := slices.Index(s.idle, to); i >= 0 {
		s.idle = slices.Delete(s.idle, i, i+1)
	}
	return to
}

// markIdle notes that a sender has nothing in flight. If too many are idle, it forgets the least
// recently used one, and returns it.
func (s *session) markIdle(to *sender) (oldest *sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle = append(s.idle, to)
	if len(s.idle) <= maxIdleSenders {
		return nil
	}
	oldest = s.idle[0]
	s.idle = slices.Delete(s.idle, 0, 1)
	delete(s.senders, oldest.target)
	return oldest
}
