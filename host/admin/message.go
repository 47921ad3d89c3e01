// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"bytes"
	"encoding/hex"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/framed"
	"github.com/longshore-go/longshore/internal/text/redact"
)

// These limits keep responses small and the page responsive, whatever a message holds.
const (
	previewBytes = 120
	payloadBytes = 64 << 10
	headerBytes  = 1 << 10
	maxPublishes = 20
	maxHeaders   = 100
)

// excerpt is the start of a payload or header value.
type excerpt struct {
	Encoding  string `json:"encoding"` // text, hex or redacted
	Data      string `json:"data"`
	Size      int    `json:"size"` // the size of the whole value, in bytes
	Truncated bool   `json:"truncated"`
}

type header struct {
	Name  string  `json:"name"`
	Value excerpt `json:"value"`
}

// frame describes a payload in a schema registry's format.
type frame struct {
	SchemaID int32         `json:"schema_id"`
	Format   framed.Format `json:"format"`
	Body     excerpt       `json:"body"` // the payload after the prefix; it shows the exact bytes only if Format is "text"
}

// content is a message as the API shows it.
type content struct {
	Payload        excerpt  `json:"payload"` // includes the schema registry's prefix, if there is one
	Frame          *frame   `json:"frame,omitempty"`
	Null           bool     `json:"null,omitempty"`
	Headers        []header `json:"headers,omitempty"`
	OmittedHeaders int      `json:"omitted_headers,omitempty"`
}

// preview returns the short form of a message that lists show.
func preview(m core.Message) content { return withoutHeaders(m, previewBytes) }

func newContent(m core.Message) content {
	shown := min(len(m.Headers), maxHeaders)
	c := withoutHeaders(m, payloadBytes)
	c.Headers, c.OmittedHeaders = mapSlice(m.Headers[:shown], newHeader), len(m.Headers)-shown
	return c
}

func withoutHeaders(m core.Message, limit int) content {
	c := content{Payload: newExcerpt(m.Payload, limit), Null: m.IsNull()}
	if p, ok := framed.Parse(m.Payload); ok {
		format, body := p.Readable()
		c.Frame = &frame{SchemaID: p.SchemaID, Format: format, Body: newExcerpt(body, limit)}
	}
	return c
}

func newHeader(h core.Header) header {
	value := excerpt{Encoding: redactedEncoding}
	if !redact.Header(h.Name) {
		value = newExcerpt(h.Value, headerBytes)
	}
	return header{Name: h.Name[:min(len(h.Name), headerBytes)], Value: value}
}

func newExcerpt(data []byte, limit int) excerpt {
	e := excerpt{Encoding: "text", Size: len(data), Truncated: len(data) > limit}
	end := min(len(data), limit)
	// A character cut in half would make text look binary.
	for e.Truncated && end > limit-utf8.UTFMax && !utf8.RuneStart(data[end]) {
		end--
	}
	if text := data[:end]; utf8.Valid(text) && !bytes.ContainsFunc(text, isControl) {
		e.Data = string(text)
	} else {
		e.Encoding, e.Data = "hex", hex.EncodeToString(data[:min(len(data), limit)])
	}
	return e
}

func isControl(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' }
