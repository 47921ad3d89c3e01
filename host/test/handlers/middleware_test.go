// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// logCalls returns middleware that logs its entry and exit, and adds its name to the context.
func logCalls(calls *rig.HookLog, name string) func(host.Next) host.Next {
	return func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			calls.Add("%s in", name)
			err := next(context.WithValue(ctx, ctxKey(name), name), m)
			calls.Add("%s out %v", name, err)
			return err
		}
	}
}

type ctxKey string

// The first middleware is the outermost. Middleware sees the raw message, and the context values that it
// adds reach the handler.
func TestMiddleware(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	var calls rig.HookLog
	look := func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			if _, limited := ctx.Deadline(); !limited {
				t.Error("middleware runs outside of the rule Timeout")
			}
			calls.Add("%s %s %s/%s %s attempt %d last %v snoozes %d published %v", m.Name(), m.Header("X-A"), m.Endpoint(), m.Subscription(),
				m.Payload(), m.Attempt(), m.Last(), m.Snoozes(), !m.Published().IsZero())
			return next(ctx, m)
		}
	}
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(ctx context.Context, m *host.Message[order]) error {
		calls.Add("handler %d %v %v", m.Value.ID, ctx.Value(ctxKey("one")), ctx.Value(ctxKey("two")))
		return host.Drop(nil)
	}, host.MaxAttempts(2), host.Timeout(time.Minute), host.Middleware(logCalls(&calls, "one"), look, logCalls(&calls, "two")))
	s.Serve(t)
	in.Take(core.Message{Name: "orders", Payload: []byte(`{"id":7}`), Headers: core.Headers{{Name: "x-a", Value: []byte("1")}}}, nil)
	put(in, "orders", "", "{") // undecodable: middleware does not run
	waittest.Until(t, "both are settled", func() bool { return len(in.Verdicts("orders")) == 2 })
	want := []string{
		"one in", `orders 1 in/orders {"id":7} attempt 1 last false snoozes 0 published false`, "two in",
		"handler 7 one two", "two out drop", "one out drop",
	}
	if diff := cmp.Diff(want, calls.Lines); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

type order struct {
	ID int `json:"id"`
}

// The middleware's result is the outcome, whatever the handler returned.
func TestMiddlewareDecides(t *testing.T) {
	foreign := make(chan host.Incoming, 1)
	for name, c := range map[string]struct {
		wrap func(next host.Next, ctx context.Context, m host.Incoming) error
		want string
		log  string // if not empty, exactly one log line must contain this text
	}{
		"nil without the handler acks": {
			func(host.Next, context.Context, host.Incoming) error { return nil }, "ack x", "",
		},
		"an error in place of an ack": {
			func(next host.Next, ctx context.Context, m host.Incoming) error {
				return errors.Join(next(ctx, m), host.DeadLetter(errors.New("why")))
			}, "ack x", "code=L-ERR",
		},
		"a wrapped message is accepted": {
			func(next host.Next, ctx context.Context, m host.Incoming) error {
				return next(ctx, struct{ host.Incoming }{m})
			}, "ack x", "",
		},
		"no message": {
			func(next host.Next, ctx context.Context, _ host.Incoming) error { return next(ctx, nil) }, "ack x",
			"middleware called next with a different message",
		},
		"a message of another subscription": {
			func(next host.Next, ctx context.Context, _ host.Incoming) error {
				return next(ctx, <-foreign)
			}, "ack x", "middleware called next with a different message",
		},
		"next is called twice": {
			func(next host.Next, ctx context.Context, m host.Incoming) error {
				return errors.Join(next(ctx, m), next(ctx, m))
			}, "ack x", "",
		},
		"an unrelated context": {
			func(next host.Next, _ context.Context, m host.Incoming) error { return next(context.Background(), m) }, "ack x", "",
		},
		"a panic counts as a handler panic": {
			func(host.Next, context.Context, host.Incoming) error { panic("ouch") }, "ack x", "panic=ouch",
		},
		"Goexit counts as a handler panic": {
			func(host.Next, context.Context, host.Incoming) error { runtime.Goexit(); return nil }, "ack x", "runtime.Goexit",
		},
		"a returned PanicError counts as a panic": {
			func(host.Next, context.Context, host.Incoming) error {
				return errors.Join(errors.New("more"), &host.PanicError{Value: "ouch", Stack: "here"})
			}, "ack x", "panic=ouch stack=here",
		},
		"an outcome that wraps a PanicError applies": {
			func(host.Next, context.Context, host.Incoming) error {
				return host.Drop(&host.PanicError{Value: "ouch"})
			}, "reject x", "code=L-ERR",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := rig.NewQueues()
			s := rig.NewService(t)
			e := rig.Attach(s.Host, "in", in)
			host.Handle(e.Subscription("orders"), rig.Acks, host.MaxAttempts(1), host.DeadLetterTo(e.To("q")), host.OnPanic(host.AsAck),
				host.Middleware(func(next host.Next) host.Next {
					return func(ctx context.Context, m host.Incoming) error { return c.wrap(next, ctx, m) }
				}))
			select {
			case <-foreign:
			default:
			}
			foreign <- &host.Message[[]byte]{}
			s.Serve(t)
			in.Put("orders", "x")
			waittest.Until(t, "it is settled", func() bool { return len(in.Verdicts("orders")) == 1 })
			if got := in.Verdicts("orders")[0]; got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if c.log != "" && len(s.Log.Lines(c.log)) != 1 {
				t.Errorf("%d lines with %q, want one", len(s.Log.Lines(c.log)), c.log)
			}
		})
	}
}

// Middleware also runs on a subscription that only forwards.
func TestMiddlewareWithoutHandler(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	var calls rig.HookLog
	host.Handle[[]byte](rig.Attach(s.Host, "in", in).Subscription("orders"), nil, host.Forward(rig.Dest("", "out")), host.Middleware(logCalls(&calls, "one")))
	s.Serve(t)
	in.Put("orders", "x")
	waittest.Until(t, "it is forwarded", func() bool { return len(in.Took("out")) == 1 })
	if diff := cmp.Diff([]string{"one in", "one out <nil>"}, calls.Lines); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

func TestInvalidMiddlewareFailsStartup(t *testing.T) {
	same := func(next host.Next) host.Next { return next }
	for name, c := range map[string]struct {
		rules   []host.Rule
		message string
	}{
		"nil":               {[]host.Rule{host.Middleware(same, nil)}, "argument 2 is nil"},
		"returns nil":       {[]host.Rule{host.Middleware(same, func(host.Next) host.Next { return nil }, same)}, "argument 2 returned nil"},
		"panics when built": {[]host.Rule{host.Middleware(func(host.Next) host.Next { panic("no") }, same)}, "argument 1 panicked during setup: no"},
		"given twice":       {[]host.Rule{host.Middleware(same), host.Middleware(same)}, "given twice"},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, c.rules...)
			e := rig.StartError(t, s)
			if len(e.Findings) != 1 || !strings.Contains(e.Findings[0].Message, c.message) || len(e.Findings[0].Places) == 0 {
				t.Errorf("got %v, want one finding with %q", e, c.message)
			}
		})
	}
	t.Run("with batches", func(t *testing.T) {
		s := rig.NewService(t)
		host.HandleBatch(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), 10, time.Second,
			func(context.Context, []*host.Message[[]byte]) []error { return nil }, host.Middleware(same))
		e := rig.StartError(t, s)
		if len(e.Findings) != 1 || !strings.Contains(e.Findings[0].Message, "HandleBatch") || len(e.Findings[0].Places) != 2 {
			t.Errorf("got %v, want one finding with both places", e)
		}
	})
}
