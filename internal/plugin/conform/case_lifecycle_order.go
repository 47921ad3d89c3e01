// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// callOrderTest makes the calls of the case setup/order and checks their errors.
type callOrderTest struct {
	t *Trial
	p *Process
}

// caseOutOfOrderCalls makes each call too early, twice, or after Close.
func caseOutOfOrderCalls(t *Trial) {
	order := &callOrderTest{t, t.Start()}
	p := order.p
	for _, call := range []string{"Inspect", "Connect"} {
		order.expectFault(call, "before Configure", "Configure", order.call(call))
	}
	if fault := p.Configure(t.Settings); fault != nil {
		t.Fatalf("Configure rejected valid settings after out-of-order calls: %v", fault)
	}
	calls := []string{"Publish"}
	if t.Info.whyCannotSubscribe() == "" {
		calls = append(calls, "Subscribe")
	}
	if t.Info.Describe.GetRequests() {
		calls = append(calls, "Request")
	}
	for _, call := range calls {
		order.expectFault(call, "before Connect", "Connect", order.call(call))
	}
	order.expectCode(core.FaultConflict, "Configure", "a second time", order.call("Configure"))
	p.Inspect(t.InspectRequest())
	p.Connect()
	order.expectCode(core.FaultConflict, "Connect", "a second time", order.call("Connect"))
	p.Inspect(t.InspectRequest()) // Inspect may be repeated
	tr := t.startTraffic(p)
	if tr.sub != nil {
		order.expectFault("Subscribe", "while a stream of the registration is open", "", order.call("Subscribe"))
	}
	if t.Info.Publishing != nil {
		pub := p.Publisher()
		pub.MustPublish(Outgoing(t.Messages(t.Destination(), 1, 0)...)...)
		order.expectFault("Publish", "while a stream is open", "", order.call("Publish"))
	}
	order.expectFault("Supervise", "while a stream is open", "", order.call("Supervise"))
	tr.roundTrip(1) // the open streams must still work
	tr.stop()
	p.callClose()
	for _, call := range append([]string{"Configure", "Inspect", "Connect", "Close"}, calls...) {
		order.expectCode(core.FaultClosed, call, "after Close", order.call(call))
	}
	p.CloseStdin()
}

// call makes the named call and returns its error. For a stream, it returns the error
// of the first response.
func (c *callOrderTest) call(name string) error {
	ctx, cancel := c.t.stepContext()
	defer cancel()
	l := c.p.link
	switch name {
	case "Configure":
		r, err := l.Configure(ctx, &transportpb.ConfigureRequest{
			Endpoint: "conform", Generation: c.p.proc.Generation(), Settings: c.t.Settings, Stdio: c.p.stdio != nil,
		})
		if err == nil && r.GetFault() != nil {
			err = convert.ToFault(r.GetFault())
		}
		return err
	case "Inspect":
		_, err := l.Inspect(ctx, c.t.InspectRequest())
		return err
	case "Connect":
		_, err := l.Connect(ctx, &transportpb.ConnectRequest{})
		return err
	case "Close":
		_, err := l.Close(ctx, &transportpb.CloseRequest{Limit: int64(closeTimeout)})
		return err
	case "Request":
		_, err := l.Request(ctx, &transportpb.RequestRequest{Timeout: int64(time.Second)})
		return err
	default:
		return c.openStream(ctx, l, name)
	}
}

// openStream opens the named stream and returns nil if the plugin serves it.
func (c *callOrderTest) openStream(ctx context.Context, l link.Link, name string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := frame.Outgoing{
		ID: 1, Message: c.t.Messages(c.t.Destination(), 1, 0)[0],
		Purpose: uint8(transportpb.Purpose_PURPOSE_APPLICATION), Options: c.t.SendOptions,
	}
	return probeStream(ctx, l, c.t.registration(), out, name)
}

// expectFault checks that err is a fault whose message names the missing call.
func (c *callOrderTest) expectFault(call, when, missing string, err error) {
	var fault *core.Fault
	switch {
	case err == nil:
		c.t.Errorf("calling %s %s succeeded, want a fault", call, when)
	case !errors.As(err, &fault):
		c.t.Fatalf("calling %s %s returned %v, want a fault", call, when, err)
	case !strings.Contains(strings.ToLower(fault.Message), strings.ToLower(missing)):
		c.t.Errorf("calling %s %s returned a fault that does not name the missing call, %s: %q", call, when, missing, fault.Message)
	}
}

// expectCode checks that err is a fault with the given code.
func (c *callOrderTest) expectCode(code core.FaultCode, call, when string, err error) {
	var fault *core.Fault
	switch {
	case err == nil:
		c.t.Errorf("calling %s %s succeeded, want %v", call, when, code)
	case !errors.As(err, &fault):
		c.t.Fatalf("calling %s %s returned %v, want a fault", call, when, err)
	case fault.Code != code:
		c.t.Errorf("calling %s %s returned %v instead of %v: %v", call, when, fault.Code, code, fault)
	}
}

// errNoResponse reports a stream that ended with OK before any response.
var errNoResponse = errors.New("the stream ended without a response")

// probeStream opens the named stream and sends a message that needs a response. If the
// plugin responds, probeStream closes the stream gracefully. Otherwise it returns the
// stream's error.
func probeStream(ctx context.Context, l link.Link, r *transportpb.Registration, o frame.Outgoing, name string) error {
	var err error
	sent := func() bool { return err == nil || errors.Is(err, io.EOF) } // after EOF, Recv returns the real error
	switch name {
	case "Subscribe":
		var s link.SubscribeStream
		if s, err = l.Subscribe(ctx); err == nil {
			err = s.Send(&frame.SubscribeRequest{Start: &transportpb.SubscribeStart{Registration: r}})
			if sent() {
				if err = s.Recv(&frame.SubscribeResponse{}); err == nil {
					return closeAndDrain(s.CloseSend, func() error { return s.Recv(&frame.SubscribeResponse{}) },
						func() error { return s.Send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}}) })
				}
			}
		}
	case "Publish":
		var s link.PublishStream
		if s, err = l.Publish(ctx); err == nil {
			f := frame.NewPublishes()
			f.Items = append(f.Items, o)
			err = s.Send(f)
			if sent() {
				if _, err = s.Recv(nil); err == nil {
					return closeAndDrain(s.CloseSend, func() error { _, err := s.Recv(nil); return err })
				}
			}
		}
	case "Supervise":
		var s link.SuperviseStream
		if s, err = l.Supervise(ctx); err == nil {
			err = s.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_Beat{Beat: 1}})
			if sent() {
				if _, err = s.Recv(); err == nil {
					return closeAndDrain(s.CloseSend, func() error { _, err := s.Recv(); return err })
				}
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return errNoResponse
	}
	return err
}

// closeAndDrain calls each function in the list "before", half-closes the stream and reads it
// to the end.
func closeAndDrain(halfClose, recv func() error, before ...func() error) error {
	for _, f := range append(before, halfClose) {
		if err := f(); err != nil {
			return err
		}
	}
	for {
		if err := recv(); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
}
