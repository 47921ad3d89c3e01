// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// PublishWith sends its messages in order, after the handler succeeds and before the ack.
// After any other outcome, they are discarded.
func TestPublishWithSendsOnlyAfterTheHandlerSucceeds(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()), host.WithPublishMiddleware(marks("a")))
	first := host.To[[]byte](x.Host, x.Mem.To("first"), host.PublishMiddleware(marks("b")))
	second := host.To[map[string]int](x.Host, x.Mem.To("second"))
	release := x.HoldReceipts("second")
	returning := make(chan struct{})
	host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		for i := range 3 {
			if err := first.PublishWith(m, m.Value, host.WithHeader("n", fmt.Sprint(i)), host.WithDedupID("id")); err != nil {
				t.Error(err)
			}
			if err := second.PublishWith(m, map[string]int{"n": i}); err != nil {
				t.Error(err)
			}
		}
		if n := len(x.Texts("first")) + len(x.Texts("second")); n != 0 {
			t.Errorf("%d messages were sent before the handler of %s returned", n, m.Value)
		}
		switch string(m.Value) {
		case "dropped":
			return host.Drop(nil)
		case "panics":
			panic("boom")
		case "left":
			return host.Leave()
		}
		close(returning)
		return nil
	}, host.Publishes(first, second), host.Forward(x.Mem.To("third")), host.OnPanic(host.AsDrop))
	x.Publish("orders", memory.Text("dropped"), memory.Text("panics"), memory.Text("left"), memory.Text("acked"))
	x.Serve(t)
	waittest.Receive(t, returning)
	x.Held(t, "second", 3)
	if got := x.All("orders")[3].State; got != memory.Outstanding {
		t.Errorf("the delivery is %v before all receipts have arrived", got)
	}
	release()
	waittest.Until(t, "the last message is acked", func() bool { return x.All("orders")[3].State == memory.Acked })
	var got []string
	for _, m := range x.Published("first") {
		n, _ := m.Header("n")
		path, _ := m.Header("path")
		got = append(got, string(m.Payload)+n+path+m.DedupID)
	}
	got = append(append(got, x.Texts("second")...), x.Texts("third")...)
	want := []string{"acked0abid", "acked1abid", "acked2abid", `{"n":0}`, `{"n":1}`, `{"n":2}`, "acked"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// If one of a handler's publishes is refused, the message is retried and the other publishes are repeated.
// The dead letter records the *PublishError.
func TestRefusedPublishWithRetriesTheMessage(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
	a, b := host.To[[]byte](x.Host, x.Mem.To("a")), host.To[[]byte](x.Host, x.Mem.To("b"))
	x.FailPublishes("b", memory.PublishFault{Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultInvalid, Message: "no entry"}})
	var attempts atomic.Int64
	host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		attempts.Add(1)
		return errors.Join(a.PublishWith(m, m.Value), b.PublishWith(m, m.Value))
	}, host.Publishes(a, b), host.MaxAttempts(2), rig.Every(time.Millisecond), host.DeadLetterTo(x.Mem.To("dead")))
	x.Publish("orders", memory.Text("m"))
	x.Serve(t)
	if err := x.Wait(x.Ctx, "the dead letter", func(v memory.View) bool { return len(v.Published("dead")) == 1 }); err != nil {
		t.Fatal(err)
	}
	if got := attempts.Load(); got != 2 || len(x.Texts("a")) != 2 || len(x.Texts("b")) != 0 {
		t.Errorf("%d attempts, %v and %v sent", got, x.Texts("a"), x.Texts("b"))
	}
	typ, _ := x.Published("dead")[0].Header("x-longshore-error")
	reason, _ := x.Published("dead")[0].Header("x-longshore-reason")
	if typ != "*host.PublishError" || reason != "publish to b@mem: no entry" {
		t.Errorf("the dead letter says %q: %q", typ, reason)
	}
}

func TestPublishWithSendsNothingIfOneEndpointIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
		q := rig.NewQueues()
		q.NeverRestart = true
		other := x.Endpoint("other", host.Plugin{InProcess: q, Optional: true}, nil)
		a, b := host.To[[]byte](x.Host, x.Mem.To("a")), host.To[[]byte](x.Host, other.To("b"))
		var publishErr atomic.Value
		var once sync.Once
		host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			if err := a.PublishWith(m, m.Value); err != nil {
				return err
			}
			if err := b.PublishWith(m, m.Value); err != nil {
				publishErr.Store(err)
				return err
			}
			once.Do(func() {
				x.Crash("other")
				time.Sleep(time.Millisecond) // fake time passes only after the host has seen the crash
			})
			return nil
		}, host.Publishes(a, b), host.Backoff(host.Constant(20*time.Millisecond)))
		x.Serve(t)
		x.Publish("orders", memory.Text("m"))
		waittest.Until(t, "PublishWith says that the endpoint is down", func() bool { return publishErr.Load() != nil })
		if e := failure(t, publishErr.Load().(error)); !errors.Is(e, host.ErrEndpointDown) || e.MaybeSent {
			t.Errorf("got %v", e)
		}
		if got := x.Texts("a"); len(got) != 0 {
			t.Errorf("%v was sent, although the other endpoint is down", got)
		}
		if n := len(x.Log.Lines("L-ERR", "publish to b@other: endpoint is down")); n == 0 {
			t.Error("no line says why the first attempt failed")
		}
	})
}

