// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"
)

// schema is a parsed schema of any format.
type schema interface {
	// record returns the type and the data of a value, given the bytes that follow the schema ID.
	record(body []byte) (record, []byte, error)
}

// record is one type in a schema. A protobuf file or an Avro union has several.
type record interface {
	name() string
	decode(data []byte, v any) error
}

// localSchemas holds the schemas of WithSchema.
type localSchemas struct {
	avro map[reflect.Type]*avroRecord
	json map[reflect.Type]*jsonSchema
}

// loader fetches and parses schemas.
type loader struct {
	client *client
	local  localSchemas
}

func (l localSchemas) add(t reflect.Type, contentType, text string) error {
	if contentType == Avro && l.avro[t] != nil || contentType == JSON && l.json[t] != nil {
		return errors.New("the type has two schemas; keep one of them")
	}
	switch contentType {
	case Avro:
		s, err := parseAvro(source{text: text}, nil)
		if err != nil {
			return err
		}
		if s.union {
			return errors.New("the schema is a union; give each type the schema of its own record")
		}
		l.avro[t] = s.records[0]
		return s.records[0].checkFields(t)
	case JSON:
		s, err := parseJSON(text, nil)
		if err != nil {
			return err
		}
		l.json[t] = s
		_, err = compileJSON(source{text: text})
		return err
	default:
		return fmt.Errorf("invalid content type %.64q; use schemaregistry.Avro or schemaregistry.JSON", contentType)
	}
}

func (l loader) byID(ctx context.Context, id int) (_ schema, size int, err error) {
	if uint32(id) > math.MaxInt32 {
		// A registry may refuse such a number with a plain 404, which would count as an outage forever.
		return nil, 0, errors.New("the ID is out of range; produce the payload with a schema registry serializer")
	}
	raw, err := l.client.byID(ctx, id)
	if notFound(err) {
		return nil, 0, errors.New("the ID is unknown to the registry; check that the producer uses the same registry")
	}
	if err != nil {
		return nil, 0, err
	}
	return l.parse(ctx, raw)
}

func (l loader) parse(ctx context.Context, raw sr.Schema) (_ schema, size int, err error) {
	// Only Avro needs a schema's references to decode.
	switch raw.Type {
	case sr.TypeProtobuf:
		s, err := parseProtobuf(raw.Schema)
		return s, len(raw.Schema), err
	case sr.TypeJSON:
		s, err := parseJSON(raw.Schema, l.local.json)
		return s, len(raw.Schema), err
	default:
		s, err := l.avro(ctx, raw)
		if err != nil {
			return nil, 0, err
		}
		return s, s.size, nil
	}
}

func (l loader) avro(ctx context.Context, raw sr.Schema) (*avroSchema, error) {
	src, err := fetchSource(ctx, l.client, raw)
	if err != nil {
		return nil, err
	}
	return parseWriterAvro(src, l.local.avro)
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// wrongRecord reports a record that belongs to another Go type.
func wrongRecord(got, want string) error {
	return fmt.Errorf("the record is %.200q, not %q; give each record its own type, and route with host.HandleTypes", got, want)
}
