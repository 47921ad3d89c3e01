// SPDX-License-Identifier: Apache-2.0

//go:build unix

package host_test

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// untilSignal starts RunUntilSignal in the background. Test cleanup aborts the host.
func untilSignal(s *rig.Service, t *testing.T, signals ...os.Signal) {
	t.Helper()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.Done <- host.RunUntilSignal(context.Background(), s.Host, signals...)
	}()
	t.Cleanup(func() {
		s.Abort()
		<-ended
	})
}

// send sends a signal to this process.
func send(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(os.Getpid(), sig); err != nil {
		t.Fatal(err)
	}
}

func TestFirstSignalShutsDownGracefully(t *testing.T) {
	for _, c := range []struct {
		signal  syscall.Signal
		signals []os.Signal
	}{
		{syscall.SIGINT, nil},
		{syscall.SIGTERM, nil},
		{syscall.SIGWINCH, []os.Signal{syscall.SIGWINCH}},
	} {
		t.Run(c.signal.String(), func(t *testing.T) {
			q := rig.NewQueues()
			q.Put("orders", "one")
			s := rig.NewService(t)
			began, release := make(chan struct{}), make(chan struct{})
			host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
				close(began)
				<-release
				return nil
			})
			untilSignal(s, t, c.signals...)
			waittest.Receive(t, began)
			send(t, c.signal)
			waittest.Until(t, "the host stops", func() bool { return s.Health().State == host.StateStopping })
			close(release)
			if err := s.Result(t); err != nil {
				t.Errorf("got %v", err)
			}
			if d := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); d != "" {
				t.Errorf("verdicts (-want +got):\n%s", d)
			}
		})
	}
}

func TestHangupShutsDownGracefullyUnlessIgnored(t *testing.T) {
	stoppedBy := func(want syscall.Signal, sent ...syscall.Signal) {
		t.Helper()
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks)
		untilSignal(s, t)
		waittest.Until(t, "the host is ready", s.Ready)
		for _, sig := range sent {
			send(t, sig)
		}
		if err := s.Result(t); err != nil || len(s.Log.Lines("shutting down", "signal="+want.String())) != 1 {
			t.Errorf("got %v, want a clean shutdown on %v:\n%s", err, want, s.Log.String())
		}
	}
	signal.Ignore(syscall.SIGHUP)
	stoppedBy(syscall.SIGTERM, syscall.SIGHUP, syscall.SIGTERM)

	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP) // undoes Ignore
	defer signal.Stop(c)
	stoppedBy(syscall.SIGHUP, syscall.SIGHUP)
}

func TestSecondSignalEndsAtOnce(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "one")
	s := rig.NewService(t)
	began := make(chan struct{})
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
		close(began)
		<-ctx.Done()
		return ctx.Err()
	})
	untilSignal(s, t)
	waittest.Receive(t, began)
	send(t, syscall.SIGINT)
	waittest.Until(t, "the host stops", func() bool { return s.Health().State == host.StateStopping })
	send(t, syscall.SIGTERM)
	err := s.Result(t)
	var ended *host.SignalError
	if !errors.As(err, &ended) || ended.Signal != syscall.SIGTERM || ended.ExitCode() != 143 {
		t.Fatalf("got %v, want a *SignalError of SIGTERM", err)
	}
	var abandoned *host.AbandonedError
	if !errors.As(err, &abandoned) {
		t.Errorf("%v does not list what was cut off", err)
	}
	if left := q.Left("orders"); len(left) != 1 {
		t.Errorf("left %v, want the message", left)
	}
}

// timeout(1) sends its signal twice, so a repeat within 50ms is ignored, as is a SIGHUP.
// A later repeat or another signal aborts the host.
func TestQuicklyRepeatedSignalDoesNotAbort(t *testing.T) {
	for name, c := range map[string]struct {
		second syscall.Signal
		after  time.Duration
		ends   bool
	}{
		"immediately":                {syscall.SIGTERM, 0, false},
		"within 50 ms":               {syscall.SIGTERM, 50 * time.Millisecond, false},
		"a hangup":                   {syscall.SIGHUP, time.Second, false},
		"later":                      {syscall.SIGTERM, 51 * time.Millisecond, true},
		"another signal immediately": {syscall.SIGINT, 0, true},
		"another signal after 50ms":  {syscall.SIGINT, 50 * time.Millisecond, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("orders", "one")
				s := rig.NewService(t)
				release, caught := make(chan struct{}), make(chan os.Signal, 2)
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
					select {
					case <-release:
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				go func() { s.Done <- s.RunUntil(t.Context(), caught) }()
				synctest.Wait()
				caught <- syscall.SIGTERM
				synctest.Wait()
				time.Sleep(c.after)
				caught <- c.second
				synctest.Wait()
				close(release)
				err := s.Result(t)
				var ended *host.SignalError
				if errors.As(err, &ended) != c.ends || !c.ends && err != nil {
					t.Errorf("got %v, want an abort: %v", err, c.ends)
				}
			})
		})
	}
}

// A signal during startup is a clean shutdown. Cancelling the caller's context returns a StartError, as in Run.
func TestSignalDuringStartup(t *testing.T) {
	q := rig.NewQueues()
	connecting := make(chan struct{})
	q.Connected = func(ctx context.Context, _ []byte) error {
		close(connecting)
		<-ctx.Done()
		return ctx.Err()
	}
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
	untilSignal(s, t)
	waittest.Receive(t, connecting)
	send(t, syscall.SIGTERM)
	if err := s.Result(t); err != nil {
		t.Errorf("got %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	again := rig.NewService(t)
	host.Handle(rig.Attach(again.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks)
	var refused *host.StartError
	if err := host.RunUntilSignal(ctx, again.Host); !errors.As(err, &refused) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a *StartError of the context", err)
	}
}
