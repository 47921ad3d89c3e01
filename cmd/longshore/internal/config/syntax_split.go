// SPDX-License-Identifier: Apache-2.0

package config

import (
	"regexp"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Between braces, YAML ends an unquoted value at a comma, and reads the rest as a key without a
// value. Errors name keys, so an error about that key could print a part of a password.

var (
	plainName = regexp.MustCompile(`^[\w.-]+$`)
	// credentialKey matches a key that holds a URL's user information or a password setting.
	credentialKey = regexp.MustCompile(`://.*@|(?i:password)\s*=`)
)

// withoutSplitValues returns the keys and values of a mapping, except for keys that are really the
// rest of a value after a comma. It reports the first such key by position, without quoting it.
func (d *decoder) withoutSplitValues(n *yaml.Node, path string) []*yaml.Node {
	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if !isBareKey(n, i) && !credentialKey.MatchString(key.Value) {
			kept = append(kept, key, n.Content[i+1])
			continue
		}
		if !d.visit(key) || len(kept) < i {
			continue
		}
		d.incomplete = true
		if i > 0 && isBareKey(n, i) && isUnquoted(n.Content[i-1]) {
			d.fail(n.Content[i-1], join(path, n.Content[i-2].Value), "put the whole value in quotes, or write name: value after the comma",
				"YAML ends this value at the comma")
		} else {
			d.fail(key, path, `write name: "VALUE", with the space and the quotes`, "YAML reads a value as a field name")
		}
	}
	return kept
}

// isBareKey reports whether the key at index i of a mapping has neither a colon nor a value.
// The parser does not record colons. It places a missing value at the next comma or brace, so a
// colon shows as a gap.
func isBareKey(n *yaml.Node, i int) bool {
	key, value := n.Content[i], n.Content[i+1]
	switch {
	case n.Style&yaml.FlowStyle == 0 || !isUnquoted(key) || !isNull(value) || value.Value != "":
		return false
	case !plainName.MatchString(key.Value):
		return true
	case value.Line == key.Line:
		return value.Column-endColumn(key) < len(": ")
	}
	// The gap includes a line break. Look instead for a comma without a space before the key.
	return i > 0 && n.Content[i-1].Line == key.Line && key.Column == endColumn(n.Content[i-1])+len(",")
}

func isUnquoted(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Style == 0 }

// endColumn returns the column after an unquoted scalar.
func endColumn(n *yaml.Node) int { return n.Column + utf8.RuneCountInString(n.Value) }
