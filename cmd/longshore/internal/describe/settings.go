// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

type setting struct {
	name        string // the full path, such as tls.ca_file or topics[].name
	kind        string
	required    bool
	bounds      string // the minimum and maximum as text; empty if unbounded
	defaultText string // the default value as text; empty if there is none
	doc         string
}

// schemaNode is the subset of JSON Schema that this package reads.
type schemaNode struct {
	Type        any             `json:"type"`
	Description string          `json:"description"`
	Default     json.RawMessage `json:"default"`
	Enum        []any           `json:"enum"`
	Pattern     string          `json:"pattern"`
	Secret      bool            `json:"x-longshore-secret"`
	Minimum     *json.Number    `json:"minimum"`
	Maximum     *json.Number    `json:"maximum"`
	MinTime     string          `json:"x-longshore-min"`
	MaxTime     string          `json:"x-longshore-max"`
	MinLength   *json.Number    `json:"minLength"`
	MaxLength   *json.Number    `json:"maxLength"`
	MinItems    *json.Number    `json:"minItems"`
	MaxItems    *json.Number    `json:"maxItems"`
	Properties  json.RawMessage `json:"properties"`
	Required    []string        `json:"required"`
	Items       *schemaNode     `json:"items"`
	Additional  json.RawMessage `json:"additionalProperties"`
}

// settings lists a schema's settings in their original order. It returns nil for an
// invalid schema.
func settings(text json.RawMessage) []setting {
	var s schemaNode
	if json.Unmarshal(text, &s) != nil {
		return nil
	}
	return s.settings("")
}

func (s *schemaNode) settings(prefix string) []setting {
	required := map[string]bool{}
	for _, r := range s.Required {
		required[r] = true
	}
	var list []setting
	for _, name := range orderedKeys(s.Properties) {
		var all map[string]schemaNode
		if json.Unmarshal(s.Properties, &all) != nil {
			return nil
		}
		p := all[name]
		list = append(list, setting{
			name: prefix + name, kind: p.kind(), bounds: p.bounds(), required: required[name], defaultText: p.defaultText(),
			doc: p.Description,
		})
		list = append(list, p.nestedSettings(prefix+name)...)
	}
	return list
}

// nestedSettings lists the settings inside an object, list or map.
func (s *schemaNode) nestedSettings(name string) []setting {
	switch {
	case s.Properties != nil:
		return s.settings(name + ".")
	case s.Items != nil:
		return s.Items.nestedSettings(name + "[]")
	}
	var values schemaNode
	if bytes.HasPrefix(bytes.TrimSpace(s.Additional), []byte("{")) && json.Unmarshal(s.Additional, &values) == nil {
		return values.nestedSettings(name + ".<name>")
	}
	return nil
}

// kind describes a setting's type or its allowed values.
func (s *schemaNode) kind() string {
	if len(s.Enum) > 0 {
		words := make([]string, len(s.Enum))
		for i, e := range s.Enum {
			words[i] = fmt.Sprint(e)
		}
		return strings.Join(words, " | ")
	}
	kind := fmt.Sprint(s.Type)
	switch {
	case s.Secret:
		return "secret"
	case kind == "array" && s.Items != nil:
		return "list of " + s.Items.kind()
	case kind == "[string array]":
		return "string or list"
	case kind == "boolean":
		return "true | false"
	case kind == "string" && strings.Contains(s.Pattern, "(ns|us|"):
		return "duration"
	case kind == "string":
		return "string"
	case kind == "object" && s.Properties == nil:
		return "map"
	}
	return kind
}

// bounds describes a setting's minimum and maximum. For strings and lists, they limit
// the length.
func (s *schemaNode) bounds() string {
	var parts []string
	for _, b := range []struct {
		word, time, unit string
		n                *json.Number
	}{
		{"min", s.MinTime, "", s.Minimum}, {"max", s.MaxTime, "", s.Maximum},
		{"min", "", " characters", s.MinLength}, {"max", "", " characters", s.MaxLength},
		{"min", "", " entries", s.MinItems}, {"max", "", " entries", s.MaxItems},
	} {
		switch {
		case b.time != "":
			parts = append(parts, b.word+" "+b.time)
		case b.n != nil:
			parts = append(parts, b.word+" "+b.n.String()+b.unit)
		}
	}
	return strings.Join(parts, ", ")
}

// defaultText returns the default value, without quotes if it is a string.
func (s *schemaNode) defaultText() string {
	var text string
	if json.Unmarshal(s.Default, &text) == nil {
		return text
	}
	return string(s.Default)
}

// orderedKeys returns the keys of a JSON object in their original order.
func orderedKeys(object json.RawMessage) []string {
	dec := json.NewDecoder(bytes.NewReader(object))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return nil
	}
	var keys []string
	for dec.More() {
		key, err := dec.Token()
		name, ok := key.(string)
		var skip json.RawMessage
		if err != nil || !ok || dec.Decode(&skip) != nil {
			return nil
		}
		keys = append(keys, name)
	}
	return keys
}
