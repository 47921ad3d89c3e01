// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"context"
	"errors"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

var errNull = errors.New("the message has no value: it is a tombstone, a JSON null or an event without data; add the AllowNull rule to handle it")

// readEvent returns the delivery's event under the CloudEvents rule. It returns nil without that
// rule, and for a tombstone that the rules allow.
func (om *outcomeMapper) readEvent(d *settlement.Delivery) (*content, error) {
	if !om.rules.cloudEvents {
		return nil, nil
	}
	event, data, err := cloudevent.Decode(d.Message)
	if err != nil && d.Message.IsNull() {
		return nil, om.checkNull()
	}
	if err != nil {
		return nil, err
	}
	c := &content{typeName: event.Type, event: &event}
	if event.Structured {
		c.data = data
	}
	d.Type = event.Type
	return c, nil
}

func (om *outcomeMapper) checkNull() error {
	if om.rules.allowNull {
		return nil
	}
	return errNull
}

func (r *runner[T]) decodeValue(ctx context.Context, m *Message[T]) error {
	if err := r.decodePayload(ctx, m); err != nil {
		return err
	}
	if !r.unmatched.suspects(&m.Value) {
		return nil
	}
	text, _ := m.e.content.jsonText(&m.e.delivery.Message, r.rules.contentType) // a codec has read the payload, so one that is not text needs no check
	if string(bytes.TrimSpace(text)) != "null" {
		return r.unmatched.check(text, m.Type())
	}
	var zero T
	m.Value = zero // a custom codec gets an allocated value if T is a pointer
	m.e.content = m.e.content.asJSONNull()
	return r.checkNull()
}

func (r *runner[T]) decodePayload(ctx context.Context, m *Message[T]) error {
	encoded, c := &m.e.delivery.Message, m.e.content
	switch raw := any(&m.Value).(type) {
	case *[]byte:
		*raw = c.payload(encoded)
		return nil
	case *core.Message:
		*raw = c.unwrap(encoded)
		return nil
	}
	null := c.isNull(encoded)
	if null && (r.rules.allowNull || encoded.IsNull()) {
		return r.checkNull()
	}
	contentType := c.contentType(encoded, r.rules.contentType)
	if err := r.unmatched.checkEvent(contentType); err != nil && !c.isEvent() {
		return err
	}
	if reference, ok := r.schemaOf(encoded, c); ok {
		err := fill(&m.Value, func(v any) error { return r.codecs.transport.DecodeWith(ctx, reference, encoded.Payload, v) })
		if !errors.Is(err, schemacodec.ErrOtherFormat) {
			return err
		}
	}
	if c.isEvent() {
		encoded = c.dataOnly(encoded)
	}
	// An event without data is valid in some formats, such as protobuf.
	err := decodeAs(ctx, r.codecs, contentType, encoded, &m.Value)
	if err != nil && null {
		return errNull
	}
	return err
}

// schemaOf returns m's [core.SchemaHeader] if that schema is needed to decode m's value. It returns
// false for a structured CloudEvent, whose schema describes only the envelope.
func (r *runner[T]) schemaOf(m *core.Message, c *content) (reference string, ok bool) {
	if r.codecs == nil || r.codecs.transport == nil || c.isStructured() {
		return "", false
	}
	return lookupHeader(m.Headers, core.SchemaHeader)
}

// decodeFailed returns the outcome of an error from finding a message's type or decoding it.
func (om *outcomeMapper) decodeFailed(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	if errors.Is(err, schemacodec.ErrUnavailable) || ctx.Err() != nil {
		return om.outageResult(ctx, d, err)
	}
	return om.undecodable(d, err)
}
