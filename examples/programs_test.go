// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestQuickstartProgram(t *testing.T) {
	out, log := run(t, t.TempDir(), "quickstart/orders.txt", "quickstart") // it creates a journal
	compare(t, "quickstart", out, log)
}

func TestExamples(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		args []string
	}{
		{"replay-a-day", []string{"replay-a-day", "examples/replay-a-day/harbour.ss", "2026-11-29"}},
		{"queue-workers", []string{"queue-workers"}},
		{"fan-out", []string{"fan-out"}},
		{"rpc", []string{"rpc"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			out, log := run(t, "..", "", tt.args...)
			compare(t, tt.name, out, log)
		})
	}
}

// In expected.txt, lines that start with $ are commands and the rest is their output.
func TestAuditLog(t *testing.T) {
	dir := t.TempDir()
	var got, logs strings.Builder
	for line := range strings.Lines(readText(t, "audit-log/expected.txt")) {
		command, found := strings.CutPrefix(line, "$ ")
		if !found {
			continue
		}
		call, input, redirected := strings.Cut(strings.TrimSpace(command), " < ")
		if redirected {
			input = filepath.Join("audit-log", input)
		}
		out, log := run(t, dir, input, strings.Fields(call)...)
		got.WriteString(line + out)
		logs.WriteString(line + log)
	}
	compare(t, "audit-log", got.String(), logs.String())
}

func TestCustomTransport(t *testing.T) {
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "custom-transport", "-ldflags=-s", "-o", bin+"/")
	build.Env = append(build.Environ(), "CGO_ENABLED=0") // share the build cache with make build
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	out, log := run(t, "..", "", "longshore", "run", "examples/custom-transport/service.yaml")
	compare(t, "custom-transport", out, log)
}
