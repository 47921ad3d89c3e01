// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

var broker = daemon.Shared{Setup: rabbitmqbroker.Config{Plugins: []string{"rabbitmq_consistent_hash_exchange"}}.Setup}

func TestMain(m *testing.M) {
	paralleltest.AtMost(8)
	os.Exit(leaktest.Run(m, broker.Close))
}

var errFailed = errors.New("failed")

// fixture holds a plain AMQP client, and gives the test unique queue and exchange names.
type fixture struct {
	t      *testing.T
	set    settings.Settings
	client *amqp.Connection
	ch     *amqp.Channel
	prefix string
	log    logtest.Log // the transport's log, when it runs without a host
}

// newFixture returns a fixture on the shared broker, and makes the test parallel.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return fixtureAt(t, broker.Server(t).URL)
}

func fixtureAt(t *testing.T, url string) *fixture {
	t.Helper()
	f := &fixture{t: t, set: settings.Settings{URL: settings.URL(url)}, prefix: rand.Text()[:8] + "-"}
	var err error
	f.client, err = amqp.Dial(url)
	f.check(err)
	t.Cleanup(func() { _ = f.client.CloseDeadline(time.Now().Add(time.Second)) })
	f.ch, err = f.client.Channel()
	f.check(err)
	f.check(f.ch.Confirm(false))
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// queue declares a queue. args alternates names and values.
func (f *fixture) queue(name, queueType string, args ...any) string {
	f.t.Helper()
	table := amqp.Table{amqp.QueueTypeArg: queueType}
	for pair := range slices.Chunk(args, 2) {
		table[pair[0].(string)] = pair[1]
	}
	_, err := f.ch.QueueDeclare(f.prefix+name, true, false, false, false, table)
	f.check(err)
	return f.prefix + name
}

func (f *fixture) exchange(name, kind string) string {
	f.t.Helper()
	f.check(f.ch.ExchangeDeclare(f.prefix+name, kind, true, false, false, false, nil))
	return f.prefix + name
}

// inject publishes with the plain AMQP client.
func (f *fixture) inject(exchange, key string, msgs ...amqp.Publishing) {
	f.t.Helper()
	var confirms []*amqp.DeferredConfirmation
	for _, m := range msgs {
		confirm, err := f.ch.PublishWithDeferredConfirm(exchange, key, false, false, m)
		f.check(err)
		confirms = append(confirms, confirm)
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			f.t.Fatal("the broker refused a message")
		}
	}
}

// numbered returns n persistent messages, whose payloads count from 0.
func numbered(n int) (msgs []amqp.Publishing) {
	for i := range n {
		msgs = append(msgs, amqp.Publishing{Body: fmt.Append(nil, i), DeliveryMode: amqp.Persistent})
	}
	return msgs
}

// get waits for a message and removes it from the queue with the plain AMQP client.
func (f *fixture) get(queue string) (d amqp.Delivery) {
	f.t.Helper()
	waittest.Until(f.t, "a message is in "+queue, func() (ok bool) {
		var err error
		d, ok, err = f.ch.Get(queue, true)
		f.check(err)
		return ok
	})
	delete(d.Headers, "x-delivery-count") // RabbitMQ 3 adds this header even to a first delivery
	return d
}

func (f *fixture) awaitReady(queue string, n int) {
	f.t.Helper()
	waittest.Until(f.t, fmt.Sprintf("%d messages are ready in %s", n, queue), func() bool { return f.inspect(queue).Messages == n })
}

// service returns a host with an endpoint that has the fixture's settings.
func (f *fixture) service(options ...host.Option) (*servicetest.Service, *host.Endpoint) {
	return f.attach(servicetest.New(f.t, options...))
}

// attach is like the method service, for a given host.
func (f *fixture) attach(s *servicetest.Service) (*servicetest.Service, *host.Endpoint) {
	return s, s.Endpoint("in", host.Plugin{InProcess: rabbitmq.New()}, f.set)
}

