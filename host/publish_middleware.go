// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Outgoing is a message as publish middleware sees it: encoded but not yet
// validated. Middleware may change every field except To.
type Outgoing struct {
	To      core.Destination
	Message core.Message  // Name is overwritten with To.Name when sent
	DedupID string        // see [WithDedupID]
	Delay   time.Duration // see [WithDelay]; for [WithSendAt], the time that is left
	Options []byte        // transport-specific options as a JSON object, or nil

	end        *chainEnd
	bound      *boundDestination
	schedule   *frame.Schedule
	firstDelay time.Duration // the value of Delay before any middleware ran
}

// Transport returns the name of the destination's transport.
func (o *Outgoing) Transport() string {
	if o.bound == nil {
		return ""
	}
	return o.bound.endpoint.plugin()
}

// Header returns the last value of the named header, or "" if it is absent. Names
// are case-insensitive.
func (o *Outgoing) Header(name string) string {
	v, _ := lookupHeader(o.Message.Headers, name)
	return v
}

// SetHeader replaces all values of a header with value. It does not modify the
// header slice that the caller published.
func (o *Outgoing) SetHeader(name, value string) {
	o.Message.Headers = setHeader(o.Message.Headers, name, value)
}

// setHeader returns a copy of hs in which name has only the given value.
func setHeader(hs core.Headers, name, value string) core.Headers {
	out := make(core.Headers, 0, len(hs)+1)
	for _, h := range hs {
		if !strings.EqualFold(h.Name, name) {
			out = append(out, h)
		}
	}
	return append(out, core.Header{Name: name, Value: []byte(value)})
}

// PublishNext is the next step in a publish middleware chain. The caller receives
// the chain's result, and panics propagate to the caller. Middleware that does not
// call next suppresses the message.
//
// Only [Publisher.Publish] produces a non-zero Receipt. For
// [Publisher.PublishAsync], [Publisher.PublishWith] and [Request], a nil error
// means the message was submitted, buffered or answered, respectively.
//
// With Publish and PublishWith, middleware may call next several times, and each
// call sends a message. Otherwise calls after the first successful one fail. When
// the middleware returns, calls still in progress are cancelled and later calls
// fail.
type PublishNext func(ctx context.Context, o *Outgoing) (Receipt, error)

// publishChain builds a publish middleware chain, the first outermost. It returns
// nil if ms is empty.
func publishChain(ms []func(PublishNext) PublishNext) (next PublishNext, c *problem) {
	if len(ms) == 0 {
		return nil, nil
	}
	next = sendOutgoing
	for i := len(ms) - 1; i >= 0; i-- {
		if ms[i] == nil {
			return nil, &problem{"has nil middleware", "remove it"}
		}
		if p := guard.Call(func() { next = ms[i](next) }); p != nil {
			return nil, &problem{fmt.Sprintf("has middleware that panicked during setup: %v", p.Value), "fix its arguments"}
		}
		if next == nil {
			return nil, &problem{"has middleware that returns no function", "return next if there is nothing to do"}
		}
	}
	return next, nil
}

// chainEnd sends one message at the end of its publish middleware chain.
type chainEnd struct {
	to core.Destination
	// send validates and sends the message. After an error, maybeSent reports whether
	// the message may have been sent.
	send        func(ctx context.Context, o *Outgoing) (receipt Receipt, maybeSent bool, err error)
	repeatable  bool        // middleware may send more than once
	sendStarted atomic.Bool // a send is running, or has sent or may have sent the message
	maybeSent   atomic.Bool // the message was or may have been sent

	guard nextGuard
}

// Errors for middleware that misuses next.
var (
	errWrongOutgoing = errors.New("middleware must call next with the Outgoing it received")
	errAlreadySent   = errors.New("the message was already sent; middleware may call next only once here")
)

// sendOutgoing is the innermost step of every publish middleware chain.
func sendOutgoing(ctx context.Context, o *Outgoing) (Receipt, error) {
	if o == nil || o.end == nil {
		return Receipt{}, errWrongOutgoing
	}
	end := o.end
	if o.To != end.to {
		return Receipt{}, fmt.Errorf("middleware changed the destination to %v; use a separate publisher for it", o.To)
	}
	if err := end.guard.begin(); err != nil {
		return Receipt{}, err
	}
	defer end.guard.end()
	if end.sendStarted.Swap(true) && !end.repeatable {
		return Receipt{}, errAlreadySent
	}
	ctx, cancel := end.guard.cancelOnClose(ctx)
	defer cancel()
	receipt, maybeSent, err := end.send(ctx, o)
	if err == nil || maybeSent {
		end.maybeSent.Store(true)
	} else {
		end.sendStarted.Store(false)
	}
	return receipt, err
}

// run passes o through the middleware chain, starting at the given step. After an error, maybeSent
// reports whether the message may have been sent.
func (end *chainEnd) run(ctx context.Context, first PublishNext, o *Outgoing) (_ Receipt, maybeSent bool, err error) {
	o.end = end
	defer end.guard.close()
	receipt, err := first(ctx, o)
	return receipt, end.maybeSent.Load(), err
}
