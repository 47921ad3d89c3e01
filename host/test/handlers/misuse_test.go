// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// Using a zero or nil Host, Endpoint, Subscription or Publisher panics with a clear message,
// instead of a nil pointer dereference.
func TestZeroValuesThatPanic(t *testing.T) {
	h, e, p := new(host.Host), new(host.Endpoint), new(host.Publisher[string])
	ctx := t.Context()
	for name, f := range map[string]func(){
		"Endpoint called on an uninitialized Host":       func() { h.Endpoint("in", host.Plugin{Name: "queues"}, nil) },
		"To called on an uninitialized Host":             func() { host.To[string](h, core.Destination{}) },
		"Run called on an uninitialized Host":            func() { _ = h.Run(ctx) },
		"RunUntilSignal called on an uninitialized Host": func() { _ = host.RunUntilSignal(ctx, nil) },
		"Explain called on an uninitialized Host":        func() { _, _ = h.Explain(ctx) },
		"Health called on an uninitialized Host":         func() { h.Health() },
		"Ready called on an uninitialized Host":          func() { (*host.Host)(nil).Ready() },
		"Abort called on an uninitialized Host":          func() { h.Abort() },
		"Endpoint.Subscription":                          func() { e.Subscription("orders") },
		"Endpoint.Defaults":                              func() { (*host.Endpoint)(nil).Defaults() },
		"Endpoint.To called on":                          func() { (*host.Endpoint)(nil).To("x") },
		"Endpoint.Name called on":                        func() { e.Name() },
		"Endpoint.Addresses called on":                   func() { e.Addresses() },
		"Endpoint.Subscription called on":                func() { (*host.Endpoint)(nil).Subscription("x") },
		"Subscription.Pause called on":                   func() { (*host.Subscription)(nil).Pause() },
		"Subscription.Resume called on":                  func() { new(host.Subscription).Resume() },
		"Subscription.Paused called on":                  func() { (*host.Subscription)(nil).Paused() },
		"Subscription.Name called on":                    func() { (*host.Subscription)(nil).Name() },
		"Handle without a subscription":                  func() { host.Handle(new(host.Subscription), rig.Acks) },
		"uninitialized Publisher; create it with To":     func() { _, _ = p.Publish(ctx, "x") },
		"uninitialized Publisher; create it":             func() { _, _ = p.PublishAsync(ctx, "x") },
		"uninitialized Publisher; create":                func() { _ = (*host.Publisher[string])(nil).PublishWith(nil, "x") },
		"uninitialized Publisher":                        func() { p.Destination() },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "longshore: "+name) {
					t.Errorf("got the panic %s", got)
				}
			}()
			f()
		})
	}
}

// A nil or zero value in an option or rule is either ignored or reported as a finding.
func TestNilsWithinOptionsAndRules(t *testing.T) {
	var codec *nothing
	var target *host.Publisher[string]
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), host.WithCodec(codec), host.WithLogger(&slog.Logger{}), host.Option{},
		host.WithDefaults(host.Rule{}))
	in := h.Endpoint("in", host.Plugin{Name: "queues"}, nil)
	in.Defaults(host.Rule{})
	host.To[string](h, in.To("out"), host.PublisherOption{})
	host.Handle(in.Subscription("s0", nil), rig.Acks, host.Rule{}, host.DeadLetterTo(in.To("dead"), nil))
	host.Handle(in.Subscription("s1"), rig.Acks, host.Publishes(target))
	host.Handle(in.Subscription("s2"), rig.Acks, host.Publishes(&host.Publisher[string]{}))
	host.Handle(in.Subscription("s3"), rig.Acks, host.OnError(host.Is((*brittle)(nil)), host.AsDrop), host.OnError(host.Is((*brittle)(nil)), host.AsAck))
	host.Handle(in.Subscription("s4"), rig.Acks, host.OnError(host.ErrorMatch{}, host.AsDrop))
	err := h.Run(t.Context())
	var se *host.StartError
	if !errors.As(err, &se) {
		t.Fatalf("got %v, want a *StartError", err)
	}
	for _, want := range []string{
		"host: WithCodec: *handlers_test.nothing.ContentTypes panicked",
		"host: WithLogger: is nil, or has no handler",
		"subscription s1 of endpoint in: Publishes: argument 1 is not a publisher",
		"subscription s2 of endpoint in: Publishes: argument 1 is not a publisher",
		"subscription s3 of endpoint in: OnError: Is(*handlers_test.brittle whose Error method panicked: <nil>) is given twice",
		"subscription s4 of endpoint in: OnError: matches nothing",
	} {
		if !slices.ContainsFunc(se.Findings, func(f host.Finding) bool {
			return strings.HasPrefix(f.String(), want) && len(f.Places) > 0 && f.Fix != ""
		}) {
			t.Errorf("no finding with a source location and a fix starts with: %s\n%v", want, err)
		}
	}
	if len(se.Findings) != 6 {
		t.Errorf("%d findings, want 6: %v", len(se.Findings), err)
	}
}

// nothing is a codec whose ContentTypes method panics on a nil receiver.
type nothing struct{ types []string }

func (c *nothing) ContentTypes() []string      { return c.types }
func (c *nothing) Marshal(any) ([]byte, error) { return nil, nil }
func (c *nothing) Unmarshal([]byte, any) error { return nil }

func TestRunUntilSignalIgnoresANilSignal(t *testing.T) {
	b := hosttest.NewBroker()
	h := rig.NewService(t, b.Replace()).Host
	host.Handle(h.Endpoint("in", host.Plugin{Name: "queues"}, nil).Subscription("orders"), rig.Acks)
	b.CatchUp()
	if err := host.RunUntilSignal(t.Context(), h, nil, os.Interrupt); err != nil {
		t.Error(err)
	}
}

// Startup fails for a handler type that no payload can be decoded into, since every message would be dropped.
func TestTypesThatCannotBeRead(t *testing.T) {
	h := host.New(hosttest.NewBroker().Replace(), hosttest.Logger(t))
	in := h.Endpoint("in", host.Plugin{Name: "queues"}, nil)
	host.Handle(in.Subscription("s0"), func(context.Context, *host.Message[fmt.Stringer]) error { return nil })
	host.Handle(in.Subscription("s1"), func(context.Context, *host.Message[proto.Message]) error { return nil })
	host.HandleBatch(in.Subscription("s2"), 2, time.Second, func(context.Context, []*host.Message[error]) []error { return nil })
	host.HandleReply(in.Subscription("s3"), func(context.Context, *host.Message[error]) (proto.Message, error) { return nil, nil })
	host.Handle(in.Subscription("s4"), func(context.Context, *host.Message[wrapperspb.StringValue]) error { return nil })
	host.Handle(in.Subscription("fine"), func(context.Context, *host.Message[any]) error { return nil })
	host.To[proto.Message](h, in.To("out")) // an interface type is fine for publishing
	err := h.Run(t.Context())
	var se *host.StartError
	if !errors.As(err, &se) || len(se.Findings) != 5 {
		t.Fatalf("got %v, want five findings", err)
	}
	for i, f := range se.Findings {
		if f.Subscription != fmt.Sprintf("s%d", i) || len(f.Places) != 1 {
			t.Errorf("finding %d: %v", i, f)
		}
	}
}

