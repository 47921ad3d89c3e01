// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// requestError returns the *RequestError that err wraps, or fails the test.
func requestError(t *testing.T, err error) *host.RequestError {
	t.Helper()
	var e *host.RequestError
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want a *RequestError", err)
	}
	return e
}

func request(ctx context.Context, x *rig.Exchange, name, text string, opts ...host.SendOption) (string, error) {
	reply, err := host.Request[[]byte, []byte](ctx, x.Host, x.Mem.To(name), []byte(text), opts...)
	return string(reply), err
}

func TestRequest(t *testing.T) {
	type question struct{ N int }
	type answer struct{ Twice int }
	x := rig.NewExchange(t, settings.Settings{}, host.WithPublishMiddleware(marks("a")))
	var ids sync.Map
	x.Respond("twice", func(m memory.Message) memory.Message {
		id, _ := m.Header("correlation-id")
		path, _ := m.Header("path")
		if _, known := ids.LoadOrStore(id, true); known || len(id) < 20 || path != "a" {
			t.Errorf("correlation id %q, path %q", id, path)
		}
		var n int
		_, _ = fmt.Sscanf(string(m.Payload), `{"N":%d}`, &n)
		return memory.Text(fmt.Sprintf(`{"Twice":%d}`, 2*n))
	})
	x.Respond("own", func(m memory.Message) memory.Message {
		id, _ := m.Header("correlation-id")
		return memory.Text(id)
	})
	x.Respond("proto", func(m memory.Message) memory.Message {
		return memory.Message{Headers: core.Headers{{Name: "Content-Type", Value: []byte("application/json")}}, Payload: []byte(`"v"`)}
	})
	x.Respond("message", func(m memory.Message) memory.Message {
		return memory.Message{Headers: core.Headers{{Name: "a", Value: []byte("b")}}, Payload: m.Payload}
	})
	x.Serve(t)
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			got, err := host.Request[question, answer](x.Ctx, x.Host, x.Mem.To("twice"), question{i})
			if err != nil || got.Twice != 2*i {
				t.Errorf("twice %d: got %v, %v", i, got, err)
			}
		})
	}
	all.Wait()
	if got, err := request(x.Ctx, x, "own", "", host.WithHeader("Correlation-ID", "mine")); err != nil || got != "mine" {
		t.Errorf("own id: got %q, %v", got, err)
	}
	if got, err := host.Request[[]byte, *wrapperspb.StringValue](x.Ctx, x.Host, x.Mem.To("proto"), nil); err != nil || got.GetValue() != "v" {
		t.Errorf("protobuf: got %v, %v", got, err)
	}
	m, err := host.Request[core.Message, core.Message](x.Ctx, x.Host, x.Mem.To("message"), core.Message{Payload: []byte("p")})
	if a, _ := m.Headers.Get("a"); err != nil || string(a) != "b" || string(m.Payload) != "p" {
		t.Errorf("message: got %v, %v", m, err)
	}
}

