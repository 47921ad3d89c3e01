// SPDX-License-Identifier: Apache-2.0

// Package examples runs the examples, README and quickstart and checks their output.
package examples

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// bin is the directory of the built programs.
var bin string

// programs lists the packages to build. Integration tests add the programs that need a broker.
var programs = []string{
	"./cmd/longshore", "./plugins/pipe/longshore-transport-pipe", "./plugins/file/longshore-transport-file", "./plugins/zmq/longshore-transport-zmq",
	"./examples/quickstart", "./examples/audit-log", "./examples/queue-workers",
}

// TestMain builds the programs into one directory, as make build does.
func TestMain(m *testing.M) {
	programtest.HideInstalled()
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "longshore-examples")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		if err := programtest.BuildInto(dir, programs...); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		bin = dir
		return m.Run()
	}())
}

// stamp matches the timestamp in the pipe transport's output.
var stamp = regexp.MustCompile(`(?m)^\[\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d \| `)

// run runs a program in dir, with the named file as its standard input. It returns the output and the log.
func run(t *testing.T, dir, input string, args ...string) (out, log string) {
	t.Helper()
	return runForStatus(t, 0, dir, input, args...)
}

// runForStatus is like run, for a program that must exit with the given status.
func runForStatus(t *testing.T, status int, dir, input string, args ...string) (out, log string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(bin, args[0]), args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LONGSHORE_PLUGIN_DIR="+bin)
	if input != "" {
		text := filetest.Read(t, input)
		cmd.Stdin = bytes.NewReader(text)
	}
	var printed, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &printed, &errs
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%s: got %v, want status %d:\n%s", strings.Join(args, " "), err, status, errs.String())
	}
	return stamp.ReplaceAllString(printed.String(), "[TIME | "), errs.String()
}

// compare compares an example's output with its expected.txt.
func compare(t *testing.T, name, got, log string) {
	t.Helper()
	if diff := cmp.Diff(filetest.Text(t, filepath.Join("../../examples", name, "expected.txt")), got); diff != "" {
		t.Errorf("output (-want +got):\n%s\n%s", diff, log)
	}
}

func TestReadmeServiceIsShort(t *testing.T) {
	_, code, _ := strings.Cut(filetest.Text(t, "../../examples/shipping/main.go"), "\n)\n") // after the imports
	code, _, _ = strings.Cut(code, "func ship(")
	if n := strings.Count(code, "\n"); n == 0 || n > 20 {
		t.Errorf("the service has %d lines besides its imports and handler, want 20 at most", n)
	}
}

func TestShopWiringIsShort(t *testing.T) {
	_, code, _ := strings.Cut(filetest.Text(t, "../../examples/shop/main.go"), "\n)\n") // after the imports
	if n := strings.Count(code, "\n"); n == 0 || n > 40 {
		t.Errorf("shop/main.go has %d lines besides its imports, want 40 at most", n)
	}
}

func TestTestingGuideShowsTheShopsTests(t *testing.T) {
	tests := filetest.Text(t, "../../examples/shop/main_test.go") + filetest.Text(t, "../../examples/shop/postgres_test.go")
	for _, m := range codeBlock.FindAllStringSubmatch(filetest.Text(t, "../../docs/guides/testing.md"), -1) {
		if m[1] != "diff" && !strings.Contains(tests, m[2]) { // TestDebuggingGuide applies the diff
			t.Errorf("the shop's tests do not have this code:\n%s", m[2])
		}
	}
}
