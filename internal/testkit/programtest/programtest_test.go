// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"strings"
	"testing"
)

func TestBuildErrorIncludesTheGoCommandsOutput(t *testing.T) {
	err := BuildInto(t.TempDir(), "./internal/nowhere")
	if err == nil || !strings.Contains(err.Error(), "build [./internal/nowhere]: ") || !strings.Contains(err.Error(), "directory not found") {
		t.Errorf("got %v, want the go command's output", err)
	}
}