func TestRequestIsRefused(t *testing.T) {
	set := settings.Settings{}.WithDestination("small", settings.Destination{MaxBytes: 3, Headers: "none"}).
		WithDestination("plain", settings.Destination{Headers: "none"}).
		WithDestination("refused", settings.Destination{Refuse: "not today"})
	x := rig.NewExchange(t, set)
	x.Respond("small", func(m memory.Message) memory.Message {
		return memory.Text(fmt.Sprint(len(m.Headers), string(m.Payload)))
	})
	x.Respond("json", func(memory.Message) memory.Message { return memory.Text("no JSON") })
	without := rig.Attach(x.Host, "without", rig.NewQueues())
	if _, err := request(t.Context(), x, "small", "m"); !errors.Is(requestError(t, err), host.ErrEndpointDown) || requestError(t, err).MaybeSent {
		t.Errorf("before Run: %v", err)
	}
	x.Serve(t)
	if got, err := request(x.Ctx, x, "small", "abc"); err != nil || got != "0abc" {
		t.Errorf("a destination without headers: got %q, %v", got, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	text := func(d core.Destination, opts ...host.SendOption) error {
		_, err := host.Request[[]byte, []byte](x.Ctx, x.Host, d, []byte("four"), opts...)
		return err
	}
	for name, c := range map[string]struct {
		err     error
		wantErr string
		sent    bool
		is      error
	}{
		"too large":        {text(x.Mem.To("small")), "limit of 3", false, nil},
		"a header":         {text(x.Mem.To("plain"), host.WithHeader("a", "")), "remove a", false, nil},
		"not attached":     {text(rig.Dest("nowhere", "a")), "attach one named \"nowhere\"", false, nil},
		"no name":          {text(x.Mem.To("")), "has no name", false, nil},
		"zero timeout":     {text(x.Mem.To("small"), host.WithTimeout(0)), "invalid timeout 0s", false, nil},
		"no such options":  {text(x.Mem.To("x"), host.WithOptions(map[string]int{"a": 1})), "a: is not a known field", false, nil},
		"no responder":     {text(x.Mem.To("x")), "no responder", false, nil},
		"refused":          {text(x.Mem.To("refused")), "not today", false, nil},
		"without requests": {text(without.To("x")), "does not support requests", false, host.ErrNoRequests},
		"cancelled":        {func() error { _, err := request(ended, x, "small", ""); return err }(), "canceled", false, context.Canceled},
		"unreadable reply": {func() error {
			_, err := host.Request[int, map[string]int](x.Ctx, x.Host, x.Mem.To("json"), 1)
			return err
		}(), "decode JSON", true, nil},
		"encoding fails": {func() error {
			_, err := host.Request[float64, int](x.Ctx, x.Host, x.Mem.To("json"), 1, host.WithContentType("a/b"))
			return err
		}(), "encode float64", false, nil},
	} {
		e := requestError(t, c.err)
		if e.MaybeSent != c.sent || !strings.Contains(e.Error(), c.wantErr) || c.is != nil && !errors.Is(e, c.is) {
			t.Errorf("%s: got %v, want %q, MaybeSent %v", name, e, c.wantErr, c.sent)
		}
	}
}

func TestRequestTimesOut(t *testing.T) {
	for name, c := range map[string]struct {
		opts  []host.SendOption
		ctx   time.Duration
		after time.Duration
	}{
		"by default":     {nil, 0, 30 * time.Second},
		"by WithTimeout": {[]host.SendOption{host.WithTimeout(time.Minute)}, 0, time.Minute},
		"by the context": {nil, time.Second, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := rig.NewExchange(t, settings.Settings{})
				release := make(chan struct{})
				x.Respond("slow", func(m memory.Message) memory.Message {
					<-release
					return m
				})
				x.Serve(t)
				ctx := t.Context()
				if c.ctx > 0 {
					limited, cancel := context.WithTimeout(ctx, c.ctx)
					defer cancel()
					ctx = limited
				}
				began := time.Now()
				_, err := request(ctx, x, "slow", "m", c.opts...)
				if e := requestError(t, err); !e.MaybeSent || !errors.Is(e, context.DeadlineExceeded) || time.Since(began) != c.after {
					t.Errorf("got %v after %v, want a timeout after %v", e, time.Since(began), c.after)
				}
				close(release)
				synctest.Wait()
				x.ShutDown(t)
			})
		})
	}
}

// When the plugin is killed, pending requests fail with MaybeSent. Requests work again after it restarts.
func TestRequestsOfAKilledPlugin(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond))
	mem := b.Attach(s.Host, "mem", b.Settings)
	release := make(chan struct{})
	var asked atomic.Int64
	b.Respond("slow", func(m memory.Message) memory.Message {
		asked.Add(1)
		<-release
		return m
	})
	s.Serve(t)
	c, err := b.Client(b.Ctx, "mem")
	b.Must(t, err)
	const n = 100
	errs := make(chan error, n)
	for range n {
		go func() {
			_, err := host.Request[[]byte, []byte](b.Ctx, s.Host, mem.To("slow"), []byte("m"))
			errs <- err
		}()
	}
	waittest.Until(t, "all requests have arrived", func() bool { return asked.Load() == n })
	b.Must(t, c.Kill())
	for range n {
		e := requestError(t, waittest.Receive(t, errs))
		if !e.MaybeSent || faultCode(t, e) != core.FaultUnavailable {
			t.Fatalf("got %v", e)
		}
	}
	close(release)
	waittest.Until(t, "a request succeeds after the restart", func() bool {
		reply, err := host.Request[[]byte, []byte](b.Ctx, s.Host, mem.To("slow"), []byte("again"))
		return err == nil && string(reply) == "again"
	})
	s.ShutDown(t)
	b.NothingLeft(t)
}

