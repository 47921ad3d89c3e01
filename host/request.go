// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// ErrNoRequests means nothing was sent because the transport does not support
// requests.
var ErrNoRequests = errors.New("the transport does not support requests; publish with a reply-to header and subscribe to the replies")

// defaultRequestTimeout allows for slow responders, but ends the wait if nobody
// responds.
const defaultRequestTimeout = 30 * time.Second

// The limits of an endpoint's in-flight requests. They equal the default publish
// window.
const (
	maxRequests     = 1024
	maxRequestBytes = 8 << 20
)

// RequestError reports why a request failed.
type RequestError struct {
	To        core.Destination
	MaybeSent bool // the request may have been sent and handled
	Err       error
}

// Error names the destination and the reason.
func (e *RequestError) Error() string {
	maybeSent := ""
	if e.MaybeSent {
		maybeSent = " (it may have been sent)"
	}
	return fmt.Sprintf("request to %v%s: %v", e.To, maybeSent, e.Err)
}

// Unwrap returns the reason.
func (e *RequestError) Unwrap() error { return e.Err }

// Request sends v to d and waits for the reply. It encodes like [Publisher.Publish]
// and decodes like a [Handler]; d needs no publisher. It waits until ctx is done or
// [WithTimeout] expires, after 30 s by default.
//
// Requests pass through [WithPublishMiddleware]. A correlation-id header is added
// if none is set and the destination supports headers. Request blocks while the
// endpoint has 1024 requests or 8 MiB in flight.
//
// Errors have type [*RequestError]. They wrap context.DeadlineExceeded after a
// timeout, [ErrEndpointDown] or [ErrNoRequests] if nothing could be sent, and a
// [*core.Fault] if the transport or host rejected the request. Request panics if h
// is nil.
func Request[In, Out any](ctx context.Context, h *Host, d core.Destination, v In, opts ...SendOption) (Out, error) {
	var out Out
	if h == nil {
		panic("longshore: Request without a host; create one with New")
	}
	s := send{timeout: defaultRequestTimeout}
	for _, o := range opts {
		if o != nil {
			o(&s)
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, max(s.timeout, 0), &timeoutError{s.timeout})
	defer cancel()
	d = s.destination(d)
	req := &request{host: h, to: d}
	err := s.err
	if err == nil {
		err = req.bind(ctx)
	}
	if err != nil {
		return out, req.wrapError(err, false)
	}
	var m frame.Outgoing
	if err := buildOutgoing(ctx, &m, &s, req.bound, &h.options.codecs, "", &v); err != nil {
		return out, req.wrapError(err, false)
	}
	reply, maybeSent, err := req.roundTrip(ctx, req.bound.outgoing(&m))
	if err == nil {
		err = decode(ctx, &h.options.codecs, &reply, &out)
	}
	if err != nil {
		return out, req.wrapError(err, maybeSent)
	}
	return out, nil
}

type request struct {
	host  *Host
	to    core.Destination
	bound *boundDestination
}

func (req *request) wrapError(err error, maybeSent bool) error {
	if e, ok := err.(*RequestError); ok { //nolint:errorlint // errors.As would drop the text that middleware wrapped around it
		return e
	}
	return &RequestError{To: req.to, MaybeSent: maybeSent, Err: err}
}

// bind looks up the destination's endpoint and capabilities.
func (req *request) bind(ctx context.Context) (err error) {
	if err := contextError(ctx); err != nil {
		return err
	}
	r := req.host.run.Load()
	if r == nil {
		return req.host.notServingError()
	}
	a := r.byName[req.to.Endpoint]
	switch {
	case req.to.Name == "":
		return errors.New("the destination has no name; create it with endpoint.To(\"name\")")
	case req.to.Endpoint == "":
		return fmt.Errorf("%v names no endpoint; create it with endpoint.To", req.to)
	case a == nil:
		return fmt.Errorf("the endpoint of %v is not attached; attach one named %q, or use another endpoint", req.to, req.to.Endpoint)
	case a.supervisor.Current() == nil:
		return ErrEndpointDown
	case !a.spec.GetRequests():
		return ErrNoRequests
	}
	req.bound, err = a.lookUpDestination(ctx, req.to)
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	return err
}

// roundTrip passes the message through the middleware and returns the reply.
func (req *request) roundTrip(ctx context.Context, o *Outgoing) (reply core.Message, maybeSent bool, err error) {
	var got atomic.Pointer[core.Message] // middleware may call next on another goroutine
	end := &chainEnd{to: req.to}
	end.send = func(ctx context.Context, o *Outgoing) (Receipt, bool, error) {
		m, maybeSent, err := req.send(ctx, o)
		if err != nil {
			return Receipt{}, maybeSent, req.wrapError(err, maybeSent)
		}
		got.Store(&m)
		return Receipt{}, true, nil
	}
	first := req.host.requestChain
	if first == nil {
		first = sendOutgoing
	}
	if _, maybeSent, err = end.run(ctx, first, o); err != nil {
		return reply, maybeSent, err
	}
	m := got.Load()
	if m == nil {
		return reply, maybeSent, errors.New("middleware neither sent the request nor returned an error")
	}
	return *m, true, nil
}

// send sends the request and waits for the reply.
func (req *request) send(ctx context.Context, o *Outgoing) (reply core.Message, maybeSent bool, err error) {
	if o.Header(headerCorrelationID) == "" && req.bound.caps.Headers != core.HeadersNone {
		o.SetHeader(headerCorrelationID, rand.Text())
	}
	out := o.frame()
	if f := req.bound.validate(&out); f != nil {
		return reply, false, f
	}
	if f := out.Check(); f != nil {
		return reply, false, f
	}
	if req.bound.inProcess { // the transport may still read the bytes after a cancelled request returns
		out.Message = out.Message.Clone()
	}
	a := req.bound.endpoint
	size := int64(frame.Weight(&out.Message))
	if !a.requests.capacity.tryAcquire(size) && !a.requests.capacity.acquire(ctx, size, nil) {
		return reply, false, contextError(ctx)
	}
	defer a.requests.capacity.release(size)
	if err := contextError(ctx); err != nil {
		return reply, false, err
	}
	g := a.supervisor.Current()
	if g == nil || a.run.durable.Sources().Missed(a.config.name) {
		return reply, false, ErrEndpointDown
	}
	deadline, limited := ctx.Deadline()
	if !limited { // middleware replaced the context
		deadline = time.Now().Add(defaultRequestTimeout)
		limited, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		ctx = limited
	}
	r, err := g.Link().Request(ctx, &transportpb.RequestRequest{
		Outgoing: &transportpb.Outgoing{
			Name: out.Message.Name, Headers: convert.FromHeaders(out.Message.Headers), Payload: out.Message.Payload,
			Purpose: transportpb.Purpose_PURPOSE_APPLICATION, DeliverAfter: int64(out.DeliverAfter),
			DedupId: out.DedupID, Options: out.Options,
		},
		Timeout: int64(time.Until(deadline)),
	})
	if err != nil {
		maybeSent, err = classifyRequestError(ctx, err)
		return reply, maybeSent, err
	}
	return convert.ToMessage(r.GetReply()), true, nil
}

// classifyRequestError converts the error of the Request RPC, and reports whether the
// request may have been sent.
func classifyRequestError(ctx context.Context, err error) (maybeSent bool, _ error) {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // the deadline has passed, so ctx is about to expire too
	}
	if ctxErr := contextError(ctx); ctxErr != nil {
		return true, ctxErr
	}
	var lost *link.LostError
	if err = errtext.Sanitize(err); errors.As(err, &lost) {
		return true, &core.Fault{Code: core.FaultUnavailable, Message: "plugin lost before the reply: " + err.Error(), Transient: true}
	}
	var f *core.Fault
	if !errors.As(err, &f) {
		return true, err
	}
	switch f.Code {
	case core.FaultTimeout:
		return true, fmt.Errorf("%w: %w", context.DeadlineExceeded, f)
	case core.FaultInvalid, core.FaultUnsupported, core.FaultNotFound, core.FaultDenied, core.FaultTooLarge:
		return false, f
	}
	return true, f
}

// contextError is like ctx.Err, but returns the timeoutError if that is the cause.
func contextError(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	var timeout *timeoutError
	if cause := context.Cause(ctx); errors.As(cause, &timeout) {
		return timeout
	}
	return ctx.Err()
}

type requestLimiter struct{ capacity inFlightLimiter }
