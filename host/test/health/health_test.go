// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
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
	"github.com/longshore-go/longshore/pluginapi"
)

// crashed returns the reason that Health reports for an endpoint whose plugin was killed.
func crashed(generation int) string {
	return fmt.Sprintf("plugin lost: plugin process %d (generation %d) terminated by signal: killed", os.Getpid(), generation)
}

func TestHealthFromStartupToShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		q := rig.NewQueues()
		q.Connected = func(context.Context, []byte) error {
			time.Sleep(time.Second)
			return nil
		}
		s := rig.NewService(t, host.WithRestartBackoff(10*time.Second, 10*time.Second))
		time.Sleep(time.Second)
		in := rig.Attach(s.Host, "in", q)
		release := make(chan struct{})
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			<-release
			return nil
		})
		s.Is(t, "before Run", began, "host new since 0s")
		s.Launch(t)
		time.Sleep(500 * time.Millisecond)
		s.Is(t, "while it connects", began, "host starting since 1s", "in(0,0) starting since 1s", "in/orders waiting since 1s")
		time.Sleep(time.Second)
		s.Is(t, "when it serves", began, "ready host serving since 2s", "in(1,0) up since 2s", "in/orders open since 2s")
		time.Sleep(8 * time.Second)
		s.Crash("in")
		s.Is(t, "after a crash", began, "host serving since 2s", "in(1,0) restarting since 10.5s: "+crashed(1), "in/orders down since 10.5s: "+crashed(1))
		time.Sleep(10*time.Second + 500*time.Millisecond)
		s.Is(t, "while it connects again", began,
			"host serving since 2s", "in(1,1) restarting since 10.5s: "+crashed(1), "in/orders down since 10.5s: "+crashed(1))
		time.Sleep(9*time.Second + 500*time.Millisecond)
		s.Is(t, "after the plugin restarted", began, "ready host serving since 2s", "in(2,1) up since 21.5s", "in/orders open since 21.5s")
		q.Put("orders", "one")
		synctest.Wait()
		s.Stop()
		time.Sleep(time.Second)
		s.Is(t, "during shutdown", began, "host stopping since 30.5s", "in(2,1) up since 21.5s", "in/orders stopped since 30.5s")
		close(release)
		if err := s.Result(t); err != nil {
			t.Error(err)
		}
		s.Is(t, "after Run", began, "host stopped since 31.5s", "in(2,1) stopped since 31.5s", "in/orders stopped since 30.5s")
		want := host.Counters{Received: 1, Acked: 1}
		if got := s.Health().Endpoints[0].Subscriptions[0].Counters; got != want {
			t.Errorf("counted %+v, want %+v", got, want)
		}
	})
}

func TestHealthAfterAFailedStartup(t *testing.T) {
	s := rig.NewService(t)
	q := rig.NewQueues()
	q.Connected = func(context.Context, []byte) error { return rig.Unavailable("no broker") }
	in := rig.Attach(s.Host, "in", q)
	host.Handle(in.Subscription("orders"), rig.Acks)
	rig.StartError(t, s)
	h := s.Health()
	if h.State != host.StateStopped || h.Ready || !strings.Contains(h.Reason, "no broker") {
		t.Errorf("got %+v, want a stopped host that names the broker's error", h)
	}
	refused := rig.NewService(t)
	host.Handle(rig.Attach(refused.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, host.MaxAttempts(0))
	rig.StartError(t, refused)
	h = refused.Health()
	if h.State != host.StateStopped || !strings.Contains(h.Reason, "MaxAttempts") ||
		len(h.Endpoints) != 1 || h.Endpoints[0].State != host.EndpointStopped {
		t.Errorf("got %+v, want a stopped host that names the invalid rule", h)
	}
}

// After a subscription fails, it is reported as down and the host as not ready until it reopens.
func TestHealthOfSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		q := rig.NewQueues()
		s := rig.NewService(t, host.StayUp())
		in := rig.Attach(s.Host, "in", q)
		for _, name := range []string{"a", "b", "c"} {
			host.Handle(in.Subscription(name), rig.Acks)
		}
		s.Launch(t)
		synctest.Wait()
		time.Sleep(time.Second)
		q.End("a")
		q.Replay("b")
		q.Fail("c", &core.Fault{
			Code: core.FaultUnavailable, Message: "rebalanced", Transient: true, RetryAfter: 5 * time.Second,
		})
		s.Is(t, "after the sources end, catch up and fail", began, "host serving since 0s", "in(1,0) up since 0s",
			"in/a ended since 1s", "in/b caught up since 1s", "in/c down since 1s: rebalanced")
		time.Sleep(6 * time.Second)
		s.Is(t, "later", began, "ready host serving since 0s", "in(1,0) up since 0s",
			"in/a ended since 1s", "in/b caught up since 1s", "in/c open since 6s")
		q.Put("b", "more")
		s.Is(t, "after another message", began, "ready host serving since 0s", "in(1,0) up since 0s",
			"in/a ended since 1s", "in/b caught up since 7s", "in/c open since 6s")
		s.ShutDown(t)
	})
}

