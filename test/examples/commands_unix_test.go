// SPDX-License-Identifier: Apache-2.0

//go:build unix

package examples

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// A retry can overtake unread input, so the order of the lines varies.
func TestFilter(t *testing.T) {
	out, log := run(t, "../..", "../../examples/filter/words.txt", "longshore", "run", "examples/filter/filter.yaml")
	want := slices.Sorted(strings.Lines(filetest.Text(t, "../../examples/filter/expected.txt")))
	if diff := cmp.Diff(want, slices.Sorted(strings.Lines(out))); diff != "" {
		t.Errorf("output (-want +got):\n%s\n%s", diff, log)
	}
}

func TestServiceFileReferenceExampleRuns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "service.yaml")
	example := codeBlock.FindStringSubmatch(filetest.Text(t, "../../docs/reference/service-file.md"))[2]
	filetest.Write(t, file, example)
	dir := t.TempDir()
	out, log := runForStatus(t, 6, dir, "../../examples/quickstart/orders.txt", "longshore", "run", file)
	dead, _ := run(t, dir, "", "longshore", "dlq", "export", file, "--all")
	if strings.Count(out, "| shipped |") != 2 || strings.Count(dead, "\n") != 1 {
		t.Errorf("got:\n%s%s\nwant two shipped orders and one dead letter:\n%s", out, dead, log)
	}
}
