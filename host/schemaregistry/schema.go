// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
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
	avro *avroBinding
	json map[reflect.Type]*jsonSchema
}

func newLocalSchemas() localSchemas {
	return localSchemas{avro: &avroBinding{records: make(map[reflect.Type]*avroRecord)}, json: make(map[reflect.Type]*jsonSchema)}
}

func (l localSchemas) add(t reflect.Type, contentType, text string) error {
	if contentType == Avro && l.avro.records[t] != nil || contentType == JSON && l.json[t] != nil {
		return errors.New("the type has two schemas; keep one of them")
	}
	switch contentType {
	case Avro:
		s, err := parseAvro(source{text: text}, l.avro)
		if err != nil {
			return err
		}
		if s.union {
			return errors.New("the schema is a union; give each type the schema of its own record")
		}
		l.avro.records[t] = s.records[0]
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

// parse returns a writer's schema, and the memory that it takes.
func parse(src source, local localSchemas) (_ schema, size int, err error) {
	switch src.format {
	case sr.TypeProtobuf:
		s, err := parseProtobuf(src.text)
		if err != nil {
			return nil, 0, err
		}
		return s, s.size, nil
	case sr.TypeJSON:
		s, err := parseJSON(src.text, local.json)
		return s, len(src.text), err
	default:
		s, err := parseWriterAvro(src, local.avro)
		if err != nil {
			return nil, 0, err
		}
		return s, s.size, nil
	}
}

// indirect returns the type behind t's pointers. t may be nil.
func indirect(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// wrongRecord returns the error for decoding a record into a Go type that is meant for another record.
func wrongRecord(got, want string) error {
	return fmt.Errorf("the record is %.200q, not %q; give each record its own type, and route with host.HandleTypes", got, want)
}
