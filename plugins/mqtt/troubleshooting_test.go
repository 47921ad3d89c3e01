// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// The texts of the guide's last table are those that people see.
func TestGuideKnowsTheTexts(t *testing.T) {
	ofTheSystem := []string{"certificate signed by unknown authority"}
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/mqtt.md", ofTheSystem, ".", "../internal/fault", "../../core", "../../host")
}
