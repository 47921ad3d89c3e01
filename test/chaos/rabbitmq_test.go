// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

// rabbitBroker has a source exchange with one quorum queue for the service and one for the native client.
// The first node leads all queues.
type rabbitBroker struct{}

func (rabbitBroker) String() string { return "RabbitMQ" }

func (rabbitBroker) start(t *testing.T, via daemon.Route) nodes {
	return daemons(rabbitmqbroker.StartCluster(t, clusterSize, via))
}

// rabbitChannel is a channel with publisher confirms, on a connection of its own.
type rabbitChannel struct {
	*amqp.Channel
	conn *amqp.Connection
}

// dialRabbit connects to the first node that answers. The connection closes when ctx ends, because
// the client's requests take no context.
func dialRabbit(ctx context.Context, urls ...string) (c rabbitChannel, err error) {
	for _, url := range urls {
		c.conn, err = amqp.DialConfig(url, amqp.Config{Dial: amqp.DefaultDial(requestTimeout)})
		if err == nil {
			break
		}
	}
	if err != nil {
		return c, err
	}
	context.AfterFunc(ctx, c.close)
	c.Channel, err = c.conn.Channel()
	if err == nil {
		err = c.Confirm(false)
	}
	if err != nil {
		c.close()
	}
	return c, err
}

func (c rabbitChannel) close() { c.conn.CloseDeadline(time.Now().Add(time.Second)) }

func (c rabbitChannel) publish(ctx context.Context, exchange, key string, m amqp.Publishing) error {
	m.DeliveryMode = amqp.Persistent
	confirmation, err := c.PublishWithDeferredConfirm(exchange, key, false, false, m)
	if err != nil {
		return err
	}
	acked, err := confirmation.WaitContext(ctx)
	if err == nil && !acked {
		return errors.New("the publish was not confirmed")
	}
	return err
}

// consume acks each message after handle has returned, until something fails.
func (c rabbitChannel) consume(queue string, handle func(amqp.Delivery) error) error {
	if err := c.Qos(32, 0, false); err != nil {
		return err
	}
	deliveries, err := c.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for d := range deliveries {
		if err := handle(d); err != nil {
			return err
		}
		if err := d.Ack(false); err != nil {
			return err
		}
	}
	return amqp.ErrClosed
}

func (rabbitBroker) create(ctx context.Context, urls []string, t topics) error {
	c, err := dialRabbit(ctx, urls[0])
	if err != nil {
		return err
	}
	defer c.close()
	errs := []error{c.ExchangeDeclare(t.source(), amqp.ExchangeFanout, true, false, false, false, nil)}
	for _, of := range teams {
		for _, queue := range []string{t.group(of), t.destination(of)} {
			_, err := c.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-queue-leader-locator": "client-local"})
			errs = append(errs, err)
		}
		errs = append(errs, c.QueueBind(t.group(of), "", t.source(), false, nil))
	}
	return errors.Join(errs...)
}

func (rabbitBroker) leader(context.Context, []string, topics) (int, error) { return 0, nil }

// checkReplicas declares a queue through every node, which needs a majority. It cannot check a
// queue's replicas directly, because AMQP does not expose them.
func (rabbitBroker) checkReplicas(ctx context.Context, urls []string, _ topics) error {
	for _, url := range urls {
		c, err := dialRabbit(ctx, url)
		if err != nil {
			return err
		}
		_, err = c.QueueDeclare("", false, false, true, false, nil)
		c.close()
		if err != nil {
			return err
		}
	}
	return nil
}

func (rabbitBroker) dial(url string, t topics) (producer, error) {
	c, err := dialRabbit(context.Background(), url)
	if err != nil {
		return producer{}, err
	}
	return producer{close: c.close, publish: func(ctx context.Context, id int) error {
		return c.publish(ctx, t.source(), "", amqp.Publishing{Body: payload(id)})
	}}, nil
}

func (rabbitBroker) read(ctx context.Context, url string, t topics, found func(int)) error {
	c, err := dialRabbit(ctx, url)
	if err != nil {
		return err
	}
	defer c.close()
	return c.consume(t.destination(serviceTeam), func(d amqp.Delivery) error {
		found(parseID(d.Body))
		return nil
	})
}

func (rabbitBroker) configure(j job) (object, string, object) {
	return object{"url": strings.Join(j.URLs, ",")}, j.Topics.group(serviceTeam), object{}
}

func (rabbitBroker) forward(ctx context.Context, j job, forwarded func(int)) error {
	c, err := dialRabbit(ctx, j.URLs...)
	if err != nil {
		return err
	}
	defer c.close()
	return c.consume(j.Topics.group(bareTeam), func(d amqp.Delivery) error {
		err := c.publish(ctx, "", j.Topics.destination(bareTeam), amqp.Publishing{Body: d.Body})
		if err == nil {
			forwarded(parseID(d.Body))
		}
		return err
	})
}
