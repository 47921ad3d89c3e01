// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/pluginapi"
)

// encodeObject encodes settings or options as a JSON object, without expanding
// placeholders.
func encodeObject(field string, v any) ([]byte, error) {
	var raw []byte
	switch v := v.(type) {
	case json.RawMessage:
		raw = v
	case []byte:
		raw = v
	default:
		out, err := pluginapi.EncodeSettings(v)
		if err != nil {
			return nil, &SubjectError{Field: field, Reason: err.Error(), Fix: "use a settings struct, a map or JSON"}
		}
		return out, nil
	}
	var object map[string]any
	if err := json.Unmarshal(raw, &object); err != nil {
		return nil, &SubjectError{Field: field, Reason: err.Error(), Fix: "use one JSON object"}
	}
	return raw, nil
}

// expandJSON expands the placeholders in the string values of raw.
func (p Place) expandJSON(raw []byte, id string) ([]byte, error) {
	if !bytes.Contains(raw, []byte(CasePlaceholder)) && !bytes.Contains(raw, []byte(DirPlaceholder)) {
		return raw, nil
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return nil, fmt.Errorf("expand placeholders: %w", err)
	}
	return json.Marshal(mapStrings(v, p.expander(id)))
}

// expander returns a function that expands the placeholders in a string.
func (p Place) expander(id string) func(string) string {
	return strings.NewReplacer(CasePlaceholder, id, DirPlaceholder, p.Dir).Replace
}

// mapStrings applies f to every string in a decoded JSON value, except object keys.
func mapStrings(v any, f func(string) string) any {
	switch v := v.(type) {
	case string:
		return f(v)
	case []any:
		for i := range v {
			v[i] = mapStrings(v[i], f)
		}
	case map[string]any:
		for k := range v {
			v[k] = mapStrings(v[k], f)
		}
	}
	return v
}