// Shutdown waits for pending requests, but only until the drain limit.
func TestShutdownWaitsForRequests(t *testing.T) {
	for name, limit := range map[string]time.Duration{"in time": 0, "cut off": 50 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := rig.NewExchange(t, settings.Settings{}, host.WithDrainLimit(limit))
				asked, release := make(chan struct{}), make(chan struct{})
				x.Respond("slow", func(m memory.Message) memory.Message {
					close(asked)
					<-release
					return m
				})
				x.Serve(t)
				errs := make(chan error, 1)
				go func() {
					_, err := request(t.Context(), x, "slow", "m")
					errs <- err
				}()
				waittest.Receive(t, asked)
				x.Stop()
				if limit > 0 {
					if e := requestError(t, waittest.Receive(t, errs)); !e.MaybeSent {
						t.Errorf("got %v", e)
					}
					close(release)
				} else {
					waittest.Until(t, "shutdown has begun", func() bool { return len(x.Log.Lines("host is shutting down")) == 1 })
					close(release)
					if err := waittest.Receive(t, errs); err != nil {
						t.Error(err)
					}
				}
				if err := x.Result(t); err != nil {
					t.Error(err)
				}
				if _, err := request(t.Context(), x, "slow", "m"); !errors.Is(requestError(t, err), host.ErrEndpointDown) {
					t.Errorf("after shutdown: %v", err)
				}
			})
		})
	}
}

// An endpoint has at most 1024 requests in flight. Further requests wait.
func TestRequestsWaitForRoom(t *testing.T) {
	synctest.Test(t, testRequestsWaitForRoom)
}

func testRequestsWaitForRoom(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{})
	release := make(chan struct{})
	var now, most atomic.Int64
	x.Respond("slow", func(m memory.Message) memory.Message {
		n := now.Add(1)
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		<-release
		now.Add(-1)
		return m
	})
	x.Serve(t)
	var all sync.WaitGroup
	for range 1100 {
		all.Go(func() {
			if _, err := request(x.Ctx, x, "slow", "m"); err != nil {
				t.Error(err)
			}
		})
	}
	waittest.Until(t, "1024 requests are in flight", func() bool { return now.Load() == 1024 })
	_, err := request(x.Ctx, x, "slow", "m", host.WithTimeout(time.Millisecond))
	if e := requestError(t, err); e.MaybeSent || !errors.Is(e, context.DeadlineExceeded) {
		t.Errorf("got %v", e)
	}
	close(release)
	all.Wait()
	if most.Load() > 1024 {
		t.Errorf("%d at a time", most.Load())
	}
}

func TestRequestMiddlewareThatMisbehaves(t *testing.T) {
	for name, c := range map[string]struct {
		middleware func(ctx context.Context, o *host.Outgoing, next host.PublishNext) (host.Receipt, error)
		wantErr    string
		sent       bool
	}{
		"does not call next": {func(context.Context, *host.Outgoing, host.PublishNext) (host.Receipt, error) {
			return host.Receipt{}, nil
		}, "request to q@mem: middleware neither sent the request nor returned an error", false},
		"calls next twice": {func(ctx context.Context, o *host.Outgoing, next host.PublishNext) (host.Receipt, error) {
			_, _ = next(ctx, o)
			return next(ctx, o)
		}, "request to q@mem (it may have been sent): the message was already sent; middleware may call next only once here", true},
		"a context without a deadline": {func(_ context.Context, o *host.Outgoing, next host.PublishNext) (host.Receipt, error) {
			return next(context.Background(), o)
		}, "", false},
		"wraps the error": {func(ctx context.Context, o *host.Outgoing, next host.PublishNext) (host.Receipt, error) {
			o.Delay = -1
			_, err := next(ctx, o)
			return host.Receipt{}, fmt.Errorf("mine: %w", err)
		}, "request to q@mem: mine: request to q@mem: invalid delay -1ns; use a positive duration, or 0 for none", false},
	} {
		t.Run(name, func(t *testing.T) {
			x := rig.NewExchange(t, settings.Settings{}, host.WithPublishMiddleware(around(c.middleware)))
			x.Respond("q", func(m memory.Message) memory.Message { return m })
			x.Serve(t)
			got, err := request(x.Ctx, x, "q", "m")
			if c.wantErr == "" {
				if err != nil || got != "m" {
					t.Errorf("got %q, %v", got, err)
				}
				return
			}
			if e := requestError(t, err); e.MaybeSent != c.sent || e.Error() != c.wantErr {
				t.Errorf("got %v, want %s", e, c.wantErr)
			}
		})
	}
}
