// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// outcomeFromPayload is a handler that returns the outcome named by the payload.
func outcomeFromPayload(_ context.Context, m *host.Message[[]byte]) error {
	switch string(m.Value) {
	case "retry":
		return errors.New("no")
	case "drop":
		return host.Drop(errors.New("bad"))
	case "dead":
		return host.DeadLetter(nil)
	case "leave":
		return host.Leave()
	case "panic":
		panic("ouch")
	default:
		return nil
	}
}

// Hooks run once after each settlement. They do not run for a message that the handler leaves unsettled.
func TestHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		var calls rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), outcomeFromPayload, host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "q")),
			host.AfterSettle(calls.OnSettled), host.OnFinalFailure(calls.OnFailed))
		s.Serve(t)
		in.Put("orders", "fine", "retry", "drop", "dead", "leave", "panic")
		want := []string{ // the backoff turns each retry into a retry-after
			"failed dead 1 dead-lettered <nil> q",
			"failed drop 1 dropped bad ",
			"failed panic 2 dead-lettered handler panicked: ouch q",
			"failed retry 2 dead-lettered no q",
			"settled dead 1 dead-letter dead-lettered <nil>",
			"settled drop 1 drop dropped bad",
			"settled fine 1 ack acked <nil>",
			"settled panic 1 retry-after retried handler panicked: ouch",
			"settled panic 2 retry-after dead-lettered handler panicked: ouch",
			"settled retry 1 retry-after retried no",
			"settled retry 2 retry-after dead-lettered no",
		}
		waittest.Until(t, "all hooks have run", func() bool { return len(calls.All()) >= len(want) })
		if diff := cmp.Diff(want, calls.All()); diff != "" {
			t.Errorf("hook calls (-want +got):\n%s", diff)
		}
	})
}

// OnFinalFailure also runs when a lossy subscription rejects a message instead of dead-lettering it. That
// includes a message that arrives above its attempt limit and never reaches the handler.
func TestFinalFailuresWithoutDeadLetter(t *testing.T) {
	in := rig.NewQueues()
	in.Source.Counts = core.CountNative
	s := rig.NewLossyService()
	var calls rig.HookLog
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), outcomeFromPayload, host.MaxAttempts(2), host.OnFinalFailure(calls.OnFailed))
	in.Mu.Lock()
	x := in.Queue("orders")
	x.Ready = append(x.Ready, &rig.Item{M: core.Message{Name: "orders", Payload: []byte("late")}, Count: 7})
	in.Mu.Unlock()
	s.Serve(t)
	in.Put("orders", "retry")
	want := []string{"failed late 8 dropped <nil> ", "failed retry 2 dropped no "}
	waittest.Until(t, "the hook has run for both messages", func() bool { return len(calls.All()) >= len(want) })
	if diff := cmp.Diff(want, calls.All()); diff != "" {
		t.Errorf("hook calls (-want +got):\n%s", diff)
	}
}

// A panic or Goexit in a hook is logged, and the hook still runs for later messages.
func TestHookPanicIsLogged(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	var calls rig.HookLog
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), outcomeFromPayload,
		host.AfterSettle(func(ctx context.Context, x host.Settled) {
			calls.OnSettled(ctx, x)
			switch string(x.Message.Payload) {
			case "one":
				panic("ouch")
			case "two":
				runtime.Goexit()
			}
		}))
	s.Serve(t)
	in.Put("orders", "one", "two", "three")
	waittest.Until(t, "the hook has run for every message", func() bool { return len(calls.All()) == 3 })
	waittest.Until(t, "both are logged", func() bool {
		return len(s.Log.Lines("level=ERROR", "hook panicked", "panic=ouch", "rule=AfterSettle", "subscription=orders")) == 1 &&
			len(s.Log.Lines("level=ERROR", "runtime.Goexit")) == 1
	})
	s.ShutDown(t)
}

func TestShutdownWaitsForHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		began, release := make(chan struct{}), make(chan struct{})
		var calls rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), outcomeFromPayload,
			host.AfterSettle(func(ctx context.Context, x host.Settled) {
				if string(x.Message.Payload) == "one" {
					close(began)
					<-release
				}
				if ctx.Err() != nil {
					t.Error("the hook's context has ended")
				}
				calls.OnSettled(ctx, x)
			}))
		s.Serve(t)
		in.Put("orders", "one", "two")
		waittest.Receive(t, began)
		waittest.Until(t, "both are settled", func() bool { return len(in.Verdicts("orders")) == 2 })
		s.Stop()
		synctest.Wait()
		close(release)
		if err := s.Result(t); err != nil {
			t.Errorf("the host stops with %v", err)
		}
		if got := len(calls.All()); got != 2 {
			t.Errorf("got %d hook calls, want 2", got)
		}
	})
}

// A hung hook cannot delay shutdown beyond the drain limit. The AbandonedError counts the unfinished calls.
func TestShutdownAbandonsHungHooks(t *testing.T) {
	synctest.Test(t, testShutdownAbandonsHungHooks)
}

func testShutdownAbandonsHungHooks(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t, host.WithDrainLimit(50*time.Millisecond))
	began, release := make(chan context.Context, 1), make(chan struct{})
	t.Cleanup(func() { close(release) })
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), outcomeFromPayload,
		host.AfterSettle(func(ctx context.Context, _ host.Settled) {
			began <- ctx
			<-release
		}))
	s.Serve(t)
	in.Put("orders", "one", "two", "three")
	ctx := waittest.Receive(t, began)
	synctest.Wait()
	s.Stop()
	var e *host.AbandonedError
	if err := s.Result(t); !errors.As(err, &e) || len(e.Subscriptions) != 1 || e.Subscriptions[0].Hooks != 3 {
		t.Errorf("got %v, want three hooks of one subscription", err)
	}
	waittest.Receive(t, ctx.Done())
}

// Passing a hook twice fails startup, and the finding names both source locations.
func TestHooksGivenTwice(t *testing.T) {
	s := rig.NewService(t)
	var calls rig.HookLog
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), outcomeFromPayload,
		host.AfterSettle(calls.OnSettled), host.AfterSettle(calls.OnSettled),
		host.OnFinalFailure(calls.OnFailed), host.OnFinalFailure(nil))
	e := rig.StartError(t, s)
	if diff := cmp.Diff([]string{"orders: AfterSettle", "orders: OnFinalFailure"}, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s", diff)
	}
	for _, f := range e.Findings {
		if len(f.Places) != 2 {
			t.Errorf("%v names %v, want both places", f, f.Places)
		}
	}
}
