// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// This is TestHandlersSettle with a real plugin process. A dropped message leaves no dead letter.
// Each dead letter has its reason, its attempt count, and the original's headers and carry.
func TestSettlementsThroughARealProcess(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service()
	in := b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue()))
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		switch string(m.Value) {
		case "drop":
			return host.Drop(errors.New("unwanted"))
		case "dead":
			return host.DeadLetter(errors.New("poison"))
		case "fails":
			return errors.New("always")
		case "twice":
			if m.Attempt() == 1 {
				return host.RetryAfter(10*time.Millisecond, nil)
			}
		case "panics":
			panic("boom")
		}
		return nil
	}, host.MaxAttempts(2), host.DeadLetterTo(in.To("graves")))
	for _, p := range []string{"ok", "drop", "dead", "fails", "twice", "panics"} {
		b.Publish("orders", memory.Message{Payload: []byte(p), Headers: core.Headers{{Name: "X-Tenant", Value: []byte("a")}}})
	}
	s.Serve(t)
	c, err := b.Client(b.Ctx, "mem")
	b.Must(t, err)
	b.Must(t, b.Wait(b.Ctx, "three dead letters and no work", func(v memory.View) bool {
		a := v.Totals("orders")
		return len(v.Published("graves")) == 3 && a.Queued == 0 && a.Outstanding == 0 && a.Published == 9
	}))
	s.ShutDown(t)
	a := b.Totals("orders")
	if a.Acked != 8 || a.Rejected != 1 || a.Lost != 0 {
		t.Errorf("broker totals: %v", a)
	}
	reasons := map[string]string{}
	for _, m := range b.Published("graves") {
		reason, _ := m.Header("x-longshore-reason")
		tenant, _ := m.Header("x-tenant")
		count, _ := m.Header("x-ruststream-retry-count")
		attempts, _ := m.Header("x-longshore-attempts")
		reasons[string(m.Payload)] = strings.Join([]string{reason, tenant, count, attempts, string(m.Carry)}, "|")
	}
	want := map[string]string{
		"dead": "poison|a|1|1|carry dead", "fails": "always|a|2|2|carry fails",
		"panics": "handler panicked: boom|a|2|2|carry panics",
	}
	if diff := cmp.Diff(want, reasons); diff != "" {
		t.Errorf("dead letters (-want +got):\n%s", diff)
	}
	b.NothingLeft(t, c.PID())
}

// At every step of startup, a killed plugin, a cancelled context or Abort makes Run return a StartError.
// No process or file is left behind.
func TestStartupIsInterruptedAtEachStep(t *testing.T) {
	for _, at := range []memory.Point{
		memory.AtExec, memory.AtDescribe, memory.AtConfigure, memory.AtInspect, memory.AtConnect, memory.AtSubscribe,
	} {
		for how, do := range map[string]func(s *rig.Service, pid int){
			"kill -9":   func(_ *rig.Service, pid int) { _ = syscall.Kill(pid, syscall.SIGKILL) },
			"cancelled": func(s *rig.Service, _ int) { s.Stop() },
			"aborted":   func(s *rig.Service, _ int) { s.Abort() },
		} {
			t.Run(string(at)+" "+how, func(t *testing.T) {
				b := rig.NewProcesses(t)
				pause := b.PauseAt("", at)
				s := b.Service()
				in := b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue()))
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					t.Error("something was delivered")
					return nil
				})
				b.Publish("orders", memory.Text("one"))
				s.Launch(t)
				stopped, err := pause.Reached(b.Ctx)
				b.Must(t, err)
				do(s, stopped.PID)
				err = s.Result(t)
				var e *host.StartError
				if !errors.As(err, &e) {
					t.Fatalf("got %v, want a *StartError", err)
				}
				if how == "kill -9" && (len(e.Findings) != 1 || e.Findings[0].Endpoint != "mem") {
					t.Errorf("got %v, want one finding about the endpoint", err)
				}
				if how != "kill -9" && !errors.Is(err, context.Canceled) {
					t.Errorf("got %v, want context.Canceled", err)
				}
				b.NothingLeft(t, stopped.PID)
				if a := b.Totals("orders"); a.Queued != 1 {
					t.Errorf("broker totals: %v", a)
				}
				pause.Release()
			})
		}
	}
}

// If one endpoint fails startup, the other plugins shut down cleanly, even with newly opened streams.
func TestFailedStartupShutsDownTheOtherPluginsCleanly(t *testing.T) {
	for range 4 {
		b := rig.NewProcesses(t)
		b.Deny("one", memory.AtConnect, 0, &core.Fault{Code: core.FaultDenied, Message: "refused"})
		s := b.Service()
		in := b.Attach(s.Host, "one", b.Settings.With("orders", settings.Queue()))
		out := b.Attach(s.Host, "two", b.Settings)
		host.Handle(in.Subscription("orders"), rig.Acks, host.Forward(out.To("done")))
		rig.StartError(t, s)
		if lines := append(s.Log.Lines("level=ERROR"), s.Log.Lines("killed")...); len(lines) > 0 {
			t.Fatalf("logged %q", lines)
		}
		b.NothingLeft(t)
	}
}

