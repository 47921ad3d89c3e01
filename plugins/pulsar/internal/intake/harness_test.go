// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

var broker pulsarbroker.Shared

func TestMain(m *testing.M) { broker.Main(m) }

// patience is how long a test waits for what must come.
const patience = pulsarbroker.Limit
