// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// objectSchema is the subset of JSON Schema needed to tell which settings are nested objects.
type objectSchema struct {
	Type       any
	Properties map[string]objectSchema
}

// override copies the values of --set or --option into an object that has the given JSON Schema.
func override(object, values map[string]any, schema []byte) {
	var s objectSchema
	_ = json.Unmarshal(schema, &s) // an invalid schema is reported later, during validation

	// Sorting sets a whole object before its members.
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s.set(object, name, values[name])
	}
}

// set sets one value. A name such as oauth2.scope sets a member of oauth2, and keeps its other
// members. A transport may also have dots in its own names, so the schema decides.
func (s objectSchema) set(object map[string]any, name string, value any) {
	outer, member, _ := strings.Cut(name, ".")
	if _, isDeclared := s.Properties[name]; isDeclared || !s.mayHoldObject(outer) {
		object[name] = value
		return
	}
	// Change a copy, because the object may belong to the service file.
	inner := map[string]any{}
	if existing, ok := object[outer].(map[string]any); ok {
		maps.Copy(inner, existing)
	}
	s.Properties[outer].set(inner, member, value)
	object[outer] = inner
}

// mayHoldObject reports whether s declares the property without limiting it to another type.
func (s objectSchema) mayHoldObject(name string) bool {
	property, isDeclared := s.Properties[name]
	onlyType, isLimited := property.Type.(string)
	return isDeclared && (!isLimited || onlyType == "object")
}
