// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
)

// checkEncodable rejects a T that JSON can never represent. It accepts a type that
// fails only for some values. It accepts every type if the host has custom codecs.
func checkEncodable[T any](cs *codecs) *problem {
	var zero T
	if _, ok := any(zero).(proto.Message); ok || isRaw[T]() || !cs.empty() {
		return nil
	}
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Interface && reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]()) {
		return &problem{fmt.Sprintf("the type %v is a protobuf message but not a pointer", t), fmt.Sprintf("use *%v", t)}
	}
	field, unsupported := jsonTypeWalker{}.findUnsupported(t, "")
	switch {
	case unsupported == nil:
		return nil
	case field == "":
		return &problem{
			fmt.Sprintf("the type %v cannot be represented as JSON", t),
			"use a struct, a protobuf message, []byte or core.Message",
		}
	}
	return &problem{
		fmt.Sprintf("the type %v cannot be represented as JSON: its field %s is a %v", t, field, unsupported),
		"tag the field `json:\"-\"`, or implement MarshalJSON and UnmarshalJSON on its type",
	}
}

// checkDecodable rejects an interface type with methods, which can be encoded but not
// decoded into.
func checkDecodable[T any](cs *codecs) *problem {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Interface || t.NumMethod() == 0 || !cs.empty() {
		return nil
	}
	return &problem{
		fmt.Sprintf("the type %v is an interface, so messages cannot be decoded into it", t), "use a type that implements it",
	}
}

var jsonInterfaces = [...]reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

// jsonTypeWalker searches for types that JSON cannot represent. It records visited types
// because types can be recursive.
type jsonTypeWalker map[reflect.Type]bool

// findUnsupported returns the first unsupported type within t and its field path, or nil.
func (seen jsonTypeWalker) findUnsupported(t reflect.Type, path string) (field string, unsupported reflect.Type) {
	if seen[t] || hasCustomJSON(t) {
		return "", nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return path, t
	case reflect.Map:
		if !isJSONKey(t.Key()) {
			return path, t
		}
		return seen.findUnsupported(t.Elem(), path)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return seen.findUnsupported(t.Elem(), path)
	case reflect.Struct:
		for _, f := range jsonFields(t) {
			fieldPath := f.path
			if path != "" {
				fieldPath = path + "." + fieldPath
			}
			field, unsupported = seen.findUnsupported(f.typ, fieldPath)
			if unsupported != nil {
				return field, unsupported
			}
		}
	}
	return "", nil
}

func hasCustomJSON(t reflect.Type) bool {
	for _, c := range jsonInterfaces {
		if t.Implements(c) || reflect.PointerTo(t).Implements(c) {
			return true
		}
	}
	return false
}

func isJSONKey(t reflect.Type) bool {
	if hasCustomJSON(t) {
		return true
	}
	switch t.Kind() {
	case reflect.String,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return true
	case reflect.Float32, reflect.Float64, reflect.Interface:
		return jsonAllowsKeyType(t)
	case reflect.Pointer:
		return t.Elem().Kind() != reflect.Pointer && isJSONKey(t.Elem()) && jsonAllowsKeyType(t)
	}
	return false
}

// jsonAllowsKeyType reports whether encoding/json accepts t as a map key. Go 1.27 accepts more key
// types than earlier versions.
func jsonAllowsKeyType(t reflect.Type) bool {
	empty := reflect.MakeMap(reflect.MapOf(t, reflect.TypeFor[int]()))
	_, err := json.Marshal(empty.Interface())
	return err == nil
}
