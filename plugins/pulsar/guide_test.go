// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// The messages quoted in the guide's troubleshooting table must exist in the source code.
func TestTroubleshootingTableQuotesRealMessages(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/pulsar.md", nil, ".", "../internal/fault", "../../core", "../../host")
}
