// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
)

//go:generate go test . -run ^TestSchemaIsFresh$ -update

// Patterns for strings that are accepted in place of a duration, number or boolean.
const (
	orReference     = `|\$\{(env|secret):`
	durationPattern = `^(([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|ms|s|m|h|d))+$` + orReference
	numberPattern   = `^[0-9]+(\.[0-9]+)?$` + orReference
	sizePattern     = `^[0-9]+(\.[0-9]+)? ?([kKmMgGtT](i|i?[bB])|[bB])?$` + orReference
	boolPattern     = `^(true|false|[yY]es|[nN]o|[oO]n|[oO]ff)$` + orReference
)

// Schema returns the JSON Schema of a service file, for editors and generators. It
// describes individual fields. Only Load checks all the rules that involve several
// fields.
func Schema() []byte {
	root := structSchema(reflect.TypeFor[File]())
	root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	root["$id"] = "https://github.com/longshore-go/longshore/cmd/longshore/config.schema.json"
	root["title"] = "longshore service file"
	root["description"] = "Endpoints, subscriptions and retry policies for longshore run and longshore explain."
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(root); err != nil {
		panic(err) // unreachable: maps, strings and numbers always encode
	}
	return b.Bytes()
}

func structSchema(t reflect.Type) map[string]any {
	properties, required := map[string]any{}, []string{}
	var alternatives []any
	for _, f := range fieldsOf(t) {
		s := fieldSchema(f)
		s["description"] = f.doc
		properties[f.name] = s
		if f.alternative != "" {
			alternatives = []any{map[string]any{"required": []string{f.name}}, map[string]any{"required": []string{f.alternative}}}
		} else if f.required {
			required = append(required, f.name)
		}
	}
	s := map[string]any{"type": "object", "properties": properties, "additionalProperties": false}
	s["patternProperties"] = map[string]any{"^" + extensionPrefix: true}
	if alternatives != nil {
		s["oneOf"] = alternatives
	}
	if t == reflect.TypeFor[Exec]() {
		s["type"] = []string{"object", "array", "string"}
	}
	if t == reflect.TypeFor[KeepOrder]() {
		s["type"], s["pattern"] = []string{"object", "boolean", "string"}, boolPattern
	}
	if len(required) > 0 {
		s["required"] = required
	}
	if t == reflect.TypeFor[Journal]() {
		s["dependentRequired"] = map[string][]string{"postgres": {"service"}, "service": {"postgres"}, "migrate": {"postgres"}}
	}
	if t == reflect.TypeFor[DeadLetter]() {
		s["anyOf"] = []any{map[string]any{"required": []string{"to", "name"}}, map[string]any{"required": []string{"store"}}}
	}
	if t == reflect.TypeFor[Subscription]() {
		s["anyOf"] = []any{
			map[string]any{"required": []string{"forward"}},
			map[string]any{"required": []string{"exec"}},
			map[string]any{"required": []string{"http"}},
			map[string]any{"required": []string{"types"}},
			map[string]any{"required": []string{"collect_dead_letters"}},
		}
	}
	return s
}

func fieldSchema(f field) map[string]any {
	switch {
	case f.format == formatCommand:
		return map[string]any{"type": []string{"array", "string"}, "minItems": 1, "items": map[string]any{"type": []string{"string", "number", "boolean"}}}
	case f.typ == reflect.TypeFor[map[string]any]():
		return map[string]any{"type": []string{"object", "null"}}
	case f.typ == reflect.TypeFor[Duration]():
		return map[string]any{"type": "string", "pattern": durationPattern, "examples": []string{"250ms", "1.5s", "2m"}}
	case f.typ.Kind() == reflect.Pointer:
		f.typ = f.typ.Elem()
		return fieldSchema(f)
	case f.typ.Kind() == reflect.Struct:
		return structSchema(f.typ)
	case f.typ.Kind() == reflect.Map:
		return map[string]any{
			"type":                 "object",
			"minProperties":        1,
			"propertyNames":        map[string]any{"pattern": f.pattern},
			"additionalProperties": fieldSchema(f.element()),
		}
	case f.typ.Kind() == reflect.Slice:
		e := f.element()
		s := map[string]any{"type": "array", "items": fieldSchema(e)}
		if f.required {
			s["minItems"] = 1
		}
		return s
	case f.typ.Kind() == reflect.Bool:
		return map[string]any{"type": []string{"boolean", "string"}, "pattern": boolPattern}
	case f.typ.Kind() == reflect.Int32, f.typ.Kind() == reflect.Int64:
		lowest, highest := f.intRange()
		s := map[string]any{"type": []string{"integer", "string"}, "pattern": numberPattern, "minimum": lowest}
		if f.format == formatSize {
			s["pattern"] = sizePattern
		}
		if highest < math.MaxInt64 {
			s["maximum"] = highest
		}
		return s
	case f.typ.Kind() == reflect.Float64:
		s := map[string]any{"type": []string{"number", "string"}, "pattern": numberPattern, "minimum": json.Number(f.min)}
		if f.max != "" {
			s["maximum"] = json.Number(f.max)
		}
		return s
	}
	s := map[string]any{"type": []string{"string", "number"}}
	if len(f.enum) > 0 {
		s["enum"] = f.enum
	}
	if f.pattern != "" {
		s["pattern"] = f.pattern
	}
	if f.required {
		s["minLength"] = 1
	}
	return s
}