func TestInvalidPublishWithFailsImmediately(t *testing.T) {
	set := settings.Settings{}.With("orders", settings.Queue()).WithDestination("small", settings.Destination{MaxBytes: 3})
	x := rig.NewExchange(t, set)
	out, small, undeclared := host.To[[]byte](x.Host, x.Mem.To("out")), host.To[[]byte](x.Host, x.Mem.To("small")), host.To[[]byte](x.Host, x.Mem.To("undeclared"))
	odd := host.To[func()](host.New(), x.Mem.To("out")) // belongs to a host that never runs
	kept := make(chan host.Incoming, 1)
	var got []string
	host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		for _, err := range []error{
			small.PublishWith(m, []byte("four")),
			undeclared.PublishWith(m, nil),
			out.PublishWith(m, nil, host.WithTimeout(time.Second)),
			out.PublishWith(m, nil, host.WithHeader("\xff", "")),
			out.PublishWith(m, nil, host.WithOptions(map[string]int{"a": 1})),
			out.PublishWith(m.Clone(), nil),
			out.PublishWith(&host.Message[[]byte]{}, nil),
			out.PublishWith(nil, nil),
			odd.PublishWith(m, nil),
		} {
			got = append(got, failure(t, err).Err.Error())
		}
		kept <- m
		return nil
	}, host.Publishes(out, small, out))
	x.Publish("orders", memory.Text("m"))
	x.Serve(t)
	m := waittest.Receive(t, kept)
	x.Settlements(t, "orders")
	want := []string{
		"4 bytes of payload and headers exceed the destination's limit of 3",
		"the subscription does not declare this destination; add the Publishes rule with this publisher to orders",
		"WithTimeout is not supported by PublishWith",
		"is not UTF-8",
		"options: a: is not a known field",
		"the message is not being handled",
		"the message is not being handled",
		"the message is not being handled",
		"the host is not running yet",
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("number %d: got %q, want %q", i, got[i], want[i])
		}
	}
	if err := out.PublishWith(m, nil); err == nil {
		t.Error("PublishWith succeeded after the handler had returned")
	}
	if n := len(x.Texts("out")) + len(x.Texts("small")); n != 0 {
		t.Errorf("%d messages were sent", n)
	}
}

func TestPublishWithLimitsMessagesAndBytesPerDelivery(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
	out := host.To[[]byte](x.Host, x.Mem.To("out"))
	host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		most, size := 1024, 1
		if string(m.Value) == "bytes" {
			most, size = 8, 1<<20
		}
		var all sync.WaitGroup
		var held atomic.Int64
		for range 4 { // PublishWith is safe for concurrent use
			all.Go(func() {
				for out.PublishWith(m, make([]byte, size)) == nil {
					held.Add(1)
				}
			})
		}
		all.Wait()
		err := out.PublishWith(m, nil)
		if held.Load() != int64(most) || faultCode(t, err) != core.FaultExhausted {
			t.Errorf("%s: buffered %d, then %v", m.Value, held.Load(), err)
		}
		return nil
	}, host.Publishes(out))
	x.Publish("orders", memory.Text("messages"), memory.Text("bytes"))
	x.Serve(t)
	x.Settlements(t, "orders")
	if n := len(x.Texts("out")); n != 1024+8 {
		t.Errorf("%d messages were published", n)
	}
}

// When middleware calls the handler again, the PublishWith messages of the failed calls are discarded.
// The middleware's own messages are kept.
func TestMiddlewareThatRunsAHandlerAgain(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
	out := host.To[string](x.Host, x.Mem.To("out"))
	runs := 0
	host.Handle(x.Mem.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		runs++
		if err := out.PublishWith(m, fmt.Sprint("run ", runs)); err != nil {
			return err
		}
		switch runs {
		case 1:
			return errors.New("once more")
		case 2:
			panic("once more")
		}
		return nil
	}, host.Publishes(out), host.Middleware(func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) (err error) {
			if err := out.PublishWith(m, "before"); err != nil {
				return err
			}
			for range 2 {
				func() {
					defer func() { _ = recover() }()
					_ = next(ctx, m)
				}()
			}
			return next(ctx, m)
		}
	}))
	x.Publish("orders", memory.Text("m"))
	x.Serve(t)
	x.Settlements(t, "orders")
	if diff := cmp.Diff([]string{`"before"`, `"run 3"`}, x.Texts("out")); diff != "" {
		t.Error(diff)
	}
}

func TestExplainShowsTheDestinationsOfPublishWith(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}.With("orders", settings.Queue()))
	out := host.To[[]byte](x.Host, x.Mem.To("receipts"))
	host.Handle(x.Mem.Subscription("orders"), rig.Acks, host.Publishes(out))
	tables, err := x.Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(tables[0]); !strings.Contains(text, "receipts@mem") {
		t.Errorf("Explain does not name the destination:\n%s", text)
	}
}

func TestInvalidPublishesRuleFailsStartup(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	for i, rules := range [][]host.Rule{
		{host.Publishes()},
		{host.Publishes(nil)},
		{host.Publishes(target{})},
		{host.Publishes(target{in.To("a")}), host.Publishes(target{in.To("a")})},
		{host.Publishes(target{rig.Dest("nowhere", "a")})},
		{host.Publishes(target{rig.Dest("", "a")})}, // valid: the endpoint defaults to the subscription's
	} {
		host.Handle(in.Subscription(fmt.Sprint("s", i)), rig.Acks, rules...)
	}
	var got []string
	for _, f := range rig.StartError(t, s).Findings {
		got = append(got, f.Subscription+" "+f.Option+" "+f.Message)
	}
	slices.Sort(got)
	want := []string{
		"s0 Publishes names no destination",
		"s1 Publishes argument 1 is not a publisher",
		"s2 Publishes names no destination",
		"s3 Publishes given twice",
		"s4 Publishes the endpoint of a@nowhere is not attached",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// target implements host.Target without being a Publisher.
type target struct{ d core.Destination }

func (t target) Destination() core.Destination { return t.d }
