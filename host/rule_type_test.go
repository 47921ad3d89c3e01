// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"testing"
)

func FuzzTypeField(f *testing.F) {
	for _, tt := range []struct{ object, path, want string }{
		{`{"a": {"b": "x\u0079"}}`, "a.b", "xy"},
		{`{"@odata.type": "x"}`, "@odata.type", "x"},
		{`{"a": 12}`, "a", "12"},
		{`{"a": true}`, "a", "true"},
		{`{"a": null}`, "a", ""},
		{`{"a": ["x"]}`, "a", `["x"]`},
		{`{"a": []}`, "a", ""},
		{`{"a": [1]}`, "a", ""},
		{`{"a": [null]}`, "a", ""},
		{`{"Records": [{"eventName": "x"}, {"eventName": "y"}]}`, "Records.1.eventName", "y"},
		{`[{"a": "x"}]`, "0.a", "x"},
		{`{"a": ["x"]}`, "a.1", ""},
		{`{"A": "x"}`, "a", ""},
		{`{"a": "x"}`, "a.b", ""},
		{`{"a": "x"`, "a", ""},
	} {
		if got := typeAt([]byte(tt.object), tt.path); got != tt.want {
			f.Errorf("%s in %s: got %q, want %q", tt.path, tt.object, got, tt.want)
		}
		f.Add([]byte(tt.object), tt.path)
	}
	f.Fuzz(func(t *testing.T, object []byte, path string) {
		if got := typeAt(object, path); got != "" && !json.Valid(object) {
			t.Errorf("found %q in invalid JSON", got)
		}
	})
}

func FuzzListedTypes(f *testing.F) {
	f.Add("A`2[[B, C, Version=1],[D, E]], F; G")
	f.Add(`["a", "b"]`)
	f.Fuzz(func(t *testing.T, text string) {
		r := router{outcomeMapper: outcomeMapper{rules: &ruleSet{typeRules: typeRules{listsTypes: true}}}, routes: map[string]*typeRoute{"a": {}}}
		if name, route := r.findRoute(text); (route != nil) != (name == "a") {
			t.Errorf("got the type %q and the route %v", name, route)
		}
	})
}
