// SPDX-License-Identifier: Apache-2.0

package rabbitmq_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

func TestTheManualQuotesRealErrors(t *testing.T) {
	servicetest.CheckTroubleshooting(t, "../../docs/reference/transports/rabbitmq.md", nil, ".")
}
