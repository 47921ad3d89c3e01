// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/internal/text/charset"
	"github.com/longshore-go/longshore/internal/text/framed"
)

// content holds a message's type and CloudEvent, which are read before its value is decoded. It is nil
// unless the subscription routes by type or reads CloudEvents, or the payload is a JSON null. It shares no
// memory with the delivery.
type content struct {
	typeName string
	event    *cloudevent.Event // nil without the CloudEvents rule
	data     []byte            // the data of a structured event
	jsonNull bool              // decoding found a JSON null
}

// Type returns the type under which [HandleTypes] routed the message. For other handlers, it
// returns the event's type under [CloudEvents], and otherwise "".
func (m *Message[T]) Type() string {
	if m.e.content == nil {
		return ""
	}
	return m.e.content.typeName
}

// IsNull reports whether the message has no value, because it is a tombstone, a JSON null or a
// CloudEvent without data. See [AllowNull].
func (m *Message[T]) IsNull() bool { return m.e.content.isNull(&m.e.message) }

func (c *content) isEvent() bool { return c != nil && c.event != nil }

func (c *content) isStructured() bool { return c.isEvent() && c.event.Structured }

// asJSONNull returns a copy of c for a JSON null. c may be nil, or shared with other messages.
func (c *content) asJSONNull() *content {
	var null content
	if c != nil {
		null = *c
	}
	null.jsonNull = true
	return &null
}

func (c *content) isNull(received *core.Message) bool {
	if c != nil && c.jsonNull {
		return true
	}
	if c.isEvent() {
		return len(c.payload(received)) == 0
	}
	return received.IsNull()
}

// unwrap returns the message with all its headers. An event is put into binary mode with the ce- prefix, so
// that its readers need not know its mode and transport.
func (c *content) unwrap(received *core.Message) core.Message {
	m := *received
	if !c.isEvent() {
		return m
	}
	m.Payload = c.payload(received)
	return c.event.Binary(m, cloudevent.DefaultPrefix)
}

// dataOnly returns an event's data as a message for a codec. For speed, the only header is the schema ID. A
// structured event omits that too, because its schema describes the envelope and not the data.
func (c *content) dataOnly(received *core.Message) *core.Message {
	m := &core.Message{Name: received.Name, Payload: c.payload(received)}
	if id, ok := received.Headers.Get(schemacodec.IDHeader); ok && !c.isStructured() {
		m.Headers = core.Headers{{Name: schemacodec.IDHeader, Value: id}}
	}
	return m
}

// payload returns an event's data, or the payload of any other message.
func (c *content) payload(received *core.Message) []byte {
	if c.isStructured() {
		return c.data
	}
	return received.Payload
}

// contentType returns the content type of [content.payload], or defaultType if the message names none.
func (c *content) contentType(received *core.Message, defaultType string) string {
	if c.isEvent() {
		return cmp.Or(c.event.BinaryContentType(), defaultType)
	}
	return cmp.Or(contentTypeOf(received.Headers), defaultType)
}

// jsonText returns the payload as UTF-8, using [charset.Decode]. It strips any schema registry prefix.
func (c *content) jsonText(received *core.Message, defaultType string) ([]byte, error) {
	payload := c.payload(received)
	// UTF-16BE starts with a zero byte, as the registry's prefix does. JSON in UTF-8 contains none.
	if f, ok := framed.Parse(payload); ok && !slices.Contains(f.Body, 0) {
		payload = f.Body
	}
	return charset.Decode(payload, c.contentType(received, defaultType))
}
