// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"strconv"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
)

// createExchange creates a durable topic exchange, unless an exchange of any type already has that
// name.
func (c *connection) createExchange(name string) error {
	_, err := c.create(func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, amqp.ExchangeTopic, true, false, false, false, nil)
	}, findExchange(name))
	return err
}

func findExchange(name string) func(*amqp.Channel) error {
	return func(ch *amqp.Channel) error {
		return ch.ExchangeDeclarePassive(name, amqp.ExchangeTopic, false, false, false, false, nil)
	}
}

// isHeadersExchange reports whether an exchange is known to have the type headers.
func (c *connection) isHeadersExchange(name string) bool {
	if isBuiltIn(name) {
		return name == "amq.headers" || name == "amq.match"
	}
	return c.exchangeType(name) == amqp.ExchangeHeaders
}

func isBuiltIn(exchange string) bool { return strings.HasPrefix(exchange, "amq.") }

// exchangeType returns the type of an exchange, or "" if the broker does not reveal it. It needs the
// configure permission.
//
// AMQP has no request for an exchange's type, so this sends a declaration that RabbitMQ always refuses, and
// reads the type from the error. RabbitMQ compares the type before the arguments. The invalid argument also keeps
// the broker from creating a missing exchange.
func (c *connection) exchangeType(name string) string {
	if c.isLavinMQ() {
		return ""
	}
	e := channelException(c.withChannel(func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, amqp.ExchangeHeaders, true, false, false, false, amqp.Table{"alternate-exchange": 0})
	}))
	if e == nil || !strings.Contains(e.Reason, "inequivalent arg") {
		return ""
	}
	if !strings.Contains(e.Reason, "inequivalent arg 'type'") {
		return amqp.ExchangeHeaders
	}
	_, current, _ := strings.Cut(e.Reason, "but current is ")
	if !strings.HasSuffix(current, "'") { // the broker truncates its error message to 255 bytes
		return ""
	}
	return strings.Trim(current, "'")
}

// checkOnlyCopies returns an error if a new binding would take messages away from the exchange's
// other queues.
func (c *connection) checkOnlyCopies(b route) error {
	const fix = "subscribe to an exchange that copies its messages, such as one that feeds this one"
	if isBuiltIn(b.exchange) {
		return nil
	}
	switch kind := c.exchangeType(b.exchange); kind {
	case amqp.ExchangeDirect, amqp.ExchangeFanout, amqp.ExchangeTopic, amqp.ExchangeHeaders,
		"x-jms-topic", "x-message-deduplication", "x-recent-history":
		return nil
	case "", "x-delayed-message": // a delayed-message exchange can route like any other type
		// A consistent-hash exchange accepts only a weight as the key.
		if _, err := strconv.ParseUint(b.key, 10, 64); err != nil {
			return nil //nolint:nilerr // the key is not a weight
		}
		return faultf(core.FaultInvalid, "exchange %q may be a consistent-hash exchange, where a temporary queue would take messages from the others; "+
			"grant the configure permission on it so that its type can be checked, or %s", b.exchange, fix)
	default:
		return faultf(core.FaultInvalid, "exchange %q has the type %s, so a temporary queue would take messages from the others; %s", b.exchange, kind, fix)
	}
}
