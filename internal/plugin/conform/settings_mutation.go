// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
)

// unknownField is a setting name that no transport defines.
const unknownField = "conform_unknown_field"

// mutation is one way to make valid settings invalid.
type mutation struct {
	path    string // the field that the plugin's diagnostic must name
	problem string // describes the mistake in failure messages, such as "is missing"
	apply   func(object map[string]any)
}

// jsonSchema is a parsed JSON Schema from which the suite derives mutations.
type jsonSchema struct {
	raw  []byte
	root map[string]any
}

// parseSchema parses raw. An empty or invalid schema is treated as an object that
// allows no fields.
func parseSchema(raw []byte) jsonSchema {
	s := jsonSchema{raw: raw, root: map[string]any{}}
	if len(raw) == 0 || json.Unmarshal(raw, &s.root) != nil {
		s.root = map[string]any{"type": "object", "additionalProperties": false}
	}
	return s
}

// resolve follows $ref links within the schema.
func (s jsonSchema) resolve(v any) map[string]any {
	const maxDepth = 16 // references may form a cycle
	m, _ := v.(map[string]any)
	for range maxDepth {
		ref, ok := m["$ref"].(string)
		if !ok || !strings.HasPrefix(ref, "#/") {
			return m
		}
		var to any = s.root
		for part := range strings.SplitSeq(ref[2:], "/") {
			object, _ := to.(map[string]any)
			to = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(part)]
		}
		m, _ = to.(map[string]any)
	}
	return m
}

func (s jsonSchema) properties(node map[string]any) map[string]any {
	p, _ := node["properties"].(map[string]any)
	return p
}

// forbidsUnknown reports whether an object schema rejects undeclared fields.
func forbidsUnknown(node map[string]any) bool {
	allowed, ok := node["additionalProperties"].(bool)
	if !ok {
		allowed, ok = node["unevaluatedProperties"].(bool)
	}
	return ok && !allowed
}

// unknownFields returns mutations that add an unknown field to the root or to an object
// directly below it, wherever the schema forbids one.
func (s jsonSchema) unknownFields() []mutation {
	var all []mutation
	if forbidsUnknown(s.root) {
		all = append(all, mutation{unknownField, "is an unknown field", func(o map[string]any) { o[unknownField] = true }})
	}
	return append(all, s.nestedUnknownFields()...)
}

func (s jsonSchema) nestedUnknownFields() []mutation {
	var all []mutation
	properties := s.properties(s.root)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		property := s.resolve(properties[name])
		stray := map[string]any{unknownField: true}
		add := func(path string, value any) {
			all = append(all, mutation{path, "is an unknown field", func(o map[string]any) { o[name] = value }})
		}
		entries, items := s.resolve(property["additionalProperties"]), s.resolve(property["items"])
		switch {
		case s.properties(property) != nil && forbidsUnknown(property):
			all = append(all, mutation{name + "." + unknownField, "is an unknown field", func(o map[string]any) {
				inner, _ := o[name].(map[string]any)
				inner = maps.Clone(inner)
				if inner == nil {
					inner = map[string]any{}
				}
				inner[unknownField] = true
				o[name] = inner
			}})
		case s.properties(entries) != nil && forbidsUnknown(entries):
			add(name+".conform."+unknownField, map[string]any{"conform": stray})
		case s.properties(items) != nil && forbidsUnknown(items):
			add(name+"[0]."+unknownField, []any{stray})
		}
	}
	return all
}

// wrongTypes returns one mutation for each field. The mutation gives the field a value
// of a type that the schema rejects.
func (s jsonSchema) wrongTypes(given map[string]any) []mutation {
	var all []mutation
	for _, name := range slices.Sorted(maps.Keys(s.properties(s.root))) {
		for _, value := range []any{true, "conform", 1.5, []any{}, map[string]any{}} {
			object := maps.Clone(given)
			object[name] = value
			if found := s.validate(object); !slices.ContainsFunc(found, func(d core.Diagnostic) bool { return d.Path == name }) {
				continue
			}
			all = append(all, mutation{name, "has the wrong type", func(o map[string]any) { o[name] = value }})
			break
		}
	}
	return all
}

// missingFields returns one mutation for each required field. The mutation removes the
// field.
func (s jsonSchema) missingFields() []mutation {
	var all []mutation
	required, _ := s.root["required"].([]any)
	for _, r := range required {
		if name, ok := r.(string); ok {
			all = append(all, mutation{name, "is missing", func(o map[string]any) { delete(o, name) }})
		}
	}
	return all
}

func (s jsonSchema) validate(object map[string]any) []core.Diagnostic {
	raw, err := json.Marshal(object)
	if err != nil {
		return nil
	}
	found, err := schemacheck.Check(s.raw, raw)
	if err != nil {
		return nil
	}
	return found
}

// secretPaths returns the path of each secret field, as a list of names. It does not
// look inside arrays or maps.
func (s jsonSchema) secretPaths() [][]string { return s.secretsBelow(s.root, nil) }

func (s jsonSchema) secretsBelow(node map[string]any, prefix []string) [][]string {
	const maxDepth = 8
	if len(prefix) > maxDepth {
		return nil
	}
	var all [][]string
	properties := s.properties(node)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		property := s.resolve(properties[name])
		path := append(slices.Clone(prefix), name)
		if isSecret(property) {
			all = append(all, path)
			continue
		}
		all = append(all, s.secretsBelow(property, path)...)
	}
	return all
}

func isSecret(node map[string]any) bool {
	for _, mark := range []string{secretKeyword, "x-longshore-secret"} {
		if marked, _ := node[mark].(bool); marked {
			return true
		}
	}
	return false
}

// mutate applies the mutations to a copy of the given settings and returns the result
// as JSON.
func mutate(given map[string]any, all ...mutation) []byte {
	object := maps.Clone(given)
	for _, m := range all {
		m.apply(object)
	}
	raw, _ := json.Marshal(object) // cannot fail: the object was decoded from JSON
	return raw
}

// matchesPath reports whether a diagnostic's path names the mutated field or a part of
// it.
func (m mutation) matchesPath(path string) bool {
	rest, ok := strings.CutPrefix(path, m.path)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
