// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// pair connects a reader and a sender. The side that binds is started first.
func pair(t *testing.T, pattern, name string, readerBinds bool, address string) (reader, sender *fixture) {
	t.Helper()
	var u pluginapi.Usage
	if readerBinds {
		reader = connect(t, binds(pattern, address), reading(name))
		return reader, connect(t, dials(pattern, reader.address()), u)
	}
	sender = connect(t, binds(pattern, address), u)
	return connect(t, dials(pattern, sender.address()), reading(name)), sender
}

// networks returns the address schemes that this system supports.
func networks() []string {
	if runtime.GOOS == "windows" {
		return []string{"tcp"}
	}
	return []string{"tcp", "ipc"}
}

// addresses returns an address to bind for each network.
func addresses(t *testing.T) map[string]string {
	all := map[string]string{"tcp": anyPort}
	if slices.Contains(networks(), "ipc") {
		all["ipc"] = "ipc://" + filepath.Join(tempdir.Short(t), "s.sock")
	}
	return all
}

func TestQueueDeliversMessagesUnchanged(t *testing.T) {
	for network, address := range addresses(t) {
		for _, readerBinds := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, reader binds %v", network, readerBinds), func(t *testing.T) {
				reader, sender := pair(t, settings.PatternQueue, "jobs", readerBinds, address)
				s := reader.subscribe("jobs")
				sender.mustPublish(servicetest.Message("jobs", "one", "X-Tenant", "acme", "x", "1", "x", "2"), servicetest.Message("other", ""))
				servicetest.Expect(t, "deliveries", servicetest.Texts(reader.take(s, 2)), "jobs one X-Tenant=acme x=1 x=2", "other ")
				reader.expectNothing(s)
			})
		}
	}
}

// A message reaches the subscribers of any prefix of its name. A publisher that dials waits for the
// subscription, so even its first message arrives.
func TestFanOut(t *testing.T) {
	for network, address := range addresses(t) {
		for _, readerBinds := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, reader binds %v", network, readerBinds), func(t *testing.T) {
				reader, sender := pair(t, settings.PatternFanOut, "events", readerBinds, address)
				s := reader.subscribe("events")
				if !readerBinds { // a publisher that binds does not wait for subscribers
					waittest.Until(t, "the subscription arrives", func() bool { return !sender.publish(servicetest.Message("events", "0"))[0].Unrouted })
					reader.take(s, 1)
				}
				if r := sender.publish(servicetest.Message("event", "nobody's")); !r[0].Unrouted || r[0].Status != pluginapi.ReceiptConfirmed {
					t.Errorf("%+v", r)
				}
				sender.mustPublish(servicetest.Message("events", "1"), servicetest.Message("events.eu", "2", "k", "v"))
				servicetest.Expect(t, "deliveries", servicetest.Texts(reader.take(s, 2)), "events 1", "events.eu 2 k=v")
				reader.expectNothing(s)
			})
		}
	}
}

func TestFanOutStartupCanBeCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := configure(t, dials(settings.PatternFanOut, heldPort(t)), nil).Connect(ctx, nil)
	expectFault(t, err, core.FaultCanceled)
}

// Publish refuses the same destinations as Inspect, and the error names the subscription and the destination.
func TestPublishRefuses(t *testing.T) {
	for _, w := range publishCases() {
		if w.want == "" {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			var u pluginapi.Usage
			if w.reader != "" {
				u = reading(w.reader)
			}
			b, err := connectVia(t, refuse, w.set, u, nil)
			if err != nil {
				t.Fatal(err)
			}
			r := b.publish(servicetest.Message(w.to, "x"))[0]
			if r.Status != pluginapi.ReceiptRefused || r.Fault.Transient {
				t.Fatalf("%+v", r)
			}
			for word := range strings.SplitSeq(w.want, "; ") {
				if text := r.Fault.Error(); !strings.Contains(text, word) {
					t.Errorf("%q lacks %q", text, word)
				}
			}
		})
	}
}

// A bound queue or fan-out can publish to its own subscription, even before the subscription is opened.
func TestBoundEndpointPublishesToItself(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		t.Run(pattern, func(t *testing.T) {
			b := connect(t, binds(pattern, anyPort), reading("jobs"))
			b.mustPublish(servicetest.Message("jobs", "early"))
			s := b.subscribe("jobs")
			b.mustPublish(servicetest.Message("jobs", "1", "k", "v"))
			want := []string{"jobs early", "jobs 1 k=v"}
			if pattern == settings.PatternFanOut {
				b.mustPublish(servicetest.Message("jobs.eu", "2"))
				want = append(want, "jobs.eu 2")
			}
			servicetest.Expect(t, "deliveries", servicetest.Texts(b.take(s, len(want))), want...)
			b.expectNothing(s)
		})
	}
}

