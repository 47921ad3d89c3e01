// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/text/charset"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// These constants are the publish purposes, converted to the uint8 values that the engine uses.
const (
	purposeApplication = uint8(transportpb.Purpose_PURPOSE_APPLICATION)
	purposeReply       = uint8(transportpb.Purpose_PURPOSE_REPLY)
)

// forward appends the messages that the Forward rule publishes for e. Its errors are
// permanent, so the delivery must not be retried.
func (om *outcomeMapper) forward(publishes []settlement.Publish, e *envelope) ([]settlement.Publish, error) {
	received := e.message
	if e.rewritesEvent() {
		received = e.content.unwrap(&received)
	}
	payloads := [][]byte{received.Payload}
	if e.hasReplaced {
		payloads = e.replaced
		if !received.IsNull() { // a stale header must not turn an empty replacement into a tombstone
			received.Headers = withoutNullHeaders(received.Headers)
		}
	}
	headers, optional := received.Headers, core.Headers(nil)
	if e.newHeaders != nil {
		headers, optional = replaceHeaders(headers, *e.newHeaders)
	}
	to := om.served.resolve(om.rules.forward)
	if t := om.rules.forwardTemplate; t != nil && len(payloads) > 0 {
		var err error
		if to.Name, err = t.Expand(e.name(), slices.Concat(e.templateAttributes(), headers, optional)); err != nil {
			return nil, fmt.Errorf("forward: %w", err)
		}
		if to == om.served.ownAddress() {
			return nil, fmt.Errorf("forward to %v: the message would come back to this subscription", to)
		}
	}
	reference, hasSchema := headers.Get(core.SchemaHeader)
	keepsSchema := hasSchema && om.forwardsSchema(e, to)
	if keepsSchema {
		optional = append(optional, core.Header{Name: core.SchemaHeader, Value: reference})
	}
	headers = withoutRuntimeHeaders(headers)
	for i, payload := range payloads {
		m := core.Message{Name: to.Name, Headers: headers, Payload: payload}
		if len(payloads) > 1 {
			m.Headers = withNumberedEventID(withNumberedID(headers, i+1), i+1)
		}
		if e.hasReplaced && len(payload) > 0 {
			m.Headers = withoutNullHeaders(m.Headers)
		}
		if e.isNewUTF8(payload) {
			m.Headers = withoutOtherCharset(m.Headers)
		}
		addOptional(&m, om.served.declared.Forward.Caps, optional)
		if e.rewritesEvent() {
			var err error
			if m, err = om.forwardedEvent(e, m, to); err != nil {
				return nil, err
			}
		}
		if e.delivery.Trace != nil {
			addTrace(&m, om.served.declared.Forward.Caps, e.traceHeaders()...)
		}
		publishes = append(publishes, settlement.Publish{
			To: to, Message: m, Purpose: purposeApplication, Options: om.served.forwardOptions, Fixed: om.rules.forwardTemplate == nil,
			WithCarry: om.served.forwardsCarry, Caps: &om.served.declared.Forward.Caps,
			LacksSchema: keepsSchema && !m.Headers.Has(core.SchemaHeader),
		})
	}
	return publishes, nil
}

// forwardsSchema reports whether a forwarded message may keep e's [core.SchemaHeader]. The payload must
// be unchanged and go to the same endpoint, because no other endpoint can look up the schema.
func (om *outcomeMapper) forwardsSchema(e *envelope, to core.Destination) bool {
	return !e.hasReplaced && !e.content.isStructured() && om.served.schemaSource.isAt(to.Endpoint)
}

// isNewUTF8 reports whether the handler has replaced the payload with other bytes that are valid UTF-8,
// and has set no content type for them. The received charset does not describe such a payload.
func (e *envelope) isNewUTF8(payload []byte) bool {
	if !e.hasReplaced || e.newHeaders != nil && e.newHeaders.Has(headerContentType) {
		return false
	}
	return !bytes.Equal(payload, e.content.payload(&e.message)) && utf8.Valid(payload)
}

// withoutOtherCharset removes any charset but UTF-8 from the content type in hs.
func withoutOtherCharset(hs core.Headers) core.Headers {
	received := contentTypeOf(hs)
	if contentType := charset.ForUTF8(received); contentType != received {
		return setHeader(hs, headerContentType, contentType)
	}
	return hs
}

// headerPulsarNull is the Pulsar transport's synonym for [core.NullHeader]. Its tombstones have both.
const headerPulsarNull = "pulsar-null-value"

// withoutNullHeaders returns hs without the headers that make an empty message a tombstone.
func withoutNullHeaders(hs core.Headers) core.Headers {
	return hs.Without(core.NullHeader, headerPulsarNull)
}

// withNumberedID appends "/n" to the ID header. If one delivery forwards several
// messages, an inbox would otherwise treat them as duplicates.
func withNumberedID(hs core.Headers, n int) core.Headers {
	id, ok := hs.Get(core.IDHeader)
	if !ok || len(id) == 0 {
		return hs
	}
	return append(hs.Without(core.IDHeader), core.Header{Name: core.IDHeader, Value: fmt.Appendf(nil, "%s/%d", id, n)})
}

// replaceHeaders applies [Message.ReplaceHeaders]. Newly added headers for which
// isOptionalHeader is true are returned in optional, so that the caller can omit them.
func replaceHeaders(received, changes core.Headers) (headers, optional core.Headers) {
	names := make([]string, len(changes))
	for i, h := range changes {
		names[i] = h.Name
	}
	headers = slices.Clip(received.Without(names...))
	for _, h := range changes {
		switch {
		case h.Value == nil:
		case isOptionalHeader(h.Name) && !received.Has(h.Name):
			optional = append(optional, h)
		default:
			headers = append(headers, h)
		}
	}
	return headers, optional
}

// isOptionalHeader reports whether a header may be omitted if the destination cannot
// carry it. HTTP handlers often return these headers only because their web server adds
// them.
func isOptionalHeader(name string) bool {
	return strings.EqualFold(name, headerContentType) || strings.EqualFold(name, headerTraceParent) || strings.EqualFold(name, headerTraceState)
}

// The headers that the host itself adds to messages. Forward removes them.
const (
	headerRetryCount = "x-ruststream-retry-count"
	prefixLongshore  = "x-longshore-"
)

// These headers identify the SNS notification that a message came in. Forward removes them too,
// because the forwarded message is a new one, and its destination may limit the number of headers.
const (
	headerNotificationID    = "sns-message-id"
	headerNotificationTopic = "sns-topic-arn"
)

// withoutRuntimeHeaders returns hs without runtime headers. It copies hs only if it has
// any.
func withoutRuntimeHeaders(hs core.Headers) core.Headers {
	for i, h := range hs {
		if !isRuntimeHeader(h.Name) {
			continue
		}
		kept := append(make(core.Headers, 0, len(hs)-1), hs[:i]...)
		for _, h := range hs[i+1:] {
			if !isRuntimeHeader(h.Name) {
				kept = append(kept, h)
			}
		}
		return kept
	}
	return hs
}

func isRuntimeHeader(name string) bool {
	return strings.EqualFold(name, headerRetryCount) ||
		strings.EqualFold(name, headerNotificationID) || strings.EqualFold(name, headerNotificationTopic) ||
		len(name) >= len(prefixLongshore) && strings.EqualFold(name[:len(prefixLongshore)], prefixLongshore)
}
