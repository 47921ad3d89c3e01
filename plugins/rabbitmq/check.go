// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// FindDestination implements [pluginapi.DestinationFinder]. For an exchange it cannot tell whether
// a queue is bound to the routing key, because AMQP has no request for that.
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	p := publication{route: parseName(to.Name), isReply: to.Purpose == pluginapi.PurposeReply}
	find, missing := findQueue(p.key), "there is no such queue; create it, or set auto_create: true"
	switch {
	case p.isDirectReply():
		return faultf(core.FaultUnsupported, "a direct reply-to address is not a queue")
	case p.exchange == "" && p.isReply: // auto_create makes no reply queue
		missing = "there is no such queue; create it"
	case s.settings.AutoCreate:
		return nil
	case p.exchange != "":
		missing = "there is no such exchange; create it, or set auto_create: true"
		find = func(ch *amqp.Channel) error {
			return ch.ExchangeDeclarePassive(p.exchange, amqp.ExchangeTopic, false, false, false, false, nil)
		}
	}
	// The client takes no context. The request ends with the connection at the latest. It uses the
	// consuming connection, because the broker does not read the other during an alarm.
	answer := make(chan error, 1)
	go func() { answer <- s.consuming.withChannel(find) }()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-answer:
		switch e := channelException(err); {
		case isMissing(err):
			return faultf(core.FaultNotFound, "%s", missing)
		case err == nil, e != nil && e.Code == amqp.ResourceLocked: // another client's exclusive queue
			return nil
		default:
			return classify("look it up", err)
		}
	}
}
