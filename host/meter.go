// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Meter receives events for metrics. For gauges, use [Host.Health]. Package
// host/telemetry has an implementation for OpenTelemetry and Prometheus.
//
// Its methods are called concurrently on the host's goroutines and must not block.
// They may retain the events. Panics are recovered and logged at most once a
// minute. Calling runtime.Goexit crashes the process.
type Meter interface {
	// Handled is called when a handler has returned, and for messages that cannot
	// be decoded.
	Handled(e HandledEvent)
	// Settled is called once per dispatched delivery, when its settlement finishes.
	// It is not called for deliveries that the transport reclaimed or shutdown
	// released before dispatch.
	Settled(e SettledEvent)
	// Published is called with the result of every publish submitted to an
	// endpoint, including retry copies, dead letters and replies.
	Published(e PublishedEvent)
	// EndpointChanged is called when an endpoint's state has changed.
	EndpointChanged(e EndpointEvent)
}

// PollingMeter is a [Meter] that reads its counters from [Host.Health]. The host calls
// neither its Handled nor its Settled method, which makes acks considerably cheaper.
type PollingMeter interface {
	Meter
	// Bind is called once, by [New], with the host's Health method.
	Bind(health func() Health)
	// HandledFunc is called at startup for each subscription. The host calls the
	// returned function instead of Handled, so the meter need not look up the
	// subscription for each event.
	HandledFunc(endpoint, subscription string) func(HandledEvent)
}

// HandledEvent describes a completed handler call.
type HandledEvent struct {
	Endpoint     string
	Subscription string
	Attempt      uint64        // 1 for the first attempt, 0 if unknown
	Outcome      core.Outcome  // the handler's outcome and its cause
	Err          error         // the underlying error, if any
	Waited       time.Duration // time from arrival at the host to the start of handling
	// Took is the handler's running time, including decoding and middleware. For a
	// batch it covers the whole batch.
	Took time.Duration
	// Age is the time from the publish to the start of handling. It is 0 if the transport
	// reports no publish time, and may be negative if clocks differ.
	Age time.Duration
	// Type is the name that was passed to [On], or "_OTHER" if the message's type is missing or
	// has no handler. It is empty without [HandleTypes].
	Type string
}

// SettledEvent describes a finished settlement.
type SettledEvent struct {
	Endpoint     string
	Subscription string
	Attempt      uint64
	Outcome      core.Outcome
	Err          error
	Result       Result        // what happened to the delivery
	Lost         bool          // the message was lost, contrary to the policy
	OverCap      bool          // it arrived over the attempt limit; no handler ran and Outcome is meaningless
	Took         time.Duration // time from arrival at the host to the end of settlement
}

// PublishedEvent describes a completed publish.
type PublishedEvent struct {
	To      core.Destination
	Purpose Purpose
	Receipt ReceiptStatus
	Err     error // why it was not confirmed, if the transport gave a reason
	Bytes   int   // size of payload and headers
	Took    time.Duration
}

// Purpose is the reason a message was published.
type Purpose string

// The purposes.
const (
	PurposeApplication Purpose = "application" // sent by a publisher or by Forward
	PurposeRetry       Purpose = "retry"       // a copy in place of a requeue
	PurposeDeadLetter  Purpose = "dead letter"
	PurposeReply       Purpose = "reply"
)

// ReceiptStatus is the result of a publish.
type ReceiptStatus string

// The statuses of receipts.
const (
	ReceiptConfirmed ReceiptStatus = "confirmed"
	ReceiptRefused   ReceiptStatus = "refused" // refused by the transport, or not sent because the endpoint was down
	ReceiptUnknown   ReceiptStatus = "unknown" // it may have been sent
)

// EndpointEvent is a change of an endpoint's state.
type EndpointEvent struct {
	Endpoint   string
	State      EndpointState
	Since      time.Time
	Reason     string // why it is not up
	Generation uint64 // as in [EndpointHealth]
}

// WithMeter sends metrics events to m. Without a meter, the host creates no events.
func WithMeter(m Meter) Option {
	return Option{name: "WithMeter", location: caller(), set: func(o *options) *problem {
		if m == nil {
			return &problem{"is nil", "pass a meter, or omit the option"}
		}
		o.meter = &guardedMeter{meter: m, panics: loglimit.Limiter{Interval: meterPanicLogInterval}}
		return nil
	}}
}

func (h *Host) bindMeter() {
	if g := h.options.meter; g != nil {
		if polling, ok := g.meter.(PollingMeter); ok {
			polling.Bind(h.Health)
		}
	}
}

func (g *guardedMeter) settled(o *engine.Options, f *settlement.Finished) {
	g.Settled(SettledEvent{
		Endpoint: o.Endpoint, Subscription: o.Subscription, Attempt: f.Delivery.Number,
		Outcome: f.Handler.Outcome, Err: f.Handler.Err, Result: Result(f.Result), Lost: f.Lost, OverCap: f.Over, Took: f.Took,
	})
}

// publishObserver returns the callback that meters the endpoint's publishes, or nil
// without a meter.
func (a *attachedEndpoint) publishObserver() func(out *frame.Outgoing, r frame.Receipt, took time.Duration) {
	m := a.run.opts.meter
	if m == nil {
		return nil
	}
	return func(out *frame.Outgoing, r frame.Receipt, took time.Duration) {
		e := PublishedEvent{
			To:      core.Destination{Endpoint: a.config.name, Name: out.Message.Name},
			Purpose: purposeOf(transportpb.Purpose(out.Purpose)),
			Receipt: statusOf(r.Status),
			Bytes:   frame.Weight(&out.Message),
			Took:    took,
		}
		if r.Fault != nil {
			e.Err = r.Fault
		}
		m.Published(e)
	}
}

func purposeOf(p transportpb.Purpose) Purpose {
	switch p {
	case transportpb.Purpose_PURPOSE_RETRY:
		return PurposeRetry
	case transportpb.Purpose_PURPOSE_DEAD_LETTER:
		return PurposeDeadLetter
	case transportpb.Purpose_PURPOSE_REPLY:
		return PurposeReply
	default:
		return PurposeApplication
	}
}

func statusOf(s frame.ReceiptStatus) ReceiptStatus {
	switch s {
	case frame.ReceiptConfirmed:
		return ReceiptConfirmed
	case frame.ReceiptRefused:
		return ReceiptRefused
	default:
		return ReceiptUnknown
	}
}
