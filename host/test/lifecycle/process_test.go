// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// This is TestHandlersSettle with a real plugin process. A dropped message leaves no dead letter.
// Each dead letter has its reason, its attempt count, and the original's headers and carry.
func TestSettlementsThroughARealProcess(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t)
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
	}, host.MaxAttempts(2), rig.Every(time.Millisecond), host.DeadLetterTo(in.To("graves")))
	for _, p := range []string{"ok", "drop", "dead", "fails", "twice", "panics"} {
		b.Publish("orders", memory.Message{Payload: []byte(p), Headers: core.Headers{{Name: "X-Tenant", Value: []byte("a")}}})
	}
	s.Serve(t)
	c, err := b.Client(b.Ctx, "mem")
	b.Must(t, err)
	b.Must(t, b.Wait(b.Ctx, "three dead letters and no work", func(v memory.View) bool {
		a := v.Totals("orders")
		return len(v.Published("graves")) == 3 && a.Queued == 0 && a.Outstanding == 0
	}))
	b.WaitIdle(t, s.Host)
	s.ShutDown(t)
	a := b.Totals("orders")
	if a.Published != 6 || a.Acked != 5 || a.Rejected != 1 || a.Lost != 0 {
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
			"kill -9":   func(_ *rig.Service, pid int) { _ = programtest.Kill(pid) },
			"cancelled": func(s *rig.Service, _ int) { s.Stop() },
			"aborted":   func(s *rig.Service, _ int) { s.Abort() },
		} {
			t.Run(string(at)+" "+how, func(t *testing.T) {
				b := rig.NewProcesses(t)
				pause := b.PauseAt("", at)
				s := b.Service(t)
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
		s := b.Service(t)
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
			s := b.Service(t)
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
