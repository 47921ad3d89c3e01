// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestQuickstartProgram(t *testing.T) {
	out, log := runForStatus(t, 6, t.TempDir(), "../../examples/quickstart/orders.txt", "quickstart") // the program writes a journal to its directory
	compare(t, "quickstart", out, log)
}

func TestQueueWorkers(t *testing.T) {
	t.Parallel()
	out, log := run(t, t.TempDir(), "", "queue-workers")
	compare(t, "queue-workers", out, log)
}

// In expected.txt, lines that start with $ are commands and the rest is their output.
func TestAuditLog(t *testing.T) {
	dir := t.TempDir()
	var got, logs strings.Builder
	for line := range strings.Lines(filetest.Text(t, "../../examples/audit-log/expected.txt")) {
		command, found := strings.CutPrefix(line, "$ ")
		if !found {
			continue
		}
		call, input, redirected := strings.Cut(strings.TrimSpace(command), " < ")
		if redirected {
			input = filepath.Join("../../examples/audit-log", input)
		}
		out, log := run(t, dir, input, strings.Fields(call)...)
		got.WriteString(line + out)
		logs.WriteString(line + log)
	}
	compare(t, "audit-log", got.String(), logs.String())
}