// Health reports a paused subscription, including one paused before Run, and the host stays ready.
func TestHealthOfPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		q := rig.NewQueues()
		s := rig.NewService(t, host.WithRestartBackoff(time.Second, time.Second))
		orders := rig.Attach(s.Host, "in", q).Subscription("orders")
		host.Handle(orders, rig.Acks)
		orders.Pause()
		s.Launch(t)
		s.Is(t, "at first", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders paused since 0s")
		time.Sleep(time.Second)
		orders.Resume()
		s.Is(t, "resumed", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders open since 1s")
		time.Sleep(time.Second)
		orders.Pause()
		s.Is(t, "paused", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders paused since 2s")
		time.Sleep(time.Second)
		s.Crash("in")
		s.Is(t, "and crashed", began, "host serving since 0s", "in(1,0) restarting since 3s: "+crashed(1), "in/orders down since 3s: "+crashed(1))
		time.Sleep(time.Second)
		s.Is(t, "and up again", began, "ready host serving since 0s", "in(2,1) up since 4s", "in/orders paused since 4s")
		s.ShutDown(t)
	})
}

// Health reports a subscription as tripped once its circuit opens, and until a probe succeeds.
func TestHealthOfACircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		q := rig.NewQueues()
		s := rig.NewService(t)
		var heals atomic.Bool
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			if heals.Load() {
				return nil
			}
			return errors.New("no stock")
		}, host.MaxAttempts(1), host.CircuitBreaker(host.Circuit{Share: 1, Of: 3, Pause: 10 * time.Second}))
		s.Launch(t)
		time.Sleep(time.Second)
		q.Put("orders", "1", "2", "3")
		s.Is(t, "tripped", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders tripped since 1s: its circuit breaker is open")
		heals.Store(true)
		time.Sleep(10 * time.Second)
		s.Is(t, "probing", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders tripped since 11s: its circuit breaker is half-open")
		time.Sleep(time.Second)
		q.Put("orders", "4")
		s.Is(t, "closed", began, "ready host serving since 0s", "in(1,0) up since 0s", "in/orders open since 12s")
		s.ShutDown(t)
	})
}

func TestHealthIsJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "1", "2")
		s := rig.NewService(t, host.StayUp())
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error { return nil }, host.Forward(in.To("done")))
		s.Launch(t)
		synctest.Wait()
		text, err := json.MarshalIndent(s.Health(), "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		want := `{
  "state": "serving",
  "ready": true,
  "since": "2000-01-01T00:00:00Z",
  "waiting": 0,
  "endpoints": [
    {
      "name": "in",
      "transport": "queues",
      "state": "up",
      "since": "2000-01-01T00:00:00Z",
      "generation": 1,
      "restarts": 0,
      "published": {
        "confirmed": 2,
        "refused": 0,
        "unknown": 0,
        "missing": 0
      },
      "subscriptions": [
        {
          "name": "orders",
          "state": "open",
          "since": "2000-01-01T00:00:00Z",
          "counters": {
            "received": 2,
            "acked": 2,
            "retried": 0,
            "dropped": 0,
            "dead_lettered": 0,
            "parked": 0,
            "released": 0,
            "stale": 0,
            "in_work": 0,
            "waiting": 0,
            "lost": 0,
            "failed": 0,
            "reports": 0
          },
          "hooks": 0
        }
      ]
    }
  ]
}`
		utc := strings.ReplaceAll(string(text), time.Now().Format(time.RFC3339), "2000-01-01T00:00:00Z")
		if d := cmp.Diff(want, utc); d != "" {
			t.Errorf("JSON (-want +got):\n%s", d)
		}
		s.ShutDown(t)
	})
}

// Health reports a real plugin's lost connection, exit status and stderr. A goroutine calls Health
// throughout, to check that this is safe at any time.
func TestHealthOfARealProcess(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(200*time.Millisecond, 200*time.Millisecond))
	host.Handle(b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	over, pace := make(chan struct{}), time.NewTicker(time.Millisecond)
	defer pace.Stop()
	var poller sync.WaitGroup
	poller.Go(func() {
		for {
			select {
			case <-over:
				return
			case <-pace.C:
			}
			if _, err := json.Marshal(s.Health()); err != nil {
				t.Error(err)
			}
		}
	})
	defer poller.Wait()
	defer close(over)
	s.Serve(t)
	mem := func() host.EndpointHealth { return s.Health().Endpoints[0] }

	b.Down()
	waittest.Until(t, "disconnected", func() bool { return mem().State == host.EndpointDisconnected })
	cut := mem()
	if cut.Reason == "" || cut.Subscriptions[0].State != host.SubscriptionDown || cut.Subscriptions[0].Reason != cut.Reason {
		t.Errorf("without a broker it is %+v", cut)
	}
	b.Up()
	waittest.Until(t, "connected", func() bool { return mem().State == host.EndpointUp })
	if back := mem(); back.Reason != "" || !back.Since.After(cut.Since) || back.Subscriptions[0].State != host.SubscriptionOpen ||
		back.Subscriptions[0].Since != back.Since {
		t.Errorf("with the broker again it is %+v", back)
	}

	c, err := b.Client(b.Ctx, "mem")
	b.Must(t, err)
	pause := b.PauseAt("", memory.AtExec) // holds up the restart until the checks below are done
	b.Must(t, c.Panic(b.Ctx, memory.PanicGoroutine))
	waittest.Until(t, "restarting", func() bool { return mem().State == host.EndpointRestarting })
	down := mem()
	if !strings.Contains(down.Reason, "exited with status 2") {
		t.Errorf("reason %q, want how the process ended", down.Reason)
	}
	waittest.Until(t, "Health has the plugin's panic output", func() bool {
		return strings.Contains(strings.Join(mem().Stderr, "\n"), "panic: ")
	})
	if got := mem().Panic; !strings.HasPrefix(got, "panic: ") {
		t.Errorf("got panic %q, want its first line", got)
	}
	pause.Release()
	waittest.Until(t, "up again", func() bool { return mem().State == host.EndpointUp })
	if up := mem(); up.Generation != 2 || up.Restarts != 1 || up.Reason != "" || up.Panic != "" {
		t.Errorf("after a restart it is %+v", up)
	}
	s.ShutDown(t)
}

// Empty lists are encoded in JSON as [], not null.
func TestHealthWithoutEntries(t *testing.T) {
	h := host.New()
	text, err := json.Marshal(h.Health())
	if err != nil || !strings.Contains(string(text), `"endpoints":[]`) {
		t.Errorf("got %s, %v", text, err)
	}
	h.Endpoint("out", host.Plugin{Name: "missing-one"}, nil)
	_ = h.Run(t.Context())
	if text, err = json.Marshal(h.Health()); err != nil || !strings.Contains(string(text), `"subscriptions":[]`) {
		t.Errorf("got %s, %v", text, err)
	}
}

// reportingConn gives the test the function that reports the state of the connection.
type reportingConn struct {
	pluginapi.Conn
	reporter chan func(pluginapi.LinkState)
}

func (c reportingConn) ReportLink(report func(pluginapi.LinkState)) { c.reporter <- report }

func TestHealthHasTheLatestReasonOfAnOutage(t *testing.T) {
	s, q, reporter := rig.NewService(t), rig.NewQueues(), make(chan func(pluginapi.LinkState), 1)
	q.LinkStates = true
	q.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return reportingConn{c, reporter} }
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
	s.Serve(t)
	report := waittest.Receive(t, reporter)
	for _, reason := range []string{"connection lost", "certificate has expired"} {
		report(pluginapi.LinkState{Reason: reason})
		waittest.Until(t, reason, func() bool { h := s.Health(); return !h.Ready && h.Endpoints[0].Reason == reason })
	}
}
