// SPDX-License-Identifier: Apache-2.0

package core

import (
	"strconv"
	"strings"
)

// Header is a message header. The name keeps its original case.
type Header struct {
	Name  string
	Value []byte
}

// String returns the header as name="value", the value quoted as Go does.
func (h Header) String() string { return h.Name + "=" + strconv.Quote(string(h.Value)) }

// Headers is a list of headers in the order received. Names may repeat. Lookups
// ignore ASCII case and return the last match.
type Headers []Header

// String formats the headers as [a="1" b="2"]. It does not redact values.
func (h Headers) String() string {
	var b strings.Builder
	b.WriteByte('[')
	for i := range h {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(h[i].String())
	}
	b.WriteByte(']')
	return b.String()
}

// Get returns the value of the last header called name, and whether it exists. The
// value shares memory with h.
func (h Headers) Get(name string) ([]byte, bool) {
	for i := len(h) - 1; i >= 0; i-- {
		if sameName(h[i].Name, name) {
			return h[i].Value, true
		}
	}
	return nil, false
}

// Value returns the value of the last header called name as a string, or "".
func (h Headers) Value(name string) string {
	v, _ := h.Get(name)
	return string(v)
}

// Has reports whether there is a header called name.
func (h Headers) Has(name string) bool {
	_, ok := h.Get(name)
	return ok
}

// Without returns a new list without the named headers, or h itself if it has none
// of them.
func (h Headers) Without(names ...string) Headers {
	n := 0
	for i := range h {
		if containsName(h[i].Name, names) {
			n++
		}
	}
	if n == 0 {
		return h
	}
	kept := make(Headers, 0, len(h)-n)
	for _, x := range h {
		if !containsName(x.Name, names) {
			kept = append(kept, x)
		}
	}
	return kept
}

// Size returns the total length of all names and values in bytes.
func (h Headers) Size() int {
	n := 0
	for i := range h {
		n += len(h[i].Name) + len(h[i].Value)
	}
	return n
}

// Clone returns a copy that shares no memory with h.
func (h Headers) Clone() Headers {
	m := Message{Headers: h}.Clone()
	return m.Headers
}

// Message is a payload with headers and a name, such as a topic, key or queue.
type Message struct {
	Name    string
	Headers Headers
	Payload []byte
}

// Size returns the length of the payload and headers in bytes. Flow control and
// size limits use this value.
func (m Message) Size() int { return len(m.Payload) + m.Headers.Size() }

// NullHeader is "true" on a message whose payload is null instead of empty, such as a
// tombstone. A transport that has null values sets the header when it reads one, and
// publishes a null value when it sees the header. Other transports carry it like any
// header.
const NullHeader = "null-value"

// IsNull reports whether m has [NullHeader] and no payload.
func (m Message) IsNull() bool { return len(m.Payload) == 0 && m.Headers.Value(NullHeader) == "true" }

// Clone returns a copy that shares no memory with m. A nil payload and nil
// headers stay nil.
func (m Message) Clone() Message {
	c := Message{Name: strings.Clone(m.Name)}
	if m.Payload == nil && m.Headers == nil {
		return c
	}
	// Use one allocation for the payload and values, and one for the header names.
	size := len(m.Payload)
	names := 0
	for i := range m.Headers {
		size += len(m.Headers[i].Value)
		names += len(m.Headers[i].Name)
	}
	block := make([]byte, 0, size)
	take := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		at := len(block)
		block = append(block, b...)
		return block[at:len(block):len(block)]
	}
	c.Payload = take(m.Payload)
	if m.Headers == nil {
		return c
	}
	var text strings.Builder
	text.Grow(names)
	for i := range m.Headers {
		text.WriteString(m.Headers[i].Name)
	}
	all := text.String()
	c.Headers = make(Headers, len(m.Headers))
	for i := range m.Headers {
		n := len(m.Headers[i].Name)
		c.Headers[i] = Header{Name: all[:n], Value: take(m.Headers[i].Value)}
		all = all[n:]
	}
	return c
}

// Destination is a place to publish to: a name on an attached endpoint.
type Destination struct {
	Endpoint string
	Name     string
}

// String returns "name@endpoint", or the name alone without an endpoint.
func (d Destination) String() string {
	if d.Endpoint == "" {
		return d.Name
	}
	return d.Name + "@" + d.Endpoint
}

// IsZero reports whether d names no destination.
func (d Destination) IsZero() bool { return d == Destination{} }

// sameName reports whether two header names are equal, ignoring ASCII case.
func sameName(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if x, y := a[i], b[i]; x != y && lowerASCII(x) != lowerASCII(y) {
			return false
		}
	}
	return true
}

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

func containsName(name string, names []string) bool {
	for _, n := range names {
		if sameName(name, n) {
			return true
		}
	}
	return false
}
