// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

type parcel struct {
	ID int `json:"id"`
}

func TestHandlersSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", `{"id":1}`, `{"id":2}`, `{"id":3}`, `{"id":4}`, `{"id":5}`, `{`)
		q.Replay("orders")
		var seen []string
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[parcel]) error {
			seen = append(seen, fmt.Sprintf("%s %d attempt %d last %v", m.Name(), m.Value.ID, m.Attempt(), m.Last()))
			switch m.Value.ID {
			case 2:
				return host.Drop(errors.New("unwanted"))
			case 3:
				return host.DeadLetter(errors.New("poison"))
			case 4:
				if !m.Last() {
					return errors.New("not yet")
				}
			case 5:
				panic("boom")
			}
			return nil
		}, host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")), host.OnPanic(host.AsDrop))
		s.Launch(t)
		if err := s.Result(t); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"orders 1 attempt 1 last false", "orders 2 attempt 1 last false", "orders 3 attempt 1 last false",
			"orders 4 attempt 1 last false", "orders 5 attempt 1 last false",
			"orders 4 attempt 2 last true", // a local retry, so the broker sees only one ack
		}
		if diff := cmp.Diff(want, seen); diff != "" {
			t.Errorf("runs (-want +got):\n%s", diff)
		}
		wantVerdicts := []string{
			`ack {`, `ack {"id":1}`, `ack {"id":3}`, `ack {"id":4}`,
			`reject {"id":2}`, `reject {"id":5}`,
		}
		if diff := cmp.Diff(wantVerdicts, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
		dead := q.Took("dead")
		if len(dead) != 2 || string(dead[0].Payload) != `{"id":3}` || string(dead[1].Payload) != `{` {
			t.Fatalf("dead letters: %v", dead)
		}
		if got := dead[0].Headers.Value("x-longshore-reason"); got != "poison" {
			t.Errorf("the dead letter's reason is %q", got)
		}
		if lines := s.Log.Lines("code=L-ERR"); len(lines) != 3 {
			t.Errorf("got %d lines about errors, want 3: %v", len(lines), lines)
		}
		if lines := s.Log.Lines("code=L-PAN", "boom"); len(lines) != 1 {
			t.Errorf("got %v, want the panic logged", lines)
		}
	})
}

func TestMessagesAreSeenAsReceived(t *testing.T) {
	q := rig.NewQueues()
	q.Take(core.Message{
		Name: "orders", Payload: []byte("p"),
		Headers: core.Headers{{Name: "X-Tenant", Value: []byte("a")}, {Name: "x-tenant", Value: []byte("b")}},
	}, nil)
	q.End("orders")
	var kept *host.Message[core.Message]
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(_ context.Context, m *host.Message[core.Message]) error {
		if got := m.Header("X-TENANT"); got != "b" {
			t.Errorf("the header is %q, want the last one", got)
		}
		if len(m.Headers()) != 2 || string(m.Payload()) != "p" || m.Header("nothing") != "" {
			t.Errorf("got %v, %q", m.Headers(), m.Payload())
		}
		kept = m.Clone()
		return nil
	})
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Fatal(err)
	}
	if string(kept.Payload()) != "p" || kept.Header("x-tenant") != "b" || kept.Name() != "orders" || string(kept.Value.Payload) != "p" {
		t.Errorf("the clone holds %+v", kept)
	}
	var own host.Message[parcel]
	if own.Name() != "" || own.Header("x") != "" || own.Payload() != nil || own.Attempt() != 0 || own.Last() {
		t.Error("the zero Message is not empty")
	}
}

func TestForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := rig.NewQueues(), rig.NewQueues()
		in.Take(core.Message{Name: "a", Payload: []byte("one"), Headers: core.Headers{
			{Name: "X-Tenant", Value: []byte("t")}, {Name: "x-ruststream-retry-count", Value: []byte("1")},
			{Name: "x-longshore-reason", Value: []byte("old")},
		}}, nil)
		in.Put("b", "two")
		in.Put("c", "three")
		for _, name := range []string{"a", "b", "c"} {
			in.Replay(name)
		}
		var refused atomic.Int32
		out.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			if m.Message.Name == "c-out" && refused.Add(1) == 1 {
				return &pluginapi.Receipt{Status: pluginapi.ReceiptRefused, Fault: &core.Fault{Code: core.FaultInvalid, Message: "no"}}
			}
			return nil
		}
		s := rig.NewService(t)
		ein, eout := rig.Attach(s.Host, "in", in), rig.Attach(s.Host, "out", out)
		host.Handle[[]byte](ein.Subscription("a"), nil, host.Forward(eout.To("a-out")))
		host.Handle(ein.Subscription("b"), func(_ context.Context, m *host.Message[[]byte]) error {
			m.Replace([]byte("new " + string(m.Value)))
			return nil
		}, host.Forward(eout.To("b-out")))
		host.Handle[[]byte](ein.Subscription("c"), nil, host.Forward(eout.To("c-out")))
		s.Launch(t)
		if err := s.Result(t); err != nil {
			t.Fatal(err)
		}
		a, b, c := out.Took("a-out"), out.Took("b-out"), out.Took("c-out")
		if len(a) != 1 || len(b) != 1 || len(c) != 1 {
			t.Fatalf("forwarded %v, %v, %v", a, b, c)
		}
		want := core.Message{Name: "a-out", Payload: []byte("one"), Headers: core.Headers{{Name: "X-Tenant", Value: []byte("t")}}}
		if diff := cmp.Diff(want, a[0]); diff != "" {
			t.Errorf("forwarded (-want +got):\n%s", diff)
		}
		if got := string(b[0].Payload); got != "new two" {
			t.Errorf("the replaced payload is %q", got)
		}
		if got := s.Health().Endpoints[0].Subscriptions[2].Counters; got.Retried != 1 || got.Waited != 0 {
			t.Errorf("got %+v, want the failed forward to use an attempt", got)
		}
	})
}

func TestBackoffDelaysPlainRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		var at []time.Time
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			at = append(at, time.Now())
			return errors.New("always")
		}, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")), host.Backoff(host.Exponential(100*time.Millisecond, time.Second)))
		s.Launch(t)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(at) != 3 {
			t.Fatalf("%d runs, want 3", len(at))
		}
		for i, longest := range []time.Duration{100 * time.Millisecond, 200 * time.Millisecond} {
			if d := at[i+1].Sub(at[i]); d <= 0 || d > longest {
				t.Errorf("attempt %d came after %v, want up to %v", i+2, d, longest)
			}
		}
		if dead := q.Took("dead"); len(dead) != 1 || dead[0].Headers.Value("x-ruststream-retry-count") != "3" {
			t.Errorf("dead letters: %v", dead)
		}
		s.ShutDown(t)
	})
}

func TestRetryToFuncIsAskedForEachCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Targets = func(t pluginapi.Target) *pluginapi.TargetReport {
			if t.Name == "bad/#" {
				return &pluginapi.TargetReport{Findings: []pluginapi.Finding{{Message: "a wildcard is no name"}}}
			}
			return nil
		}
		for _, p := range []string{"good", "bad", "nowhere", "error", "panic", "empty"} {
			q.Put("orders", p)
		}
		q.End("orders")
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), rig.Retries, host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")),
			host.RetryToFunc(func(m core.Message, attempt uint64) (core.Destination, error) {
				if attempt != 1 {
					t.Errorf("asked for attempt %d", attempt)
				}
				switch p := string(m.Payload); p {
				case "good":
					return rig.Dest("", "again"), nil
				case "bad":
					return rig.Dest("in", "bad/#"), nil
				case "nowhere":
					return rig.Dest("nowhere", "x"), nil
				case "error":
					return core.Destination{}, errors.New("cannot say")
				case "panic":
					panic("boom")
				default:
					return core.Destination{}, nil
				}
			}))
		s.Launch(t)
		if err := s.Result(t); err != nil {
			t.Fatal(err)
		}
		if got := q.Took("again"); len(got) != 1 || string(got[0].Payload) != "good" {
			t.Errorf("copied: %v", got)
		}
		if got := s.Log.Lines("level=WARN", "retry has no valid destination", "a wildcard is no name"); len(got) != 1 {
			t.Errorf("got %q, want a warning with the reason", s.Log.Lines("level=WARN"))
		}
		want := []string{"bad", "empty", "error", "nowhere", "panic"}
		if diff := cmp.Diff(want, q.Left("dead")); diff != "" {
			t.Errorf("dead letters (-want +got):\n%s", diff)
		}
	})
}

func TestFailFastStopsTheService(t *testing.T) {
	for name, c := range map[string]struct {
		payload string
		rules   []host.Rule
	}{
		"a panic":                       {`{"id":7}`, []host.Rule{host.OnPanic(host.FailFast)}},
		"undecodable":                   {`{`, []host.Rule{host.OnUndecodable(host.FailFast)}},
		"a panic with an attempt limit": {`{"id":7}`, []host.Rule{host.OnPanic(host.FailFast), host.MaxAttempts(1)}},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			q.Put("orders", c.payload)
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[parcel]) error {
				panic(rig.ErrBroken)
			}, c.rules...)
			s.Launch(t)
			err := s.Result(t)
			var e *host.HandlerError
			if !errors.As(err, &e) || e.Subscription != "orders" || e.Endpoint != "in" {
				t.Fatalf("got %v, want a *HandlerError", err)
			}
			if name != "undecodable" && !errors.Is(err, rig.ErrBroken) {
				t.Errorf("%v does not wrap the panic value", err)
			}
			if left := q.Left("orders"); len(left) != 1 {
				t.Errorf("the queue has %v left, want the delivery unsettled", left)
			}
			if lines := s.Log.Lines("code=L-FF"); len(lines) != 1 {
				t.Errorf("got %v, want one line", lines)
			}
		})
	}
}

func TestFailFastDuringShutdownIsReturned(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "one")
	s := rig.NewService(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		stop()
		panic(rig.ErrBroken)
	}, host.OnPanic(host.FailFast))
	if err := s.Run(ctx); !errors.As(err, new(*host.HandlerError)) {
		t.Errorf("got %v, want a *HandlerError", err)
	}
}

func TestTimeoutEndsTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		q.End("orders")
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			began := time.Now()
			<-ctx.Done()
			if took := time.Since(began); took != time.Minute {
				t.Errorf("the context ended after %v, want 1m", took)
			}
			return host.Drop(ctx.Err())
		}, host.Timeout(time.Minute))
		s.Launch(t)
		if err := s.Result(t); err != nil {
			t.Fatal(err)
		}
		// Unlike a cancellation at shutdown, a timeout does not discard the handler's outcome.
		if diff := cmp.Diff([]string{"reject one"}, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
	})
}

func TestHostEndsWithItsSources(t *testing.T) {
	for name, c := range map[string]struct {
		close  func(q *rig.Queues, name string)
		opts   []host.Option
		stays  bool
		copies int
	}{
		"that end":            {(*rig.Queues).End, nil, false, 0},
		"that catch up":       {(*rig.Queues).Replay, nil, false, 0},
		"but not with StayUp": {(*rig.Queues).End, []host.Option{host.StayUp()}, true, 0},
		"after a copy":        {(*rig.Queues).Replay, nil, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("a", "one")
				q.Put("b", "two")
				c.close(q, "a")
				c.close(q, "b")
				s := rig.NewService(t, c.opts...)
				in := rig.Attach(s.Host, "in", q)
				var runs atomic.Int32
				var rules []host.Rule
				if c.copies > 0 {
					rules = append(rules, host.RetryTo(in.To("a")))
				}
				host.Handle(in.Subscription("a"), func(_ context.Context, m *host.Message[[]byte]) error {
					if runs.Add(1) == 1 {
						return host.RetryAfter(time.Minute, nil) // the host must wait for this retry and handle it
					}
					return nil
				}, rules...)
				host.Handle(in.Subscription("b"), rig.Acks)
				s.Launch(t)
				time.Sleep(30 * time.Second)
				select {
				case err := <-s.Done:
					t.Fatalf("ended with a retry waiting: %v", err)
				default:
				}
				time.Sleep(5 * time.Minute)
				if c.stays {
					if !s.Ready() {
						t.Error("not ready any more")
					}
					s.Stop()
				}
				if err := s.Result(t); err != nil {
					t.Fatal(err)
				}
				if got := runs.Load(); got != 2 || len(q.Took("a")) != 1+c.copies {
					t.Errorf("got %d runs and the messages %q, want a retry and %d copies", got, q.Texts("a"), c.copies)
				}
			})
		})
	}
}

