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
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// boundDestination is a destination bound to a running endpoint, with its capabilities.
type boundDestination struct {
	endpoint     *attachedEndpoint
	to           core.Destination
	caps         core.Publishing
	inProcess    bool // the transport runs in this process and reads the caller's bytes until the receipt
	forPublisher bool // false for requests, because the journal cannot delay a request
	capsAssumed  bool // the transport has not confirmed caps for this name
}

func bindDestination(a *attachedEndpoint, to core.Destination, caps core.Publishing) *boundDestination {
	return &boundDestination{endpoint: a, to: to, caps: caps, inProcess: a.config.plugin.InProcess != nil}
}

// lookUpDestination binds a destination that may not have been declared at startup. It
// returns an error if the transport refuses the destination.
func (a *attachedEndpoint) lookUpDestination(ctx context.Context, to core.Destination) (*boundDestination, error) {
	const purpose = transportpb.Purpose_PURPOSE_APPLICATION
	if t := a.run.targetReport(to, purpose); t != nil {
		return bindDestination(a, to, convert.ToPublishing(t.GetPublishing())), nil
	}
	answered := true
	route, err := a.dynamicRoutes.get(routeKey{to, purpose}, func() (route fate.Route, _ bool, err error) {
		route, answered, err = a.inspectRoute(ctx, &transportpb.Target{Name: to.Name, Purpose: purpose})
		return route, answered, err
	})
	if err != nil {
		return nil, newFault(core.FaultInvalid, "the transport rejected the destination: %v", err)
	}
	dest := bindDestination(a, to, route.Caps)
	dest.capsAssumed = !answered
	return dest, nil
}

// renamed returns a copy of dest with another name. It does not contact the transport
// or cache anything.
func (dest *boundDestination) renamed(name string) *boundDestination {
	other := *dest
	other.to.Name, other.capsAssumed = name, true
	return &other
}

// validateAndGetCaps validates a publisher's message and returns its destination's
// capabilities. If the message is delayed and the transport has not checked its
// destination name, the transport is asked first. Otherwise the journal could confirm a
// message that can never be published. A positive timeout limits that request.
func (dest *boundDestination) validateAndGetCaps(ctx context.Context, out *frame.Outgoing, timeout time.Duration) (*core.Publishing, error) {
	if dest.capsAssumed && (out.DeliverAfter > 0 || out.ScheduleName() != "") {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, dest.endpoint.run.opts.startTimeout))
		defer cancel()
		var err error
		if dest, err = dest.endpoint.lookUpDestination(ctx, dest.to); err != nil {
			return nil, err
		}
		if dest.capsAssumed {
			return nil, cmp.Or(ctx.Err(), ErrEndpointDown)
		}
		dest.forPublisher = true
	}
	if fault := dest.validate(out); fault != nil {
		return nil, fault
	}
	return &dest.caps, nil
}

// bindPublishers binds each publisher to its endpoint, which enables publishing.
func (r *run) bindPublishers() {
	for _, p := range r.host.publishers {
		t := r.targetReport(p.to, transportpb.Purpose_PURPOSE_APPLICATION)
		dest := bindDestination(r.byName[p.to.Endpoint], p.to, convert.ToPublishing(t.GetPublishing()))
		dest.forPublisher = true
		p.bound.Store(dest)
	}
}

// unbindPublishers makes further publishes fail.
func (r *run) unbindPublishers() {
	for _, p := range r.host.publishers {
		p.bound.Store(nil)
	}
}

// validate validates a message against the destination's known limits. The transport
// validates names and payload encoding. A CloudEvent with too many headers becomes structured.
func (dest *boundDestination) validate(out *frame.Outgoing) *core.Fault {
	cloudevent.Fit(&out.Message, &dest.caps)
	headers := out.Message.Headers
	switch size := int64(frame.Weight(&out.Message)); {
	case out.ScheduleName() != "" && !dest.forPublisher:
		return newFault(core.FaultUnsupported, "a request cannot be scheduled by name; remove WithScheduleName")
	case out.ScheduleName() != "" && !dest.endpoint.run.opts.journal.KeepsNames():
		return errNoSchedule
	case out.DeliverAfter < 0, out.DeliverAfter > 0 && out.DeliverAfter >= dest.caps.MaxDelay && !dest.canDelayInJournal():
		return dest.delayFault(out)
	case dest.caps.MaxBytes > 0 && !dest.caps.Compresses && size > dest.caps.MaxBytes:
		return newFault(core.FaultTooLarge, "%d bytes of payload and headers exceed the destination's limit of %d; send less, or a reference to the data", size, dest.caps.MaxBytes)
	case len(headers) == 0:
	case dest.caps.Headers == core.HeadersNone:
		return newFault(core.FaultUnsupported, "the destination does not support headers; remove %s", headers[0].Name)
	case dest.caps.MaxHeaders > 0 && len(headers) > dest.caps.MaxHeaders:
		return newFault(core.FaultTooLarge, "%d headers exceed the destination's limit of %d; send fewer", len(headers), dest.caps.MaxHeaders)
	}
	if f := dest.validateHeaders(headers); f != nil {
		return f
	}
	if len(out.Options) > 0 {
		return dest.endpoint.validateOptions(out.Options)
	}
	return nil
}

// canDelayInJournal reports whether a journal can provide delays that the destination does not
// support.
func (dest *boundDestination) canDelayInJournal() bool {
	return dest.forPublisher && dest.endpoint.run.opts.journal.Exists()
}

func (dest *boundDestination) delayFault(out *frame.Outgoing) *core.Fault {
	alternative := ""
	if dest.forPublisher {
		alternative = ", or " + addJournalHint
	}
	switch {
	case out.DeliverAfter < 0:
		return negativeDelay(out.DeliverAfter)
	case dest.caps.MaxDelay == 0:
		return newFault(core.FaultUnsupported, "the destination cannot delay messages; remove WithDelay or WithSendAt%s", alternative)
	default:
		return newFault(core.FaultUnsupported, "a delay of %v is not below the destination's limit of %v; use a shorter delay%s", out.DeliverAfter, dest.caps.MaxDelay, alternative)
	}
}

func negativeDelay(d time.Duration) *core.Fault {
	return newFault(core.FaultInvalid, "invalid delay %v; use a positive duration, or 0 for none", d)
}

// validateHeaders returns a fault for the first header that the destination cannot
// carry. It allows a binary correlation ID even if headers must be text, because MQTT
// has a binary property for it.
func (dest *boundDestination) validateHeaders(hs core.Headers) *core.Fault {
	for i, h := range hs {
		if dest.caps.Headers == core.HeadersNativeText && !utf8.Valid(h.Value) && !strings.EqualFold(h.Name, headerCorrelationID) {
			return newFault(core.FaultInvalid, "the value of header %s is not UTF-8, which the destination requires; encode it", h.Name)
		}
		if dest.caps.Repeats {
			continue
		}
		for _, former := range hs[:i] {
			if strings.EqualFold(former.Name, h.Name) {
				return newFault(core.FaultInvalid, "header %s is repeated, which the destination does not support; send one value", h.Name)
			}
		}
	}
	return nil
}

func (a *attachedEndpoint) validateOptions(options []byte) *core.Fault {
	if a.validOptions.Has(options) {
		return nil
	}
	diagnostics, err := a.publishSchema.Check(options)
	if err != nil {
		return newFault(core.FaultInvalid, "options: %v", err)
	}
	if len(diagnostics) == 0 {
		a.validOptions.Add(options)
		return nil
	}
	return &core.Fault{Code: core.FaultInvalid, Message: "options", Diagnostics: diagnostics}
}

func newFault(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}
