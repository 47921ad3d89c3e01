// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// boundDestination is a destination bound to a running endpoint, with its capabilities.
type boundDestination struct {
	on        *attached
	to        core.Destination
	caps      core.Publishing
	shares    bool // its transport runs in this process, and reads what it was given until the receipt
	publisher bool // false for requests, which a journal cannot delay
	assumed   bool // the transport has not confirmed caps for this name
}

func bindDestination(a *attached, to core.Destination, caps core.Publishing) *boundDestination {
	return &boundDestination{on: a, to: to, caps: caps, shares: a.endpoint.plugin.InProcess != nil}
}

// lookUp binds a destination that may not have been declared, or returns why the transport
// refuses it.
func (a *attached) lookUp(ctx context.Context, to core.Destination) (*boundDestination, error) {
	const purpose = transportpb.Purpose_PURPOSE_APPLICATION
	if t := a.run.target(to, purpose); t != nil {
		return bindDestination(a, to, convert.ToPublishing(t.GetPublishing())), nil
	}
	answered := true
	route, err := a.undeclared.get(routeKey{to, purpose}, func() (route core.Route, _ bool, err error) {
		route, answered, err = a.ask(ctx, &transportpb.Target{Name: to.Name, Purpose: purpose})
		return route, answered, err
	})
	if err != nil {
		return nil, refused(core.FaultInvalid, "the transport rejected the destination: %v", err)
	}
	o := bindDestination(a, to, route.Caps)
	o.assumed = !answered
	return o, nil
}

// renamed returns o with another name. It asks the transport nothing and keeps no state.
func (o *boundDestination) renamed(name string) *boundDestination {
	other := *o
	other.to.Name, other.assumed = name, true
	return &other
}

// admit validates a publisher's message and returns its destination's capabilities. Only a
// delayed message needs a look-up, because the journal may confirm it before the transport has
// seen its name. A positive timeout bounds that look-up.
func (o *boundDestination) admit(ctx context.Context, out *frame.Outgoing, timeout time.Duration) (*core.Publishing, error) {
	if o.assumed && out.DeliverAfter > 0 {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, o.on.run.opts.startLimit))
		defer cancel()
		var err error
		if o, err = o.on.lookUp(ctx, o.to); err != nil {
			return nil, err
		}
		if o.assumed {
			return nil, cmp.Or(ctx.Err(), ErrEndpointDown)
		}
		o.publisher = true
	}
	if fault := o.validate(out); fault != nil {
		return nil, fault
	}
	return &o.caps, nil
}

// bindPublishers lets publishers publish.
func (r *run) bindPublishers() {
	for _, p := range r.host.publishers {
		t := r.target(p.to, transportpb.Purpose_PURPOSE_APPLICATION)
		o := bindDestination(r.byName[p.to.Endpoint], p.to, convert.ToPublishing(t.GetPublishing()))
		o.publisher = true
		p.bound.Store(o)
	}
}

// unbindPublishers makes further publishes fail.
func (r *run) unbindPublishers() {
	for _, p := range r.host.publishers {
		p.bound.Store(nil)
	}
}

// validate validates a message against the destination's known limits. The transport
// validates names and payload encoding.
func (o *boundDestination) validate(out *frame.Outgoing) *core.Fault {
	headers := out.Message.Headers
	switch size := int64(frame.Weight(&out.Message)); {
	case out.DeliverAfter < 0, out.DeliverAfter > 0 && out.DeliverAfter >= o.caps.MaxDelay && !o.journaled():
		return o.delayFault(out)
	case o.caps.MaxBytes > 0 && size > o.caps.MaxBytes:
		return refused(core.FaultTooLarge, "%d bytes of payload and headers exceed the destination's limit of %d; send less, or a reference to the data", size, o.caps.MaxBytes)
	case len(headers) == 0:
	case o.caps.Headers == core.HeadersNone:
		return refused(core.FaultUnsupported, "the destination does not support headers; remove %s", headers[0].Name)
	case o.caps.MaxHeaders > 0 && len(headers) > o.caps.MaxHeaders:
		return refused(core.FaultTooLarge, "%d headers exceed the destination's limit of %d; send fewer", len(headers), o.caps.MaxHeaders)
	}
	if f := o.validateHeaders(headers); f != nil {
		return f
	}
	if len(out.Options) > 0 {
		return o.on.validateOptions(out.Options)
	}
	return nil
}

// journaled reports whether a journal takes the delays that the destination cannot.
func (o *boundDestination) journaled() bool { return o.publisher && o.on.run.opts.journal != nil }

func (o *boundDestination) delayFault(out *frame.Outgoing) *core.Fault {
	alternative := ""
	if o.publisher {
		alternative = ", or " + addJournal
	}
	switch {
	case out.DeliverAfter < 0:
		return negativeDelay(out.DeliverAfter)
	case o.caps.MaxDelay == 0:
		return refused(core.FaultUnsupported, "the destination cannot delay messages; remove WithDelay%s", alternative)
	default:
		return refused(core.FaultUnsupported, "a delay of %v is not below the destination's limit of %v; use a shorter delay%s", out.DeliverAfter, o.caps.MaxDelay, alternative)
	}
}

func negativeDelay(d time.Duration) *core.Fault {
	return refused(core.FaultInvalid, "invalid delay %v; use a positive duration, or 0 for none", d)
}

// validateHeaders looks for a header that the destination cannot carry. It leaves a binary
// correlation ID to the transport, because MQTT has a property for it.
func (o *boundDestination) validateHeaders(hs core.Headers) *core.Fault {
	for i, h := range hs {
		if o.caps.Headers == core.HeadersNativeText && !utf8.Valid(h.Value) && !strings.EqualFold(h.Name, headerCorrelationID) {
			return refused(core.FaultInvalid, "the value of header %s is not UTF-8, which the destination requires; encode it", h.Name)
		}
		if o.caps.Repeats {
			continue
		}
		for _, former := range hs[:i] {
			if strings.EqualFold(former.Name, h.Name) {
				return refused(core.FaultInvalid, "header %s is repeated, which the destination does not support; send one value", h.Name)
			}
		}
	}
	return nil
}

// validateOptions checks options of a message by the transport's schema.
func (a *attached) validateOptions(options []byte) *core.Fault {
	if a.goodOptions.Has(options) {
		return nil
	}
	wrong, err := a.publishSchema.Check(options)
	if err != nil {
		return refused(core.FaultInvalid, "options: %v", err)
	}
	if len(wrong) == 0 {
		a.goodOptions.Add(options)
		return nil
	}
	return &core.Fault{Code: core.FaultInvalid, Message: "options", Diagnostics: wrong}
}

// refused is what the host refuses a publish with.
func refused(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}
