// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// pageScript turns a page's code blocks into a shell script and its expected output.
// Commands in sh blocks must succeed, console blocks also give their output, and
// yaml blocks are saved under the name in their first line.
func pageScript(t *testing.T, page string) (script, want string) {
	t.Helper()
	var commands, output strings.Builder
	for _, m := range codeBlock.FindAllStringSubmatch(filetest.Text(t, page), -1) {
		kind, body := m[1], m[2]
		switch kind {
		case "sh":
			// The test targets would run this test again, so only check that they exist.
			body = regexp.MustCompile(`(?m)^make (test\S*)`).ReplaceAllString(body, "grep -q '^$1:' Makefile")
			fmt.Fprintf(&commands, "{\n%s} >&2\n", body)
		case "yaml":
			fmt.Fprintf(&commands, "cat > %s <<'EOF'\n%sEOF\n", strings.Fields(body)[1], body)
		case "console":
			for line := range strings.Lines(body) {
				if command, ok := strings.CutPrefix(line, "$ "); ok {
					commands.WriteString(command)
				} else {
					output.WriteString(line)
				}
			}
		case "text": // checked against the output of the sh blocks
		case "go":
			if !strings.HasSuffix(filetest.Text(t, "../../examples/shipping/main.go"), body) {
				t.Errorf("%s: the Go example differs from shipping/main.go", page)
			}
		default:
			t.Errorf("%s: cannot run a code block of type %q", page, kind)
		}
	}
	return commands.String(), output.String()
}

// checkExcerpts checks that each line of a page's text blocks is in output.
func checkExcerpts(t *testing.T, page, output string) {
	t.Helper()
	for _, m := range codeBlock.FindAllStringSubmatch(filetest.Text(t, page), -1) {
		for line := range strings.Lines(m[2]) {
			if m[1] == "text" && !strings.Contains(output, line) {
				t.Errorf("no command printed %q", line)
			}
		}
	}
}

func TestReadmeAndQuickstartRun(t *testing.T) {
	t.Parallel()
	dir := tempdir.Short(t)
	for _, page := range []string{"../../README.md", "../../docs/guides/quickstart.md"} {
		t.Run(filepath.Base(page), func(t *testing.T) {
			script, want := pageScript(t, page)
			cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
			cmd.Dir = "../.."
			cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOBIN="+dir, "TMPDIR="+dir, "LONGSHORE_PLUGIN_DIR=", "MAKEFLAGS=", "GOSUMDB=off")
			// -trimpath would compile every broker's client again. TestAnotherCheckoutReproducesTheLockedBuild covers it.
			cmd.Env = append(cmd.Env, "PLUGINFLAGS=")
			var log strings.Builder
			cmd.Stderr = &log
			got, err := cmd.Output()
			if err != nil {
				t.Fatalf("%v:\n%s", err, &log)
			}
			checkExcerpts(t, page, log.String())
			if diff := cmp.Diff(stamp.ReplaceAllString(want, "["), stamp.ReplaceAllString(string(got), "[")); diff != "" {
				t.Errorf("output (-want +got):\n%s\n%s", diff, &log)
			}
		})
	}
}
