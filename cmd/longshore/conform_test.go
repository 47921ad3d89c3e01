// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
	"github.com/longshore-go/longshore/internal/testkit/faulty/faultytest"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// correctSettings make the faulty test plugin behave correctly.
const correctSettings = "dir: '{dir}/q'\n"

func writeSettings(t *testing.T, text string) string {
	t.Helper()
	return filetest.Temp(t, "settings.yaml", text)
}

// files returns the names in a directory, separated by spaces.
func files(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return strings.Join(names, " ")
}

// readReport reads a JSON conformance report.
func readReport(t *testing.T, path string) *reportfile.Report {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c, err := reportfile.Read(f)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// caseLine matches the progress line of one case.
var caseLine = regexp.MustCompile(`(?m)^(ok  |FAIL|-   )  ([a-z]+/[a-z0-9-]+) `)

// A correct plugin passes, and the terminal output agrees with both report files. In the kill/host case,
// the longshore command itself serves as the host that is killed.
func TestConformPassesACorrectPlugin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cmd := command(t, "conform", faultytest.Binary(t, ""), "--settings", writeSettings(t, correctSettings+"token: hunter2\n"), "--run", "^(kill/host|settle/|honesty/)",
		"--card", filepath.Join(dir, "card.json"), "--card", filepath.Join(dir, "card.md"))
	r := finish(t, cmd)
	if r.status != 0 || r.err != "" {
		t.Fatalf("got status %d, %s%s; want 0", r.status, r.out, r.err)
	}
	c := readReport(t, filepath.Join(dir, "card.json"))
	if !c.Run.Selected || c.Plugin.Name != "faulty" || c.Run.Passed < 10 || c.Run.Failed > 0 {
		t.Errorf("got %v of plugin %v, want a selection of cases of the faulty plugin that passed", c.Run, c.Plugin)
	}
	if !strings.HasSuffix(r.out, "\n"+c.Run.String()+"\n") {
		t.Errorf("got output\n%s, want it to end with %q", r.out, c.Run)
	}
	words := map[string]string{}
	for _, m := range caseLine.FindAllStringSubmatch(r.out, -1) {
		words[m[2]] = strings.TrimSpace(m[1])
	}
	for _, one := range c.Cases {
		want := map[conform.Status]string{conform.Passed: "ok", conform.Failed: "FAIL"}[one.Status]
		if want == "" {
			want = "-"
		}
		if words[one.ID] != want {
			t.Errorf("the progress line of %s begins with %q, want %q", one.ID, words[one.ID], want)
		}
		if one.ID == "kill/host" && one.Status != conform.Passed {
			t.Errorf("kill/host is %v: %s", one.Status, one.Reason)
		}
	}
	page, err := os.ReadFile(filepath.Join(dir, "card.md"))
	if err != nil || !bytes.Equal(page, c.Markdown()) {
		t.Errorf("card.md does not match card.json, %v:\n%s", err, page)
	}
	if got := files(t, dir); got != "card.json card.md" {
		t.Errorf("got files %q, want the two reports", got)
	}
	if text, err := c.JSON(); err != nil || bytes.Contains(text, []byte("hunter2")) || strings.Contains(r.out, "hunter2") {
		t.Errorf("the output or the report contains the secret, %v", err)
	}
}

// -o json and -o markdown print the report. With --stable, two runs print identical output.
func TestConformPrintsStableReports(t *testing.T) {
	t.Parallel()
	args := []string{"conform", faultytest.Binary(t, ""), "--settings", writeSettings(t, correctSettings), "--run", "^credit/messages$", "--stable", "-o"}
	first := finish(t, command(t, append(args, "json")...))
	again := finish(t, command(t, append(args, "json")...))
	if first.status != 0 || first != again {
		t.Errorf("got %+v and %+v from two runs, want identical results", first, again)
	}
	c, err := reportfile.Read(strings.NewReader(first.out))
	if err != nil || c.Run.Passed != 1 {
		t.Fatalf("got %v, %v", c, err)
	}
	if page := finish(t, command(t, append(args, "markdown")...)); page.out != string(c.Markdown()) || page.err != "" {
		t.Errorf("got the Markdown report %+v, want\n%s", page, c.Markdown())
	}
}

func TestConformFailsAFaultyPlugin(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "card.json")
	r := finish(t, command(t, "conform", faultytest.Binary(t, ""), "--settings", writeSettings(t, correctSettings+"defect: ignores-credit\n"),
		"--run", "^(credit/messages|settle/ack)$", "--card", path))
	if r.status != 7 || !strings.HasPrefix(r.err, "longshore: plugin faulty failed ") || !strings.Contains(r.err, "credit/messages") {
		t.Errorf("got status %d, %q; want 7 and the names of the failed cases", r.status, r.err)
	}
	if !strings.Contains(r.out, "FAIL  credit/messages") || !strings.Contains(r.out, "\n      delivery ") {
		t.Errorf("got output\n%s, want the details of the failure", r.out)
	}
	c := readReport(t, path)
	if c.Run.Failed == 0 || c.Cases[0].Status != conform.Failed || len(c.Cases[0].Faults) == 0 {
		t.Errorf("got case %+v, want a failed case", c.Cases[0])
	}
}

