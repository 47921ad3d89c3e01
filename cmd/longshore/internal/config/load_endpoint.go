// SPDX-License-Identifier: Apache-2.0

package config

// LoadForEndpoint is like Load, for commands that use one endpoint. It expands no
// environment variables outside that endpoint, so other secrets need not be set.
func LoadForEndpoint(path, endpoint string, lookup func(string) (string, bool)) (*File, error) {
	text, err := read(path, "service file")
	if err != nil {
		return nil, err
	}
	return parse(path, text, variables{lookup: lookup, pathPrefix: "endpoints." + endpoint + "."})
}
