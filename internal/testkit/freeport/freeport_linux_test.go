// SPDX-License-Identifier: Apache-2.0

package freeport

import (
	"errors"
	"syscall"
	"testing"
)

func TestLinuxKeepsAHeldPortBound(t *testing.T) {
	t.Setenv(unboundEnv, "")
	if err := checkFree(Hold(t)); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}
