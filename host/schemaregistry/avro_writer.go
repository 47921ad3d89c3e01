// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// maxValueDepth stops the recursion on a cyclic value. The Avro library's own depth limit is lower.
const maxValueDepth = 2000

var errValueDepth = errors.New("the value is nested too deeply; check that it does not contain itself")

// avroWriter encodes one Go type with one schema.
//
// The Avro library picks the first branch of a union that can encode a value. If several branches may
// fit, the writer first copies the value into maps and slices that name each branch.
type avroWriter struct {
	*avroRecord
	needsBranches bool
}

func newAvroWriter(record *avroRecord, t reflect.Type) avroWriter {
	w := avroWriter{avroRecord: record}
	w.binding.walk(w.root, t, func(a *avroType, t reflect.Type) {
		if a.kind == avroUnion && len(valueBranches(a)) > 1 || w.binding.isChoice(t, a) {
			w.needsBranches = true
		}
	})
	return w
}

func (w avroWriter) encode(dst []byte, v any) (_ []byte, err error) {
	if w.needsBranches {
		if v, err = w.tag(w.root, reflect.ValueOf(v), 0); err != nil {
			return nil, err
		}
	}
	return w.schema.AppendEncode(dst, v)
}

// tag returns a copy of v in which each union value names its branch. A value that does not fit its Avro type
// is returned unchanged, so that the library reports the error.
func (w avroWriter) tag(a *avroType, v reflect.Value, depth int) (any, error) {
	kind := v.Kind()
	isMap := kind == reflect.Map && v.Type().Key().Kind() == reflect.String
	switch {
	case depth > maxValueDepth:
		return nil, errValueDepth
	case !v.IsValid():
		return nil, nil
	case kind == reflect.Pointer || kind == reflect.Interface:
		return w.tag(a, v.Elem(), depth+1)
	case a.kind == avroUnion:
		return w.tagUnion(a, v, depth+1)
	case w.binding.isChoice(v.Type(), a):
		_, chosen, err := w.binding.chosen([]*avroType{a}, v)
		if err != nil {
			return nil, err
		}
		return w.tag(a, chosen, depth+1)
	case a.kind == atype.Record && (kind == reflect.Struct || isMap):
		return w.tagRecord(a, v, depth+1)
	case a.kind == atype.Map && isMap:
		return w.tagMap(a, v, depth+1)
	case a.kind == atype.Array && (kind == reflect.Slice || kind == reflect.Array):
		return w.tagArray(a, v, depth+1)
	}
	return interfaceOf(v), nil
}

func (w avroWriter) tagUnion(union *avroType, v reflect.Value, depth int) (any, error) {
	branch, inner, err := w.binding.chooseBranch(union, v)
	if err != nil {
		return nil, err
	}
	if branch == nil {
		return interfaceOf(v), nil
	}
	if branch.kind == atype.Null {
		return nil, nil
	}
	tagged, err := w.tag(branch, inner, depth)
	if err != nil {
		return nil, err
	}
	if len(valueBranches(union)) > 1 { // check now, because after a failure the library would try the map on the other branches
		err = branch.check(tagged)
	}
	return map[string]any{branch.name: tagged}, err
}

func (w avroWriter) tagRecord(record *avroType, v reflect.Value, depth int) (any, error) {
	tagged := make(map[string]any, len(record.members))
	for i, field := range record.node.Fields {
		value, err := w.fieldValue(v, field, record.members[i])
		if err == nil && value.IsValid() {
			tagged[field.Name], err = w.tag(record.members[i], value, depth)
		}
		if errors.Is(err, errValueDepth) {
			return nil, err
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", field.Name, err)
		}
	}
	return tagged, nil
}

// fieldValue returns a field of a struct or map. It returns the zero reflect.Value if the field's default applies.
func (w avroWriter) fieldValue(record reflect.Value, field avro.SchemaField, a *avroType) (reflect.Value, error) {
	if record.Kind() == reflect.Map {
		return record.MapIndex(reflect.ValueOf(field.Name).Convert(record.Type().Key())), nil
	}
	f, ok := w.binding.fields(record.Type())[field.Name]
	if !ok {
		return reflect.Value{}, fmt.Errorf("%v lacks it; add a field with the tag `avro:%q`", record.Type(), field.Name)
	}
	if f.ambiguous {
		return reflect.Value{}, fmt.Errorf("%v has several fields with that name; keep one", record.Type())
	}
	v := f.readable(record)
	switch {
	case !f.omitZero || !isZero(v):
	case field.HasDefault:
		return reflect.Value{}, nil
	case a.kind == avroUnion && a.branchNamed(atype.Null) != nil:
		return reflect.Zero(reflect.TypeFor[any]()), nil
	}
	return v, nil
}

func (w avroWriter) tagMap(a *avroType, v reflect.Value, depth int) (_ any, err error) {
	tagged := make(map[string]any, v.Len())
	for key, value := range v.Seq2() {
		if tagged[key.String()], err = w.tag(a.members[0], value, depth); err != nil {
			return nil, err
		}
	}
	return tagged, nil
}

func (w avroWriter) tagArray(a *avroType, v reflect.Value, depth int) (_ any, err error) {
	tagged := make([]any, v.Len())
	for i := range tagged {
		if tagged[i], err = w.tag(a.members[0], v.Index(i), depth); err != nil {
			return nil, err
		}
	}
	return tagged, nil
}

// interfaceOf returns v, as a pointer if possible, so that it keeps methods such as MarshalText.
func interfaceOf(v reflect.Value) any {
	if v.CanAddr() {
		return v.Addr().Interface()
	}
	return v.Interface()
}

func isZero(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return true
	}
	for _, value := range []any{v.Interface(), interfaceOf(v)} {
		if z, ok := value.(interface{ IsZero() bool }); ok {
			return z.IsZero()
		}
	}
	return v.IsZero()
}
