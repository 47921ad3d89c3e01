// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func (d *direct) ask(ctx context.Context, topic, text string, headers ...string) (string, error) {
	m, err := d.conn.(pluginapi.Requester).Request(ctx, servicetest.Message(topic, text, headers...))
	return string(m.Payload), err
}

func TestConcurrentRequestsGetTheirOwnReplies(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	const n = 60
	asked := make(chan core.Headers, n+1)
	connectAs(t, b.URL(), b.Name("server")).responder(b.Name("rpc"), func(m core.Message) []string { asked <- m.Headers; return echo(m) })
	d := connectAs(t, b.URL(), b.Name("ask er/+#")) // this client id is not valid as a topic level
	var asking sync.WaitGroup
	for i := range n {
		asking.Go(func() {
			m := servicetest.Message(b.Name("rpc"), fmt.Sprint(i))
			m.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(i % 3)})
			reply, err := d.conn.(pluginapi.Requester).Request(d.ctx, m)
			if err != nil || string(reply.Payload) != fmt.Sprint(i) {
				t.Errorf("request %d: %q, %v", i, reply.Payload, err)
			}
		})
	}
	asking.Wait()
	if got, err := d.ask(d.ctx, b.Name("rpc"), "own id", "Correlation-ID", "mine", "reply-to", "elsewhere"); got != "own id" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	first, last := <-asked, core.Headers(nil)
	for range n {
		last = <-asked
	}
	to, prefix := last.Value("reply-to"), "longshore/replies/"+strings.ReplaceAll(b.Name("ask er___-"), "/", "_")
	if last.Value("correlation-id") != "mine" || !strings.HasPrefix(to, prefix) || to != first.Value("reply-to") {
		t.Errorf("got headers %q", last)
	}
	if n := len(b.Await(1, "Received SUBSCRIBE from ask er")); n != 1 {
		t.Errorf("%d subscriptions", n)
	}
}

// A request returns its first reply. Further replies must not be taken as the reply to the next request.
func TestRequestIgnoresExtraReplies(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	server := connectAs(t, b.URL(), b.Name("server"))
	server.responder(b.Name("rpc"), func(m core.Message) []string {
		if string(m.Payload) == "mute" {
			return nil
		}
		return []string{string(m.Payload) + " 1", string(m.Payload) + " 2"}
	})
	connectAs(t, b.URL(), b.Name("other")).responder(b.Name("rpc"), echo)
	d := connectAs(t, b.URL(), b.Name("asker"))
	for i := range 20 {
		got, err := d.ask(d.ctx, b.Name("rpc"), fmt.Sprint(i))
		if err != nil || strings.TrimSuffix(got, " 1") != fmt.Sprint(i) {
			t.Errorf("request %d: %q, %v", i, got, err)
		}
	}
}

func TestRequestTimeoutCancellationAndLateReply(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	asked := make(chan core.Message, 10)
	server := connectAs(t, b.URL(), b.Name("server"))
	server.responder(b.Name("rpc"), func(m core.Message) []string { asked <- m; return nil })
	d := connectAs(t, b.URL(), b.Name("asker"))

	ended := make(chan error, 1)
	due, pass := withManualDeadline(t)
	go func() { _, err := d.ask(due, b.Name("rpc"), "slow"); ended <- err }()
	first := <-asked
	pass()
	if f := fault(t, <-ended); f.Code != core.FaultTimeout || !f.Transient || !strings.HasPrefix(f.Message, fmt.Sprintf("request to %q: timed out", b.Name("rpc"))) {
		t.Errorf("%v", f)
	}
	ctx, cancel := context.WithCancel(d.ctx)
	go func() { _, err := d.ask(ctx, b.Name("rpc"), "canceled"); ended <- err }()
	<-asked
	cancel()
	if f := fault(t, <-ended); f.Code != core.FaultCanceled {
		t.Errorf("%v", f)
	}
	// The reply to the timed-out request arrives while a third request is waiting.
	done := make(chan string, 1)
	go func() { got, _ := d.ask(d.ctx, b.Name("rpc"), "third"); done <- got }()
	third := <-asked
	for _, m := range []core.Message{first, third} {
		to, id := m.Headers.Value("reply-to"), m.Headers.Value("correlation-id")
		server.mustPublish(servicetest.Message(to, string(m.Payload), "correlation-id", id))
	}
	if got := <-done; got != "third" {
		t.Errorf("the third request got %q", got)
	}
	// A request with a correlation id that is already in use is refused.
	go func() { got, _ := d.ask(d.ctx, b.Name("rpc"), "fourth", "correlation-id", "x"); done <- got }()
	fourth := <-asked
	_, err := d.ask(d.ctx, b.Name("rpc"), "fifth", "correlation-id", "x")
	if f := fault(t, err); f.Code != core.FaultConflict {
		t.Errorf("%v", f)
	}
	server.mustPublish(servicetest.Message(fourth.Headers.Value("reply-to"), "ok", "correlation-id", "x"))
	if got := <-done; got != "ok" {
		t.Errorf("the fourth request got %q", got)
	}
}

