// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"slices"
	"strings"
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

// A plugin crash does not cancel a running handler. If the handler then asks for a retry, the host retries
// the message only if the broker will not redeliver it.
func TestPluginDiesWhileAHandlerRuns(t *testing.T) {
	retryTo := []host.Rule{host.RetryTo(rig.Dest("in", "orders"))}
	for name, c := range map[string]struct {
		unsettled core.Unsettled
		rules     []host.Rule
		copies    int
		attempts  []uint64 // the fake broker redelivers the first attempt even if it declares that it does not
	}{
		"local retry, the broker redelivers":         {core.UnsettledOnDisconnect, nil, 0, []uint64{1, 1}},
		"local retry, the broker does not redeliver": {core.UnsettledLost, nil, 0, []uint64{1, 1, 2}},
		"copy, the broker redelivers":                {core.UnsettledOnDisconnect, retryTo, 0, []uint64{1, 1}},
		"copy, the broker does not redeliver":        {core.UnsettledLost, retryTo, 1, []uint64{1, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Source.Unsettled = c.unsettled
				q.Put("orders", "one")
				s := rig.NewService(t, host.WithRestartBackoff(time.Second, time.Second))
				in := rig.Attach(s.Host, "in", q)
				var attempts []uint64
				crashed := make(chan struct{})
				host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
					attempts = append(attempts, m.Attempt())
					if len(attempts) == 1 {
						<-crashed
						if ctx.Err() != nil {
							t.Error("the handler was cancelled")
						}
						return host.Retry(nil)
					}
					return nil
				}, c.rules...)
				s.Launch(t)
				synctest.Wait()
				s.Crash("in")
				synctest.Wait()
				if s.Ready() {
					t.Error("ready without a plugin")
				}
				close(crashed)
				time.Sleep(time.Minute)
				if got := len(q.Took("orders")) - 1; got != c.copies {
					t.Errorf("%d copies, want %d", got, c.copies)
				}
				if s.Generation("in") != 2 || !s.Ready() {
					t.Errorf("generation %d, ready %v", s.Generation("in"), s.Ready())
				}
				s.ShutDown(t)
				slices.Sort(attempts)
				if diff := cmp.Diff(c.attempts, attempts); diff != "" {
					t.Errorf("attempts (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestBreakerEndsTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		s := rig.NewService(t, host.WithBreaker(3, time.Minute), host.WithRestartBackoff(time.Millisecond, time.Millisecond))
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
		s.Launch(t)
		for range 3 {
			synctest.Wait()
			time.Sleep(time.Second)
			s.Crash("in")
		}
		err := s.Result(t)
		var e *host.EndpointError
		if !errors.As(err, &e) || e.Endpoint != "in" {
			t.Fatalf("got %v, want an *EndpointError", err)
		}
		if !strings.Contains(err.Error(), "crashed 3 times") {
			t.Errorf("%v does not count the crashes", err)
		}
	})
}

func TestOptionalEndpointOnlyTurnsReadinessOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, other := rig.NewQueues(), rig.NewQueues()
		s := rig.NewService(t, host.WithBreaker(2, time.Minute), host.WithRestartBackoff(time.Millisecond, time.Millisecond))
		host.Handle(rig.Attach(s.Host, "main", other).Subscription("orders"), rig.Acks)
		host.Handle(s.Endpoint("side", host.Plugin{InProcess: q, Optional: true}, nil).Subscription("orders"), rig.Acks)
		s.Launch(t)
		for range 2 {
			synctest.Wait()
			time.Sleep(time.Second)
			s.Crash("side")
		}
		synctest.Wait()
		if s.Ready() {
			t.Error("ready with an open breaker")
		}
		other.Put("orders", "one")
		synctest.Wait()
		if diff := cmp.Diff([]string{"ack one"}, other.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts on the other endpoint (-want +got):\n%s", diff)
		}
		time.Sleep(2 * time.Minute) // an open breaker allows one restart a minute
		if !s.Ready() {
			t.Error("not ready again")
		}
		q.Put("orders", "two")
		synctest.Wait()
		if diff := cmp.Diff([]string{"ack two"}, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts after the restart (-want +got):\n%s", diff)
		}
		s.ShutDown(t)
	})
}

func TestEndpointThatNeverRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.NeverRestart = true
		q.Source.Unsettled = core.UnsettledLost
		q.Put("orders", "one", "two", "three")
		s := rig.NewService(t, host.WithDrainLimit(time.Second))
		n := 0
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders", host.Window(3, 0)), func(ctx context.Context, _ *host.Message[[]byte]) error {
			n++
			if n == 2 {
				<-ctx.Done()
			}
			return nil
		})
		s.Launch(t)
		synctest.Wait()
		s.Crash("in")
		err := s.Result(t)
		var e *host.EndpointError
		if !errors.As(err, &e) {
			t.Fatalf("got %v, want an *EndpointError", err)
		}
		if e.Endpoint != "in" || e.Received != 3 || e.Unsettled != 2 || e.Position != "3" {
			t.Errorf("got %+v, want 3 received, 2 unsettled, the last one at 3", e)
		}
	})
}

