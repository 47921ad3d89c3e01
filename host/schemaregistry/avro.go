// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// avroSchema is one Avro type, or a union that lets several share a subject.
type avroSchema struct {
	union   bool
	records []*avroRecord
	size    int // the parsed schema's estimated memory use, in bytes
}

func parseAvro(src source, binding *avroBinding) (*avroSchema, error) {
	var named avro.SchemaCache
	size := 0
	parse := func(text string) (*avro.Schema, error) {
		if err := weighAvro(text, &size); err != nil {
			return nil, err
		}
		return named.Parse(text, laxNames())
	}
	for _, ref := range src.references {
		if _, err := parse(ref.text); err != nil {
			return nil, fmt.Errorf("parse the Avro reference %.200q: %w", ref.name, err)
		}
	}
	parsed, err := parse(src.text)
	if err != nil {
		return nil, fmt.Errorf("parse the Avro schema: %w", err)
	}
	root := parsed.Root()
	s := &avroSchema{union: root.Branches != nil}
	if !s.union {
		return s, s.add(parsed, binding)
	}
	for _, node := range root.Branches {
		branch, err := node.Schema(laxNames())
		if err != nil {
			return nil, fmt.Errorf("parse the Avro schema: %w", err)
		}
		if err := s.add(branch, binding); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// parseWriterAvro is like parseAvro, but accepts invalid defaults, such as null for a string. A
// registry may hold them, and a writer's schema needs none.
func parseWriterAvro(src source, binding *avroBinding) (*avroSchema, error) {
	if s, err := parseAvro(src, binding); err == nil || errors.Is(err, errTooHeavy) {
		return s, err
	}
	stripped := source{text: withoutDefaults(src.text)}
	for _, ref := range src.references {
		stripped.references = append(stripped.references, reference{ref.name, withoutDefaults(ref.text)})
	}
	return parseAvro(stripped, binding)
}

// add adds a record to s, and its estimated size to s.size. A type that several records use is counted for each.
func (s *avroSchema) add(parsed *avro.Schema, binding *avroBinding) error {
	if err := weighAvro(parsed.String(), &s.size); err != nil {
		return err
	}
	r, err := newAvroRecord(parsed, binding)
	if err != nil {
		return err
	}
	s.records = append(s.records, r)
	return nil
}

func (s *avroSchema) record(body []byte) (record, []byte, error) {
	if !s.union {
		return s.records[0], body, nil
	}
	branch, n := binary.Varint(body)
	if n <= 0 || branch < 0 || branch >= int64(len(s.records)) {
		return nil, nil, errors.New("the payload selects no branch of the Avro union; check its producer")
	}
	return s.records[branch], body[n:], nil
}

// encoder returns an encoder for the record that matches t, or errNoMatch. own is t's WithSchema schema, or nil.
func (s *avroSchema) encoder(id int, t reflect.Type, own *avroRecord) (encoder, error) {
	var matches []int
	for i, r := range s.records {
		switch {
		case own != nil && bytes.Equal(own.schema.Canonical(), r.schema.Canonical()):
			matches = append(matches, i)
		case own == nil && r.root.kind != atype.Null && r.namedLike(t):
			matches = append(matches, i)
		}
	}
	if len(matches) == 0 {
		return nil, errNoMatch
	}
	if len(matches) > 1 {
		return nil, fmt.Errorf("several records of the union match %v; choose one with WithSchema", t)
	}
	branch := matches[0]
	if own != nil { // also compare the logical types, which the canonical form omits
		if err := newLogicalMatch(own.binding, true).compare(s.records[branch].root, own.root, t); err != nil {
			return nil, fmt.Errorf("schema ID %d differs from the schema of %v: %w; update the schema in WithSchema", id, t, err)
		}
	}
	writer := newAvroWriter(s.records[branch], t)
	return func(v any) ([]byte, error) {
		b := frame(id, nil)
		if s.union {
			b = binary.AppendVarint(b, int64(branch))
		}
		return writer.encode(b, v)
	}, nil
}

func withoutDefaults(text string) string {
	var document any
	if json.Unmarshal([]byte(text), &document) != nil {
		return text
	}
	walkJSON(document, 1, func(object map[string]any, _ int) { delete(object, "default") })
	stripped, _ := json.Marshal(document) // cannot fail: document was decoded from JSON
	return string(stripped)
}
