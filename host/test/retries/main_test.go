// SPDX-License-Identifier: Apache-2.0

// These tests cover retries, key order, dead letters and the journal.
package retries_test

import (
	"testing"

	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }
