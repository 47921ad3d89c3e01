// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"bytes"
	"cmp"
	"errors"
	"reflect"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// maxInFlight is the maximum number of unconfirmed messages on a channel. It is also the size
	// of the buffer for returned messages, because the client discards a return if that buffer
	// stays full.
	maxInFlight = 1024
	// smallPayload is a payload size that is assumed to be within any broker's max_message_size.
	smallPayload = 4 << 10
	// maxAcceptedKeys is how many routing keys a sender tests against the broker's topic
	// permissions, by sending their first message alone. If the broker accepts this many keys and
	// denies none, the sender assumes that all other keys are allowed.
	maxAcceptedKeys = 256
)

// sender publishes to one queue or exchange on a dedicated channel.
//
// The broker refuses a message by closing the channel, which leaves the outcome of all unconfirmed
// messages unknown. To protect them, the sender sends a message alone, with no others in flight, if
// the broker has not yet accepted its destination, routing key or size.
type sender struct {
	session *session
	target  route

	ch       *amqp.Channel
	closed   chan *amqp.Error
	returns  chan amqp.Return
	inFlight []*publication // the unconfirmed messages, in the order sent

	exists       bool // true once the destination is known to exist, so that auto_create can be skipped
	acceptedKeys map[string]bool
	acceptedSize int
	wasDenied    bool
	byHeaders    *bool // whether the exchange routes by headers; nil until the broker has returned a message
}

func (s *sender) send(p *publication) {
	if s.ch != nil && s.ch.IsClosed() {
		s.await(0)
		s.ch = nil
	}
	newKey := !s.acceptedKeys[p.key] && (len(s.acceptedKeys) < maxAcceptedKeys || s.wasDenied)
	alone := s.ch == nil || newKey || len(p.message.Body) > max(s.acceptedSize, smallPayload)
	if alone {
		s.await(0)
	}
	s.await(maxInFlight - 1)
	if err := s.open(p); err != nil {
		err = classify(p.action(), err)
		if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultInvalid {
			f.Code = core.FaultNotFound // the broker refused to create the destination; the message is not at fault
		}
		p.finish(err)
		return
	}
	// Some versions of RabbitMQ return a mandatory direct reply as unroutable even though they
	// deliver it.
	mandatory := !p.optional && !p.isDirectReply()
	confirm, err := s.ch.PublishWithDeferredConfirm(p.exchange, p.key, mandatory, false, p.message)
	switch {
	case errors.Is(err, amqp.ErrClosed) && !s.session.publishing.IsClosed():
		p.finish(transientf(core.FaultUnavailable, "%s: the broker closed the channel because of an earlier message", p.action()))
	case err != nil:
		p.finish(classify(p.action(), err))
	default:
		p.confirm, s.inFlight = confirm, append(s.inFlight, p)
	}
	if alone {
		s.await(0)
	}
}

// open creates the destination if auto_create requires it, and opens a channel if the sender has
// none.
func (s *sender) open(p *publication) (err error) {
	conn, set := s.session.publishing, s.session.settings
	switch {
	case s.exists || !set.AutoCreate:
	case p.exchange != "":
		err = conn.createExchange(p.exchange)
	case !p.isReply() && !p.isDirectReply(): // never create a reply queue: if it is missing, the requester is gone
		_, err = conn.createQueue(p.key, set.QueueType, createdDeliveryLimit)
	}
	s.exists = err == nil
	if err != nil || s.ch != nil {
		return err
	}
	ch, err := conn.Channel()
	if errors.Is(err, amqp.ErrChannelMax) {
		return transientf(core.FaultExhausted, "too many destinations at once; raise the broker's channel_max")
	}
	if err != nil {
		return err
	}
	s.ch, s.closed, s.returns = ch, ch.NotifyClose(make(chan *amqp.Error, 1)), ch.NotifyReturn(make(chan amqp.Return, maxInFlight))
	return ch.Confirm(false)
}

// await waits until at most n messages are in flight.
func (s *sender) await(n int) {
	for len(s.inFlight) > n {
		s.awaitOldest()
	}
}

