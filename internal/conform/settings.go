// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"encoding/json"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/schemacheck"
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

// redact replaces the secrets in object, and the passwords in its URLs, in place.
func redact(object, schema map[string]any) {
	properties, _ := schema["properties"].(map[string]any)
	for name, value := range object {
		s, ok := properties[name].(map[string]any)
		if !ok {
			s, _ = schema["additionalProperties"].(map[string]any)
		}
		if hidden, _ := s[secretKeyword].(bool); hidden {
			object[name] = core.NewSecret("").String()
			continue
		}
		object[name] = redactValue(value, s)
	}
}

func redactValue(value any, schema map[string]any) any {
	switch v := value.(type) {
	case string:
		return core.RedactURL(v)
	case map[string]any:
		redact(v, schema)
	case []any:
		items, _ := schema["items"].(map[string]any)
		for i := range v {
			if hidden, _ := items[secretKeyword].(bool); hidden {
				v[i] = core.NewSecret("").String()
			} else {
				v[i] = redactValue(v[i], items)
			}
		}
	}
	return value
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
	var s map[string]any
	if len(schema) > 0 && json.Unmarshal(schema, &s) == nil {
		redact(object, s)
	}
	return object, nil
}
