// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestWithNameChoosesTheDestinationOfOneMessage(t *testing.T) {
	passOn := host.WithPublishMiddleware(func(next host.PublishNext) host.PublishNext { return next })
	for _, opts := range [][]host.Option{nil, {passOn}} {
		q := rig.NewQueues()
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			if m.Message.Name == "a/#" {
				return new(pluginapi.Refused(&core.Fault{Code: core.FaultInvalid, Message: "wildcard"}))
			}
			return nil
		}
		_, p := rig.ServeDelaying(t, q, []host.SendOption{host.WithName("c")}, opts...)
		for _, name := range []string{"a/#", "", "\xff"} {
			if _, err := p.Publish(t.Context(), nil, host.WithName(name)); faultCode(t, err) != core.FaultInvalid || failure(t, err).To.Name != name {
				t.Errorf("%q: got %v, want a refusal of that name", name, err)
			}
		}
		rig.Async(t, p, "async", host.WithName("a"))
		rig.Async(t, p, "default")
		if _, err := p.Publish(t.Context(), []byte("sync"), host.WithName("b")); err != nil {
			t.Fatal(err)
		}
		q.Put("orders", "handler")
		waittest.Until(t, "the order is acked", func() bool { return len(q.Left("orders")) == 0 })
		if got, want := fmt.Sprint(q.Left("a"), q.Left("b"), q.Left("c"), q.Left("later")), "[async] [sync] [handler] [default]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDelayedPublishesUseTheCapabilitiesOfTheirOwnName(t *testing.T) {
	for _, crash := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			q, j := rig.NewQueues(), rig.OpenSQLite(t)
			undelayed := q.Publishing
			q.Publishing.MaxDelay = time.Hour
			q.Targets = func(to pluginapi.Target) *pluginapi.TargetReport {
				return map[string]*pluginapi.TargetReport{
					"stored":  {Publishing: undelayed},
					"invalid": {Findings: []pluginapi.Finding{{Option: "name", Message: "is reserved", Fix: "use another"}}},
				}[to.Name]
			}
			delay := host.WithDelay(time.Minute)
			s, p := rig.ServeDelaying(t, q, []host.SendOption{delay, host.WithName("stored")}, host.WithJournal(j))
			for _, name := range []string{"native", "stored", "invalid"} {
				if _, err := p.Publish(t.Context(), []byte("direct"), delay, host.WithName(name)); (err != nil) != (name == "invalid") {
					t.Errorf("crash %v, %s: got %v", crash, name, err)
				}
			}
			q.Put("orders", "handler")
			waittest.Until(t, "the order is acked", func() bool { return len(q.Left("orders")) == 0 })
			if crash {
				s.Abort()
				_ = s.Result(t)
				rig.ServeDelaying(t, q, nil, host.WithJournal(j))
			}
			for _, want := range []string{"[direct] []", "[direct] [direct handler]"} {
				time.Sleep(50 * time.Second)
				if got := fmt.Sprint(q.Left("native"), q.Left("stored")); got != want {
					t.Errorf("crash %v: got %s, want %s", crash, got, want)
				}
			}
		})
	}
}

func TestDistinctNamesAreNotRetained(t *testing.T) {
	if rig.RaceEnabled() {
		t.Skip("measures memory")
	}
	q := rig.NewQueues()
	q.Publishing.MaxDelay = time.Hour
	q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt { return new(pluginapi.Confirmed()) }
	_, p := rig.ServeDelaying(t, q, nil)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for i := range 30_000 { // uses 15 MB of names for delayed publishes, and 15 MB for immediate ones
		if _, err := p.Publish(t.Context(), nil, host.WithName(fmt.Sprintf("%01000d", i)), host.WithDelay(time.Duration(i%2))); err != nil {
			t.Fatal(err)
		}
	}
	if grown := heap() - before; grown > 8<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	}
}

func TestBinaryCorrelationIDIsLeftToTheTransport(t *testing.T) {
	q := rig.NewQueues()
	q.Publishing.Headers = core.HeadersNativeText
	_, p := rig.ServeDelaying(t, q, nil)
	if _, err := p.Publish(t.Context(), nil, host.WithHeader("Correlation-ID", "\x00\xff")); err != nil {
		t.Fatal(err)
	}
	if got := string(q.Took("later")[0].Headers[0].Value); got != "\x00\xff" {
		t.Errorf("got %q", got)
	}
}

func TestForwardTemplateRoutesOrDeadLettersEachMessage(t *testing.T) {
	type options struct {
		Priority int `json:"priority"`
	}
	q, s := rig.NewQueues(), rig.NewService(t)
	q.Messages = pluginapi.SchemaOf[options]()
	q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
		if got := string(m.Options.JSON()); m.Message.Name != "dead" && got != `{"priority":7}` {
			t.Errorf("got options %s", got)
		}
		return nil
	}
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("to/router"), func(_ context.Context, m *host.Message[[]byte]) error {
		m.ReplaceAll(bytes.Fields(m.Value)...)
		return nil
	}, host.Forward(in.To("to/{header:id}"), host.ForwardByTemplate(), host.ForwardMessageOptions(options{7})), host.MaxAttempts(9), host.DeadLetterTo(in.To("dead")))
	s.Serve(t)
	for id, payload := range map[string]string{"a": "one two", "b": "", "a/b": "level", "router": "loop"} {
		q.Take(core.Message{Name: "to/router", Payload: []byte(payload), Headers: core.Headers{{Name: "id", Value: []byte(id)}}}, nil)
	}
	q.Put("to/router", "missing")
	waittest.Until(t, "all are settled", func() bool { return len(q.Left("to/router")) == 0 })
	got := fmt.Sprint(q.Left("to/a"), q.Left("to/b"), q.Left("dead"), len(q.Verdicts("to/router")))
	if want := "[one two] [] [level loop missing] 5"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestForwardOptionsAreCheckedAtStartup(t *testing.T) {
	for _, c := range []struct {
		from, template, want string
		options              any
	}{
		{"a/retry", "{id}", "invalid placeholder", nil},
		{"a/retry", "{name}", "come back to this subscription", nil},
		{"a/retry", "b/{name}", "Forward.options.qos", map[string]any{"qos": 1}},
		{"a/#", "b/{name/2}", "retries are renamed to a/retry", nil},
	} {
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", rig.NewQueues())
		host.Handle(in.Subscription(c.from), rig.Acks, host.RetryTo(in.To("a/retry")),
			host.Forward(in.To(c.template), host.ForwardByTemplate(), host.ForwardMessageOptions(c.options)))
		if err := rig.StartError(t, s); len(err.Findings) != 1 || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