func TestHostWithoutSubscriptionsKeepsRunning(t *testing.T) {
	q := rig.NewQueues()
	s := rig.NewService(t)
	p := host.To[parcel](s.Host, rig.Attach(s.Host, "out", q).To("orders"))
	if _, err := p.Publish(t.Context(), parcel{7}); !errors.Is(err, host.ErrEndpointDown) || !strings.Contains(err.Error(), "call Run before publishing") {
		t.Errorf("before Run: got %v, want ErrEndpointDown", err)
	}
	s.Serve(t)
	r, err := p.Publish(t.Context(), parcel{7}, host.WithHeader("a", "1"), host.WithHeader("A", "2"), host.WithContentType("application/json"))
	if err != nil || r.Unrouted {
		t.Fatalf("got %v, %v", r, err)
	}
	want := []core.Message{{Name: "orders", Payload: []byte(`{"id":7}`), Headers: core.Headers{
		{Name: "a", Value: []byte("1")}, {Name: "A", Value: []byte("2")}, {Name: "content-type", Value: []byte("application/json")},
	}}}
	if diff := cmp.Diff(want, q.Took("orders")); diff != "" {
		t.Errorf("published (-want +got):\n%s", diff)
	}
	s.ShutDown(t)
	if _, err := p.Publish(t.Context(), parcel{7}); !errors.Is(err, host.ErrEndpointDown) {
		t.Errorf("after Run: got %v, want ErrEndpointDown", err)
	}
}

func TestPublishErrors(t *testing.T) {
	synctest.Test(t, testPublishErrors)
}

func testPublishErrors(t *testing.T) {
	q := rig.NewQueues()
	q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
		switch string(m.Message.Payload) {
		case "refused":
			return &pluginapi.Receipt{Status: pluginapi.ReceiptRefused, Fault: &core.Fault{Code: core.FaultDenied, Message: "no"}}
		case "unknown":
			return &pluginapi.Receipt{Status: pluginapi.ReceiptUnknown, Fault: &core.Fault{Code: core.FaultTimeout, Message: "no answer"}}
		case "unread":
			return &pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: true, Position: []byte("7")}
		}
		return nil
	}
	s := rig.NewService(t)
	p := host.To[[]byte](s.Host, rig.Attach(s.Host, "out", q).To("orders"))
	s.Serve(t)
	for payload, want := range map[string]struct {
		maybe bool
		code  core.FaultCode
	}{"refused": {false, core.FaultDenied}, "unknown": {true, core.FaultTimeout}} {
		_, err := p.Publish(t.Context(), []byte(payload))
		var e *host.PublishError
		var f *core.Fault
		if !errors.As(err, &e) || e.MaybeSent != want.maybe || !errors.As(err, &f) || f.Code != want.code || e.To != rig.Dest("out", "orders") {
			t.Errorf("%s: got %v (maybe sent %v)", payload, err, e != nil && e.MaybeSent)
		}
	}
	if r, err := p.Publish(t.Context(), []byte("unread")); err != nil || !r.Unrouted || string(r.Position) != "7" {
		t.Errorf("unread: got %v, %v", r, err)
	}
	s.Crash("out")
	synctest.Wait()
	if _, err := p.Publish(t.Context(), []byte("x")); !errors.Is(err, host.ErrEndpointDown) {
		t.Errorf("at an endpoint that is down: got %v, want at once ErrEndpointDown", err)
	}
	waittest.Until(t, "the endpoint comes back", func() bool {
		_, err := p.Publish(t.Context(), []byte("x"))
		return err == nil
	})
}
