// SPDX-License-Identifier: Apache-2.0

package client

import (
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

// atExit holds the functions that stop shared brokers after the last test.
var atExit []func()

func TestMain(m *testing.M) {
	if os.Getenv(rootsVariable) != "" {
		os.Exit(connectWithSystemRoots())
	}
	os.Exit(leaktest.Run(m, atExit...))
}
