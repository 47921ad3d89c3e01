// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// A handler that calls runtime.Goexit, as t.FailNow does, is treated as if it had panicked.
// OnPanic decides the outcome, and the next message is still handled.
func TestHandlerEndsItsGoroutine(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "1", "exit", "2")
	q.End("orders")
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "exit" {
			runtime.Goexit()
		}
		return nil
	}, host.OnPanic(host.AsDrop))
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"ack 1", "ack 2", "reject exit"}, q.Verdicts("orders")); d != "" {
		t.Errorf("verdicts (-want +got):\n%s", d)
	}
	if lines := s.Log.Lines("code=L-PAN", "ended its goroutine with runtime.Goexit", "TestHandlerEndsItsGoroutine"); len(lines) != 1 {
		t.Errorf("lines %v", lines)
	}
}

func TestHandlerEndsItsGoroutineFailingFast(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "exit")
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		runtime.Goexit()
		return nil
	}, host.OnPanic(host.FailFast))
	s.Launch(t)
	var failed *host.HandlerError
	var panicked *host.PanicError
	err := s.Result(t)
	if !errors.As(err, &failed) || !errors.As(err, &panicked) {
		t.Fatalf("got %v", err)
	}
	if got := panicked.Error(); !strings.HasPrefix(got, "handler ended its goroutine with runtime.Goexit") {
		t.Errorf("got %q", got)
	}
}

// faultyPayload panics when it decodes "1", and calls Goexit for any other payload.
type faultyPayload struct{}

func (*faultyPayload) UnmarshalJSON(b []byte) error {
	if string(b) == "1" {
		panic("short circuit")
	}
	runtime.Goexit()
	return nil
}

// A panic or Goexit in UnmarshalJSON counts as a handler panic, so a bad message cannot crash the process.
func TestDecodingThatPanics(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "1", "2")
	q.End("orders")
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[faultyPayload]) error { return nil },
		host.OnPanic(host.AsDrop))
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"reject 1", "reject 2"}, q.Verdicts("orders")); d != "" {
		t.Errorf("verdicts (-want +got):\n%s", d)
	}
	if lines := s.Log.Lines("code=L-PAN", `panic="short circuit"`); len(lines) != 1 {
		t.Errorf("lines %v", lines)
	}
}

// If a RetryToFunc calls Goexit, the host logs the failure and continues.
func TestRetryToFuncEndsItsGoroutine(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "1", "2")
	q.End("orders")
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"),
		func(context.Context, *host.Message[[]byte]) error { return errors.New("not yet") },
		host.MaxAttempts(3), host.RetryToFunc(func(core.Message, uint64) (core.Destination, error) {
			runtime.Goexit()
			return core.Destination{}, nil
		}))
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Fatal(err)
	}
	if lines := s.Log.Lines("RetryToFunc ended its goroutine with runtime.Goexit"); len(lines) != 2 {
		t.Errorf("lines %v", lines)
	}
}
