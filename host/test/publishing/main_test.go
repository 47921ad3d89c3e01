// SPDX-License-Identifier: Apache-2.0

// These tests cover publishing, requests, timers, the outbox, and waiting out an outage.
package publishing_test

import (
	"testing"

	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }
