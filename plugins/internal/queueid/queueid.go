// SPDX-License-Identifier: Apache-2.0

// Package queueid builds the IDs for the Queues of a pluginapi.RegistrationReport.
package queueid

import (
	"fmt"
	"strings"
)

// New returns the ID of a queue at a broker's address. The names identify the queue within the
// broker, as a group and a topic do.
func New(address string, names ...string) string {
	return fmt.Sprintf("%q %q", strings.ToLower(address), names)
}
