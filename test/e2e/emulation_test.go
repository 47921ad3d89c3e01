// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation && unix

package e2e

import (
	"os/exec"
	"testing"
)

const (
	checkout   = "../.."
	cliPackage = "./cmd/longshore"

	// backlog is a message count that a default Mosquitto keeps, however slow the emulated gateway is.
	backlog = 8 * sensors
)

func pluginPackage(transport string) string {
	return "./plugins/" + transport + "/longshore-transport-" + transport
}

// mustRun runs a command, and fails the test with its output if it fails.
func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
