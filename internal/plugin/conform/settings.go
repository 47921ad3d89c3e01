// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"encoding/json"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
	"github.com/longshore-go/longshore/internal/text/redact"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// checkSettings validates settings against the plugin's schema, as a host does before
// Configure.
func checkSettings(d *transportpb.DescribeResponse, settings []byte) error {
	found, err := schemacheck.Check(d.GetSettingsSchema(), settings)
	if err != nil {
		found = []core.Diagnostic{{Message: err.Error(), Fix: "the plugin's author must fix its schema"}}
	}
	if len(found) == 0 {
		return nil
	}
	return &SettingsError{Plugin: d.GetName(), Step: "settings", Fault: &core.Fault{Code: core.FaultInvalid, Message: "schema validation failed", Diagnostics: found}}
}

// secretKeyword is the JSON Schema keyword that marks a secret.
const secretKeyword = "writeOnly"

// redactValue replaces the secrets and possible secrets in a setting's value, in place.
// schemas are the parts of s that may describe the value.
func (s jsonSchema) redactValue(name string, value any, schemas []any) any {
	nodes := s.alternatives(schemas)
	if slices.ContainsFunc(nodes, isSecret) {
		return core.NewSecret("").String()
	}
	switch v := value.(type) {
	case string:
		return redact.Setting(name, v)
	case map[string]any:
		for member := range v {
			var inner []any
			for _, node := range nodes {
				property, declared := s.properties(node)[member]
				if !declared {
					property = node["additionalProperties"]
				}
				inner = append(inner, property)
			}
			v[member] = s.redactValue(member, v[member], inner)
		}
	case []any:
		var inner []any
		for _, node := range nodes {
			inner = append(inner, node["items"])
		}
		for i := range v {
			v[i] = s.redactValue(name, v[i], inner)
		}
	}
	return value
}

// alternatives returns schemas, plus every schema that they include through $ref, allOf, anyOf or oneOf.
// Schema generators put an optional secret in anyOf, for example.
func (s jsonSchema) alternatives(schemas []any) (nodes []map[string]any) {
	const maxNodes = 1000 // references may form a cycle
	for i := 0; i < len(schemas) && len(nodes) < maxNodes; i++ {
		node, ok := schemas[i].(map[string]any)
		if !ok {
			continue
		}
		nodes = append(nodes, node)
		if node["$ref"] != nil {
			schemas = append(slices.Clip(schemas), s.resolve(node))
		}
		for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
			branches, _ := node[keyword].([]any)
			schemas = append(slices.Clip(schemas), branches...)
		}
	}
	return nodes
}

// redactedObject converts v to a JSON object with its secrets redacted.
func redactedObject(v any, schema []byte) (map[string]any, error) {
	if v == nil {
		return nil, nil
	}
	raw, err := encodeObject("settings", v)
	if err != nil {
		return nil, err
	}
	object := map[string]any{}
	if err := json.Unmarshal(raw, &object); err != nil {
		return nil, err
	}
	s := parseSchema(schema)
	s.redactValue("", object, []any{s.root})
	return object, nil
}
