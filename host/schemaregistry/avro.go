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
)

// maxUnionBytes limits the records of a union, each of which repeats the types that they share.
const maxUnionBytes = 8 * maxSchemaBytes

// avroSchema is one Avro type, or a union that lets several share a subject.
type avroSchema struct {
	union   bool
	records []*avroRecord
	size    int
}

func parseAvro(src source, local map[reflect.Type]*avroRecord) (*avroSchema, error) {
	lax := avro.WithLaxNames(nil) // names were the registry's to check
	var named avro.SchemaCache
	for _, ref := range src.references {
		if _, err := named.Parse(ref.text, lax); err != nil {
			return nil, fmt.Errorf("parse the Avro reference %.200q: %w", ref.name, err)
		}
	}
	parsed, err := named.Parse(src.text, lax)
	if err != nil {
		return nil, fmt.Errorf("parse the Avro schema: %w", err)
	}
	root := parsed.Root()
	s := &avroSchema{union: root.Branches != nil}
	if !s.union {
		return s, s.add(parsed, local)
	}
	for _, node := range root.Branches {
		branch, err := node.Schema(lax)
		if err != nil {
			return nil, fmt.Errorf("parse the Avro schema: %w", err)
		}
		if err := s.add(branch, local); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// parseWriterAvro is like parseAvro, but accepts invalid defaults, such as null for a string. A
// registry may hold them, and a writer's schema needs none.
func parseWriterAvro(src source, local map[reflect.Type]*avroRecord) (*avroSchema, error) {
	if s, err := parseAvro(src, local); err == nil {
		return s, nil
	}
	src.text = withoutDefaults(src.text)
	for i, ref := range src.references {
		src.references[i].text = withoutDefaults(ref.text)
	}
	return parseAvro(src, local)
}

func (s *avroSchema) add(parsed *avro.Schema, local map[reflect.Type]*avroRecord) error {
	s.size += len(parsed.String())
	if s.size > maxUnionBytes {
		return fmt.Errorf("the union's records expand to more than %d bytes; give each its own subject", maxUnionBytes)
	}
	r, err := newAvroRecord(parsed, local)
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

// encoder returns an encoder for the record that belongs to t, or errNoMatch. own may be nil.
func (s *avroSchema) encoder(id int, t reflect.Type, own *avroRecord) (encoder, error) {
	var matches []int
	for i, r := range s.records {
		switch {
		case own != nil && bytes.Equal(own.schema.Canonical(), r.schema.Canonical()):
			matches = append(matches, i)
		case own == nil && r.root.Type != "null" && r.namedLike(t):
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
	return func(v any) ([]byte, error) {
		b := frame(id, nil)
		if s.union {
			b = binary.AppendVarint(b, int64(branch))
		}
		return s.records[branch].schema.AppendEncode(b, v)
	}, nil
}

func withoutDefaults(text string) string {
	var document any
	if json.Unmarshal([]byte(text), &document) != nil {
		return text
	}
	walkJSON(document, 1, func(object map[string]any, _ int) { delete(object, "default") })
	stripped, _ := json.Marshal(document) // it was JSON before
	return string(stripped)
}
