// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"reflect"

	"github.com/longshore-go/longshore/pluginapi/internal/schema"
)

// Schema is a JSON Schema (draft 2020-12) derived from a tagged struct by
// [SchemaOf]. The zero value describes an object with no fields.
type Schema struct {
	json       []byte // nil for the zero value
	typ        *schema.Type
	acceptsAny bool
}

// AnySchema returns a schema that accepts any object, for mocks and for transports
// that forward their options. Read the values with [Options.JSON]. They are never
// logged, because any of them could be a secret.
func AnySchema() Schema {
	return Schema{json: []byte(`{"type":"object"}`), acceptsAny: true}
}

// SchemaOf derives a schema from the struct type T, using these field tags:
//
//   - json: the name, as in encoding/json; "-" omits the field
//   - doc: a one-line description
//   - required: "true" if the field must be set
//   - default: the value of an unset field; plain text for strings, durations and
//     secrets, JSON for other types
//   - min, max: bounds on a value, on the characters in a string, or on the entries in
//     a slice or map
//   - enum: the allowed strings, separated by commas
//   - list: "true" if a string of comma-separated values may also be given as a list
//
// To reject a setting that users may expect but that does not exist, add a blank field
// (_ struct{}). Its "unsupported" tag names the setting, and its "fix" tag says what to
// use instead.
//
// Fields can be strings, booleans, numbers, [core.Duration], [core.Secret],
// encoding.TextUnmarshaler implementations, nested structs, slices and maps with string
// keys. Use a pointer to distinguish unset from zero. Unknown and duplicate fields in
// the input are rejected.
//
// SchemaOf panics on other types and on contradictory tags, since both are programming
// errors.
func SchemaOf[T any]() Schema {
	t, err := schema.Of(reflect.TypeFor[T]())
	if err != nil {
		panic("pluginapi: " + err.Error())
	}
	b, err := t.JSON()
	if err != nil {
		panic("pluginapi: " + err.Error())
	}
	return Schema{json: b, typ: t}
}

// JSON returns the encoded schema, or nil for the zero value.
func (s Schema) JSON() []byte { return append([]byte(nil), s.json...) }

// MarshalJSON returns the schema, null for the zero value.
func (s Schema) MarshalJSON() ([]byte, error) {
	if s.json == nil {
		return []byte("null"), nil
	}
	return s.json, nil
}

// parseOptions wraps raw as Options and validates it against the schema.
func (s Schema) parseOptions(raw []byte) (Options, []Diagnostic) {
	o := Options{raw: raw, typ: s.typ}
	if s.acceptsAny {
		return o, schema.CheckObject(raw)
	}
	if s.typ == nil {
		o.typ = emptyObjectType()
	}
	return o, o.typ.Check(raw)
}

func emptyObjectType() *schema.Type { return &schema.Type{Go: reflect.TypeFor[struct{}]()} }
