// SPDX-License-Identifier: Apache-2.0

//go:build unix

package scaffold

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// command returns a command that runs in dir.
func command(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // long enough for a build with an empty cache
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), programtest.GoEnv(t)...)
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// output runs a command and returns what it prints.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
	return string(out)
}

// writeModule writes the module and copies longshore's own requirements into it, so
// that nothing is downloaded.
func writeModule(t *testing.T, root string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "harbour")
	if _, err := (Module{Name: "harbour", Dir: dir, Replace: root}).Write(); err != nil {
		t.Fatal(err)
	}
	own := filetest.Read(t, filepath.Join(root, "go.mod"))
	sums := filetest.Read(t, filepath.Join(root, "go.sum"))
	mod := filepath.Join(dir, "go.mod")
	text := filetest.Read(t, mod)
	for _, block := range regexp.MustCompile(`(?s)\nrequire \(.*?\n\)\n`).FindAll(own, -1) {
		text = append(text, block...)
	}
	filetest.Write(t, mod, text)
	filetest.Write(t, filepath.Join(dir, "go.sum"), sums)
	return dir
}

// Without any edits, the generated module builds, passes go vet, works in a service and passes the
// conformance suite.
func TestGeneratedModuleWorks(t *testing.T) {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := writeModule(t, root)
	bin := filepath.Join(dir, "bin")
	output(t, command(t, dir, "go", "build", "-o", "bin/", ".")) // the binary is named after the module path
	if err := programtest.BuildInto(bin, "./cmd/longshore", "./plugins/pipe/longshore-transport-pipe"); err != nil {
		t.Fatal(err)
	}
	longshore := filepath.Join(bin, "longshore")
	t.Run("vet", func(t *testing.T) { output(t, command(t, dir, "go", "vet", "./...")) })
	t.Run("describe", func(t *testing.T) {
		out := output(t, command(t, bin, longshore, "plugin", "describe", "harbour"))
		for _, want := range []string{"harbour 0.0.0-dev", "counts deliveries", "max_messages"} {
			if !strings.Contains(out, want) {
				t.Errorf("got %s, which lacks %q", out, want)
			}
		}
	})
	t.Run("service", func(t *testing.T) { runService(t, dir, longshore) })
	t.Run("linked", func(t *testing.T) { linkIntoProgram(t, dir, longshore) })
	t.Run("settings", func(t *testing.T) { checkInvalidSettings(t, dir, longshore) })
	t.Run("card", func(t *testing.T) { writeReport(t, dir) })
	t.Run("conformance", func(t *testing.T) { passSuite(t, dir) })
}

const linkingProgram = `package main

import (
	"example.com/longshore-transport-harbour/transport"

	"github.com/longshore-go/longshore/host"
)

func main() { host.LinkTransports(transport.New()) }
`

// linkIntoProgram builds a program that imports the transport, and checks that it serves as the plugin.
func linkIntoProgram(t *testing.T, dir, longshore string) {
	shop := t.TempDir()
	source, program := filepath.Join(shop, "main.go"), filepath.Join(shop, "longshore-transport-harbour")
	filetest.Write(t, source, linkingProgram)
	output(t, command(t, dir, "go", "build", "-o", program, source))
	if out := output(t, command(t, shop, longshore, "plugin", "describe", "--path", program, "harbour")); !strings.Contains(out, "max_messages") {
		t.Errorf("got %s, want the transport's description", out)
	}
}

// inapplicableCases are the conformance cases that need features which the template's queue lacks: a stalled
// destination, delivery identities, a source lookup, permissions, or a connection to break.
var inapplicableCases = []string{"publish/stalled", "settle/identity", "setup/find-source", "stats/problem", "unsettled/disconnect", "unsettled/void"}

// passSuite runs the module's own test and checks that every applicable case passes.
func passSuite(t *testing.T, dir string) {
	out := output(t, command(t, dir, "go", "test", "-vet=off", "-v", "./..."))
	cases := regexp.MustCompile(`(?m)^ +plugintest\.go:\d+: (passed|not proved) +(\S+)$`).FindAllStringSubmatch(out, -1)
	passed := 0
	for _, c := range cases {
		switch {
		case c[1] == "passed":
			passed++
		case !slices.Contains(inapplicableCases, c[2]):
			t.Errorf("%s was not run:\n%s", c[2], out)
		}
	}
	if passed < 20 {
		t.Errorf("only %d cases passed, want at least 20:\n%s", passed, out)
	}
}

// writeReport runs the conformance command from the generated CI workflow on a few cases, and checks its reports.
func writeReport(t *testing.T, dir string) {
	workflow := filetest.Read(t, filepath.Join(dir, ".github", "workflows", "ci.yml"))
	line := regexp.MustCompile(`(?m)- run: go (tool longshore conform .*)$`).FindSubmatch(workflow)
	if line == nil {
		t.Fatalf("the workflow writes no conformance report:\n%s", workflow)
	}
	output(t, command(t, dir, "go", append(strings.Fields(string(line[1])), "--run", "^describe/")...))
	for _, card := range []string{"card.json", "card.md"} {
		if text, err := os.ReadFile(filepath.Join(dir, card)); err != nil || !strings.Contains(string(text), "describe/stable") {
			t.Errorf("%s: got error %v, want a report that lists the cases:\n%s", card, err, text)
		}
	}
}

// runService runs the module's service file. Each line is retried once, using the
// queue's delivery count, and then printed.
func runService(t *testing.T, dir, longshore string) {
	cmd := command(t, dir, longshore, "run", "service.yaml")
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(input, "1\n2\n3\n"); err != nil {
		t.Error(err)
	}
	var got []string
	for lines := bufio.NewScanner(out); len(got) < 3 && lines.Scan(); {
		got = append(got, lines.Text())
	}
	// The queue's subscription never ends, so the service has to be stopped with a signal.
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Error(err)
	}
	if rest, err := io.ReadAll(out); err != nil || len(rest) > 0 {
		t.Errorf("got %q, %v after the three lines, want no more output", rest, err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("run: %v\n%s", err, log.String())
	}
	slices.Sort(got)
	if diff := cmp.Diff([]string{"job 1, attempt 2", "job 2, attempt 2", "job 3, attempt 2"}, got); diff != "" {
		t.Errorf("output (-want +got):\n%s\n%s", diff, log.String())
	}
}

// checkInvalidSettings checks that errors name each invalid field, and that a queue
// with no reader is rejected at startup.
func checkInvalidSettings(t *testing.T, dir, longshore string) {
	for _, tt := range []struct {
		name, settings, dead string
		want                 []string
	}{
		{"settings", "{max_messages: 0, max_bites: 1}", "jobs", []string{"max_messages", "max_bites"}},
		{"unread", "{}", "dead", []string{"no subscription does", "subscribe to it"}},
	} {
		file := filepath.Join(t.TempDir(), "service.yaml")
		text := "endpoints:\n  queues: {transport: harbour, settings: " + tt.settings + "}\nsubscriptions:\n" +
			"  - {from: queues, name: jobs, exec: {command: [cat]}, dead_letter: {to: queues, name: " + tt.dead + "}, max_attempts: 3}\n"
		filetest.Write(t, file, text)
		cmd := command(t, dir, longshore, "run", file)
		out, err := cmd.CombinedOutput()
		if err == nil {
			t.Errorf("%s: the service started, want a startup error", tt.name)
		}
		for _, want := range tt.want {
			if !strings.Contains(string(out), want) {
				t.Errorf("%s: got %s, which lacks %q", tt.name, out, want)
			}
		}
	}
}