// A header that cannot be written as a "name: value" line is refused, even if the message would stay in
// the process. The error names the header and the destination.
func TestPublishRefusesHeaders(t *testing.T) {
	own := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	out := connect(t, binds(settings.PatternQueue, anyPort), pluginapi.Usage{})
	for _, b := range []*fixture{own, out} {
		for _, h := range [][2]string{{"x", "a\nb"}, {"x:y", "a"}, {"x", " a"}, {"x", "\xff"}} {
			r := b.publish(servicetest.Message("jobs", "1", h[0], h[1]))[0]
			if r.Status != pluginapi.ReceiptRefused || r.Fault.Transient || !strings.Contains(r.Fault.Error(), h[0]) || !strings.Contains(r.Fault.Error(), "jobs") {
				t.Errorf("%q: %+v %v", h, r, r.Fault)
			}
		}
	}
}

func TestPublishRefusesLimits(t *testing.T) {
	set := binds(settings.PatternQueue, anyPort)
	set.MaxMessage = 10
	b := connect(t, set, reading("jobs"))
	later := servicetest.Message("jobs", "1")
	later.DeliverAfter = time.Second
	for what, m := range map[string]pluginapi.Outgoing{
		"limit": servicetest.Message("jobs", "12345678", "abc", ""), "later": later, "no name": servicetest.Message("", "x"),
	} {
		if r := b.publish(m)[0]; r.Status != pluginapi.ReceiptRefused || !strings.Contains(r.Fault.Error(), what) {
			t.Errorf("%s: %+v %v", what, r, r.Fault)
		}
	}
	b.mustPublish(servicetest.Message("jobs", "1234567890"))
}

// An endpoint allows only one subscription. The error for a second one names both.
func TestSecondSubscriptionIsRefused(t *testing.T) {
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	b.subscribe("jobs")
	_, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{Name: "mails"})
	if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultConflict {
		t.Fatalf("got %v", err)
	}
	for _, word := range []string{"jobs", "mails", "endpoint in"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%v lacks %s", err, word)
		}
	}
}

// The bind error must name the address and suggest a fix.
func TestBindToAddressInUseIsRefused(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	address := "tcp://" + l.Addr().String()
	_, err = resume(t, binds(settings.PatternQueue, address), reading("jobs"), nil)
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || f.Code != core.FaultConflict || len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != "bind" || f.Diagnostics[0].Fix == "" {
		t.Fatalf("got %+v", err)
	}
	if !strings.Contains(err.Error(), address) || !strings.Contains(err.Error(), "endpoint in") {
		t.Errorf("got %v", err)
	}
}

// A restarted plugin binds the port that the system chose before. The port also stays the same when
// Subscribe reopens a socket that Connect had opened for sending.
func TestResumeKeepsTheChosenPort(t *testing.T) {
	port := freeport.Hold(t) // reserve the port, so that no other process takes it while the socket is reopened
	address := fmt.Sprint("tcp://127.0.0.1:", port)
	b, err := resume(t, binds(settings.PatternQueue, anyPort), pluginapi.Usage{}, fmt.Append(nil, "zmq 1 port ", port))
	if err != nil {
		t.Fatal(err)
	}
	kept := make(chan []byte, 4)
	b.conn.(pluginapi.Resumer).ReportResume(func(r []byte) { kept <- r })
	s := b.subscribe("jobs")
	if b.address() != address {
		t.Errorf("address = %s, want %s", b.address(), address)
	}
	sender := connect(t, dials(settings.PatternQueue, address), pluginapi.Usage{})
	sender.mustPublish(servicetest.Message("jobs", "1"))
	servicetest.Expect(t, "deliveries", servicetest.Texts(b.take(s, 1)), "jobs 1")
	state := b.end()
	if got := <-kept; string(got) != string(state) || len(state) == 0 {
		t.Errorf("reported %q, returned %q", got, state)
	}
	again, err := resume(t, binds(settings.PatternQueue, anyPort), reading("jobs"), state)
	if err != nil || again.address() != address {
		t.Errorf("address = %s, %v; want %s", again.address(), err, address)
	}
}

