// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
)

// codec adapts a Registry to the host.
type codec struct{ registry *Registry }

var _ schemacodec.Codec = codec{}

// framed is a payload together with its schema.
type framed struct {
	id     schemaID
	record record
	data   []byte
}

// header encodes and decodes the schema ID prefix of a payload. It has no state.
var header sr.ConfluentHeader

func (codec) ContentTypes() []string { return []string{Avro, Protobuf, JSON} }

func (codec) Marshal(any) ([]byte, error) {
	return nil, errors.New("no schema can be chosen without a topic; use a Publisher or Registry.Encode")
}

func (c codec) Unmarshal(data []byte, v any) error {
	return c.Decode(context.Background(), core.Message{Payload: data}, v)
}

func (codec) Recognizes(m core.Message) bool {
	_, _, err := header.DecodeID(m.Payload)
	id, _ := m.Headers.Get(schemacodec.IDHeader)
	return err == nil || len(id) > 0
}

func (c codec) Decode(ctx context.Context, m core.Message, v any) error {
	f, err := c.registry.unframe(ctx, &m)
	if err != nil {
		return err
	}
	if err := f.record.decode(f.data, v); err != nil {
		return fmt.Errorf("%v: %w", f.id, err)
	}
	return nil
}

func (c codec) Encode(ctx context.Context, topic, contentType string, v any) ([]byte, error) {
	if v == nil {
		return nil, errors.New("the value is nil; for a tombstone, publish a core.Message with core.NullHeader")
	}
	p := publication{topic: topic, contentType: contentType, goType: indirect(reflect.TypeOf(v))}
	if m, ok := v.(proto.Message); ok {
		p.message = m.ProtoReflect().Descriptor()
	}
	encode, err := c.registry.encoders.get(ctx, p)
	if err != nil {
		return nil, err
	}
	return encode(v)
}

func (r *Registry) unframe(ctx context.Context, m *core.Message) (framed, error) {
	id, body, err := splitID(m)
	if err != nil {
		return framed{}, err
	}
	s, err := r.schemas.get(ctx, id)
	if err != nil {
		return framed{}, fmt.Errorf("%v: %w", id, err)
	}
	record, data, err := s.record(body)
	if err != nil {
		return framed{}, fmt.Errorf("%v: %w", id, err)
	}
	return framed{id: id, record: record, data: data}, nil
}

// frame returns the wire-format prefix of a payload. Only protobuf has a message index.
func frame(id int, index []int) []byte {
	const room = 128 // spare capacity, so that a small value fits without growing the buffer

	b, _ := header.AppendEncode(make([]byte, 0, room), id, index) // never fails
	return b
}
