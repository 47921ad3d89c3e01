// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Connect retries until its deadline, and then reports the dial error.
func TestConnectReportsUnreachableServer(t *testing.T) {
	t.Parallel()
	ctx, end := withManualDeadline(t)
	d, e := unopened(t, settingsFor("mqtt://127.0.0.1:1", "shop"), pluginapi.Usage{})
	failed := make(chan error, 1)
	go func() {
		_, err := e.Connect(ctx, nil)
		failed <- err
	}()
	waittest.Until(t, "an attempt has failed", func() bool { return len(d.log.Lines("connection failed")) > 0 })
	end()
	err := <-failed
	if f := fault(t, err); !f.Transient || !strings.Contains(f.Message, "127.0.0.1:1") || !strings.Contains(f.Message, "refused") {
		t.Errorf("%+v", err)
	}
}

// When a second client connects with the same id, the first ends its subscriptions and does not
// reconnect. Its publishes fail as during an outage, so that they use up no attempts.
func TestSessionTakeoverEndsSubscriptions(t *testing.T) {
	t.Parallel()
	url := "mqtt://" + embed(t, false).address
	u := topics(t, "a", "b")
	d := opened(t, settingsFor(url, "shop"), u)
	first, second := d.subscribe(u.Registrations[0]), d.subscribe(u.Registrations[1])
	s := d.states()
	p := proxy.Start(t, strings.TrimPrefix(url, "mqtt://"))
	opened(t, settingsFor(p.URL(), "shop"), pluginapi.Usage{})
	for _, sub := range []pluginapi.Subscription{first, second} {
		_, err := sub.Receive(d.ctx, servicetest.AmpleRoom)
		f, ok := errors.AsType[*core.Fault](err)
		if !ok || f.Code != core.FaultConflict || f.Transient || !strings.Contains(f.Message, `"shop"`) || !strings.Contains(f.Message, "0x8E") {
			t.Errorf("%+v", err)
		}
	}
	r := d.publish(servicetest.Message("x", "1"))[0]
	if r.Status != pluginapi.ReceiptRefused || !r.Fault.Transient || r.Fault.Code != core.FaultUnavailable {
		t.Errorf("%+v %v", r, r.Fault)
	}
	retry := servicetest.Message("x", "1")
	retry.Purpose = pluginapi.PurposeRetry
	if r := d.publish(retry)[0]; r.Status != pluginapi.ReceiptRefused || r.Fault.Transient {
		t.Errorf("a copy would delay the shutdown: %+v %v", r, r.Fault)
	}
	if _, err := d.conn.Subscribe(d.ctx, registration(t, "c", settings.SubscribeOptions{})); err == nil {
		t.Error("Subscribe succeeded after the takeover")
	}
	if l := s.last(); l.Up || !strings.Contains(l.Reason, "taken over") {
		t.Errorf("%+v", l)
	}
	if p.Accepted() != 1 || p.Open() != 1 {
		t.Errorf("%d connections were made, %d are open", p.Accepted(), p.Open())
	}
}

func TestForwardCostsNoAttemptAfterATakeover(t *testing.T) {
	t.Parallel()
	from, to := embed(t, false), "mqtt://"+embed(t, false).address
	s := servicetest.New(t)
	plugin := host.Plugin{Name: "mqtt", Path: pluginPath(t)}
	in, out := s.Endpoint("in", plugin, persistent(settingsFor("mqtt://"+from.address, "in"))), s.Endpoint("out", plugin, settingsFor(to, "out"))
	s.Handle(in.Subscription("t"), servicetest.Always(nil), host.Forward(out.To("done")), host.MaxAttempts(1))
	s.Start()
	opened(t, settingsFor(to, "out"), pluginapi.Usage{})
	s.Eventually("the service is not ready", func() bool { return !s.Health().Ready })
	from.publish("t", "x")
	s.AwaitRuns(1)
	s.Stop()
	if c := s.Health().Endpoints[0].Subscriptions[0].Counters; c.Waited != 1 || c.Retried != 1 {
		t.Errorf("got %+v, want the message to wait in the journal", c)
	}
	servicetest.Expect(t, "dead letters", s.DeadLetters())
}

// This uses the embedded broker, because Mosquitto 2.0 does not apply its ACL to SUBSCRIBE.
func TestRefusedFilterIsReportedAndOthersKeepWorking(t *testing.T) {
	t.Parallel()
	u := usage(registration(t, "open/a", settings.SubscribeOptions{}), registration(t, "closed/#", settings.SubscribeOptions{Filter: true}))
	d := opened(t, settingsFor("mqtt://"+embed(t, false).address, "shop"), u)
	a := d.subscribe(u.Registrations[0])
	_, err := d.conn.Subscribe(d.ctx, u.Registrations[1])
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || f.Code != core.FaultDenied || f.Transient || !strings.Contains(f.Message, `"closed/#"`) || !strings.Contains(f.Message, "not authorized (0x87)") {
		t.Errorf("%+v", err)
	}
	d.mustPublish(servicetest.Message("open/a", "1"))
	d.receive(a, 1)
}
