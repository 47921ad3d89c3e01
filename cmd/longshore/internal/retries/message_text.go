// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/text/framed"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/internal/text/term"
)

const tombstone = "(tombstone)"

// payloadCell returns the start of a payload for a list.
func payloadCell(m core.Message) string {
	if m.IsNull() {
		return tombstone
	}
	if p, ok := framed.Parse(m.Payload); ok {
		_, body := p.Readable()
		return fmt.Sprintf("(schema %d) %s", p.SchemaID, term.Escape(string(body), cellLimit))
	}
	return term.Escape(string(m.Payload), cellLimit)
}

// addContent adds a message, with the given labels for its headers and its payload.
func (b *detailBuilder) addContent(c letterfile.Content, header, payload string) {
	m := core.Message{Payload: c.Payload.Raw}
	for _, h := range c.Headers {
		m.Headers = append(m.Headers, core.Header{Name: h.Name, Value: h.Value.Raw})
		value := string(h.Value.Raw)
		if redact.Header(h.Name) {
			value = "(redacted; use --output json)"
		}
		b.add(header, h.Name+": "+value)
	}
	if m.IsNull() {
		b.add(payload, tombstone)
	} else {
		b.addPayload(payload, m.Payload)
	}
}

func (b *detailBuilder) addPayload(label string, data []byte) {
	b.add(label+" bytes", len(data))
	if p, ok := framed.Parse(data); ok {
		b.add(label+" schema ID", p.SchemaID)
		switch format, body := p.Readable(); format {
		case framed.Text:
			data = body
		case framed.Protobuf:
			b.add(label+" as protobuf", string(body))
		case framed.Binary:
			b.add(label+" as text", string(body))
		}
	}
	b.add(label, string(data))
	if len(data) > valueLimit {
		b.WriteString("Use --output json for the whole payload.\n")
	}
}
