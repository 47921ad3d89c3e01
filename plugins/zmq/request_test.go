// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// respond subscribes to name and publishes the replies that f returns, until the endpoint closes.
func (b *fixture) respond(name string, f func(m core.Message) []pluginapi.Outgoing) {
	b.t.Helper()
	s := b.subscribe(name)
	ctx, cancel := context.WithCancel(b.ctx)
	var done sync.WaitGroup
	done.Go(func() {
		for {
			batch, err := s.Receive(ctx, servicetest.AmpleRoom)
			for _, d := range batch.Deliveries {
				for i, r := range servicetest.Publish(b.ctx, b.t, b.conn, f(d.Message.Clone())...) {
					if r.Status != pluginapi.ReceiptConfirmed {
						b.t.Errorf("reply %d: %+v %v", i, r, r.Fault)
					}
				}
			}
			if batch.Memory != nil {
				batch.Memory.Release()
			}
			if err != nil {
				return
			}
		}
	})
	b.t.Cleanup(func() { cancel(); done.Wait() })
}

// header returns a header's value, or "" if it is missing.
func header(m core.Message, name string) string {
	v, _ := m.Headers.Get(name)
	return string(v)
}

func replyTo(m core.Message, payload string) pluginapi.Outgoing {
	r := servicetest.Message(header(m, "reply-to"), payload, "correlation-id", header(m, "correlation-id"))
	r.Purpose = pluginapi.PurposeReply
	return r
}

// echo replies with the request's name and payload.
func echo(m core.Message) []pluginapi.Outgoing {
	return []pluginapi.Outgoing{replyTo(m, m.Name+" "+string(m.Payload))}
}

func (b *fixture) request(ctx context.Context, name, payload string, headers ...string) (core.Message, error) {
	m, err := b.conn.(pluginapi.Requester).Request(ctx, servicetest.Message(name, payload, headers...))
	return m, err
}

// expectFault checks that err is a Fault with this code and contains all the words.
func expectFault(t *testing.T, err error, code core.FaultCode, words ...string) {
	t.Helper()
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || f.Code != code {
		t.Errorf("got %v, want %v", err, code)
		return
	}
	for _, w := range words {
		if !strings.Contains(f.Error(), w) {
			t.Errorf("%q lacks %q", f, w)
		}
	}
}

// Requests work whichever side binds. A correlation ID is generated unless the caller sets one.
func TestRequest(t *testing.T) {
	for network, address := range addresses(t) {
		for _, readerBinds := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, responder binds %v", network, readerBinds), func(t *testing.T) {
				responder, asker := pair(t, settings.PatternRPC, "calc", readerBinds, address)
				responder.respond("calc", echo)
				m, err := asker.request(asker.ctx, "sum", "1+1")
				if err != nil || m.Name != "reply" || string(m.Payload) != "sum 1+1" {
					t.Fatalf("got %+v, %v", m, err)
				}
				if id, want := header(m, "correlation-id"), fmt.Sprintf("req-%d-%016x", os.Getpid(), 1); id != want {
					t.Errorf("id %s, want %s", id, want)
				}
				m, err = asker.request(asker.ctx, "sum", "2+2", "Correlation-Id", "mine")
				if err != nil || header(m, "correlation-id") != "mine" || string(m.Payload) != "sum 2+2" {
					t.Errorf("got %+v, %v", m, err)
				}
			})
		}
	}
}

// Each reply goes to the peer that sent the request, even if the request has a forged reply-to header.
func TestConcurrentRequestersGetTheirOwnReplies(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("calc"))
	responder.respond("calc", func(m core.Message) []pluginapi.Outgoing {
		if n := len(m.Headers); n < 2 || m.Headers[0].Name != "reply-to" || !strings.HasPrefix(header(m, "reply-to"), "zmq-reply:") {
			t.Errorf("headers %v", m.Headers)
		}
		return echo(m)
	})
	var asking sync.WaitGroup
	for i := range 3 {
		asker := connect(t, dials(settings.PatternRPC, responder.address()), pluginapi.Usage{})
		for k := range 20 {
			asking.Go(func() {
				payload := fmt.Sprint(i, k)
				m, err := asker.request(asker.ctx, "n", payload, "reply-to", "zmq-reply:00")
				if err != nil || string(m.Payload) != "n "+payload {
					t.Errorf("%s: got %s, %v", payload, m.Payload, err)
				}
			})
		}
	}
	asking.Wait()
}

func TestRequestsAreSentRoundRobin(t *testing.T) {
	var places []string
	for i := range 2 {
		r := connect(t, binds(settings.PatternRPC, anyPort), reading("calc"))
		r.respond("calc", func(m core.Message) []pluginapi.Outgoing {
			return []pluginapi.Outgoing{replyTo(m, fmt.Sprint(i))}
		})
		places = append(places, r.address())
	}
	asker := connect(t, dials(settings.PatternRPC, places...), pluginapi.Usage{})
	got := make(map[string]int)
	waittest.Until(t, "both answer", func() bool {
		m, err := asker.request(asker.ctx, "x", "")
		if err != nil {
			t.Fatal(err)
		}
		got[string(m.Payload)]++
		return got["0"] > 0 && got["1"] > 0
	})
	clear(got)
	for range 10 {
		m, err := asker.request(asker.ctx, "x", "")
		if err != nil {
			t.Fatal(err)
		}
		got[string(m.Payload)]++
	}
	if got["0"] != 5 || got["1"] != 5 {
		t.Errorf("answered %v", got)
	}
}

