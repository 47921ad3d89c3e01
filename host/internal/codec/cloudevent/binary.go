// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// DefaultPrefix starts the header names on a transport that declares no prefix, as on HTTP.
const DefaultPrefix = "ce-"

// prefixes lists the header prefixes that Decode accepts on any transport, because bridges usually keep header names.
var prefixes = [...]string{"ce_", DefaultPrefix, "cloudEvents:", "cloudEvents_"}

// headerStyle says how a message's headers name attributes.
type headerStyle uint8

const (
	noAttributes headerStyle = iota
	prefixed
	bare // no prefix, as on MQTT
)

// IsPrefix reports whether [Decode] recognizes attributes whose header names start with prefix.
func IsPrefix(prefix string) bool { return prefix == "" || slices.Contains(prefixes[:], prefix) }

// Binary is like [Event.Encode], but always uses binary mode.
func (e *Event) Binary(m core.Message, prefix string) core.Message {
	m.Headers = withoutAttributes(m.Headers)
	for name, value := range e.attributes() {
		header := prefix + name
		if name == "datacontenttype" && e.BinaryContentType() != "" {
			header = headerContentType
		}
		m.Headers = append(m.Headers, core.Header{Name: header, Value: []byte(value)})
	}
	return m
}

// BinaryContentType returns the event's content-type header in binary mode, or "" if it has none.
func (e *Event) BinaryContentType() string {
	// Data that is itself an event must not make the message look structured.
	if isEventFormat(e.DataContentType) {
		return ""
	}
	return e.DataContentType
}

// IDHeader returns the index of the header with a binary event's id, or -1.
func IDHeader(hs core.Headers) int {
	style := styleOf(hs)
	for i := len(hs) - 1; i >= 0 && style != noAttributes; i-- {
		if style.attribute(hs[i].Name) == "id" {
			return i
		}
	}
	return -1
}

func styleOf(hs core.Headers) headerStyle {
	for _, h := range hs {
		if prefixed.attribute(h.Name) == "specversion" {
			return prefixed
		}
	}
	if hs.Has("specversion") {
		return bare
	}
	return noAttributes
}

// attribute returns the name of the attribute in a header, or "" for any other header.
func (s headerStyle) attribute(header string) string {
	name := ""
	switch s {
	case bare:
		if header != "traceparent" && header != "tracestate" && header != "baggage" { // these stay headers, because tracers look for them there
			name = header
		}
	case prefixed:
		for _, p := range prefixes {
			if len(header) > len(p) && strings.EqualFold(header[:len(p)], p) {
				name = strings.ToLower(header[len(p):])
			}
		}
	}
	if !isName(name) {
		return ""
	}
	return name
}

func (e *Event) readHeaders(hs core.Headers, style headerStyle, spring springEncoding) error {
	for _, h := range hs {
		name := style.attribute(h.Name)
		if name == "" {
			continue
		}
		if err := e.set(name, spring.value(h)); err != nil {
			return err
		}
	}
	return nil
}

// withoutAttributes returns a new list without an event's attributes and content type.
func withoutAttributes(hs core.Headers) core.Headers {
	var kept core.Headers
	style := styleOf(hs)
	for _, h := range hs {
		if style.attribute(h.Name) == "" && prefixed.attribute(h.Name) == "" && !strings.EqualFold(h.Name, headerContentType) {
			kept = append(kept, h)
		}
	}
	markAttributesAsStrings(kept, style)
	return kept
}
