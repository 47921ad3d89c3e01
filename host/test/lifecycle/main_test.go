// SPDX-License-Identifier: Apache-2.0

// These tests cover startup, shutdown, and plugins that crash or misbehave.
package lifecycle_test

import (
	"testing"

	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }
