// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Anonymize deletes settings that a second client must not share with the service, such as
// its client ID, and adds the transport's settings for tools. If the transport has a connect
// timeout, Anonymize sets it to timeout.
func Anonymize(tools *transportpb.Tools, settings map[string]any, timeout time.Duration) error {
	for _, name := range tools.GetIdentity() {
		delete(settings, name)
	}
	if name := tools.GetTimeout(); name != "" {
		settings[name] = timeout.String()
	}
	if tools.GetSettings() == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(tools.GetSettings()), &settings); err != nil {
		return fmt.Errorf("the transport's description has invalid settings for tools: %w; report it to the transport's author", err)
	}
	return nil
}

// HasTimeout reports whether the settings give the plugin a connect timeout of its own.
func HasTimeout(tools *transportpb.Tools, settings map[string]any) bool {
	return tools.GetTimeout() != "" || settings["connect_timeout"] != nil
}