func TestSubscribeAfterPublishIsRefused(t *testing.T) {
	b := connect(t, binds(settings.PatternFanOut, anyPort), pluginapi.Usage{})
	b.publish(servicetest.Message("events", "1"))
	_, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{Name: "events"})
	if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultConflict || !strings.Contains(err.Error(), "already sending") {
		t.Errorf("got %v", err)
	}
}

// Closing a subscription discards its queued messages and logs the loss. The subscription can then be reopened.
func TestSubscribeAgain(t *testing.T) {
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	s := b.subscribe("jobs")
	b.mustPublish(servicetest.Message("jobs", "1"), servicetest.Message("jobs", "2"))
	b.take(s, 1)
	s.(pluginapi.IntakeStopper).StopIntake()
	if r := b.publish(servicetest.Message("jobs", "3"))[0]; r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultClosed {
		t.Errorf("publish after StopIntake = %+v, want a refusal", r)
	}
	if err := s.Close(b.ctx); err != nil {
		t.Fatal(err)
	}
	if lines := b.log.Lines("WARN", "messages are lost", "subscription=jobs", "own=1"); len(lines) != 1 {
		t.Errorf("logged %s", b.log)
	}
	s = b.subscribe("jobs")
	b.mustPublish(servicetest.Message("jobs", "4"))
	sender := connect(t, dials(settings.PatternQueue, b.address()), pluginapi.Usage{})
	sender.mustPublish(servicetest.Message("jobs", "5"))
	servicetest.Expect(t, "deliveries", servicetest.Texts(b.take(s, 2)), "jobs 4", "jobs 5")
	b.end()
	if lines := b.log.Lines("messages are lost"); len(lines) != 1 {
		t.Errorf("logged %s", b.log)
	}
}

// An endpoint that dials reports its link as up while a peer is connected.
func TestReportLink(t *testing.T) {
	reader := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	sender := connect(t, dials(settings.PatternQueue, reader.address()), pluginapi.Usage{})
	states := make(chan pluginapi.LinkState, 16)
	sender.conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { states <- s })
	if s := waittest.Receive(t, states); !s.Up {
		t.Errorf("got %+v", s)
	}
	reader.end()
	if s := waittest.Receive(t, states); s.Up || s.Reason == "" {
		t.Errorf("got %+v", s)
	}
}

func TestClosedEndpointRefusesPublishAndSubscribe(t *testing.T) {
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	b.end()
	if r := servicetest.Publish(t.Context(), t, b.conn, servicetest.Message("jobs", "1"))[0]; r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultClosed {
		t.Errorf("%+v", r)
	}
	if _, err := b.conn.Subscribe(t.Context(), pluginapi.Registration{Name: "jobs"}); err == nil {
		t.Error("Subscribe succeeded after Close")
	}
	if _, err := b.conn.Close(t.Context()); err != nil {
		t.Errorf("closed again: %v", err)
	}
}

// A message over max_message is delivered as undecodable, without its payload and headers.
// Other messages still arrive.
func TestReceiveOverLimit(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternRPC} {
		t.Run(pattern, func(t *testing.T) {
			set := binds(pattern, anyPort)
			set.MaxMessage = 1000
			reader := connect(t, set, reading("jobs"))
			s := reader.subscribe("jobs")
			sender := connect(t, dials(pattern, reader.address()), pluginapi.Usage{})
			for _, size := range []int{900, 2000} {
				m := servicetest.Message("jobs", strings.Repeat("x", size), "k", "v")
				if pattern == settings.PatternQueue {
					sender.mustPublish(m)
					continue
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				go func() { _, _ = sender.conn.(pluginapi.Requester).Request(ctx, m) }()
			}
			for range 2 {
				d := reader.take(s, 1)[0]
				switch size := len(d.Message.Payload); {
				case size == 900 && d.Undecodable == nil:
				case size == 0 && d.Undecodable != nil && d.Undecodable.Code == core.FaultTooLarge && header(d.Message, "k") == "":
				default:
					t.Errorf("%d bytes, headers %v, %v", size, d.Message.Headers, d.Undecodable)
				}
				if pattern == settings.PatternRPC && header(d.Message, "reply-to") == "" {
					t.Errorf("headers %v", d.Message.Headers)
				}
			}
		})
	}
}
