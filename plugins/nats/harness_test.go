// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

var shared = daemon.Shared{Setup: natsbroker.Config{}.Setup}

func init() { nats.Cleanups = append(nats.Cleanups, shared.Close) }

type options = settings.SubscribeOptions

// fixture holds a plain NATS client and a subject prefix that is unique to the test.
type fixture struct {
	*testing.T
	settings settings.Settings
	js       jetstream.JetStream
	name     string // the first token of the test's subjects, and the name of its stream
	log      logtest.Log
}

// newFixture returns a fixture on the shared server, and marks the test as parallel.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return fixtureAt(t, shared.Server(t).URL)
}

func fixtureAt(t *testing.T, url string, login ...natsgo.Option) *fixture {
	t.Helper()
	conn, err := natsgo.Connect(url, append(login, natsgo.Timeout(waittest.Timeout), natsgo.MaxReconnects(-1))...)
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(waittest.Timeout))
	check(t, err)
	return &fixture{T: t, settings: settings.Settings{URL: settings.URL(url)}, js: js, name: rand.Text()}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantFault checks that err is a permanent fault with the given code, and that its message contains
// all the words.
func wantFault(t *testing.T, err error, code core.FaultCode, words ...string) {
	t.Helper()
	f, _ := errors.AsType[*core.Fault](err)
	if f == nil || f.Code != code || f.Transient {
		t.Fatalf("got %#v, want a permanent %v fault", err, code)
	}
	for _, word := range words {
		if !strings.Contains(f.Error(), word) {
			t.Errorf("%q lacks %q", f, word)
		}
	}
}

// createStream creates the stream for f.name and, by default, all subjects below it.
func (f *fixture) createStream(config jetstream.StreamConfig) {
	f.Helper()
	config.Name = f.name
	if config.Subjects == nil {
		config.Subjects = []string{f.name, f.name + ".>"}
	}
	_, err := f.js.CreateStream(f.Context(), config)
	check(f.T, err)
}

// createConsumer creates the consumer "g" for f.name.
func (f *fixture) createConsumer(config jetstream.ConsumerConfig) {
	f.Helper()
	config.Durable, config.FilterSubject = "g", f.name
	_, err := f.js.CreateOrUpdateConsumer(f.Context(), f.name, config)
	check(f.T, err)
}

func (f *fixture) consumerInfo() *jetstream.ConsumerInfo {
	f.Helper()
	consumer, err := f.js.Consumer(f.Context(), f.name, "g")
	check(f.T, err)
	return consumer.CachedInfo()
}

func (f *fixture) stream() jetstream.Stream {
	f.Helper()
	stream, err := f.js.Stream(f.Context(), f.name)
	check(f.T, err)
	return stream
}

// produce publishes to f.name with the plain NATS client.
func (f *fixture) produce(payloads ...string) {
	f.Helper()
	for _, payload := range payloads {
		_, err := f.js.Publish(f.Context(), f.name, []byte(payload))
		check(f.T, err)
	}
}

func (f *fixture) awaitLog(words ...string) {
	f.Helper()
	waittest.Until(f, "a log line with "+strings.Join(words, ", "), func() bool { return len(f.log.Lines(words...)) > 0 })
}

// service returns a host with an endpoint that has the fixture's settings.
func (f *fixture) service(opts ...host.Option) (*servicetest.Service, *host.Endpoint) {
	s := servicetest.New(f.T, opts...)
	return s, s.Endpoint("in", host.Plugin{InProcess: nats.New()}, f.settings)
}

func (f *fixture) dial(set settings.Settings) (pluginapi.Conn, error) {
	conn, err := servicetest.Configure(f, nats.New(), set, nil, &f.log).Connect(f.Context(), nil)
	if err == nil {
		f.Cleanup(func() { _, _ = conn.Close(context.Background()) })
	}
	return conn, err
}

func (f *fixture) connect() pluginapi.Conn {
	f.Helper()
	conn, err := f.dial(f.settings)
	check(f.T, err)
	return conn
}

// publish publishes through the transport, and returns the fault of each message or nil.
func (f *fixture) publish(conn pluginapi.Conn, msgs ...pluginapi.Outgoing) []error {
	f.Helper()
	errs := make([]error, len(msgs))
	for i, r := range servicetest.Publish(f.Context(), f, conn, msgs...) {
		if r.Status != pluginapi.ReceiptConfirmed {
			errs[i] = r.Fault
		}
	}
	return errs
}

// subscription adds helpers to an open subscription.
type subscription struct {
	pluginapi.Subscription
	t *testing.T
}

func (f *fixture) open(subject string, o options) (subscription, error) {
	f.Helper()
	return f.openOn(f.connect(), subject, o)
}

func (f *fixture) openOn(conn pluginapi.Conn, subject string, o options) (subscription, error) {
	f.Helper()
	encoded, err := pluginapi.EncodeOptions(o)
	check(f.T, err)
	sub, err := conn.Subscribe(f.Context(), pluginapi.Registration{Name: subject, Options: encoded, Backoff: 1})
	if err == nil {
		f.Cleanup(func() { _ = sub.Close(context.Background()) })
	}
	return subscription{sub, f.T}, err
}

func (f *fixture) subscribe(subject string, o options) subscription {
	f.Helper()
	sub, err := f.open(subject, o)
	check(f.T, err)
	return sub
}

// take receives n messages.
func (s subscription) take(n int) (all []pluginapi.Delivery) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waittest.Timeout)
	defer cancel()
	for len(all) < n {
		batch, err := s.Receive(ctx, pluginapi.Room{Messages: n - len(all), Bytes: 64 << 10})
		check(s.t, err)
		all = append(all, batch.Deliveries...)
	}
	return all
}

// expect receives messages with exactly these payloads.
func (s subscription) expect(want ...string) []pluginapi.Delivery {
	s.t.Helper()
	deliveries := s.take(len(want))
	servicetest.Expect(s.t, "payloads", servicetest.Payloads(deliveries), want...)
	return deliveries
}

// settle applies v to each delivery, and returns the status of the last.
func (s subscription) settle(v pluginapi.Verdict, deliveries ...pluginapi.Delivery) pluginapi.ResultStatus {
	var verdicts []pluginapi.Verdict
	for _, d := range deliveries {
		v.Handle = d.Handle
		verdicts = append(verdicts, v)
	}
	return s.Settle(s.t.Context(), verdicts)[len(verdicts)-1].Status
}

var ack = pluginapi.Verdict{Kind: core.VerdictAck}