func TestUnroutedOrInvalidRequestFailsAtOnce(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{Lines: []string{"max_qos 1"}})
	d := connectAs(t, b.URL(), "asker")
	_, err := d.ask(d.ctx, "nobody", "x")
	if f := fault(t, err); f.Code != core.FaultNotFound || !strings.Contains(f.Error(), `request to "nobody": the topic has no subscribers; start the responder`) {
		t.Errorf("%v", f)
	}
	_, err = d.ask(d.ctx, "a/#", "x")
	if f := fault(t, err); f.Code != core.FaultInvalid || !strings.HasPrefix(f.Message, `request to "a/#": `) {
		t.Errorf("%v", f)
	}
	m := servicetest.Message("nobody", "x")
	m.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(2)})
	_, err = d.conn.(pluginapi.Requester).Request(d.ctx, m)
	if f := fault(t, err); f.Code != core.FaultUnsupported || !strings.Contains(f.Message, "maximum of 1") {
		t.Errorf("%v", f)
	}
}

func TestRequestSurvivesReconnect(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*settings.Settings){"new session": cleanSession, "persistent session": persistentSession} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			p := proxy.Start(t, b.Address())
			asked := make(chan core.Message, 1)
			server := connectAs(t, b.URL(), b.Name("server"))
			server.responder(b.Name("rpc"), func(m core.Message) []string { asked <- m; return nil })
			d := connectAs(t, p.URL(), b.Name("asker"), change)
			done := make(chan string, 1)
			go func() {
				got, err := d.ask(d.ctx, b.Name("rpc"), "x")
				if err != nil {
					t.Error(err)
				}
				done <- got
			}()
			m := <-asked
			p.Await(proxy.ToClient, proxy.Puback, 1)
			subscribed := p.Count(proxy.ToClient, proxy.Suback)
			p.Cut()
			p.Await(proxy.ToClient, proxy.Connack, 2)
			if name == "new session" {
				p.Await(proxy.ToClient, proxy.Suback, subscribed+1)
			}
			server.mustPublish(servicetest.Message(m.Headers.Value("reply-to"), "after all", "correlation-id", m.Headers.Value("correlation-id")))
			if got := <-done; got != "after all" {
				t.Errorf("%q", got)
			}
		})
	}
}

// Close fails waiting requests, including one that is still subscribing to the reply topic.
func TestRequestsAtClose(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	asked := make(chan core.Message, 1)
	connectAs(t, b.URL(), b.Name("server")).responder(b.Name("rpc"), func(m core.Message) []string { asked <- m; return nil })
	d := connectAs(t, b.URL(), b.Name("asker"))
	ended := make(chan error, 1)
	go func() { _, err := d.ask(t.Context(), b.Name("rpc"), "x"); ended <- err }()
	<-asked
	d.close()
	if f := fault(t, <-ended); f.Code != core.FaultClosed {
		t.Errorf("%v", f)
	}
	_, err := d.ask(t.Context(), b.Name("rpc"), "x")
	if f := fault(t, err); f.Code != core.FaultClosed {
		t.Errorf("after Close: %v", f)
	}

	p := proxy.Start(t, b.Address())
	stalled := connectAs(t, p.URL(), b.Name("stalled"))
	p.Stall(proxy.ToClient)
	go func() { _, err := stalled.ask(t.Context(), b.Name("rpc"), "x"); ended <- err }()
	p.Await(proxy.ToServer, proxy.Subscribe, 1)
	go stalled.close()
	fault(t, <-ended)
	p.Resume()
}

// At most 1024 requests can wait for a reply. Further ones are refused.
func TestTooManyRequests(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	connectAs(t, b.URL(), b.Name("server")).responder(b.Name("rpc"), func(core.Message) []string { return nil })
	d := connectAs(t, b.URL(), b.Name("asker"))
	ctx, cancel := context.WithCancel(d.ctx)
	const n = 1100
	errs := make(chan error, n)
	for range n {
		go func() { _, err := d.ask(ctx, b.Name("rpc"), "x"); errs <- err }()
	}
	for range n - 1024 {
		if f := fault(t, <-errs); f.Code != core.FaultExhausted || !f.Transient {
			t.Fatalf("%v", f)
		}
	}
	cancel()
	for range 1024 {
		if f := fault(t, <-errs); f.Code != core.FaultCanceled {
			t.Fatalf("%v", f)
		}
	}
}
