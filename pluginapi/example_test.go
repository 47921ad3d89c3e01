// SPDX-License-Identifier: Apache-2.0

package pluginapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
)

// The source can only requeue immediately. Subscribe adds delays with pluginapi.Held.
var (
	native   = core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow}
	profiles = []core.Capabilities{pluginapi.HeldCapabilities(native)}
)

type settings struct {
	Count int `json:"count" doc:"numbers to deliver" default:"3" min:"1" max:"1000"`
}

type transport struct{}

func (transport) Describe() pluginapi.Spec {
	return pluginapi.Spec{
		Name:     "counter",
		Version:  "0.1.0",
		Settings: pluginapi.SchemaOf[settings](),
		Ceilings: profiles,
	}
}

func (transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e := new(endpoint)
	return e, s.Bind(&e.settings)
}

type endpoint struct{ settings settings }

func (e *endpoint) Inspect(u pluginapi.Usage) (in pluginapi.Inspection) {
	for range u.Registrations {
		in.Registrations = append(in.Registrations, pluginapi.RegistrationReport{Profiles: profiles})
	}
	for range u.Destinations {
		in.Destinations = append(in.Destinations, pluginapi.TargetReport{
			Findings: []pluginapi.Finding{{Message: "counter is read-only", Fix: "use another endpoint"}},
		})
	}
	return in
}

func (e *endpoint) Connect(context.Context, []byte) (pluginapi.Conn, error) {
	return &conn{count: e.settings.Count}, nil
}

type conn struct{ count int }

func (c *conn) Subscribe(_ context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	s := &subscription{name: r.Name, queue: make(chan int, c.count), unacked: c.count}
	for n := range c.count {
		s.queue <- n + 1
	}
	return pluginapi.Held(s, 0), nil
}

func (c *conn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		done(i, pluginapi.Refused(&pluginapi.Fault{Code: core.FaultUnsupported, Message: "counter is read-only"}))
	}
}

func (c *conn) Close(context.Context) (resume []byte, err error) { return nil, nil }

type subscription struct {
	name    string
	queue   chan int
	unacked int
}

func (s *subscription) Profiles() []core.Capabilities { return []core.Capabilities{native} }

func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	queue := s.queue
	if room.Messages == 0 {
		queue = nil // The host's window is full.
	}
	select {
	case n, ok := <-queue:
		if !ok {
			return pluginapi.Batch{}, io.EOF
		}
		m := core.Message{Name: s.name, Payload: fmt.Append(nil, n)}
		return pluginapi.Batch{Deliveries: []pluginapi.Delivery{{Handle: n, Message: m}}}, nil
	case <-ctx.Done():
		return pluginapi.Batch{}, ctx.Err()
	}
}

func (s *subscription) Settle(_ context.Context, verdicts []pluginapi.Verdict) []pluginapi.Result {
	results := make([]pluginapi.Result, len(verdicts))
	for i, v := range verdicts {
		switch v.Kind { // The SDK passes only the kinds that the profile allows.
		case core.VerdictRequeue:
			s.queue <- v.Handle.(int)
		case core.VerdictAck:
			s.unacked--
			if s.unacked == 0 {
				close(s.queue)
			}
		}
		results[i].Status = pluginapi.ResultDone
	}
	return results
}

func (s *subscription) Close(context.Context) error { return nil }

// This transport delivers the numbers 1 to count and supports acks and requeues.
// Here it runs in process; as a plugin, main would call pluginapi.Serve(transport{}).
func Example() {
	h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)))
	in := h.Endpoint("in", host.Plugin{InProcess: transport{}}, settings{Count: 2})

	failed := false
	host.Handle(in.Subscription("numbers"), func(_ context.Context, m *host.Message[int]) error {
		if m.Value == 2 && !failed {
			failed = true
			fmt.Println("failed", m.Value)
			return errors.New("try again")
		}
		fmt.Println("handled", m.Value)
		return nil
	}, host.Lossy()) // the numbers are not worth keeping as dead letters
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// handled 1
	// failed 2
	// handled 2
}
