// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Invalid arguments are rejected before the plugin starts. The plugin's path does not exist, so an attempt
// to start it would give a different error.
func TestConformUsage(t *testing.T) {
	dir := t.TempDir()
	bad := filepath.Join(dir, "bad.yaml")
	filetest.Write(t, bad, "a: 1\na: 2\n")
	const path = "longshore-transport-none"
	for name, tt := range map[string]struct {
		args []string
		want string
	}{
		"no path":                  {nil, "PATH is missing; see longshore conform --help"},
		"path with list":           {[]string{"--list", path}, "takes no argument"},
		"output format":            {[]string{path, "-o", "xml"}, `--output cannot be "xml": use text, json or markdown`},
		"list as markdown":         {[]string{"--list", "-o", "markdown"}, "--list supports only --output text or json"},
		"pattern":                  {[]string{path, "--run", "("}, "--run: error parsing regexp"},
		"no such case":             {[]string{path, "--run", "^nothing$"}, `--run: no case matches "^nothing$"; --list shows them`},
		"zero parallel":            {[]string{path, "--parallel", "0"}, "--parallel: must be at least 1, got 0"},
		"no wait":                  {[]string{path, "--wait", "0s"}, "--wait: 0s is too short; use a longer duration"},
		"duration":                 {[]string{path, "--max-hold", "5"}, "use a duration such as 5s or 1m30s"},
		"unknown report format":    {[]string{path, "--card", "card.txt"}, "write report card.txt: unknown format; end it with .json or .md"},
		"missing report directory": {[]string{path, "--card", dir + "/none/card.md"}, filepath.Join(dir, "none") + " does not exist"},
		"injector":                 {[]string{path, "--inject", "no-such-injector x"}, "--inject: find command no-such-injector: " + exec.ErrNotFound.Error() + "; install it or use its full path"},
		"quote":                    {[]string{path, "--collect", "cat 'x"}, "--collect: unterminated quote or backslash"},
		"settings":                 {[]string{path, "--settings", bad}, bad + ":2:1: a: is already defined"},
		"options":                  {[]string{path, "--options", bad}, bad + ":2:1: a: is already defined"},
		"no settings file":         {[]string{path, "--settings", dir + "/none.yaml"}, "read settings file: open " + dir + "/none.yaml: " + syscall.ENOENT.Error()},
		"empty disconnecter":       {[]string{path, "--disconnect", " "}, "--disconnect: the command is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			status, out, errs := call(t, append([]string{"conform"}, tt.args...)...)
			if status != ExitUsage || out != "" {
				t.Errorf("got status %d and output %q, want %d and none", status, out, ExitUsage)
			}
			if !strings.HasPrefix(errs, "longshore: ") || !strings.Contains(errs, tt.want) || strings.Count(errs, "\n") != 1 {
				t.Errorf("got %q, want one line containing %q", errs, tt.want)
			}
		})
	}
}

func TestListCases(t *testing.T) {
	status, out, _ := call(t, "conform", "--list", "--output", "json")
	var all []listedCase
	if err := json.Unmarshal([]byte(out), &all); err != nil || status != ExitOK || len(all) != len(conform.Cases()) {
		t.Fatalf("got status %d, %d cases, %v; want %d cases", status, len(all), err, len(conform.Cases()))
	}
	status, out, _ = call(t, "conform", "--list", "--run", "^"+all[0].ID+"$")
	if !strings.HasPrefix(out, all[0].ID) || !strings.HasSuffix(out, "  "+all[0].Claim+"\n") || strings.Count(out, "\n") != 1 || status != ExitOK {
		t.Errorf("got status %d, %q; want the line of %s", status, out, all[0].ID)
	}
}

