// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
)

// avroRecord decodes one Avro type, usually a record, into the Go types that it belongs to.
type avroRecord struct {
	schema   *avro.Schema
	root     *avro.SchemaNode
	fullName string
	local    map[reflect.Type]*avroRecord
	resolved sync.Map // by reflect.Type, a func() (*avro.Schema, error)
}

func newAvroRecord(s *avro.Schema, local map[reflect.Type]*avroRecord) (*avroRecord, error) {
	root := s.Root()
	if _, err := make(avroShapes).measure(root, ""); err != nil {
		return nil, err
	}
	return &avroRecord{schema: s, root: root, fullName: qualify(root.Namespace, root.Name), local: local}, nil
}

func (r *avroRecord) name() string { return r.fullName }

func (r *avroRecord) decode(data []byte, v any) error {
	s, err := r.decoder(indirect(reflect.TypeOf(v)))
	if err != nil {
		return err
	}
	rest, err := s.Decode(data, v, avro.SkipUnknown())
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the Avro value; check that its producer uses this schema", len(rest))
	}
	return nil
}

func (r *avroRecord) decoder(t reflect.Type) (*avro.Schema, error) {
	get, ok := r.resolved.Load(t)
	if !ok {
		get, _ = r.resolved.LoadOrStore(t, sync.OnceValues(func() (*avro.Schema, error) { return r.resolve(t) }))
	}
	return get.(func() (*avro.Schema, error))()
}

func (r *avroRecord) resolve(t reflect.Type) (*avro.Schema, error) {
	reader := r.local[t]
	if reader == nil {
		if !r.namedLike(t) {
			return nil, fmt.Errorf("the record is %.200q, but the Go type is %v; route with host.HandleTypes, "+
				"and name the type after its record or use WithSchema", cmp.Or(r.fullName, r.root.Type), t)
		}
		return r.schema, r.checkFields(t)
	}
	if !reader.accepts(r.fullName) {
		return nil, wrongRecord(r.fullName, reader.fullName)
	}
	s, err := avro.Resolve(r.schema, reader.schema)
	if err != nil {
		return nil, fmt.Errorf("incompatible with the schema of %v: %w; update the schema in WithSchema", t, err)
	}
	return s, nil
}

// accepts reports whether r, as the reader's schema, is meant for the named record. Avro itself
// ignores namespaces, and would take billing.Created for shop.Created.
func (r *avroRecord) accepts(fullName string) bool {
	return fullName == r.fullName || slices.Contains(r.root.Aliases, fullName) || slices.Contains(r.root.Aliases, shortName(fullName))
}

// namedLike reports whether t has the record's name. Only named structs are compared.
func (r *avroRecord) namedLike(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.Name() == "" {
		return true
	}
	name, _, _ := strings.Cut(t.Name(), "[") // without type arguments
	return strings.EqualFold(strings.ReplaceAll(name, "_", ""), strings.ReplaceAll(shortName(r.fullName), "_", ""))
}

// checkFields catches a struct without avro tags, which would silently stay empty.
func (r *avroRecord) checkFields(t reflect.Type) error {
	if t.Kind() != reflect.Struct || t.NumField() == 0 || len(r.root.Fields) == 0 {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		tag, option, _ := strings.Cut(f.Tag.Get("avro"), ",")
		matches := func(field avro.SchemaField) bool { return field.Name == cmp.Or(tag, f.Name) }
		if option == "inline" || f.IsExported() && slices.ContainsFunc(r.root.Fields, matches) {
			return nil
		}
	}
	return fmt.Errorf("%v has none of the fields of %.200q; add tags such as `avro:%.200q`", t, r.fullName, r.root.Fields[0].Name)
}

func shortName(fullName string) string { return fullName[strings.LastIndex(fullName, ".")+1:] }

// qualify returns the full name of an Avro or protobuf type.
func qualify(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}