func TestPublishWithAndNextRejectAMessageThatIsNotBeingHandled(t *testing.T) {
	type embeds struct{ host.Incoming }
	foreign := map[string]host.Incoming{
		"nil": nil, "nil pointer": (*host.Message[[]byte])(nil), "embeds nothing": embeds{}, "zero": new(host.Message[[]byte]),
		"another type": new(host.Message[int]),
	}
	for name, other := range foreign {
		t.Run(name, func(t *testing.T) {
			var errs [2]error
			onBroker(t, func(h *host.Host, in *host.Endpoint) {
				in.Defaults(oneAttempt...)
				p := host.To[string](h, in.To("out"))
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					errs[0] = p.PublishWith(other, "x")
					return nil
				}, host.Publishes(p), host.Middleware(func(next host.Next) host.Next {
					return func(ctx context.Context, m host.Incoming) error {
						errs[1] = next(ctx, other)
						return next(ctx, embeds{m})
					}
				}))
			}, func(b *hosttest.Broker, s *hosttest.Service) {
				b.Deliver("orders", hosttest.Text("x"))
				s.Wait()
				if got := fmt.Sprint(b.Verdicts("orders"), b.Published("dead")); got != "[1 ack] []" {
					t.Errorf("got %s", got)
				}
				if errs[0] == nil || !strings.Contains(errs[0].Error(), "not being handled") {
					t.Errorf("PublishWith: %v", errs[0])
				}
				if errs[1] == nil || !strings.Contains(errs[1].Error(), "a different message") {
					t.Errorf("next: %v", errs[1])
				}
			})
		})
	}
}

// A tracer may return a nil context and a nil end function.
func TestTracerWithoutSpans(t *testing.T) {
	onBroker(t, func(h *host.Host, in *host.Endpoint) {
		p := host.To[string](h, in.To("out"))
		host.Handle(in.Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			_, err := p.Publish(ctx, "x")
			return err
		}, oneAttempt...)
		host.HandleBatch(in.Subscription("batches"), 1, time.Second,
			func(ctx context.Context, _ []*host.Message[[]byte]) []error { return []error{ctx.Err()} }, oneAttempt...)
	}, func(b *hosttest.Broker, s *hosttest.Service) {
		b.Deliver("batches", hosttest.Text("x"))
		b.Deliver("orders", hosttest.Text("x")) // deliver this last, or its handler's publish could take message number 2
		s.Wait()
		if got := fmt.Sprint(b.Verdicts("batches"), b.Verdicts("orders"), len(b.Published("out")), b.Published("dead")); got != "[1 ack] [2 ack] 1 []" {
			t.Errorf("got %s", got)
		}
	}, host.WithTracer(spanless{}))
}

// spanless is a tracer that returns only nils.
type spanless struct{}

func (spanless) StartHandling(context.Context, host.Incoming) (context.Context, func(error)) {
	return nil, nil
}

func (spanless) StartPublishing(context.Context, *host.Outgoing) (context.Context, func(error)) {
	return nil, nil
}

// Panicking with an outcome counts as a panic, even if middleware recovers it. Returning an outcome that
// wraps a PanicError counts as that outcome.
func TestPanicsAndOutcomes(t *testing.T) {
	recovers := host.Middleware(func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) (err error) {
			defer func() {
				if v := recover(); v != nil {
					err = fmt.Errorf("recovered: %w", &host.PanicError{Value: v})
				}
			}()
			return next(ctx, m)
		}
	})
	panics := func(context.Context, *host.Message[[]byte]) error { panic(host.Drop(errors.New("x"))) }
	onBroker(t, func(_ *host.Host, in *host.Endpoint) {
		in.Defaults(oneAttempt...)
		host.Handle(in.Subscription("a"), panics, host.OnPanic(host.AsAck))
		host.Handle(in.Subscription("b"), panics, host.OnPanic(host.AsAck), recovers)
		host.Handle(in.Subscription("c"), func(context.Context, *host.Message[[]byte]) error {
			return host.Drop(&host.PanicError{Value: "x"})
		}, host.OnPanic(host.AsAck))
		host.Handle(in.Subscription("d"), func(context.Context, *host.Message[[]byte]) error {
			return (*host.PanicError)(nil)
		}, host.OnPanic(host.AsAck))
	}, func(b *hosttest.Broker, s *hosttest.Service) {
		var got []string
		for _, sub := range []string{"a", "b", "c", "d"} {
			b.Deliver(sub, hosttest.Text("x"))
			s.Wait()
			got = append(got, fmt.Sprint(b.Verdicts(sub)))
		}
		if got := fmt.Sprint(got, b.Published("dead")); got != "[[1 ack] [2 ack] [3 reject] [4 ack]] []" {
			t.Errorf("got %s", got)
		}
	})
}

