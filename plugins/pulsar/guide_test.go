// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// The texts of the guide's last table are those that people see.
func TestGuideKnowsTheTexts(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/pulsar.md", nil, ".", "../internal/fault", "../../core", "../../host")
}
