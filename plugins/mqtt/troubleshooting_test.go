// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// Every error message in the guide's troubleshooting table must exist in the source.
func TestTroubleshootingTableQuotesRealMessages(t *testing.T) {
	fromStdlib := []string{"certificate signed by unknown authority"}
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/mqtt.md", fromStdlib, ".", "../internal/fault", "../../core", "../../host")
}
