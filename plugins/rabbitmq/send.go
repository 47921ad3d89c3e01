// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// maxIdleSenders limits the number of open publishing channels. When there are more senders than
// this, a sender closes its channel and exits as soon as it is idle.
const maxIdleSenders = 128

// publication is a message on its way to the broker.
type publication struct {
	route
	message   amqp.Publishing
	isReply   bool
	index     int
	done      func(int, pluginapi.Receipt)
	confirm   *amqp.DeferredConfirmation
	returned  bool // the broker returned it as unroutable
	ambiguous bool // the broker returned either this message or another with the same key and payload
}

func (p *publication) finish(err error) { p.done(p.index, driver.Receipt(err)) }

func (p *publication) action() string { return fmt.Sprintf("publish to %q", p.route) }

// isDirectReply reports whether p goes straight to a client, instead of to a queue.
func (p *publication) isDirectReply() bool {
	return p.exchange == "" && strings.HasPrefix(p.key, directReplyTo)
}

// Send queues each message with the sender for its destination. The host's publish window limits
// the number of queued messages.
func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	var (
		batch      = make([]publication, len(msgs))
		options    settings.PublishOptions
		badOptions error
	)
	for i := range msgs {
		m, p := &msgs[i], &batch[i]
		*p = publication{route: parseName(m.Message.Name), isReply: m.Purpose == pluginapi.PurposeReply, index: i, done: done}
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
		s.enqueue(p)
	}
}

func (s *session) enqueue(p *publication) {
	target := p.route
	if target.exchange != "" {
		target.key = "" // use one channel per exchange, to preserve order across routing keys
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.closing:
		return // the driver package supplies the missing receipt
	default:
	}
	to := s.senders[target]
	if to == nil {
		to = &sender{session: s, target: target, queued: make(chan struct{}, 1), acceptedKeys: make(map[string]bool)}
		s.senders[target] = to
		s.tasks.Go(to.run)
	}
	to.queue = append(to.queue, p)
	if len(to.queue) == 1 {
		signal(to.queued)
	}
}

// dequeue removes and returns a sender's queued messages. If the sender is idle and there are more
// than maxIdleSenders, it unregisters the sender and returns false. The sender must then exit.
func (s *session) dequeue(from *sender) (batch []*publication, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(from.queue)+len(from.inFlight) == 0 && len(s.senders) > maxIdleSenders {
		delete(s.senders, from.target)
		return nil, false
	}
	batch, from.queue = from.queue, nil
	return batch, true
}
