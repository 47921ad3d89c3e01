// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// avroBinding maps Go types to Avro types.
type avroBinding struct {
	records      map[reflect.Type]*avroRecord // the schemas given with WithSchema, by Go type
	taggedUnions bool
	structs      sync.Map // caches structFields by reflect.Type
}

// structFields holds a struct's fields by their Avro names.
type structFields map[string]structField

type structField struct {
	index            []int
	goType           reflect.Type
	tagged, omitZero bool
	ambiguous        bool // true if another field has the same Avro name, and neither takes precedence
}

// names reports whether the Go type t corresponds to an Avro record, enum or fixed type. It compares the Avro
// name with t's schema from WithSchema if there is one, and otherwise with t's Go name.
func (b *avroBinding) names(t reflect.Type, a *avroType) bool {
	if own := b.records[t]; own != nil {
		return own.root.accepts(a.name)
	}
	name, _, _ := strings.Cut(t.Name(), "[") // drop any generic type arguments
	return a.isNamed() && similar(name, shortName(a.name))
}

// similar reports whether two names differ only in case and underscores.
func similar(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}

// fields returns the fields of a struct as the Avro library sees them.
func (b *avroBinding) fields(t reflect.Type) structFields {
	if cached, ok := b.structs.Load(t); ok {
		return cached.(structFields)
	}
	fields := make(structFields)
	fields.add(t, nil, nil)
	b.structs.Store(t, fields)
	return fields
}

// add adds the fields of the struct t. If t is embedded, index is its field path, and outer lists the enclosing types.
func (fields structFields) add(t reflect.Type, index []int, outer []reflect.Type) {
	if slices.Contains(outer, t) {
		return
	}
	for f := range t.Fields() {
		tag := strings.Split(f.Tag.Get("avro"), ",")
		name, options := tag[0], tag[1:]
		field := structField{index: slices.Concat(index, f.Index), goType: f.Type, tagged: name != "", omitZero: slices.Contains(options, "omitzero")}
		isInlined := f.Anonymous && name == "" || slices.Contains(options, "inline")
		isStruct := indirect(f.Type).Kind() == reflect.Struct
		switch {
		case isInlined && isStruct:
			fields.add(indirect(f.Type), field.index, append(outer, t))
		case name != "-" && (f.IsExported() || f.Anonymous && isStruct):
			fields.set(cmp.Or(name, f.Name), field)
		}
	}
}

func (fields structFields) set(name string, field structField) {
	switch other, taken := fields[name]; {
	case !taken || field.hides(other):
		fields[name] = field
	case !other.hides(field):
		other.ambiguous = true
		fields[name] = other
	}
}

func (f structField) hides(other structField) bool {
	if f.tagged != other.tagged {
		return f.tagged
	}
	return len(f.index) < len(other.index)
}

// The method of returns the field f of the struct v, or a zero value if f is inside a nil embedded pointer.
func (f structField) of(v reflect.Value) reflect.Value {
	field, err := v.FieldByIndexErr(f.index)
	if err != nil {
		return reflect.Zero(f.goType)
	}
	return field
}

// readable is like f.of(v), but Interface can be called on the result even if the field embeds an unexported type.
func (f structField) readable(v reflect.Value) reflect.Value {
	if field := f.of(v); field.CanInterface() {
		return field
	}
	addressable := reflect.New(v.Type()).Elem()
	addressable.Set(v)
	return reflect.NewAt(f.goType, f.of(addressable).Addr().UnsafePointer()).Elem()
}

func (fields structFields) hasAnyOf(record *avroType) bool {
	return slices.ContainsFunc(record.node.Fields, func(f avro.SchemaField) bool { return fields[f.Name].goType != nil })
}

// isChoice reports whether t is a choice struct: a struct with one field for each record of a union. Each field
// is tagged with its record's full name. Such tags are recognized by their dot, which no field name can have.
func (b *avroBinding) isChoice(t reflect.Type, record *avroType) bool {
	if t.Kind() != reflect.Struct || record.kind != atype.Record {
		return false
	}
	fields := b.fields(t)
	for name := range fields {
		if strings.Contains(name, ".") {
			return !fields.hasAnyOf(record)
		}
	}
	return false
}

// choiceTag returns the tag of a record's field in a choice struct.
func choiceTag(record *avroType) string {
	if strings.Contains(record.name, ".") {
		return record.name
	}
	return "." + record.name
}

// holder returns the Go type that receives a value of an Avro type, within a variable of type t. It looks
// through pointers and choice structs (see isChoice), and returns nil if a choice struct has no such field.
func (b *avroBinding) holder(a *avroType, t reflect.Type) reflect.Type {
	t = indirect(t)
	if t != nil && b.isChoice(t, a) {
		return indirect(b.fields(t)[choiceTag(a)].goType)
	}
	return t
}

// memberType returns the Go type for member i of an Avro type, or nil if t has none. t must come from b.holder.
func (b *avroBinding) memberType(a *avroType, i int, t reflect.Type) reflect.Type {
	switch {
	case t == nil || a.kind == avroUnion || t.Kind() == reflect.Interface:
		return t
	case t.Kind() == reflect.Struct && a.kind == atype.Record:
		return b.fields(t)[a.node.Fields[i].Name].goType
	case t.Kind() == reflect.Map || t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		return t.Elem()
	}
	return nil
}

// walk calls visit once for each pair of an Avro type within root and the corresponding Go type within t.
func (b *avroBinding) walk(root *avroType, t reflect.Type, visit func(*avroType, reflect.Type)) {
	type pair struct {
		avroType *avroType
		goType   reflect.Type
	}
	seen := make(map[pair]bool)
	var descend func(*avroType, reflect.Type)
	descend = func(a *avroType, t reflect.Type) {
		t = indirect(t)
		if t == nil || seen[pair{a, t}] {
			return
		}
		seen[pair{a, t}] = true
		visit(a, t)
		if b.isChoice(t, a) {
			descend(a, b.holder(a, t))
			return
		}
		for i, member := range a.members {
			descend(member, b.memberType(a, i, t))
		}
	}
	descend(root, t)
}
