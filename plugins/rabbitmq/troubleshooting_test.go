// SPDX-License-Identifier: Apache-2.0

package rabbitmq_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

func TestTheManualQuotesRealErrors(t *testing.T) {
	fromLibrary := []string{"exceeds negotiated frame_max"}
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/rabbitmq.md", fromLibrary, ".")
}
