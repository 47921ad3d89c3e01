// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"errors"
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

// create calls the function declare, and reports whether it succeeded. If the broker refuses the declaration,
// create calls the function find, and returns the refusal only if the queue or exchange does not exist.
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

// checkReadable returns an error if the user may not read a queue. Without this check, a denial would show
// only after startup, when the consumer starts.
func (c *connection) checkReadable(name string) error {
	err := c.checkQueueType(name, quorum)
	if _, isType := errors.AsType[*core.Fault](err); isType {
		return nil
	}
	return err
}

// isLavinMQ reports whether the broker is LavinMQ, which accepts the requests that RabbitMQ refuses
// in checkQueueType and exchangeType.
func (c *connection) isLavinMQ() bool { return c.Properties["product"] == "LavinMQ" }

// checkLavinQueue is like checkQueueType, for LavinMQ, whose queues count deliveries only if they have a delivery
// limit. The argument known is true if the queue is known to have the arguments in src.
func (c *connection) checkLavinQueue(src *source, known bool) error {
	if err := c.withChannel(findQueue(src.queue)); err != nil {
		return err
	}
	counts := src.limit != noDeliveryLimit && (known || src.DeliveryLimit != nil)
	if src.QueueType == quorum && !counts {
		return faultf(core.FaultInvalid, "read queue %q: LavinMQ counts deliveries only on a queue with a delivery limit; "+
			"set queue_type: classic, or set delivery_limit to that limit", src.queue)
	}
	return nil
}

// prepare creates the subscription's queue or checks its type, and then adds its bindings.
func (s *session) prepare(src *source) error {
	prepareQueue := s.prepareQueue
	if src.Temporary {
		prepareQueue = s.createTemporaryQueue
	}
	if err := prepareQueue(src); err != nil {
		return err
	}
	return s.addBindings(src)
}

func (s *session) prepareQueue(src *source) (err error) {
	c, known := s.consuming, false
	if s.settings.AutoCreate {
		if known, err = c.createQueue(src.queue, src.QueueType, src.limit); err != nil {
			return err
		}
		if !known && src.QueueType == quorum && src.DeliveryLimit == nil {
			src.limit = defaultDeliveryLimit
		}
	}
	switch {
	case c.isLavinMQ():
		return c.checkLavinQueue(src, known)
	case known:
		return c.checkReadable(src.queue)
	default:
		return c.checkQueueType(src.queue, src.QueueType)
	}
}

// createTemporaryQueue creates a queue that the broker names, and stores the name in src.
func (s *session) createTemporaryQueue(src *source) error {
	s.log.Warn("while the temporary queue is bound, matching messages that no other queue takes are neither refused nor passed to an alternate exchange")
	return s.consuming.withChannel(func(ch *amqp.Channel) error {
		q, err := ch.QueueDeclare("", false, true, true, false, amqp.Table{amqp.QueueTypeArg: classic})
		src.queue = q.Name
		return err
	})
}

// deleteTemporaryQueue deletes the queue of src if it is temporary. The broker does that by itself
// only after the queue has had a consumer, or when the connection closes.
func (s *session) deleteTemporaryQueue(src *source) {
	if !src.Temporary || src.queue == "" {
		return
	}
	_ = s.consuming.withChannel(func(ch *amqp.Channel) error {
		_, err := ch.QueueDelete(src.queue, false, false, false)
		return err
	})
}