// If setup fails before any case runs, conform prints one line per error, exits with a status specific to
// the cause, and writes no report.
func TestConformSetupErrors(t *testing.T) {
	t.Parallel()
	unknown := writeSettings(t, "dir: '{dir}/q'\nlei: x\n")
	down := writeSettings(t, "dir: /dev/null/q\n")
	for name, tt := range map[string]struct {
		args   []string
		status int
		want   string
	}{
		"missing":          {[]string{plugin("none")}, 8, "longshore: start plugin none (" + plugin("none") + "): check: no such file; "},
		"unknown setting":  {[]string{faultytest.Binary(t, ""), "--settings", unknown}, 9, "longshore: " + unknown + ":2:1: lei: is not a known field; "},
		"missing setting":  {[]string{faultytest.Binary(t, "")}, 9, "longshore: plugin faulty refuses the settings: schema validation failed: dir: is required; set it"},
		"unknown option":   {[]string{faultytest.Binary(t, ""), "--settings", writeSettings(t, correctSettings), "--options", unknown}, 9, "longshore: " + unknown + ":1:1: dir: "},
		"transport down":   {[]string{faultytest.Binary(t, ""), "--settings", down}, 10, "longshore: plugin faulty does not connect: "},
		"missing injector": {[]string{plugin("pipe")}, 2, "longshore: --inject: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			r := finish(t, command(t, append([]string{"conform", "--card", filepath.Join(dir, "a.md"), "--card", filepath.Join(dir, "a.json")}, tt.args...)...))
			if r.status != tt.status || r.out != "" || !strings.HasPrefix(r.err, tt.want) {
				t.Errorf("got %+v, want status %d and %q", r, tt.status, tt.want)
			}
			if name != "unknown option" && strings.Count(r.err, "\n") != 1 { // that case's options file has two errors
				t.Errorf("got %q, want one line", r.err)
			}
			if got := files(t, dir); got != "" {
				t.Errorf("got files %q, want none", got)
			}
		})
	}
}

// A signal stops the run and its plugin processes. No report or temporary file is left.
func TestConformInterrupted(t *testing.T) {
	t.Parallel()
	for sig, want := range map[syscall.Signal]int{syscall.SIGINT: 130, syscall.SIGTERM: 143} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			dir, temp := t.TempDir(), t.TempDir()
			cmd := command(t, "conform", faultytest.Binary(t, ""), "--settings", writeSettings(t, correctSettings), "--card", filepath.Join(dir, "card.md"))
			cmd.Env = append(cmd.Env, "TMPDIR="+temp)
			var out, errs logtest.Log
			cmd.Stdout, cmd.Stderr = &out, &errs
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			out.Await(t, "ok  ")
			running := children(cmd.Process.Pid)
			if err := cmd.Process.Signal(sig); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if got := cmd.ProcessState.ExitCode(); got != want {
				t.Errorf("got status %d, want %d: %s", got, want, errs.String())
			}
			if got := files(t, dir); got != "" {
				t.Errorf("got files %q, want none", got)
			}
			for _, pid := range running {
				waittest.Until(t, fmt.Sprintf("process %d is gone", pid), func() bool { return !childproc.Alive(pid) })
			}
			if got := files(t, temp); got != "" {
				t.Errorf("temporary directories were left behind: %s", got)
			}
		})
	}
}

// children returns the child processes of pid, or nil if the system does not list them.
func children(pid int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, l := range lists {
		text, err := os.ReadFile(l)
		if err != nil {
			continue
		}
		for _, f := range strings.Fields(string(text)) {
			n := 0
			_, _ = fmt.Sscan(f, &n)
			pids = append(pids, n)
		}
	}
	return pids
}

// These arguments make the test binary act as an injector or collector for the pipe plugin.
const (
	injectorWord  = "conform-injector"
	collectorWord = "conform-collector"
)

func init() {
	if len(os.Args) > 1 && (os.Args[1] == injectorWord || os.Args[1] == collectorWord) {
		os.Exit(pipeHelperMain(os.Args[1]))
	}
}

// The --inject and --collect commands can write to a plugin's standard input and read its standard output.
func TestConformWithInjectAndCollectCommands(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := finish(t, command(t, "conform", plugin("pipe"), "--inject", "'"+self+"' "+injectorWord, "--collect", "'"+self+"' "+collectorWord,
		"--run", "^(credit/messages|settle/results-in-order|publish/(receipts|order))$"))
	if r.status != 0 || !strings.Contains(r.out, "4 passed, 0 failed, 0 not applicable, 0 not proved") {
		t.Errorf("got %+v, want all cases to pass", r)
	}
}

// pipeHelperMain runs an injector or collector for the pipe plugin's line format.
func pipeHelperMain(word string) int {
	end := os.NewFile(3, "end")
	err := collectLines(end)
	if word == injectorWord {
		err = injectLines(end)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func injectLines(end *os.File) error {
	in := json.NewDecoder(os.Stdin)
	for in.More() {
		var m struct{ Payload []byte }
		if err := in.Decode(&m); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(end, "[%s] %s\n", os.Getenv("LONGSHORE_CONFORM_NAME"), m.Payload); err != nil {
			return err
		}
	}
	return nil
}

func collectLines(end *os.File) error {
	out := json.NewEncoder(os.Stdout)
	if err := out.Encode(map[string]bool{"ready": true}); err != nil {
		return err
	}
	lines := bufio.NewScanner(end)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		m := pipeLine.FindSubmatch(lines.Bytes())
		if m == nil {
			return fmt.Errorf("%q is not in the pipe plugin's line format", lines.Bytes())
		}
		if err := out.Encode(map[string]any{"name": string(m[1]), "payload": m[3]}); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	time.Sleep(waittest.Timeout) // a collector runs until it gets SIGTERM
	return nil
}

func TestConformReportsSetupMistakesBeforeAnyCase(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, fix := range map[string]string{"t.ss": "{dir} or {case}", "{dir}/t.ss": "start: beginning"} {
		settings, options := writeSettings(t, `{"path": "`+path+`"}`), writeSettings(t, "start: end")
		if out := expect(t, 2, fix, "conform", plugin("file"), "--late=1m", "--settings", settings, "--options", options); out != "" {
			t.Errorf("%s: cases ran:\n%s", path, out)
		}
	}
}
