// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestRegisteringAfterRunPanics(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	orders := in.Subscription("orders")
	host.Handle(orders, rig.Acks)
	s.Serve(t)
	for name, f := range map[string]func(){
		"Endpoint":     func() { rig.Attach(s.Host, "more", rig.NewQueues()) },
		"Subscription": func() { in.Subscription("more") },
		"Handle":       func() { host.Handle(orders, rig.Acks) },
		"To":           func() { host.To[[]byte](s.Host, in.To("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if v := recover(); v == nil || !strings.Contains(fmt.Sprint(v), name+" after Run") {
					t.Errorf("got panic %v, want one that names %s", v, name)
				}
			}()
			f()
		})
	}
	if err := s.Run(context.Background()); err == nil {
		t.Error("a second Run did not fail")
	}
}

func TestRegisteringWithoutItsOwnerPanics(t *testing.T) {
	for name, f := range map[string]func(){
		"Handle without a subscription": func() { host.Handle(nil, rig.Acks) },
		"To without a host":             func() { host.To[[]byte](nil, core.Destination{}) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if v := recover(); v == nil || !strings.Contains(fmt.Sprint(v), name) {
					t.Errorf("got panic %v, want one that says %s", v, name)
				}
			}()
			f()
		})
	}
}

// pending is a message type that cannot be encoded as JSON.
type pending struct {
	Job struct{ Done chan struct{} }
}

// The startup error names the field that cannot be encoded, and the fix.
func TestTypesThatCannotBeEncodedFailStartup(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.Handle(in.Subscription("jobs"), func(context.Context, *host.Message[pending]) error { return nil })
	host.To[[]pending](s.Host, in.To("jobs"))
	e := rig.StartError(t, s)
	if len(e.Findings) != 2 {
		t.Fatalf("%d findings, want 2: %v", len(e.Findings), e)
	}
	for _, f := range e.Findings {
		if !strings.Contains(f.Message, "its field Job.Done is a chan struct {}") || !strings.Contains(f.Fix, `json:"-"`) {
			t.Errorf("found %v, want the field and the fix", f)
		}
	}
}

func TestRegistrationsThatClash(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	orders := in.Subscription("orders")
	host.Handle(orders, rig.Acks)
	host.Handle(orders, rig.Retries)
	host.Handle(in.Subscription("orders"), rig.Acks)
	host.Handle(in.Subscription(""), rig.Acks)
	host.Handle[[]byte](in.Subscription("nothing"), nil)
	host.Handle[[]byte](in.Subscription("nowhere"), nil, host.Forward(core.Destination{}))
	host.Handle(in.Subscription("signals"), func(context.Context, *host.Message[chan int]) error { return nil })
	host.To[func()](s.Host, in.To("calls"))
	host.Handle(in.Subscription("small", host.Window(-1, 0), nil), rig.Acks)
	s.Endpoint("", host.Plugin{InProcess: rig.NewQueues()}, nil)
	s.Endpoint("nameless", host.Plugin{}, nil)
	e := rig.StartError(t, s)
	want := []string{
		": Endpoint", ": Plugin.Name", ": Subscription", ": To",
		"nothing: Handle", "nowhere: Forward", "orders: Handle", "orders: Subscription", "signals: Handle", "small: Window",
	}
	if diff := cmp.Diff(want, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
}

func TestNothingIsAttached(t *testing.T) {
	e := rig.StartError(t, rig.NewService(t))
	if want := "start host: host: Endpoint: the host has no endpoints; call Host.Endpoint before Run"; e.Error() != want {
		t.Errorf("got %v, want %s", e, want)
	}
}
