// SPDX-License-Identifier: Apache-2.0

package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// saferDefaults lists, by transport, the defaults that were changed because they lost messages. The
// changelog gives the upgrade steps.
var saferDefaults = map[string][]string{
	"file":   {".schemas.settings.properties.fsync.default changed from none to each"},
	"mqtt":   {".schemas.settings.properties.clean_start.default was removed"},
	"pulsar": {".schemas.subscription.properties.initial_position.default was removed"},
}

func TestPluginDescriptionsOnlyGrow(t *testing.T) {
	each(t, "releases/*/describe/*.json", func(t *testing.T, path string) {
		name := strings.TrimSuffix(filepath.Base(path), ".json")
		for _, change := range breakingChanges(t, read(t, path), describe(t, name)) {
			if slices.Contains(saferDefaults[name], change) {
				continue
			}
			t.Errorf("longshore plugin describe %s -o json: %s; restore it, and add a new field instead", name, change)
		}
	})
}

func TestDescriptionCheckDistinguishesChangesFromAdditions(t *testing.T) {
	for _, c := range []struct {
		before, after string
		breaks        bool
	}{
		{`{"url": {"type": "string"}}`, `{"url": {"type": ["string", "array"]}}`, true},
		{`{"sasl": {"enum": ["plain"]}}`, `{"sasl": {}}`, true},
		{`{"enum": ["a", "b"]}`, `{"enum": ["a", "c"]}`, true},
		{`{"required": ["a"]}`, `{"required": ["a", "b"]}`, true},
		{`{"sources": [{"durable": true}]}`, `{"sources": [{"durable": false}]}`, true},
		{`{"sources": [{}, {}]}`, `{"sources": [{}]}`, true},
		{`{"publish": null}`, `{}`, true},
		{`{"description": "Old."}`, `{}`, true},
		{`{"description": "Old.", "version": "0.1.0"}`, `{"description": "New.", "version": "0.2.0"}`, false},
		{`{"enum": ["b"]}`, `{"enum": ["a", "b"]}`, false},
		{`{"sources": [{"durable": true}]}`, `{"sources": [{"durable": true, "new": 1}, {}], "new": 1}`, false},
		{`{"publish": null}`, `{"publish": {"type": "object"}}`, false},
	} {
		if changes := breakingChanges(t, []byte(c.before), []byte(c.after)); (len(changes) > 0) != c.breaks {
			t.Errorf("%s -> %s: got the changes %q, want breaking = %v", c.before, c.after, changes, c.breaks)
		}
	}
}

func describe(t *testing.T, transport string) []byte {
	t.Helper()
	return longshore(t, "", "", "plugin", "describe", transport, "-o", "json")
}

// breakingChanges lists the fields of a plugin's description that were removed or changed.
func breakingChanges(t *testing.T, before, after []byte) []string {
	t.Helper()
	var old, now any
	check(t, json.Unmarshal(before, &old))
	check(t, json.Unmarshal(after, &now))
	return changesAt("", old, now)
}

func changesAt(path string, old, now any) (changes []string) {
	oldFields, wasObject := old.(map[string]any)
	fields, isObject := now.(map[string]any)
	if !wasObject || !isObject {
		if isCompatible(filepath.Ext(path), old, now) {
			return nil
		}
		return []string{fmt.Sprintf("%s changed from %v to %v", path, old, now)}
	}
	for _, name := range slices.Sorted(maps.Keys(oldFields)) {
		if value, ok := fields[name]; ok {
			changes = append(changes, changesAt(path+"."+name, oldFields[name], value)...)
		} else {
			changes = append(changes, path+"."+name+" was removed")
		}
	}
	return changes
}

// isCompatible reports whether the change to a non-object field's value is backward compatible.
func isCompatible(field string, old, now any) bool {
	oldItems, _ := old.([]any)
	items, _ := now.([]any)
	_, isText := now.(string)
	switch {
	case old == nil: // adding options to a transport that had none is compatible
		return true
	case isText && (field == ".description" || field == ".version"):
		return true
	case field == ".enum":
		return !slices.ContainsFunc(oldItems, func(value any) bool { return !slices.Contains(items, value) })
	case field == ".sources":
		kept := items[:min(len(items), len(oldItems))]
		return slices.EqualFunc(oldItems, kept, func(old, now any) bool { return len(changesAt("", old, now)) == 0 })
	}
	return reflect.DeepEqual(old, now)
}
