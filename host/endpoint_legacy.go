// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The names of the bundled transports whose older plugins omit some capabilities.
// Explain also uses the first, to label profiles.
const (
	mqttTransport = "mqtt"
	fileTransport = "file"
)

// addLegacyCapabilities fills in Drops, Exclusive and ContinuesCount for MQTT and file
// plugins that are too old to declare them. Call it after each inspection at startup.
func (a *attachedEndpoint) addLegacyCapabilities() {
	switch a.plugin() {
	case mqttTransport:
		described := a.initialPlugin.Description()
		if described.GetPublishing().GetDrops() {
			return // this plugin also declares Exclusive where it applies
		}
		a.spec = proto.CloneOf(described)
		proto.Merge(a.spec, &transportpb.DescribeResponse{Publishing: &transportpb.Publishing{Drops: true}})
		for _, s := range a.subs {
			var options struct {
				Group string `json:"group"`
			}
			err := json.Unmarshal(s.options, &options)
			for i := range s.profiles {
				s.profiles[i].Exclusive = err == nil && options.Group == ""
			}
		}
	case fileTransport:
		for _, s := range a.subs {
			for i := range s.profiles {
				s.profiles[i].ContinuesCount = s.profiles[i].Counts == core.CountNative
			}
		}
	}
}
