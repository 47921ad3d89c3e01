// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// avroReader decodes the values of one writer's schema into one Go type.
//
// The Avro library decodes any branch of a union into the same Go variable. If the branch matters to
// the Go type, the reader decodes the payload a second time, with branch names, and walks both results.
// It does the same to find the scale of a decimal in an interface value.
type avroReader struct {
	binding       *avroBinding
	schema        *avro.Schema // the writer's schema, resolved against the reader's if there is one
	options       []avro.Opt
	written, read *avroType

	needsBranches bool
	buildsMaps    bool
}

func newAvroReader(writer, reader *avroRecord, resolved *avro.Schema, t reflect.Type) (*avroReader, error) {
	b := writer.binding
	r := &avroReader{binding: b, schema: resolved, options: []avro.Opt{avro.SkipUnknown()}, written: writer.root, read: reader.root}
	if b.taggedUnions {
		r.options = append(r.options, avro.TaggedUnions())
	}
	var err error
	b.walk(r.read, t, func(a *avroType, t reflect.Type) {
		switch {
		case t.Kind() == reflect.Interface || t.Kind() == reflect.Map:
			r.buildsMaps = r.buildsMaps || len(a.members) > 0
			r.needsBranches = r.needsBranches || logicalTypeOf(a).family() == atype.Decimal
		case t.Kind() != reflect.Struct:
		case b.isChoice(t, a):
			r.needsBranches = true
		case a.kind == atype.Record:
			err = cmp.Or(err, b.checkTags(a, t))
		case a.kind == avroUnion:
			r.needsBranches = r.needsBranches || a.branch(func(branch *avroType) bool { return b.checkBranch(a, branch, t) != nil }) != nil
		}
	})
	return r, err
}

func (r *avroReader) decode(data []byte, v any) error {
	if r.buildsMaps || r.needsBranches {
		if err := checkDecodedSize(r.written, data, r.needsBranches || r.binding.taggedUnions); err != nil {
			return err
		}
	}
	rest, err := r.schema.Decode(data, v, r.options...)
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the Avro value; check that its producer uses this schema", len(rest))
	}
	if !r.needsBranches {
		return nil
	}
	var tagged any
	if _, err := r.schema.Decode(data, &tagged, avro.TaggedUnions()); err != nil {
		return err
	}
	return r.complete(r.read, tagged, reflect.ValueOf(v))
}

// checkBranch refuses to decode one record of a union into the struct of another.
func (b *avroBinding) checkBranch(union, branch *avroType, t reflect.Type) error {
	if branch.kind != atype.Record || b.names(t, branch) || b.isChoice(t, branch) {
		return nil
	}
	if union.branch(func(other *avroType) bool { return other.kind == atype.Record && b.names(t, other) }) == nil {
		return nil
	}
	return fmt.Errorf("a union holds %.200q, but its Go type is %v; use a struct with a pointer for each record, tagged as in `avro:%.200q`",
		branch.name, t, choiceTag(branch))
}

