// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Anonymize deletes settings that a second client must not share with the service, such as
// its client ID. If the transport has a connect timeout, Anonymize sets it to timeout.
func Anonymize(tools *transportpb.Tools, settings map[string]any, timeout time.Duration) {
	for _, name := range tools.GetIdentity() {
		delete(settings, name)
	}
	if name := tools.GetTimeout(); name != "" {
		settings[name] = timeout.String()
	}
}

// HasTimeout reports whether the settings give the plugin a connect timeout of its own.
func HasTimeout(tools *transportpb.Tools, settings map[string]any) bool {
	return tools.GetTimeout() != "" || settings["connect_timeout"] != nil
}
