// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"bytes"
	"encoding/json"
)

// dialect is the JSON Schema version that Type.JSON writes.
const dialect = "https://json-schema.org/draft/2020-12/schema"

// durationPattern matches the syntax of time.ParseDuration. JSON Schema's "duration"
// format is a different syntax.
const durationPattern = `^[-+]?(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$`

var durationExamples = []string{"250ms", "1.5s", "2m"}

// Extension keywords for constraints that JSON Schema cannot express.
const (
	keySecret      = "x-longshore-secret" // the value is redacted in output
	keyMin         = "x-longshore-min"    // minimum duration
	keyMax         = "x-longshore-max"
	keyUnsupported = "x-longshore-unsupported" // maps the name of each unsupported setting to advice on what to use instead
)

// pair is one member of an ordered object.
type pair struct {
	key   string
	value any
}

// object is a JSON object that keeps its members in order, so that a schema is
// deterministic and lists fields in struct order.
type object []pair

// MarshalJSON writes the members in order.
func (o object) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, p := range o {
		if i > 0 {
			b.WriteByte(',')
		}
		key, err := json.Marshal(p.key)
		if err != nil {
			return nil, err
		}
		value, err := json.Marshal(p.value)
		if err != nil {
			return nil, err
		}
		b.Write(key)
		b.WriteByte(':')
		b.Write(value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// JSON returns the type as a JSON Schema of draft 2020-12.
func (t *Type) JSON() ([]byte, error) {
	return json.Marshal(append(object{{"$schema", dialect}}, t.keywords(&Limits{})...))
}

// keywords returns the JSON Schema keywords for t with the limits l.
func (t *Type) keywords(l *Limits) object {
	switch t.Kind {
	case Object:
		return t.objectKeywords()
	case Map:
		return append(object{{"type", "object"}, {"additionalProperties", t.Elem.keywords(&Limits{})}},
			l.keywords("minProperties", "maxProperties")...)
	case List:
		return append(object{{"type", "array"}, {"items", t.Elem.keywords(&Limits{})}},
			l.keywords("minItems", "maxItems")...)
	case Boolean:
		return object{{"type", "boolean"}}
	case Integer:
		return append(object{{"type", "integer"}}, l.keywords("minimum", "maximum")...)
	case Number:
		return append(object{{"type", "number"}}, l.keywords("minimum", "maximum")...)
	case Duration:
		return append(object{{"type", "string"}, {"pattern", durationPattern}, {"examples", durationExamples}}, l.keywords(keyMin, keyMax)...)
	case Secret:
		return append(object{{"type", "string"}, {"writeOnly", true}, {keySecret, true}},
			l.keywords("minLength", "maxLength")...)
	default:
		o := object{{"type", "string"}}
		if t.AcceptsList {
			o = object{{"type", []string{"string", "array"}}, {"items", o}, {"minItems", 1}}
		}
		return append(o, l.keywords("minLength", "maxLength")...)
	}
}

// keywords returns the JSON Schema keywords for l, using minKey and maxKey for its
// bounds.
func (l *Limits) keywords(minKey, maxKey string) object {
	var o object
	for _, b := range []struct {
		key string
		*bound
	}{{minKey, l.Min}, {maxKey, l.Max}} {
		switch {
		case b.bound == nil:
		case b.key == keyMin || b.key == keyMax:
			o = append(o, pair{b.key, b.text})
		default:
			o = append(o, pair{b.key, json.Number(b.text)})
		}
	}
	if len(l.Enum) > 0 {
		o = append(o, pair{"enum", l.Enum})
	}
	return o
}

func (t *Type) objectKeywords() object {
	properties := object{}
	required := []string{}
	for i := range t.Fields {
		f := &t.Fields[i]
		members := f.Type.keywords(&f.Limits)
		if f.Doc != "" {
			members = append(object{{"description", f.Doc}}, members...)
		}
		if f.Default != nil {
			members = append(members, pair{"default", f.defaultValue()})
		}
		properties = append(properties, pair{f.Name, members})
		if f.Required {
			required = append(required, f.Name)
		}
	}
	o := object{{"type", "object"}, {"properties", properties}}
	if len(required) > 0 {
		o = append(o, pair{"required", required})
	}
	if len(t.Unsupported) > 0 {
		fixes := object{}
		for _, n := range t.Unsupported {
			fixes = append(fixes, pair{n.Name, n.Fix})
		}
		o = append(o, pair{keyUnsupported, fixes})
	}
	return append(o, pair{"additionalProperties", false})
}

func (f *Field) defaultValue() any {
	switch f.Type.Kind {
	case String, Secret, Duration, Custom:
		return *f.Default
	default:
		return json.RawMessage(*f.Default)
	}
}