// complete checks that each union value in v was decoded into the right Go type, and fills the choice structs
// (see isChoice). The argument tagged is the same value, decoded with the names of its branches.
func (r *avroReader) complete(a *avroType, tagged any, v reflect.Value) error {
	for v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch {
	case tagged == nil || !v.IsValid():
		return nil
	case v.Kind() == reflect.Interface:
		if v.CanSet() && !v.IsNil() {
			v.Set(reflect.ValueOf(r.withNumbers(a, tagged, v.Interface())))
		}
	case a.kind == avroUnion:
		return r.completeUnion(a, tagged.(map[string]any), v)
	case r.binding.isChoice(v.Type(), a):
		return r.fillChoice(a, tagged, v)
	case a.kind == atype.Record:
		for i, field := range a.node.Fields {
			if err := r.completeMember(a.members[i], tagged.(map[string]any)[field.Name], v, field.Name); err != nil {
				return fmt.Errorf("field %.200s: %w", field.Name, err)
			}
		}
	case a.kind == atype.Map:
		for key, value := range tagged.(map[string]any) {
			if err := r.completeMember(a.members[0], value, v, key); err != nil {
				return err
			}
		}
	case a.kind == atype.Array:
		for i, item := range tagged.([]any) {
			if err := r.complete(a.members[0], item, v.Index(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// withNumbers replaces each decimal in an untyped value with a json.Number. The library's *big.Rat has
// no scale, and its JSON is a fraction such as "25/2". Maps and slices are changed in place.
func (r *avroReader) withNumbers(a *avroType, tagged, value any) any {
	members, _ := tagged.(map[string]any)
	if a.kind == avroUnion {
		return r.unionWithNumbers(a, members, value)
	}
	switch value := value.(type) {
	case *big.Rat:
		return decimalNumber(value, logicalTypeOf(a).scale)
	case []any:
		items, _ := tagged.([]any)
		for i := range min(len(items), len(value)) {
			value[i] = r.withNumbers(a.members[0], items[i], value[i])
		}
	case map[string]any:
		replace := func(key string, member *avroType) {
			if entry := value[key]; entry != nil {
				value[key] = r.withNumbers(member, members[key], entry)
			}
		}
		for i, field := range a.node.Fields {
			replace(field.Name, a.members[i])
		}
		if a.kind == atype.Map {
			for key := range value {
				replace(key, a.members[0])
			}
		}
	}
	return value
}

func (r *avroReader) unionWithNumbers(union *avroType, tagged map[string]any, value any) any {
	branch := union.branch(func(b *avroType) bool { return tagged[b.name] != nil })
	if branch == nil {
		return value
	}
	if wrapper, ok := value.(map[string]any); ok && r.binding.taggedUnions {
		wrapper[branch.name] = r.withNumbers(branch, tagged[branch.name], wrapper[branch.name])
		return wrapper
	}
	return r.withNumbers(branch, tagged[branch.name], value)
}

// decimalNumber formats a decimal exactly, with at least scale digits after the point. A big-decimal's
// type has no scale.
func decimalNumber(value *big.Rat, scale int) json.Number {
	needed, _ := value.FloatPrec()
	return json.Number(value.FloatString(max(scale, needed)))
}

func (r *avroReader) completeUnion(union *avroType, tagged map[string]any, v reflect.Value) error {
	branch := union.branch(func(b *avroType) bool { return tagged[b.name] != nil })
	if err := r.binding.checkBranch(union, branch, v.Type()); err != nil {
		return err
	}
	return r.complete(branch, tagged[branch.name], v)
}

// completeMember is like r.complete, for one field of a struct or one entry of a map.
func (r *avroReader) completeMember(a *avroType, tagged any, v reflect.Value, name string) error {
	switch v.Kind() {
	case reflect.Struct:
		field, ok := r.binding.fields(v.Type())[name]
		if !ok {
			return nil
		}
		return r.complete(a, tagged, field.of(v))
	case reflect.Map:
		key := reflect.ValueOf(name).Convert(v.Type().Key())
		if !v.MapIndex(key).IsValid() {
			return nil
		}
		entry := reflect.New(v.Type().Elem()).Elem() // a map's own entries cannot be changed in place
		entry.Set(v.MapIndex(key))
		err := r.complete(a, tagged, entry)
		v.SetMapIndex(key, entry)
		return err
	default:
		return nil
	}
}

func (r *avroReader) fillChoice(record *avroType, tagged any, choice reflect.Value) error {
	field, ok := r.binding.fields(choice.Type())[choiceTag(record)]
	if !ok || !field.of(choice).CanSet() {
		return fmt.Errorf("%v has no field for the record %.200q; add one with the tag `avro:%.200q`", choice.Type(), record.name, choiceTag(record))
	}
	schema, err := record.schema()
	if err != nil {
		return err
	}
	data, err := schema.Encode(tagged)
	if err != nil {
		return err
	}
	if _, err := schema.Decode(data, field.of(choice).Addr().Interface(), r.options...); err != nil {
		return err
	}
	return r.complete(record, tagged, field.of(choice))
}
