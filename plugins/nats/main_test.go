// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
)

// Cleanups run after the last test. Package nats_test adds one that stops its shared server.
var Cleanups []func()

func TestMain(m *testing.M) {
	paralleltest.AtMost(8)
	os.Exit(leaktest.Run(m, Cleanups...))
}
