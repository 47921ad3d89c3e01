// SPDX-License-Identifier: Apache-2.0

package config

import "regexp"

var pluginField = regexp.MustCompile(`^endpoints\.[^.]+\.(transport|path|checksum|env)\b`)

// LoadForPlugins is like Load, for commands that start plugins without configuring them.
// It expands only the fields that select a plugin, so secrets need not be available.
func LoadForPlugins(path string, lookup func(string) (string, bool)) (*File, error) {
	text, err := read(path, "service file")
	if err != nil {
		return nil, err
	}
	return parse(path, text, variables{lookup: lookup, pathPattern: pluginField})
}
