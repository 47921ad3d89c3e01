// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
)

// pluginEnv returns the names of the variables that a plugin inherits in addition to the usual few.
//
// The host has to know about Kafka's IAM login, because a plugin's environment is fixed before the
// plugin can ask for anything. The AWS SDK reads dozens of variables, so all with its prefix pass.
func pluginEnv(p Plugin, settings []byte) []string {
	if p.Name != "kafka" || !choosesIAM(settings) {
		return p.Env
	}
	names := slices.Clone(p.Env)
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			names = append(names, name)
		}
	}
	return names
}

// choosesIAM reports whether Kafka settings have the IAM login, in any spelling that the transport
// accepts.
func choosesIAM(settings []byte) bool {
	var kafka struct {
		SASL string `json:"sasl"`
	}
	_ = json.Unmarshal(settings, &kafka) // the plugin reports invalid settings
	return strings.EqualFold(strings.ReplaceAll(kafka.SASL, "_", "-"), "aws-msk-iam")
}