// Replies with an unknown or missing correlation ID are skipped, and so are duplicates.
func TestRequestSkipsOtherReplies(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	responder.respond("calc", func(m core.Message) []pluginapi.Outgoing {
		other := replyTo(m, "other's")
		other.Message.Headers = servicetest.Headers("correlation-id", "other")
		none := replyTo(m, "nobody's")
		none.Message.Headers = nil
		return []pluginapi.Outgoing{other, none, replyTo(m, "right"), replyTo(m, "late")}
	})
	for range 3 {
		if m, err := asker.request(asker.ctx, "x", ""); err != nil || string(m.Payload) != "right" {
			t.Errorf("got %s, %v", m.Payload, err)
		}
	}
	waittest.Until(t, "the extra replies are skipped", func() bool { return len(asker.log.Lines("reply skipped", "skipped=9")) == 1 })
}

func TestRequestWithoutResponderNamesTheChosenPort(t *testing.T) {
	set := binds(settings.PatternRPC, anyPort)
	set.PeerWait = core.Duration(time.Millisecond)
	b := connect(t, set, pluginapi.Usage{})
	_, err := b.request(b.ctx, "x", "1")
	expectFault(t, err, core.FaultNotFound, b.address()+",")
}

func TestPendingRequestsFailWhenTheResponderDisconnects(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	s := responder.subscribe("calc")
	ended := make(chan error, 3)
	for i := range 3 {
		go func() {
			_, err := asker.request(asker.ctx, "x", fmt.Sprint(i))
			ended <- err
		}()
	}
	responder.take(s, 3)
	responder.end()
	for range 3 {
		expectFault(t, <-ended, core.FaultUnavailable, "request to x", "may have been handled")
	}
}

func TestCloseFailsPendingRequests(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	s := responder.subscribe("calc")
	ended := make(chan error, 1)
	go func() {
		_, err := asker.request(t.Context(), "x", "1") // not asker.ctx, which asker.end cancels
		ended <- err
	}()
	responder.take(s, 1)
	asker.end()
	expectFault(t, <-ended, core.FaultClosed, "request to x")
	_, err := asker.request(t.Context(), "x", "2")
	expectFault(t, err, core.FaultClosed, "request to x")
}

func TestRequestRefuses(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	s := responder.subscribe("calc")
	_, err := responder.request(t.Context(), "x", "")
	expectFault(t, err, core.FaultUnsupported, "request to x", "endpoint in", "calc")
	queue := connect(t, binds(settings.PatternQueue, anyPort), pluginapi.Usage{})
	_, err = queue.request(t.Context(), "x", "")
	expectFault(t, err, core.FaultUnsupported, "request to x", "queue", "rpc")
	_, err = asker.request(t.Context(), "x", "", "k", "a\nb")
	expectFault(t, err, core.FaultInvalid, `"k"`)
	_, err = asker.request(t.Context(), "", "")
	expectFault(t, err, core.FaultInvalid, "no name")

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1024)
	ask := func(headers ...string) {
		_, err := asker.request(ctx, "x", "", headers...)
		ended <- err
	}
	go ask("correlation-id", "mine")
	responder.take(s, 1)
	_, err = asker.request(ctx, "x", "", "correlation-id", "mine")
	expectFault(t, err, core.FaultConflict, "mine")
	for range 1023 {
		go ask()
	}
	responder.take(s, 1023)
	_, err = asker.request(ctx, "x", "")
	expectFault(t, err, core.FaultExhausted, "1024 requests")
	cancel()
	for range 1024 {
		expectFault(t, <-ended, core.FaultCanceled, "request to x")
	}
}

// A reply to a disconnected peer is refused, and the error names its reply address.
func TestReplyToPeerThatLeft(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	got := make(chan core.Message, 1)
	responder.respond("calc", func(m core.Message) []pluginapi.Outgoing { got <- m; return nil })
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := asker.request(ctx, "x", "1")
		ended <- err
	}()
	m := <-got
	cancel()
	<-ended
	asker.end()
	waittest.Until(t, "the peer is gone", func() bool {
		r := responder.publish(replyTo(m, "late"))[0]
		if r.Status != pluginapi.ReceiptRefused {
			return false
		}
		expectFault(t, r.Fault, core.FaultNotFound, header(m, "reply-to"))
		return true
	})
}

func TestReplyIsSentAfterTheSubscriptionCloses(t *testing.T) {
	responder, asker := pair(t, settings.PatternRPC, "calc", true, anyPort)
	s := responder.subscribe("calc")
	type answer struct {
		m   core.Message
		err error
	}
	got := make(chan answer, 1)
	go func() {
		m, err := asker.request(asker.ctx, "x", "1")
		got <- answer{m, err}
	}()
	m := responder.take(s, 1)[0].Message
	s.(pluginapi.IntakeStopper).StopIntake()
	if err := s.Close(responder.ctx); err != nil {
		t.Fatal(err)
	}
	responder.mustPublish(replyTo(m, "done"))
	if a := <-got; a.err != nil || string(a.m.Payload) != "done" {
		t.Errorf("got %+v", a)
	}
}
