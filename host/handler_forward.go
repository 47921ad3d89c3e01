// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// What publishes are for, as the engine numbers it.
const (
	purposeApplication = uint8(transportpb.Purpose_PURPOSE_APPLICATION)
	purposeReply       = uint8(transportpb.Purpose_PURPOSE_REPLY)
)

// forward appends the publishes of the Forward rule. A retry cannot fix its errors.
func (c *outcomeMapper) forward(publishes []settlement.Publish, e *envelope) ([]settlement.Publish, error) {
	payloads := [][]byte{e.payload()}
	if e.forwards {
		payloads = e.replaced
	}
	headers, optional := e.headers(), core.Headers(nil)
	if e.newHeaders != nil {
		headers, optional = replaceHeaders(headers, *e.newHeaders)
	}
	to := c.serving.resolve(c.rules.forward)
	if t := c.rules.forwardTemplate; t != nil && len(payloads) > 0 {
		var err error
		if to.Name, err = t.Expand(e.name(), append(slices.Clip(headers), optional...)); err != nil {
			return nil, fmt.Errorf("forward: %w", err)
		}
		if to == c.serving.own() {
			return nil, fmt.Errorf("forward to %v: the message would come back to this subscription", to)
		}
	}
	headers = forwarded(headers)
	for i, payload := range payloads {
		m := core.Message{Name: to.Name, Headers: headers, Payload: payload}
		if len(payloads) > 1 {
			m.Headers = numbered(headers, i+1)
		}
		addOptional(&m, c.serving.declared.Forward.Caps, optional)
		if e.delivery.Trace != nil {
			addTrace(&m, c.serving.declared.Forward.Caps, e.traceHeaders()...)
		}
		publishes = append(publishes, settlement.Publish{
			To: to, Message: m, Purpose: purposeApplication, Options: c.serving.forwardOptions,
		})
	}
	return publishes, nil
}

// numbered gives the nth message that is forwarded for one delivery an ID of its own, so that an
// inbox does not take it for a duplicate of another.
func numbered(hs core.Headers, n int) core.Headers {
	id, ok := hs.Get(core.IDHeader)
	if !ok || len(id) == 0 {
		return hs
	}
	return append(hs.Without(core.IDHeader), core.Header{Name: core.IDHeader, Value: fmt.Appendf(nil, "%s/%d", id, n)})
}

// replaceHeaders applies [Message.ReplaceHeaders]. It returns optional headers separately.
func replaceHeaders(received, changes core.Headers) (headers, optional core.Headers) {
	names := make([]string, len(changes))
	for i, h := range changes {
		names[i] = h.Name
	}
	headers = slices.Clip(received.Without(names...))
	for _, h := range changes {
		switch {
		case h.Value == nil:
		case optionalHeader(h.Name) && !received.Has(h.Name):
			optional = append(optional, h)
		default:
			headers = append(headers, h)
		}
	}
	return headers, optional
}

// optionalHeader reports whether a header is one that web servers add without being asked.
func optionalHeader(name string) bool {
	return strings.EqualFold(name, headerContentType) || strings.EqualFold(name, headerTraceParent) || strings.EqualFold(name, headerTraceState)
}

// The headers of the runtime's own, which a forwarded message leaves behind.
const (
	headerCount     = "x-ruststream-retry-count"
	prefixLongshore = "x-longshore-"
)

// forwarded returns hs without the runtime's own headers. Without any of those
// it is hs itself.
func forwarded(hs core.Headers) core.Headers {
	for i, h := range hs {
		if !ownHeader(h.Name) {
			continue
		}
		kept := append(make(core.Headers, 0, len(hs)-1), hs[:i]...)
		for _, h := range hs[i+1:] {
			if !ownHeader(h.Name) {
				kept = append(kept, h)
			}
		}
		return kept
	}
	return hs
}

// ownHeader reports whether a header is the runtime's own.
func ownHeader(name string) bool {
	return strings.EqualFold(name, headerCount) ||
		len(name) >= len(prefixLongshore) && strings.EqualFold(name[:len(prefixLongshore)], prefixLongshore)
}
