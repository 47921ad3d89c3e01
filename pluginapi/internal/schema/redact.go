// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"encoding/json"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/redact"
)

// Redact returns the JSON object raw with a placeholder for each secret, login and
// credential file. Unknown fields are also replaced, because they may hold secrets. If raw
// cannot be parsed, Redact returns only the placeholder.
func (t *Type) Redact(raw []byte) string {
	placeholder := core.NewSecret("?").String()
	v, diags := parse(raw)
	if len(diags) > 0 {
		return placeholder
	}
	b, err := json.Marshal(t.redact("", v, placeholder))
	if err != nil {
		return placeholder
	}
	return string(b)
}

func (t *Type) redact(setting string, v any, placeholder string) any {
	switch v := v.(type) {
	case map[string]any:
		out := make(map[string]any, len(v))
		for name, inner := range v {
			out[name] = t.memberType(name).redact(name, inner, placeholder)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, inner := range v {
			out[i] = t.elemType().redact(setting, inner, placeholder)
		}
		return out
	case nil:
		return nil
	case string:
		if t == nil || t.Kind == Secret || t.Kind == Custom || v != "" && !t.isSafeToLog() {
			return placeholder
		}
		return redact.Setting(setting, v)
	default:
		if t == nil || t.Kind == Secret {
			return placeholder
		}
		return v
	}
}

// isSafeToLog reports whether string values of this type are safe to show.
func (t *Type) isSafeToLog() bool { return t.Kind == String || t.Kind == Duration }

// memberType returns the type of the named field, or nil if it is unknown.
func (t *Type) memberType(name string) *Type {
	switch {
	case t == nil:
		return nil
	case t.Kind == Map:
		return t.Elem
	case t.Kind == Object:
		for i := range t.Fields {
			if t.Fields[i].Name == name {
				return t.Fields[i].Type
			}
		}
	}
	return nil
}

func (t *Type) elemType() *Type {
	if t == nil || t.Kind != List {
		return nil
	}
	return t.Elem
}
