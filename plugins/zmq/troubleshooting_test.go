// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// The messages quoted in the guide's troubleshooting table must exist in the source code.
func TestTroubleshootingTableQuotesRealMessages(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/zmq.md", nil, ".", "../../core")
}
