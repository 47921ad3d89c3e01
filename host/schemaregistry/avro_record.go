// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/twmb/avro"
)

// avroRecord decodes one Avro type, usually a record, into the Go types that match it.
type avroRecord struct {
	schema  *avro.Schema
	root    *avroType
	binding *avroBinding
	readers sync.Map // maps each pointer type to a cached func() (*avroReader, error)
}

func newAvroRecord(s *avro.Schema, binding *avroBinding) (*avroRecord, error) {
	root, err := linkAvro(s)
	return &avroRecord{schema: s, root: root, binding: binding}, err
}

func (r *avroRecord) name() string {
	if !r.root.isNamed() {
		return ""
	}
	return r.root.name
}

func (r *avroRecord) decode(data []byte, v any) error {
	t := reflect.TypeOf(v)
	get, ok := r.readers.Load(t)
	if !ok {
		get, _ = r.readers.LoadOrStore(t, sync.OnceValues(func() (*avroReader, error) { return r.reader(indirect(t)) }))
	}
	reader, err := get.(func() (*avroReader, error))()
	if err != nil {
		return err
	}
	return reader.decode(data, v)
}

func (r *avroRecord) reader(t reflect.Type) (*avroReader, error) {
	own := r.binding.records[t]
	if own == nil {
		if !r.namedLike(t) {
			return nil, fmt.Errorf("the record is %.200q, but the Go type is %v; route with host.HandleTypes, "+
				"and name the type after its record or use WithSchema", r.root.name, t)
		}
		if err := r.checkFields(t); err != nil {
			return nil, err
		}
		return newAvroReader(r, r, r.schema, t)
	}
	if (own.root.isNamed() || r.root.isNamed()) && !own.root.accepts(r.root.name) {
		return nil, wrongRecord(r.root.name, own.root.name)
	}
	own, err := own.inUnitsOf(r, t)
	var resolved *avro.Schema
	if err == nil {
		resolved, err = avro.Resolve(r.schema, own.schema)
	}
	if err != nil {
		return nil, fmt.Errorf("incompatible with the schema of %v: %w; update the schema in WithSchema", t, err)
	}
	return newAvroReader(r, own, resolved, t)
}

// namedLike reports whether t has the record's name. It is always true if t is not a named struct.
func (r *avroRecord) namedLike(t reflect.Type) bool {
	return t.Kind() != reflect.Struct || t.Name() == "" || r.binding.names(t, r.root)
}

// checkFields returns an error for a struct without avro tags, which decoding would silently leave empty.
func (r *avroRecord) checkFields(t reflect.Type) error {
	if t.Kind() != reflect.Struct || t.NumField() == 0 || len(r.root.node.Fields) == 0 || r.binding.fields(t).hasAnyOf(r.root) {
		return nil
	}
	return missingTags(t, r.root, r.root.node.Fields[0].Name)
}

// checkTags is like checkFields for a nested struct. A nested struct may validly match no field of an
// older version or another branch, so it is refused only if a field name nearly matches.
func (b *avroBinding) checkTags(record *avroType, t reflect.Type) error {
	fields := b.fields(t)
	if fields.hasAnyOf(record) {
		return nil
	}
	for name := range fields {
		if i := slices.IndexFunc(record.node.Fields, func(f avro.SchemaField) bool { return similar(f.Name, name) }); i >= 0 {
			return missingTags(t, record, record.node.Fields[i].Name)
		}
	}
	return nil
}

func missingTags(t reflect.Type, record *avroType, field string) error {
	return fmt.Errorf("%v has none of the fields of %.200q; add tags such as `avro:%.200q`", t, record.name, field)
}
