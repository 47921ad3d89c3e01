// SPDX-License-Identifier: Apache-2.0

package settingvalue

import (
	"encoding/json"
	"regexp"
)

// Object holds settings or options from a service file. Only the transport knows whether "yes"
// is a boolean or a password, so the host calls Convert once it has the transport's schema.
type Object map[string]any

// Convert returns a copy of o with strings converted to the types that the JSON Schema
// requires. For example, "yes" becomes true for a boolean field. Strings that cannot be
// converted stay unchanged.
func (o Object) Convert(schema []byte) map[string]any {
	var s map[string]any
	_ = json.Unmarshal(schema, &s) // an invalid schema is reported later, during validation
	return convertObject(o, s)
}

func convertObject(o, schema map[string]any) map[string]any {
	properties, _ := schema["properties"].(map[string]any)
	out := make(map[string]any, len(o))
	for name, v := range o {
		s, ok := properties[name]
		if !ok && schema["patternProperties"] == nil {
			s = schema["additionalProperties"]
		}
		out[name] = convert(v, s)
	}
	return out
}

func convert(v, schema any) any {
	s, _ := schema.(map[string]any)
	switch v := v.(type) {
	case map[string]any:
		return convertObject(v, s)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = convert(v[i], s["items"])
		}
		return out
	case string:
		if converted, ok := convertString(v, s); ok {
			return converted
		}
	}
	return v
}

func convertString(v string, schema map[string]any) (any, bool) {
	switch schema["type"] {
	case "boolean":
		return Bool(v)
	case "integer":
		return Size(v)
	case "number":
		return Float(v)
	}
	// A schema describes a duration as a string with a pattern. Rewrite a value such as
	// 1d only if the pattern rejects it and accepts the rewritten form.
	d, ok := Duration(v)
	if !ok {
		return nil, false
	}
	pattern, _ := schema["pattern"].(string)
	re, err := regexp.Compile(pattern)
	return d.String(), err == nil && !re.MatchString(v) && re.MatchString(d.String())
}