// Startup reports every invalid number in a rule or option, not only the first.
func TestAllInvalidNumbersAreReported(t *testing.T) {
	h := host.New(hosttest.NewBroker().Replace(), hosttest.Logger(t), host.WithWaitingLimits(0, -1), host.WithRestartBackoff(0, -time.Second))
	in := h.Endpoint("in", host.Plugin{Name: "queues"}, nil)
	host.Handle(in.Subscription("orders"), rig.Acks, host.RateLimit(0, 0), host.SnoozeLimit(2, 0),
		host.CircuitBreaker(host.Circuit{Share: 2, Of: -1, Pause: -1, Longest: -1, Probes: -1}),
		host.Backoff(host.Constant(0).Jitter(2)))
	err := h.Run(t.Context())
	for _, want := range []string{
		"WithWaitingLimits: messages 0 is below 1, and bytes -1 is below 1 (", "; use 1 or more for messages; use 1 or more for bytes",
		"WithRestartBackoff: first 0s is below 1ns, and longest -1s is below 1ns (",
		"RateLimit: invalid rate 0 per second, and invalid burst 0 (",
		"Share 2 is out of range, and Of -1 is out of range, and Pause -1ns is negative, and Longest -1ns is negative, and Probes -1 is negative",
		"Backoff: invalid delay 0s, and jitter 2 is out of range",
		"SnoozeLimit: invalid duration 0s (",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing from %v", want, err)
		}
	}
}

// The error for an incomplete destination says whether its name or its endpoint is missing.
func TestEmptyDestinations(t *testing.T) {
	h := host.New(hosttest.NewBroker().Replace(), hosttest.Logger(t))
	h.Endpoint("in", host.Plugin{Name: "queues"}, nil)
	host.To[string](h, core.Destination{})
	host.To[string](h, core.Destination{Name: "x"})
	err := h.Run(t.Context())
	for _, want := range []string{"a publisher names no destination", "x names no endpoint"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing from %v", want, err)
		}
	}
	onBroker(t, func(h *host.Host, in *host.Endpoint) {
		host.Handle(in.Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			for d, want := range map[core.Destination]string{{}: "the destination has no name", {Name: "x"}: "x names no endpoint"} {
				if _, err := host.Request[string, string](ctx, h, d, "x"); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			}
			return nil
		})
	}, func(b *hosttest.Broker, s *hosttest.Service) {
		b.Deliver("orders", hosttest.Text("x"))
		s.Wait()
	})
}

// If a default DeadLetterTo makes a subscription publish to itself, the error suggests NoDefaults.
func TestLoopCausedByADefaultSuggestsNoDefaults(t *testing.T) {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), hosttest.Logger(t), host.WithDefaults(host.DeadLetterTo(core.Destination{Name: "dead"}), host.MaxAttempts(2)))
	host.Handle(h.Endpoint("in", host.Plugin{Name: "queues"}, nil).Subscription("dead"), rig.Acks)
	if err := h.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "NoDefaults") {
		t.Errorf("got %v", err)
	}
}

func TestNeverRetryOutcomeIsLoggedByName(t *testing.T) {
	s := rig.NewService(t)
	q := rig.NewQueues()
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return os.ErrNotExist
	}, host.OnError(host.Is(os.ErrNotExist), host.NeverRetry))
	s.Serve(t)
	q.Put("orders", "x")
	waittest.Until(t, "it is logged", func() bool { return len(s.Log.Lines("code=L-ERR", "outcome=never-retry")) == 1 })
}
