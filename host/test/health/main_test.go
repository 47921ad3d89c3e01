// SPDX-License-Identifier: Apache-2.0

// These tests cover health, stalls, problems, metrics and traces.
package health_test

import (
	"testing"

	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }
