// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// direct wraps an endpoint that the test calls directly, without a host.
type direct struct {
	t     testing.TB
	ctx   context.Context //nolint:containedctx // bounds the test's calls
	conn  pluginapi.Conn
	log   *logtest.Log
	close func() // closes the endpoint; safe to call twice
}

// settingsFor returns settings with the given URL and client id.
func settingsFor(url, client string) settings.Settings {
	return settings.Settings{URL: settings.URL(url), ClientID: client, CleanStart: new(true)}
}

// topics returns a Usage that subscribes to each name with default options.
func topics(t testing.TB, names ...string) pluginapi.Usage {
	t.Helper()
	var rs []pluginapi.Registration
	for _, n := range names {
		rs = append(rs, registration(t, n, settings.SubscribeOptions{}))
	}
	return usage(rs...)
}

// unopened configures an endpoint and inspects u, but does not connect.
func unopened(t testing.TB, set settings.Settings, u pluginapi.Usage) (*direct, pluginapi.Endpoint) {
	t.Helper()
	d := &direct{t: t, log: &logtest.Log{}}
	e := servicetest.Configure(t, mqtt.New(), set, nil, d.log)
	e.Inspect(u)
	return d, e
}

// manualDeadline is a context whose deadline expires when the test closes the channel in its passed field.
type manualDeadline struct {
	context.Context //nolint:containedctx // this type is a context
	passed          chan struct{}
}

// withManualDeadline returns a context, and a function that makes its deadline expire.
func withManualDeadline(t testing.TB) (ctx context.Context, pass func()) {
	l := manualDeadline{t.Context(), make(chan struct{})}
	pass = sync.OnceFunc(func() { close(l.passed) })
	t.Cleanup(pass)
	return l, pass
}

func (l manualDeadline) Done() <-chan struct{} { return l.passed }

