// SPDX-License-Identifier: Apache-2.0

// These tests cover decoding, routing, dispatch, middleware and hooks.
package handlers_test

import (
	"testing"

	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }
