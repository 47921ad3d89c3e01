// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestPublishOptionsAndHeadersReachOtherClients(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	sub := b.Subscribe(2, []string{"#"})
	d := connectAs(t, b.URL(), b.Name("pub"))
	m := servicetest.Message(b.Name("a/b"), "hello", "content-type", "text/plain", "reply-to", "r", "correlation-id", "7", "N", "v", "n", "w")
	m.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(2), Retain: true, Expiry: core.Duration(time.Minute), ContentType: "application/json"})
	plain := servicetest.Message(b.Name("plain"), "")
	quick := servicetest.Message(b.Name("quick"), "x")
	quick.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(0)})
	d.mustPublish(m, plain, quick)
	got := sub.Messages(3)
	slices.SortFunc(got, func(x, y mosquitto.Message) int { return strings.Compare(x.Topic, y.Topic) })
	servicetest.Expect(t, "messages", []string{got[0].String(), got[1].String(), got[2].String()},
		"a/b hello content-type=application/json reply-to=r correlation-id=7 N=v n=w", "plain ", "quick x")
	if x := got[0]; x.QoS != 2 || x.Expiry == 0 || x.Expiry > 60 || !x.Text {
		t.Errorf("QoS %d, expiry %d, text %t", x.QoS, x.Expiry, x.Text)
	}
	if got[1].QoS != 1 || got[2].QoS != 0 {
		t.Errorf("QoS %d and %d, want 1 (the default) and 0", got[1].QoS, got[2].QoS)
	}
	if late := b.Subscribe(0, []string{"a/b"}).Messages(1); string(late[0].Payload) != "hello" {
		t.Errorf("retained is %v", late)
	}
}

func TestPublishRefusesInvalidMessages(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := connectAs(t, b.URL(), b.Name("pub"), smallPackets)
	with := func(o settings.PublishOptions) pluginapi.Outgoing {
		m := servicetest.Message("t", "x")
		m.Options = servicetest.Options(t, o)
		return m
	}
	wildcard, control := servicetest.Message("a/+", "x"), servicetest.Message("t", "x", "name", "a\nb")
	big := servicetest.Message("big", strings.Repeat("x", 2<<20))
	for i, want := range []struct {
		m     pluginapi.Outgoing
		code  core.FaultCode
		texts []string
	}{
		{wildcard, core.FaultInvalid, []string{`publish to "a/+"`, "wildcard"}},
		{control, core.FaultInvalid, []string{`publish to "t"`, `"name"`, "control character"}},
		{with(settings.PublishOptions{Expiry: core.Duration(1500 * time.Millisecond)}), core.FaultInvalid, []string{"expiry", "1.5s", "whole"}},
		{with(settings.PublishOptions{ContentType: "a\x00"}), core.FaultInvalid, []string{"content_type", "control character"}},
		{with(settings.PublishOptions{ContentType: strings.Repeat("x", 70000)}), core.FaultInvalid, []string{"content_type", "65535"}},
		{big, core.FaultTooLarge, []string{"2097", "1048576", "max_packet_size"}},
	} {
		r := d.publish(want.m)[0]
		if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != want.code || r.Fault.Transient {
			t.Errorf("%d: %d %v", i, r.Status, r.Fault)
			continue
		}
		for _, text := range want.texts {
			if !strings.Contains(r.Fault.Error(), text) {
				t.Errorf("%d: %q lacks %q", i, r.Fault.Error(), text)
			}
		}
	}
	d.close()
	if n := len(b.Lines("PUBLISH from pub")); n != 0 {
		t.Errorf("%d packets were sent", n)
	}
	if r := servicetest.Publish(t.Context(), t, d.conn, servicetest.Message("t", "x"))[0]; r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultClosed {
		t.Errorf("after Close: %v", r.Fault)
	}
}

func TestPublishChecksBrokerLimitsBeforeWriting(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{Lines: []string{"max_packet_size 1048576", "max_qos 1", "retain_available false"}})
	p := proxy.Start(t, b.Address())
	d := connectAs(t, p.URL(), "pub", func(s *settings.Settings) { s.MaxPacketSize = 4 << 20 })
	big := servicetest.Message("big", strings.Repeat("x", 2<<20))
	exact, retained := servicetest.Message("t", "x"), servicetest.Message("t", "x")
	exact.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(2)})
	retained.Options = servicetest.Options(t, settings.PublishOptions{Retain: true})
	rs := d.publish(big, exact, retained, servicetest.Message("t", "fits"))
	for i, text := range []string{"the broker's limit is 1048576", "maximum of 1", "does not support retained messages"} {
		if rs[i].Status != pluginapi.ReceiptRefused || !strings.Contains(rs[i].Fault.Message, text) {
			t.Errorf("%d: %v, want %q", i, rs[i].Fault, text)
		}
	}
	if rs[3].Status != pluginapi.ReceiptConfirmed || p.Count(proxy.ToServer, proxy.Publish) != 1 || p.Accepted() != 1 {
		t.Errorf("%d packets, %d connections", p.Count(proxy.ToServer, proxy.Publish), p.Accepted())
	}
}

func TestPublishWithoutSubscribersIsConfirmedAsUnrouted(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	b.Subscribe(0, []string{"read"})
	d := connectAs(t, b.URL(), b.Name("pub"))
	msgs := append(outgoing(t, b.Name("nobody"), 2, settings.PublishOptions{}), outgoing(t, b.Name("read"), 1, settings.PublishOptions{})...)
	msgs[1].Options = servicetest.Options(t, settings.PublishOptions{QoS: new(2)})
	rs := d.mustPublish(msgs...)
	if !rs[0].Unrouted || rs[2].Unrouted {
		t.Errorf("receipts %+v", rs)
	}
}

// Mosquitto disconnects after it denies a publish. The denial must be transient, and the next publish must work.
func TestDeniedPublishIsTransient(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{Users: map[string]string{"ann": "secret"}, ACL: []string{"user ann", "topic write ok/#"}})
	for _, qos := range []int{1, 2} {
		d := connectAs(t, b.URL(), fmt.Sprint("pub", qos), persistentSession, func(s *settings.Settings) {
			s.Username, s.Password = "ann", core.NewSecret("secret")
		})
		r := d.publish(outgoing(t, "no", 1, settings.PublishOptions{QoS: new(qos)})...)[0]
		if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultDenied || !r.Fault.Transient || !strings.Contains(r.Fault.Message, "not authorized (0x87)") {
			t.Errorf("QoS %d: %d %v", qos, r.Status, r.Fault)
		}
		d.mustPublish(outgoing(t, "ok/x", 1, settings.PublishOptions{QoS: new(2)})...)
	}
}

// The connection is cut repeatedly during QoS 2 handshakes, and every message still arrives exactly once.
func TestExactlyOnceOverCuts(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]struct {
		d  proxy.Direction
		of int
		at proxy.CutPoint
	}{
		"PUBREC lost":     {proxy.ToClient, proxy.Pubrec, proxy.Before},
		"PUBREC received": {proxy.ToClient, proxy.Pubrec, proxy.After},
		"PUBREL in part":  {proxy.ToServer, proxy.Pubrel, proxy.Inside},
		"PUBCOMP lost":    {proxy.ToClient, proxy.Pubcomp, proxy.Before},
		"PUBLISH in part": {proxy.ToServer, proxy.Publish, proxy.Inside},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			sub := b.Subscribe(1, []string{"jobs"})
			p := proxy.Start(t, b.Address())
			d := connectAs(t, p.URL(), b.Name("pub"), persistentSession)
			const n, every = 21, 7
			for k := range n / every {
				p.CutAt(cut.d, cut.of, every*(k+1), cut.at)
			}
			d.mustPublish(outgoing(t, b.Name("jobs"), n, settings.PublishOptions{QoS: new(2)})...)
			want := make([]string, n)
			for i := range want {
				want[i] = fmt.Sprintf("jobs %d", i)
			}
			servicetest.Expect(t, "messages", append(sub.Strings(n), sub.Drain()...), want...)
			if p.Accepted() < 2 {
				t.Error("nothing was cut")
			}
		})
	}
}

// With repeated disconnects under load, QoS 2 messages arrive exactly once and QoS 1 messages at least once.
func TestCutsUnderLoad(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	sub := b.Subscribe(1, []string{"#"})
	p := proxy.Start(t, b.Address())
	d := connectAs(t, p.URL(), b.Name("pub"), persistentSession)
	const n, rounds = 400, 2
	for k := range rounds {
		p.CutAt(proxy.ToClient, proxy.Pubrec, 130*(k+1), proxy.Before)
		p.CutAt(proxy.ToServer, proxy.Publish, 277*(k+1), proxy.Inside)
	}
	done := make(chan pluginapi.Receipt, 2*n)
	for from := 0; from < n; from += 100 {
		msgs := append(outgoing(t, b.Name("once"), 100, settings.PublishOptions{QoS: new(2)}), outgoing(t, b.Name("least"), 100, settings.PublishOptions{})...)
		for i := range msgs {
			msgs[i].Message.Payload = fmt.Append(nil, from+i%100)
		}
		d.conn.Publish(d.ctx, msgs, func(_ int, r pluginapi.Receipt) { done <- r })
	}
	for range 2 * n {
		if r := <-done; r.Status != pluginapi.ReceiptConfirmed {
			t.Fatalf("%d %v", r.Status, r.Fault)
		}
	}
	came := make(map[string]int)
	for _, m := range sub.Drain() {
		came[m]++
	}
	doubled := 0
	for i := range n {
		if once := came[fmt.Sprintf("once %d", i)]; once != 1 {
			t.Errorf("message %d of QoS 2 came %d times", i, once)
		}
		least := came[fmt.Sprintf("least %d", i)]
		if least == 0 {
			t.Errorf("message %d of QoS 1 is lost", i)
		}
		doubled += max(least-1, 0)
	}
	if p.Accepted() < rounds {
		t.Errorf("%d connections", p.Accepted())
	}
	t.Logf("%d connections, %d duplicates at QoS 1", p.Accepted(), doubled)
}

// With a clean session, a disconnect loses no QoS 1 message. An interrupted QoS 2 publish is reported as unknown.
func TestNewSessionOverCuts(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	sub := b.Subscribe(1, []string{"#"})
	p := proxy.Start(t, b.Address())
	d := connectAs(t, p.URL(), b.Name("pub"))
	p.CutAt(proxy.ToServer, proxy.Publish, 30, proxy.Inside)
	p.CutAt(proxy.ToServer, proxy.Pubrel, 5, proxy.Inside)
	msgs := append(outgoing(t, b.Name("once"), 50, settings.PublishOptions{QoS: new(2)}), outgoing(t, b.Name("least"), 50, settings.PublishOptions{})...)
	rs := d.publish(msgs...)
	came := make(map[string]int)
	for _, m := range sub.Drain() {
		came[m]++
	}
	unknown := 0
	for i, r := range rs {
		text := strings.TrimPrefix(msgs[i].Message.Name, b.Name("")) + " " + string(msgs[i].Message.Payload)
		n := came[text]
		switch {
		case r.Status == pluginapi.ReceiptUnknown && i < 50 && n <= 1:
			unknown++
		case r.Status != pluginapi.ReceiptConfirmed || n == 0 || i < 50 && n > 1:
			t.Errorf("%s came %d times: %d %v", text, n, r.Status, r.Fault)
		}
	}
	if unknown == 0 {
		t.Error("no receipt has the status unknown")
	}
}

// Close right after the last publish loses nothing, even if the connection is cut during the handshakes.
func TestCloseFlushesPendingPublishes(t *testing.T) {
	t.Parallel()
	for _, qos := range []int{1, 2} {
		for _, cuts := range []bool{false, true} {
			t.Run(fmt.Sprintf("QoS %d, cut %t", qos, cuts), func(t *testing.T) {
				t.Parallel()
				b := shared.For(t)
				sub := b.Subscribe(1, []string{"tail"})
				p := proxy.Start(t, b.Address())
				d := connectAs(t, p.URL(), b.Name("pub"), persistentSession)
				if cuts {
					p.CutAt(proxy.ToClient, map[int]int{1: proxy.Puback, 2: proxy.Pubrec}[qos], 50, proxy.Before)
				}
				const n = 100
				var mu sync.Mutex
				confirmed := 0
				d.conn.Publish(d.ctx, outgoing(t, b.Name("tail"), n, settings.PublishOptions{QoS: new(qos)}), func(i int, r pluginapi.Receipt) {
					mu.Lock()
					defer mu.Unlock()
					if r.Status != pluginapi.ReceiptConfirmed {
						t.Errorf("message %d: %d %v", i, r.Status, r.Fault)
					}
					confirmed++
				})
				d.close()
				mu.Lock()
				defer mu.Unlock()
				if confirmed != n {
					t.Errorf("%d receipts", confirmed)
				}
				seen := make(map[string]bool)
				got := append(sub.Strings(n), sub.Drain()...)
				for _, m := range got {
					seen[m] = true
				}
				if len(seen) != n || qos == 2 && len(got) != n {
					t.Errorf("%d messages, %d of them different, want %d", len(got), len(seen), n)
				}
			})
		}
	}
}

// Messages published while the broker is down are sent when it is back.
func TestPublishOverBrokerRestart(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, restartable)
	d := connectAs(t, b.URL(), "pub", persistentSession)
	d.mustPublish(outgoing(t, "t", 1, settings.PublishOptions{})...)
	b.Stop()
	done := make(chan pluginapi.Receipt, 20)
	d.conn.Publish(d.ctx, outgoing(t, "t", 10, settings.PublishOptions{QoS: new(2)}), func(_ int, r pluginapi.Receipt) { done <- r })
	b.Start()
	for range 10 {
		if r := <-done; r.Status != pluginapi.ReceiptConfirmed {
			t.Errorf("%d %v", r.Status, r.Fault)
		}
	}
}

// A QoS 0 publish is confirmed as soon as it is written, even if the connection is busy reading and no
// later write flushes it.
func TestQoS0IsConfirmedWhileConnectionReads(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := connectAs(t, b.URL(), b.Name("both"))
	came := make(chan struct{}, 3)
	d.responder(b.Name("in"), func(core.Message) []string { came <- struct{}{}; return nil })
	other := connectAs(t, b.URL(), b.Name("other"))
	in, out := outgoing(t, b.Name("in"), 3, settings.PublishOptions{QoS: new(0)}), outgoing(t, b.Name("out"), 1, settings.PublishOptions{QoS: new(0)})
	for range 200 {
		other.conn.Publish(d.ctx, in, func(int, pluginapi.Receipt) {})
		for range in {
			<-came
			d.mustPublish(out...)
		}
	}
}