func (l manualDeadline) Err() error {
	select {
	case <-l.passed:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// tryOpen configures an endpoint, inspects u and connects. The endpoint is closed when the test ends.
func tryOpen(t testing.TB, set settings.Settings, u pluginapi.Usage) (*direct, error) {
	t.Helper()
	d, e := unopened(t, set, u)
	within, cancel := context.WithTimeout(context.Background(), servicetest.Timeout)
	defer cancel()
	c, err := e.Connect(within, nil)
	if err != nil {
		return d, err
	}
	d.conn = c
	ctx, end := context.WithTimeout(context.Background(), servicetest.Timeout)
	d.ctx = ctx
	d.close = sync.OnceFunc(func() {
		defer end()
		ctx, cancel := context.WithTimeout(context.Background(), servicetest.Timeout)
		defer cancel()
		if _, err := c.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	t.Cleanup(d.close)
	return d, nil
}

// opened is like tryOpen, but fails the test on an error.
func opened(t testing.TB, set settings.Settings, u pluginapi.Usage) *direct {
	t.Helper()
	d, err := tryOpen(t, set, u)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// connectAs connects an endpoint with the given client id and an empty Usage.
func connectAs(t testing.TB, url, client string, change ...func(*settings.Settings)) *direct {
	t.Helper()
	set := settingsFor(url, client)
	for _, f := range change {
		f(&set)
	}
	return opened(t, set, pluginapi.Usage{})
}

// subscribe opens a subscription, which is closed before the endpoint is.
func (d *direct) subscribe(r pluginapi.Registration) pluginapi.Subscription {
	d.t.Helper()
	s, err := d.conn.Subscribe(d.ctx, r)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

// receive returns clones of the next n deliveries, and the voids that arrived in the meantime.
func (d *direct) receive(s pluginapi.Subscription, n int) (ds []pluginapi.Delivery, voids []pluginapi.Void) {
	d.t.Helper()
	for len(ds) < n {
		b, err := s.Receive(d.ctx, pluginapi.Room{Messages: n - len(ds), Bytes: 1 << 20})
		voids = append(voids, b.Voids...)
		for _, x := range b.Deliveries {
			x.Message, x.Carry = x.Message.Clone(), bytes.Clone(x.Carry)
			ds = append(ds, x)
		}
		if b.Memory != nil {
			b.Memory.Release()
		}
		if err != nil {
			d.t.Fatalf("received %d of %d: %v\n%s", len(ds), n, err, d.log)
		}
	}
	return ds, voids
}

// receiveOne returns a clone of the next delivery.
func (d *direct) receiveOne(s pluginapi.Subscription) pluginapi.Delivery {
	d.t.Helper()
	ds, _ := d.receive(s, 1)
	return ds[0]
}

func (d *direct) ack(s pluginapi.Subscription, ds ...pluginapi.Delivery) {
	d.t.Helper()
	vs := make([]pluginapi.Verdict, len(ds))
	for i := range ds {
		vs[i] = pluginapi.Verdict{Handle: ds[i].Handle, Kind: core.VerdictAck}
	}
	for i, r := range s.Settle(d.ctx, vs) {
		if r.Status != pluginapi.ResultDone {
			d.t.Errorf("ack %d: %+v", i, r)
		}
	}
}

// outgoing returns n messages for topic, with the payloads "0", "1" and so on.
func outgoing(t testing.TB, topic string, n int, o settings.PublishOptions) []pluginapi.Outgoing {
	t.Helper()
	msgs := make([]pluginapi.Outgoing, n)
	for i := range msgs {
		msgs[i] = servicetest.Message(topic, fmt.Sprint(i))
		msgs[i].Options = servicetest.Options(t, o)
	}
	return msgs
}

// publish sends msgs and returns their receipts.
func (d *direct) publish(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	d.t.Helper()
	return servicetest.Publish(d.ctx, d.t, d.conn, msgs...)
}

// mustPublish publishes msgs and fails the test unless all are confirmed.
func (d *direct) mustPublish(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	d.t.Helper()
	rs := d.publish(msgs...)
	for i, r := range rs {
		if r.Status != pluginapi.ReceiptConfirmed {
			d.t.Fatalf("message %d: %d %v", i, r.Status, r.Fault)
		}
	}
	return rs
}

// states records the link states that an endpoint has reported.
type states struct {
	mu       sync.Mutex
	reported []pluginapi.LinkState
}

func (d *direct) states() *states {
	s := &states{}
	d.conn.(pluginapi.LinkReporter).ReportLink(func(l pluginapi.LinkState) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reported = append(s.reported, l)
	})
	return s
}

func (s *states) all() []pluginapi.LinkState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.reported)
}

func (s *states) last() pluginapi.LinkState {
	all := s.all()
	return all[len(all)-1]
}

// responder answers requests on topic until the test ends. It calls answer for each request, and sends
// each returned string as a reply.
func (d *direct) responder(topic string, answer func(m core.Message) []string) {
	d.t.Helper()
	s, err := d.conn.Subscribe(d.ctx, pluginapi.Registration{Name: topic})
	if err != nil {
		d.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			b, err := s.Receive(ctx, servicetest.AmpleRoom)
			for i := range b.Deliveries {
				m := b.Deliveries[i].Message.Clone()
				to, _ := m.Headers.Get("reply-to")
				id, _ := m.Headers.Get("correlation-id")
				for _, text := range answer(m) {
					reply := servicetest.Message(string(to), text, "correlation-id", string(id))
					reply.Purpose = pluginapi.PurposeReply
					d.conn.Publish(ctx, []pluginapi.Outgoing{reply}, func(int, pluginapi.Receipt) {})
				}
				s.Settle(ctx, []pluginapi.Verdict{{Handle: b.Deliveries[i].Handle, Kind: core.VerdictAck}})
			}
			if err != nil {
				return
			}
		}
	})
	d.t.Cleanup(func() {
		stop()
		running.Wait()
		if err := s.Close(context.Background()); err != nil {
			d.t.Error(err)
		}
	})
}

// echo replies with the request's payload.
func echo(m core.Message) []string { return []string{string(m.Payload)} }

// fault returns err as a *core.Fault, or fails the test.
func fault(t testing.TB, err error) *core.Fault {
	t.Helper()
	f, ok := errors.AsType[*core.Fault](err)
	if !ok {
		t.Fatalf("%v is not a fault", err)
	}
	return f
}