// dial connects the transport without a host.
func (f *fixture) dial() (pluginapi.Conn, error) {
	c, err := servicetest.Configure(f.t, rabbitmq.New(), f.set, nil, &f.log).Connect(f.t.Context(), nil)
	if err == nil {
		f.t.Cleanup(func() { _, _ = c.Close(context.Background()) })
	}
	return c, err
}

func (f *fixture) connect() pluginapi.Conn {
	f.t.Helper()
	c, err := f.dial()
	f.check(err)
	return c
}

func (f *fixture) trySubscribe(c pluginapi.Conn, name string, o settings.SubscribeOptions) (pluginapi.Subscription, error) {
	options, err := pluginapi.EncodeOptions(o)
	f.check(err)
	sub, err := c.Subscribe(f.t.Context(), pluginapi.Registration{Name: name, Options: options, Workers: 1})
	if err == nil {
		f.t.Cleanup(func() { _ = sub.Close(context.Background()) })
	}
	return sub, err
}

func (f *fixture) subscribe(name string, o settings.SubscribeOptions) pluginapi.Subscription {
	f.t.Helper()
	sub, err := f.trySubscribe(f.connect(), name, o)
	f.check(err)
	return sub
}

// subscribeAndAsk subscribes to an empty queue, and asks for messages until its consumer has started.
func (f *fixture) subscribeAndAsk(queue string) pluginapi.Subscription {
	f.t.Helper()
	before := len(f.log.Lines("started a consumer"))
	sub := f.subscribe(queue, settings.SubscribeOptions{})
	waittest.Until(f.t, "the consumer has started", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), 10*time.Millisecond)
		defer cancel()
		_, _ = sub.Receive(ctx, pluginapi.Room{Messages: 1, Bytes: 1 << 30})
		return len(f.log.Lines("started a consumer")) > before
	})
	return sub
}

// initialPrefetch returns the starting prefetch of a subscription with one worker, for the fixture's queue type.
func (f *fixture) initialPrefetch() int {
	if version, _ := f.client.Properties["version"].(string); strings.HasPrefix(version, "3.") && f.set.QueueType != "classic" {
		return 18
	}
	return 1
}

func (f *fixture) inspect(queue string) amqp.Queue {
	f.t.Helper()
	q, err := f.ch.QueueDeclarePassive(queue, false, false, false, false, nil)
	f.check(err)
	return q
}

func (f *fixture) context() context.Context {
	ctx, cancel := context.WithTimeout(f.t.Context(), waittest.Timeout)
	f.t.Cleanup(cancel)
	return ctx
}

// receive returns the next n deliveries.
func (f *fixture) receive(sub pluginapi.Subscription, n int) (got []pluginapi.Delivery) {
	f.t.Helper()
	for ctx := f.context(); len(got) < n; {
		batch, err := sub.Receive(ctx, pluginapi.Room{Messages: n - len(got), Bytes: 1 << 30})
		f.check(err)
		got = append(got, batch.Deliveries...)
	}
	return got
}

// awaitVoid waits until the subscription voids its deliveries. It requests no messages meanwhile.
func (f *fixture) awaitVoid(sub pluginapi.Subscription) pluginapi.Void {
	f.t.Helper()
	batch, err := sub.Receive(f.context(), pluginapi.Room{})
	if len(batch.Voids) == 0 {
		f.t.Fatalf("got %+v and %v, want a void", batch, err)
	}
	return batch.Voids[0]
}

// publish publishes msgs, and returns the status and fault code of each receipt as a string.
func (f *fixture) publish(c pluginapi.Conn, msgs ...pluginapi.Outgoing) (outcomes []string) {
	f.t.Helper()
	for _, r := range servicetest.Publish(f.context(), f.t, c, msgs...) {
		outcome := r.Status.String()
		if r.Fault != nil {
			outcome += " " + r.Fault.Code.String()
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes
}

// expectFault checks that err is a permanent fault that contains text.
func (f *fixture) expectFault(err error, code core.FaultCode, text string) {
	f.t.Helper()
	if fault, ok := errors.AsType[*core.Fault](err); !ok || fault.Code != code || fault.Transient || !strings.Contains(err.Error(), text) {
		f.t.Errorf("got %#v, want a permanent %v fault with %q", err, code, text)
	}
}