// awaitOldest waits for the confirm of the oldest in-flight message, and reports its receipt. If
// the message was unroutable, the broker has sent its return before the confirm.
func (s *sender) awaitOldest() {
	p := s.inFlight[0]
	acked := p.confirm.Wait()
	s.matchReturns()
	var err error
	switch {
	case p.returned:
		err = s.unroutable(p)
	case p.ambiguous:
		err = transientf(core.FaultTimeout, "%s: the broker found no queue for this message or a similar one", p.action())
	case acked:
		s.session.majority.noteActivity()
		if len(s.acceptedKeys) < maxAcceptedKeys {
			s.acceptedKeys[p.key] = true
		}
		s.acceptedSize = max(s.acceptedSize, len(p.message.Body))
	case s.ch.IsClosed():
		s.abandon()
		return
	case p.exchange == "":
		err = transientf(core.FaultExhausted, "%s: the broker refused the message; the queue may have reached its max-length, or be unavailable", p.action())
	default: // the exchange's other queues may have stored the message
		s.removeOldest()
		p.done(p.index, pluginapi.Unknown(transientf(core.FaultConflict,
			"%s: a bound queue refused the message; it may have reached its max-length, or be unavailable", p.action())))
		return
	}
	s.removeOldest()
	p.finish(err)
}

func (s *sender) removeOldest() { s.inFlight[0], s.inFlight = nil, s.inFlight[1:] }

// unroutable returns the fault for a message that the broker has returned.
func (s *sender) unroutable(p *publication) error {
	switch {
	case p.exchange == "" && p.isReply():
		return faultf(core.FaultNotFound, "%s: the broker found no such queue; declare it before sending requests, since auto_create does not create reply queues", p.action())
	case p.exchange == "" && s.session.settings.AutoCreate:
		s.exists = false
		return transientf(core.FaultNotFound, "%s: the broker found no such queue; the next publish creates it again", p.action())
	case p.exchange == "":
		return faultf(core.FaultNotFound, "%s: the broker found no such queue; create it, or set auto_create: true", p.action())
	case s.routesByHeaders():
		return faultf(core.FaultInvalid, "%s: no binding of the exchange matches the message's headers; bind a queue, or change the headers", p.action())
	case p.purpose == pluginapi.PurposeApplication: // allow_unroutable applies to no other purpose
		return faultf(core.FaultNotFound, "%s: no queue is bound to this routing key; start the subscriber first, bind a queue, or set allow_unroutable: true", p.action())
	default:
		return faultf(core.FaultNotFound, "%s: no queue is bound to this routing key; start the subscriber first, or bind a queue", p.action())
	}
}

// routesByHeaders reports whether the exchange is a headers exchange. On such an exchange, a message is
// unroutable because of its own headers, so the host must not delay the exchange's other messages.
func (s *sender) routesByHeaders() bool {
	if s.byHeaders == nil {
		s.byHeaders = new(s.session.publishing.isHeadersExchange(s.target.exchange))
	}
	return *s.byHeaders
}

// abandon reports the receipts of the messages that were in flight when the channel closed.
func (s *sender) abandon() {
	reason := cmp.Or(<-s.closed, amqp.ErrClosed)
	exception := channelException(reason)
	s.matchReturns()
	for _, p := range s.inFlight {
		switch {
		case p.confirm.Wait() && !p.returned && !p.ambiguous:
			p.finish(nil)
		case exception != nil && len(s.inFlight) > 1:
			p.finish(transientf(core.FaultTimeout, "%s: the broker closed the channel before it confirmed the message: %s", p.action(), reason.Reason))
		default:
			p.finish(classify(p.action(), reason))
		}
	}
	s.wasDenied = s.wasDenied || reason.Code == amqp.AccessRefused
	s.ch, s.inFlight, s.exists = nil, nil, false
	s.byHeaders = nil
}

func (s *sender) matchReturns() {
	for len(s.returns) > 0 {
		s.matchReturn(<-s.returns)
	}
}

// matchReturn finds the in-flight message that the broker returned, and marks it. A return has no
// sequence number, and message IDs are optional, so it compares the content. If several messages
// are identical, it does not matter which one is marked.
func (s *sender) matchReturn(r amqp.Return) {
	content := amqp.Publishing{
		Headers: r.Headers, ContentType: r.ContentType, ContentEncoding: r.ContentEncoding, DeliveryMode: r.DeliveryMode,
		Priority: r.Priority, CorrelationId: r.CorrelationId, ReplyTo: r.ReplyTo, Expiration: r.Expiration,
		MessageId: r.MessageId, Timestamp: r.Timestamp, Type: r.Type, AppId: r.AppId,
	}
	var similar []*publication
	for _, p := range s.inFlight {
		if p.returned || p.optional || p.key != r.RoutingKey || !bytes.Equal(p.message.Body, r.Body) {
			continue
		}
		content.Body = p.message.Body
		if reflect.DeepEqual(content, p.message) {
			p.returned = true
			return
		}
		similar = append(similar, p)
	}
	// No message matches exactly, so a broker plugin must have changed the headers. Fall back to
	// the messages with the same routing key and payload.
	for _, p := range similar {
		p.returned, p.ambiguous = len(similar) == 1, true
	}
}
