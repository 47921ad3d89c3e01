// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestReplaceHeaders(t *testing.T) {
	header := func(name, value string) core.Header { return core.Header{Name: name, Value: []byte(value)} }
	csv := header("content-type", "text/csv")
	for name, tt := range map[string]struct {
		to                core.HeaderMode
		received, changes core.Headers
		want              string
	}{
		"sets, replaces and removes": {
			to:       core.HeadersNativeText,
			received: core.Headers{header("A", "1"), header("b", "1"), header("a", "2"), header("c", "1")},
			changes:  core.Headers{header("a", "3"), {Name: "C"}, header("d", ""), header("x-longshore-reason", "own")},
			want:     `[b="1" a="3" d=""]`,
		},
		"adds a content type":                {to: core.HeadersNativeText, changes: core.Headers{csv}, want: `[content-type="text/csv"]`},
		"leaves a bare payload bare":         {to: core.HeadersEnveloped, changes: core.Headers{csv}, want: "[]"},
		"replaces a type in an envelope":     {to: core.HeadersEnveloped, received: core.Headers{header("Content-Type", "a/b")}, changes: core.Headers{csv}, want: `[content-type="text/csv"]`},
		"adds a type beside other headers":   {to: core.HeadersEnveloped, changes: core.Headers{csv, header("a", "1")}, want: `[a="1" content-type="text/csv"]`},
		"omits a type that would be refused": {to: core.HeadersNone, changes: core.Headers{csv}, want: "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			in, out := rig.NewQueues(), rig.NewQueues()
			out.Publishing.Headers = tt.to
			in.Take(core.Message{Name: "in", Payload: []byte("x"), Headers: tt.received}, nil)
			in.Put("in", "next")
			in.Replay("in")
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", in).Subscription("in"), func(_ context.Context, m *host.Message[[]byte]) error {
				if string(m.Value) == "x" {
					m.ReplaceHeaders(tt.changes...)
				}
				return nil
			}, host.Forward(rig.Attach(s.Host, "out", out).To("out")), host.ReuseBuffers())
			s.Launch(t)
			if err := s.Result(t); err != nil {
				t.Fatal(err)
			}
			took := out.Took("out")
			if got := fmt.Sprint([]core.Header(took[0].Headers)); got != tt.want || len(took[1].Headers) > 0 {
				t.Errorf("got %s and then %v, want %s and then none", got, took[1].Headers, tt.want)
			}
		})
	}
}

func TestForwardKeepsCarryOnlyWithinATransportThatSetsForwardsCarry(t *testing.T) {
	for name, c := range map[string]struct {
		transport string
		asks      bool
		want      string
	}{
		"the same transport asks":         {transport: "queues", asks: true, want: "carry"},
		"the same transport does not ask": {transport: "queues"},
		"another transport asks":          {transport: "other", asks: true},
	} {
		t.Run(name, func(t *testing.T) {
			in, out, carries := rig.NewQueues(), rig.NewQueues(), make(chan string, 1)
			out.Name, out.Publishing.ForwardsCarry = c.transport, c.asks
			out.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
				carries <- string(m.Carry)
				return nil
			}
			s := rig.NewService(t)
			to := rig.Attach(s.Host, "out", out).To("copies")
			host.Handle(rig.Attach(s.Host, "in", in).Subscription("ask"), rig.Acks, host.Forward(to))
			s.Serve(t)
			in.Take(ask("{}"), []byte("carry"))
			if got := waittest.Receive(t, carries); got != c.want {
				t.Errorf("got carry %q, want %q", got, c.want)
			}
		})
	}
}

func TestOnNotAckedRunsOnceIfTheForwardCannotBeBuilt(t *testing.T) {
	var calls atomic.Int32
	onBroker(t, func(_ *host.Host, in *host.Endpoint) {
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			m.OnNotAcked(func(error) { calls.Add(1) })
			return nil
		}, host.Forward(in.To("out.{header:region}"), host.ForwardByTemplate()), host.MaxAttempts(1))
	}, func(b *hosttest.Broker, s *hosttest.Service) {
		b.Deliver("orders", hosttest.Text("has no region"))
		s.Wait()
		if got := calls.Load(); got != 1 {
			t.Errorf("got %d calls, want 1", got)
		}
	})
}