func TestProgress(t *testing.T) {
	var b bytes.Buffer
	p := progressPrinter{to: &b, style: term.Style{}, width: 15}
	for _, r := range []conform.Result{
		{Case: "credit/messages", Status: conform.Passed, Time: 120*time.Millisecond + 1, Notes: []string{"2 came twice"}},
		{Case: "credit/bytes", Status: conform.Failed, Time: 1234 * time.Millisecond, Faults: []string{"too much came\nof \x1b[31mit", "and more"}, Log: []string{"[warn] x"}},
		{Case: "credit/pause", Status: conform.Failed, Time: time.Second, Faults: []string{"1", "2", "3", "4", "5", "6", "7"}},
		{Case: "settle/requeue", Status: conform.NotApplicable, Reason: "no profile has a requeue"},
		{Case: "kill/host", Status: conform.NotRun, Reason: "the subject lacks an injector", Risk: "A crash may lose messages."},
		{Case: "leak/rounds", Status: conform.Passed, Time: 150 * time.Second},
		{Case: "describe/quick", Status: conform.Passed, Time: time.Microsecond},
	} {
		if err := p.printResult(&r); err != nil {
			t.Fatal(err)
		}
	}
	golden.Compare(t, "testdata/progress.golden", b.Bytes())
}

// The plugin's error about a field is reported at that field's line in the settings file.
func TestSettingsError(t *testing.T) {
	file, err := config.ParseSettings("s.yaml", []byte("queue:\n  bogus: x\nport: 1\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	refused := &conform.SettingsError{Plugin: "x", Step: "settings", Fault: &core.Fault{Message: "refused", Diagnostics: []core.Diagnostic{
		{Path: "queue.bogus", Message: "unknown field", Fix: "remove it"}, {Path: "port", Message: "is too small"},
	}}}
	for name, tt := range map[string]struct {
		p    suiteRun
		step string
		want string
	}{
		"settings":   {suiteRun{settings: file}, "settings", "s.yaml:2:3: queue.bogus: unknown field; remove it\ns.yaml:3:1: port: is too small"},
		"options":    {suiteRun{subscriptionOptions: file}, "subscription", "s.yaml:2:3: queue.bogus: unknown field; remove it\ns.yaml:3:1: port: is too small"},
		"no file":    {suiteRun{}, "settings", "plugin x refuses the settings: refused: queue.bogus: unknown field; remove it\nplugin x refuses the settings: refused: port: is too small"},
		"other step": {suiteRun{settings: file}, "destination", "plugin x refuses the destination: refused: queue.bogus"},
	} {
		t.Run(name, func(t *testing.T) {
			refused.Step = tt.step
			got := tt.p.rewordError(refused)
			if !strings.HasPrefix(got.Error(), tt.want) || exitStatus(got) != ExitSettings {
				t.Errorf("got status %d, %q; want %q", exitStatus(got), got, tt.want)
			}
		})
	}
}

func TestExplainErrors(t *testing.T) {
	p := &suiteRun{}
	start := p.rewordError(&process.StartError{Name: "x", Endpoint: "conform", Stage: process.StageCheck, Reason: "is none"})
	if got, want := start.Error(), "start plugin x: check: is none"; got != want || exitStatus(start) != ExitNotPlugin {
		t.Errorf("got status %d, %q; want %q", exitStatus(start), got, want)
	}
	if got := exitStatus(p.rewordError(&process.StartError{Stage: process.StageDirectory})); got != ExitStart {
		t.Errorf("got status %d when the directory cannot be created, want %d: the plugin is not at fault", got, ExitStart)
	}
	lacking := p.rewordError(&conform.SubjectError{Field: "destination", Reason: "is none", Fix: "give one"})
	if got, want := lacking.Error(), "--to: is none; give one; see longshore conform --help"; got != want || exitStatus(lacking) != ExitUsage {
		t.Errorf("got status %d, %q; want %q", exitStatus(lacking), got, want)
	}
	other := errors.New("x")
	if got := p.rewordError(other); !errors.Is(got, other) {
		t.Errorf("got %v, want the error unchanged", got)
	}
}
