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
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// ErrNoRequests means nothing was sent because the transport does not support
// requests.
var ErrNoRequests = errors.New("the transport does not support requests; publish with a reply-to header and subscribe to the replies")

// defaultRequestLimit is how long a reply is waited for where nobody says how
// long: long enough for slow work, and an end to waiting for nobody.
const defaultRequestLimit = 30 * time.Second

// The requests of an endpoint that are in flight at a time, as the defaults of
// its publish window are.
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
	maybe := ""
	if e.MaybeSent {
		maybe = " (it may have been sent)"
	}
	return fmt.Sprintf("request to %v%s: %v", e.To, maybe, e.Err)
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
	s := send{limit: defaultRequestLimit}
	for _, o := range opts {
		if o != nil {
			o(&s)
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, max(s.limit, 0), &timeoutError{s.limit})
	defer cancel()
	d = s.destination(d)
	q := &request{host: h, to: d}
	err := s.err
	if err == nil {
		err = q.open(ctx)
	}
	if err != nil {
		return out, q.failed(err, false)
	}
	var m frame.Outgoing
	if err := fill(&m, &s, q.bound, &h.options.codecs, "", &v); err != nil {
		return out, q.failed(err, false)
	}
	reply, maybe, err := q.reply(ctx, q.bound.outgoing(&m))
	if err == nil {
		err = decode(&h.options.codecs, "", &reply, &out)
	}
	if err != nil {
		return out, q.failed(err, maybe)
	}
	return out, nil
}

// request is one request in flight.
type request struct {
	host  *Host
	to    core.Destination
	bound *boundDestination
}

// failed is the error of a request.
func (q *request) failed(err error, maybe bool) error {
	if e, ok := err.(*RequestError); ok { //nolint:errorlint // one that is wrapped keeps what middleware has said around it
		return e
	}
	return &RequestError{To: q.to, MaybeSent: maybe, Err: err}
}

// open finds the endpoint and what the destination can carry.
func (q *request) open(ctx context.Context) (err error) {
	if err := ended(ctx); err != nil {
		return err
	}
	r := q.host.run.Load()
	if r == nil {
		return q.host.notServing()
	}
	a := r.byName[q.to.Endpoint]
	switch {
	case q.to.Name == "":
		return errors.New("the destination has no name; create it with endpoint.To(\"name\")")
	case q.to.Endpoint == "":
		return fmt.Errorf("%v names no endpoint; create it with endpoint.To", q.to)
	case a == nil:
		return fmt.Errorf("the endpoint of %v is not attached; attach one named %q, or use another endpoint", q.to, q.to.Endpoint)
	case a.current() == nil:
		return ErrEndpointDown
	case !a.spec.GetRequests():
		return ErrNoRequests
	}
	if q.bound, err = a.lookUp(ctx, q.to); ctx.Err() != nil {
		return ended(ctx)
	}
	return err
}

// reply passes the message through the middleware and returns the reply.
func (q *request) reply(ctx context.Context, o *Outgoing) (reply core.Message, maybe bool, err error) {
	var got atomic.Pointer[core.Message] // middleware may use goroutines of its own
	w := &chainEnd{to: q.to}
	w.send = func(ctx context.Context, o *Outgoing) (Receipt, bool, error) {
		m, maybe, err := q.send(ctx, o)
		if err != nil {
			return Receipt{}, maybe, q.failed(err, maybe)
		}
		got.Store(&m)
		return Receipt{}, true, nil
	}
	first := q.host.requesting
	if first == nil {
		first = sendOutgoing
	}
	if _, maybe, err = w.through(ctx, first, o); err != nil {
		return reply, maybe, err
	}
	m := got.Load()
	if m == nil {
		return reply, maybe, errors.New("middleware neither sent the request nor returned an error")
	}
	return *m, true, nil
}

// send sends the request and waits for the reply.
func (q *request) send(ctx context.Context, o *Outgoing) (reply core.Message, maybe bool, err error) {
	if o.Header(headerCorrelationID) == "" && q.bound.caps.Headers != core.HeadersNone {
		o.SetHeader(headerCorrelationID, rand.Text())
	}
	out := o.frame()
	if f := q.bound.validate(&out); f != nil {
		return reply, false, f
	}
	if f := out.Check(); f != nil {
		return reply, false, f
	}
	if q.bound.shares { // it may be cut off
		out.Message = out.Message.Clone()
	}
	a := q.bound.on
	size := int64(frame.Weight(&out.Message))
	if !a.requests.room.tryTake(size) && !a.requests.room.take(ctx, size, nil) {
		return reply, false, ended(ctx)
	}
	defer a.requests.room.give(size)
	if err := ended(ctx); err != nil {
		return reply, false, err
	}
	g := a.current()
	if g == nil {
		return reply, false, ErrEndpointDown
	}
	deadline, limited := ctx.Deadline()
	if !limited { // middleware made a context of its own
		deadline = time.Now().Add(defaultRequestLimit)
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
		maybe, err = unanswered(ctx, err)
		return reply, maybe, err
	}
	return convert.ToMessage(r.GetReply()), true, nil
}

// unanswered reads the error of a call. maybe says whether the request may have
// been sent.
func unanswered(ctx context.Context, err error) (maybe bool, _ error) {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // the plugin was as punctual as we are
	}
	if late := ended(ctx); late != nil {
		return true, late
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

// ended is why ctx has ended, nil while it has not.
func ended(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	var late *timeoutError
	if cause := context.Cause(ctx); errors.As(cause, &late) {
		return late
	}
	return ctx.Err()
}

// requests are an endpoint's.
type requests struct{ room inFlight }