func TestSubscriptionThatEndsWithAFault(t *testing.T) {
	for name, c := range map[string]struct {
		fault   *core.Fault
		reopens bool
	}{
		"permanent": {&core.Fault{Code: core.FaultClosed, Message: "the next stage is gone"}, false},
		"transient": {&core.Fault{Code: core.FaultUnavailable, Message: "rebalanced", Transient: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				s := rig.NewService(t)
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), rig.Acks)
				s.Launch(t)
				synctest.Wait()
				q.Fail("orders", c.fault)
				synctest.Wait()
				if !c.reopens {
					err := s.Result(t)
					var e *host.EndpointError
					var f *core.Fault
					if !errors.As(err, &e) || e.Subscription != "orders" || !errors.As(err, &f) || f.Code != core.FaultClosed {
						t.Errorf("got %v, want an *EndpointError of the subscription", err)
					}
					return
				}
				q.Put("orders", "one")
				time.Sleep(time.Minute)
				if diff := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); diff != "" {
					t.Errorf("verdicts (-want +got):\n%s", diff)
				}
				if s.Generation("in") != 1 || !s.Ready() {
					t.Errorf("generation %d, ready %v; want the first one to serve", s.Generation("in"), s.Ready())
				}
				s.ShutDown(t)
			})
		})
	}
}

func TestResumeBytesReachTheNextGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		var resumes []string
		q.Connected = func(_ context.Context, resume []byte) error {
			resumes = append(resumes, string(resume))
			return nil
		}
		q.Reports = []byte("session 7")
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
		s.Launch(t)
		time.Sleep(time.Second)
		s.Crash("in")
		time.Sleep(time.Minute)
		synctest.Wait()
		if diff := cmp.Diff([]string{"", "session 7"}, resumes); diff != "" {
			t.Errorf("resume bytes (-want +got):\n%s", diff)
		}
		s.ShutDown(t)
	})
}

// A source that has ended is not read a second time when its plugin restarts.
func TestSourcesThatEndedAreNotReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		q.End("orders")
		s := rig.NewService(t, host.StayUp())
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
		s.Launch(t)
		synctest.Wait()
		if !s.Ready() {
			t.Error("not ready after the end of a source")
		}
		s.Crash("in")
		time.Sleep(time.Minute)
		if got := q.Subscriptions("orders"); got != 1 {
			t.Errorf("subscribed %d times", got)
		}
		s.ShutDown(t)
	})
}

// If a message was in flight when the plugin crashed, the host reopens the ended source to get its redelivery.
func TestSourcesThatEndedWithWorkLeftAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		q.End("orders")
		s := rig.NewService(t)
		crashed := make(chan struct{})
		runs := 0
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			runs++
			if runs == 1 {
				<-crashed
			}
			return nil
		})
		s.Launch(t)
		synctest.Wait()
		s.Crash("in")
		synctest.Wait()
		close(crashed)
		if err := s.Result(t); err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); diff != "" || runs != 2 {
			t.Errorf("%d runs; verdicts (-want +got):\n%s", runs, diff)
		}
	})
}

func TestLostConnectionTurnsReadinessOff(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t)
	host.Handle(b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	s.Serve(t)
	b.Down()
	waittest.Until(t, "not ready without the broker", func() bool { return !s.Ready() })
	b.Up()
	waittest.Until(t, "ready again", s.Ready)
	b.Publish("orders", memory.Text("one"))
	b.Must(t, b.WaitSettled(b.Ctx, "orders", 1))
	if s.Generation("mem") != 1 {
		t.Errorf("generation %d; the plugin reconnects by itself", s.Generation("mem"))
	}
	s.ShutDown(t)
}

// A retry copy that falls due while its endpoint is down is published after the plugin restarts.
func TestWaitingCopiesOutliveThePlugin(t *testing.T) {
	for name, inMemory := range map[string]bool{"in the journal": false, "lossy, in memory": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("orders", "one")
				restart := host.WithRestartBackoff(5*time.Second, 5*time.Second)
				s := rig.NewLossyService(restart)
				if !inMemory {
					s = rig.NewService(t, restart)
				}
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), rig.RetryOnceAfter(time.Second), host.RetryTo(in.To("orders")))
				s.Launch(t)
				time.Sleep(500 * time.Millisecond)
				s.Crash("in")
				time.Sleep(time.Minute)
				synctest.Wait()
				if diff := cmp.Diff([]string{"ack one", "ack one"}, q.Verdicts("orders")); diff != "" || len(q.Took("orders")) != 2 {
					t.Errorf("the queue got %q; verdicts (-want +got):\n%s", q.Texts("orders"), diff)
				}
				s.ShutDown(t)
			})
		})
	}
}