// At every step of startup, a plugin's refusal becomes a finding that does not show the password.
// No file is left behind.
func TestPluginThatRefuses(t *testing.T) {
	refusal := &core.Fault{Code: core.FaultDenied, Message: "refused", Diagnostics: []core.Diagnostic{
		{Path: "password", Message: "is wrong", Fix: "set the right one"},
	}}
	for _, at := range []memory.Point{memory.AtConfigure, memory.AtInspect, memory.AtConnect, memory.AtSubscribe} {
		t.Run(string(at), func(t *testing.T) {
			b := rig.NewProcesses(t)
			b.Deny("", at, 0, refusal)
			s := b.Service()
			set := b.Settings.With("orders", settings.Queue())
			set.Password = core.NewSecret("hunter2")
			host.Handle(b.Attach(s.Host, "mem", set).Subscription("orders"), rig.Acks)
			e := rig.StartError(t, s)
			if len(e.Findings) != 1 || e.Findings[0].Endpoint != "mem" {
				t.Errorf("got %v, want one finding about the endpoint", e)
			}
			if at != memory.AtInspect && !strings.Contains(e.Error(), "password: is wrong") {
				t.Errorf("%v does not name the field", e)
			}
			if all := e.Error() + strings.Join(s.Log.Lines(), ""); strings.Contains(all, "hunter2") {
				t.Errorf("the password is shown: %s", all)
			}
			b.NothingLeft(t)
		})
	}
}

// A plugin ignores the SIGTERM or SIGINT sent to its process group, so running handlers can still ack.
func TestPluginIgnoresSignalsDuringShutdown(t *testing.T) {
	for name, sig := range map[string]syscall.Signal{"SIGTERM": syscall.SIGTERM, "SIGINT": syscall.SIGINT} {
		t.Run(name, func(t *testing.T) {
			b := rig.NewProcesses(t)
			set := b.Settings
			s := b.Service(host.WithDrainLimit(waittest.Timeout))
			const n = 20
			started, release := make(chan struct{}, n), make(chan struct{})
			for i := range n {
				set = set.With(queueName(i), settings.Queue())
			}
			in := b.Attach(s.Host, "mem", set)
			for i := range n {
				b.Publish(queueName(i), memory.Text("one"), memory.Text("two"))
				host.Handle(in.Subscription(queueName(i)), func(ctx context.Context, _ *host.Message[[]byte]) error {
					started <- struct{}{}
					select {
					case <-release:
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
			}
			s.Serve(t)
			for range n {
				waittest.Receive(t, started)
			}
			c, err := b.Client(b.Ctx, "mem")
			b.Must(t, err)
			b.Must(t, c.Signal(sig))
			s.Stop()
			// Keep the handlers blocked until intake has stopped, or a worker could start a second message.
			waittest.Until(t, "all intake has stopped", func() bool { return len(s.Log.Lines("code=L-END")) == n })
			close(release)
			if err := s.Result(t); err != nil {
				t.Error(err)
			}
			if a := b.Totals(); a.Acked != n || a.Queued != n || a.Lost != 0 || a.Outstanding != 0 {
				t.Errorf("broker totals: %v, want %d acked and %d back in their queues", a, n, n)
			}
			b.NothingLeft(t, c.PID())
		})
	}
}

func queueName(i int) string { return "q" + string(rune('a'+i)) }

// Heartbeats detect a suspended plugin, and the host replaces it. On a busy machine they may also
// time out on a healthy plugin, so the test tolerates extra restarts.
func TestHungPluginIsReplaced(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(host.WithHeartbeat(100*time.Millisecond, 10), host.WithBreaker(1000, time.Hour),
		host.WithRestartBackoff(time.Millisecond, time.Millisecond))
	host.Handle(b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	s.Serve(t)
	var c *memory.Client
	waittest.Until(t, "a plugin is stopped", func() bool {
		var err error
		c, err = b.Client(b.Ctx, "mem")
		b.Must(t, err)
		return c.Signal(syscall.SIGSTOP) == nil
	})
	b.Must(t, c.WaitGone(b.Ctx))
	b.Publish("orders", memory.Text("one"))
	b.Must(t, b.WaitSettled(b.Ctx, "orders", 1))
	s.ShutDown(t)
	b.NothingLeft(t, c.PID())
}

func TestShutdownKillsAndReportsAFrozenPlugin(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(host.WithHeartbeat(time.Hour, 1), host.WithDrainLimit(100*time.Millisecond))
	host.Handle(b.Attach(s.Host, "in", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	s.Serve(t)
	c, err := b.Client(b.Ctx, "in")
	b.Must(t, err)
	b.Must(t, c.Signal(syscall.SIGSTOP))
	// The plugin can still answer until the signal has stopped all of its threads.
	waittest.Until(t, "the plugin is stopped", func() bool {
		pid, _ := syscall.Wait4(c.PID(), nil, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return pid == c.PID()
	})
	s.Stop()
	wantUnresponsive(t, s.Result(t))
	b.NothingLeft(t, c.PID())
}
