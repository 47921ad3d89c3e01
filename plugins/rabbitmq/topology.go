// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"errors"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
)

// createQueue creates a durable queue if it does not exist. It reports whether the queue is known
// to have the given type and delivery limit. An existing queue with other arguments is left
// unchanged.
func (c *connection) createQueue(name, queueType string, limit int) (same bool, err error) {
	args := amqp.Table{amqp.QueueTypeArg: queueType}
	// RabbitMQ 3 has no value that means unlimited. Its default is unlimited, so omit the argument
	// in that case.
	if queueType == quorum && (limit != noDeliveryLimit || !c.isVersion3()) {
		args["x-delivery-limit"] = limit
	}
	return c.create(func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(name, true, false, false, false, args)
		return err
	}, findQueue(name))
}

func findQueue(name string) func(*amqp.Channel) error {
	return func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclarePassive(name, false, false, false, false, nil)
		return err
	}
}

// createExchange creates a durable topic exchange, unless an exchange of any type already has that
// name.
func (c *connection) createExchange(name string) error {
	_, err := c.create(func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, amqp.ExchangeTopic, true, false, false, false, nil)
	}, func(ch *amqp.Channel) error {
		return ch.ExchangeDeclarePassive(name, amqp.ExchangeTopic, false, false, false, false, nil)
	})
	return err
}

// isHeadersExchange reports whether an exchange is known to have the type headers.
//
// AMQP has no request for an exchange's type, so this declares the exchange in a way that the broker
// always refuses. It compares the type first, and then the arguments. The invalid argument also keeps
// it from creating a missing exchange.
func (c *connection) isHeadersExchange(name string) bool {
	if strings.HasPrefix(name, "amq.") {
		return name == "amq.headers" || name == "amq.match"
	}
	e := channelException(c.withChannel(func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, amqp.ExchangeHeaders, true, false, false, false, amqp.Table{"alternate-exchange": 0})
	}))
	return e != nil && strings.Contains(e.Reason, "inequivalent arg") && !strings.Contains(e.Reason, "inequivalent arg 'type'")
}

// create calls declare, and reports whether it succeeded. If the broker refuses the declaration,
// create calls find, and returns the refusal only if the queue or exchange does not exist.
func (c *connection) create(declare, find func(*amqp.Channel) error) (declared bool, err error) {
	if err = c.withChannel(declare); channelException(err) != nil && !isMissing(c.withChannel(find)) {
		return false, nil
	}
	return err == nil, err
}

// checkQueueType returns an error unless the queue exists and has the given type.
//
// AMQP has no request for a queue's type. checkQueueType therefore tries to consume with an
// argument that only streams accept, and reads the type from the broker's error message. This needs
// only the read permission, and removes no message from the queue.
func (c *connection) checkQueueType(name, want string) error {
	err := c.withChannel(func(ch *amqp.Channel) error {
		if err := ch.Qos(1, 0, false); err != nil {
			return err
		}
		_, err := ch.Consume(name, "", false, false, false, false, amqp.Table{"x-stream-offset": "next"})
		return err
	})
	switch e := channelException(err); {
	case err == nil:
		return faultf(core.FaultUnsupported, "read queue %q: it is a stream, or of an unknown type; use a quorum or classic queue", name)
	case e == nil || e.Code != amqp.PreconditionFailed:
		return err
	case strings.HasSuffix(e.Reason, "rabbit_"+want+"_queue"):
		return nil
	case strings.HasSuffix(e.Reason, "rabbit_quorum_queue"):
		return faultf(core.FaultInvalid, "read queue %q: it is a quorum queue; set queue_type: quorum", name)
	case strings.HasSuffix(e.Reason, "rabbit_classic_queue"):
		return faultf(core.FaultInvalid, "read queue %q: it is a classic queue, which does not count deliveries; set queue_type: classic", name)
	default: // the broker truncates its error message to 255 bytes
		return faultf(core.FaultUnsupported, "read queue %q: the broker's answer does not show its type (%s); use a shorter queue name", name, e.Reason)
	}
}

// checkReadable returns an error if the user may not read a quorum queue. Without it, a denial would
// show only after startup, when the consumer starts.
func (c *connection) checkReadable(name string) error {
	err := c.checkQueueType(name, quorum)
	if _, isType := errors.AsType[*core.Fault](err); isType {
		return nil
	}
	return err
}

// prepare creates the subscription's queue or checks its type, and then adds its bindings.
func (s *session) prepare(ch *amqp.Channel, src *source) (err error) {
	c, known := s.consuming, src.Temporary
	switch {
	case src.Temporary:
		var q amqp.Queue
		q, err = ch.QueueDeclare("", false, true, true, false, amqp.Table{amqp.QueueTypeArg: classic})
		src.queue = q.Name
		s.log.Warn("while the temporary queue is bound, matching messages that no other queue takes are neither refused nor passed to an alternate exchange")
	case s.settings.AutoCreate:
		known, err = c.createQueue(src.queue, src.QueueType, src.limit)
		if !known && src.QueueType == quorum && src.DeliveryLimit == nil {
			src.limit = defaultDeliveryLimit
		}
	}
	if err == nil && !known {
		err = c.checkQueueType(src.queue, src.QueueType)
	} else if err == nil && src.QueueType == quorum {
		err = c.checkReadable(src.queue)
	}
	if err != nil {
		return err
	}
	for _, b := range src.bindings {
		if s.settings.AutoCreate && !src.Temporary { // an exchange would outlive a temporary subscription
			err = c.createExchange(b.exchange)
		}
		if err == nil {
			err = ch.QueueBind(src.queue, b.key, b.exchange, false, nil)
		}
		if src.Temporary && isMissing(err) {
			return faultf(core.FaultNotFound, "there is no exchange %q; create it, since a temporary subscription does not", b.exchange)
		}
		if err != nil {
			return fmt.Errorf("bind to %s: %w", b, err)
		}
	}
	return nil
}
