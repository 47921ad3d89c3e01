// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/charset"
)

const headerContentType = "content-type"

// ErrNotEvent is the error of [Decode] for a message that does not claim to be an event.
var ErrNotEvent = errors.New("the message is not a CloudEvent: it has no specversion header or JSON field; correct its producer")

// Decode parses m as a CloudEvent. It is cheap if m is not an event. In binary mode, the returned data is
// m.Payload itself. All other results are copies that share no memory with m.
func Decode(m core.Message) (e Event, data []byte, err error) { return decode(m, false) }

// DecodeVerbatim reads an event without converting its charset or Spring's JSON headers. Inbox marks
// contain that form, so it must not change. ok is false if m has no such form, or none that differs
// from the result of [Decode].
func DecodeVerbatim(m core.Message) (e Event, data []byte, ok bool) {
	isPlain := !m.Headers.Has(headerSpringTypes) && utf8.Valid(m.Payload)
	if isPlain && charset.IsUTF8(Unquote(m.Headers.Value(headerContentType))) {
		return Event{}, nil, false
	}
	e, data, err := decode(m, true)
	// If only the charset differs, a binary event is the same, because Decode does not convert its data.
	return e, data, err == nil && (e.Structured || !isPlain)
}

func decode(m core.Message, verbatim bool) (e Event, data []byte, err error) {
	contentType, style := m.Headers.Value(headerContentType), styleOf(m.Headers)
	var spring springEncoding
	if !verbatim {
		contentType, spring = Unquote(contentType), springEncodingOf(m.Headers, style)
	}
	switch declared := MediaType(contentType) == StructuredType; {
	case !declared && isEventFormat(contentType):
		err = fmt.Errorf("its format %.80q is not supported; the producer must send single events, in binary mode or as JSON", contentType)
	case !declared && style != noAttributes:
		e.DataContentType = contentType
		data, err = m.Payload, e.readHeaders(m.Headers, style, spring)
	default:
		text, invalidText := m.Payload, error(nil)
		if !verbatim {
			text, invalidText = charset.Decode(text, contentType)
		}
		if invalidText != nil {
			text = m.Payload
		}
		// NATS and headerless transports omit the content type.
		if !declared && !bytes.Contains(text, []byte(`"specversion"`)) {
			return Event{}, nil, ErrNotEvent
		}
		err = invalidText
		if err == nil {
			data, err = e.readStructured(text)
		}
	}
	if err == nil {
		err = e.checkRequired()
	}
	if err != nil {
		return Event{}, nil, fmt.Errorf("malformed CloudEvent: %w", err)
	}
	return e, data, nil
}

// Encode returns m as the event e. m's payload is the event's data. Any attributes and content type
// in m's headers are replaced. Structured mode is used if e.Structured is set, if the destination has no
// headers, or if [Decode] would not recognize the prefix.
func (e *Event) Encode(m core.Message, prefix string, to *core.Publishing) (core.Message, error) {
	if !e.Structured && to.Headers != core.HeadersNone && IsPrefix(prefix) {
		return e.Binary(m, prefix), nil
	}
	m.Headers = withoutAttributes(m.Headers)
	// A header would make a file or pipe wrap the event in an envelope, which other programs cannot read.
	if to.Headers == core.HeadersNativeText || to.Headers == core.HeadersNativeBytes {
		m.Headers = append(m.Headers, core.Header{Name: headerContentType, Value: []byte(StructuredType)})
	}
	var err error
	m.Payload, err = e.structured(m.Payload)
	return m, err
}

// Fit makes a binary event structured if it has more headers than its destination allows. Call it
// after adding headers. It leaves any other message unchanged, and never modifies m's slices.
func Fit(m *core.Message, to *core.Publishing) {
	if to.MaxHeaders == 0 || len(m.Headers) <= to.MaxHeaders {
		return
	}
	e, _, err := Decode(*m)
	if err != nil || e.Structured {
		return
	}
	e.Structured = true
	if structured, err := e.Encode(*m, DefaultPrefix, to); err == nil {
		*m = structured
	}
}

func isEventFormat(contentType string) bool {
	return strings.HasPrefix(MediaType(contentType), "application/cloudevents")
}

// MediaType returns a content type in lower case, without its parameters.
func MediaType(contentType string) string {
	t, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(t))
}
