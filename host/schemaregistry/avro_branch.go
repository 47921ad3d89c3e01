// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// chooseBranch returns the branch of a union that v is published as, and the value for that branch. It returns
// a nil branch if v is nil or fits no branch, and an error if v fits several equally well.
func (b *avroBinding) chooseBranch(union *avroType, v reflect.Value) (*avroType, reflect.Value, error) {
	t, branches, null := v.Type(), valueBranches(union), union.branchNamed(atype.Null)
	if (t.Kind() == reflect.Map || t.Kind() == reflect.Slice) && v.IsNil() && null != nil {
		return null, v, nil
	}
	if branch, inner := taggedBranch(union, v); branch != nil {
		return branch, inner, nil
	}
	if slices.ContainsFunc(branches, func(a *avroType) bool { return b.isChoice(t, a) }) {
		if v.IsZero() && null != nil {
			return null, v, nil
		}
		return b.chosen(branches, v)
	}
	// Match by name first, so that a struct with a missing field is not published as a different record.
	if named := filter(branches, func(a *avroType) bool { return b.names(t, a) }); len(named) > 0 {
		branches = named
	}
	if len(branches) > 1 {
		branches = filter(branches, func(a *avroType) bool { return b.holdsChoices(t, a) || a.check(interfaceOf(v)) == nil })
	}
	for _, kind := range naturalKinds(t) {
		natural := filter(branches, func(a *avroType) bool { return cmp.Or(logicalTypeOf(a).family(), a.kind) == kind })
		if len(natural) > 0 {
			branches = natural
			break
		}
	}
	switch len(branches) {
	case 0:
		return nil, v, nil
	case 1:
		return branches[0], v, nil
	}
	return nil, v, fmt.Errorf("a %v fits both %q and %q in a union; name the type after its branch, or wrap the value as in map[string]any{%q: value}",
		t, branches[0].name, branches[1].name, branches[0].name)
}

// holdsChoices reports whether t is a slice or map of choice structs (see isChoice). The library cannot check those.
func (b *avroBinding) holdsChoices(t reflect.Type, a *avroType) (holds bool) {
	if a.kind == atype.Array && t.Kind() == reflect.Slice || a.kind == atype.Map && t.Kind() == reflect.Map {
		b.walk(a, t, func(a *avroType, t reflect.Type) { holds = holds || b.isChoice(t, a) })
	}
	return holds
}

// taggedBranch returns the branch and value if v is a map whose only key names a branch. Otherwise the branch is nil.
func taggedBranch(union *avroType, v reflect.Value) (*avroType, reflect.Value) {
	if v.Kind() != reflect.Map || v.Len() != 1 || v.Type().Key().Kind() != reflect.String {
		return nil, v
	}
	key := v.MapKeys()[0]
	branch, inner := union.branchTagged(key.String()), v.MapIndex(key)
	if branch == nil {
		return nil, v
	}
	// The key may be data instead of a tag: a map can have any key, and a field can be named like a branch.
	mayBeValue := branch.kind != atype.Record || !strings.Contains(key.String(), ".") && union.branch(func(a *avroType) bool {
		return a.kind == atype.Map || slices.ContainsFunc(a.node.Fields, func(f avro.SchemaField) bool { return f.Name == key.String() })
	}) != nil
	if mayBeValue && branch.check(interfaceOf(inner)) != nil {
		return nil, v
	}
	return branch, inner
}

// branchTagged returns the branch of a union that tag names, or nil. Like the library, it also
// accepts a unique name without its namespace, and a tag such as "long.timestamp-millis".
func (t *avroType) branchTagged(tag string) *avroType {
	if branch := t.branchNamed(tag); branch != nil {
		return branch
	}
	matches := filter(t.members, func(a *avroType) bool { return tag == shortName(a.name) || tag == a.kind+"."+a.node.LogicalType })
	if len(matches) != 1 {
		return nil
	}
	return matches[0]
}

// chosen returns the record and value that are set in a choice struct (see isChoice). It must be a listed record.
func (b *avroBinding) chosen(records []*avroType, choice reflect.Value) (record *avroType, value reflect.Value, err error) {
	var tags []string
	for tag, field := range b.fields(choice.Type()) {
		if !field.of(choice).IsZero() {
			tags, value = append(tags, tag), field.of(choice)
		}
	}
	if len(tags) != 1 {
		return nil, value, fmt.Errorf("%d fields of %v are set; set one", len(tags), choice.Type())
	}
	i := slices.IndexFunc(records, func(a *avroType) bool { return choiceTag(a) == tags[0] })
	if i < 0 {
		return nil, value, fmt.Errorf("the schema does not allow %q here; register a version that does", tags[0])
	}
	return records[i], value, nil
}

// naturalKinds returns the Avro kinds and logical types (without units) that suit the Go type t, best first.
func naturalKinds(t reflect.Type) []string {
	switch t {
	case reflect.TypeFor[time.Time]():
		return []string{"timestamp", "local-timestamp"}
	case reflect.TypeFor[time.Duration]():
		return []string{"time", atype.Long}
	case reflect.TypeFor[big.Rat]():
		return []string{atype.Decimal}
	case reflect.TypeFor[json.Number]():
		return []string{atype.Decimal, atype.Long, atype.Int, atype.Double} // a decoded json.Number was a decimal
	}
	// A TextMarshaler could be meant as text, or as its number or bytes. Only a UUID is unambiguous.
	if t.Kind() != reflect.String && reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return []string{atype.UUID}
	}
	switch t.Kind() {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Uint8, reflect.Uint16:
		return []string{atype.Int, atype.Long, atype.Date, atype.Double}
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint32, reflect.Uint64:
		return []string{atype.Long, atype.Int, "timestamp", "local-timestamp", "time", atype.Double}
	case reflect.Float32:
		return []string{atype.Float, atype.Double, atype.Long, atype.Int}
	case reflect.Float64:
		return []string{atype.Double, atype.Long, atype.Int}
	case reflect.String:
		return []string{atype.String, atype.UUID}
	case reflect.Slice:
		return []string{atype.Bytes}
	case reflect.Array:
		return []string{atype.UUID, atype.Fixed, atype.Bytes}
	default:
		return nil
	}
}

// check returns the error from encoding v with the Avro type t.
func (t *avroType) check(v any) error {
	schema, err := t.schema()
	if err == nil {
		_, err = schema.Encode(v)
	}
	return err
}

// valueBranches returns a union's branches other than null.
func valueBranches(union *avroType) []*avroType {
	return filter(union.members, func(a *avroType) bool { return a.kind != atype.Null })
}

func filter(types []*avroType, keep func(*avroType) bool) []*avroType {
	return slices.DeleteFunc(slices.Clone(types), func(a *avroType) bool { return !keep(a) })
}
