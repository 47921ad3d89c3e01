// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	paralleltest.AtMost(4)
	leaktest.Main(m)
}

// call runs the command line within this process.
func call(t *testing.T, args ...string) (status int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	a := &App{Args: args, Out: &o, Err: &e, Environ: os.Environ(), Lookup: os.LookupEnv}
	return a.Main(), o.String(), e.String()
}

// make fresh compares the text with the manual.
func TestEveryCommandPrintsPlainHelp(t *testing.T) {
	for _, command := range Commands() {
		status, out, errs := call(t, append(strings.Fields(command)[1:], "--help")...)
		if status != ExitOK || errs != "" {
			t.Errorf("%s: got status %d, standard error %q", command, status, errs)
		}
		if !strings.Contains(out, "Usage:\n  "+command) || strings.Contains(out, "\x1b") {
			t.Errorf("%s: got %q, want its usage without colour codes", command, out)
		}
	}
}

func TestEveryCommandIsInAGroup(t *testing.T) {
	for _, cmd := range new(App).root().Commands() {
		if cmd.GroupID == "" && !cmd.Hidden && cmd.Name() != "version" {
			t.Errorf("%s has no group: add it with addGroup", cmd.Name())
		}
	}
}

func TestUsageErrors(t *testing.T) {
	for _, tt := range []struct {
		name string
		args []string
		want string
	}{
		{"unknown command", []string{"rnu", "x.yaml"}, `unknown command "rnu" for "longshore": did you mean run?; see longshore --help`},
		{"unknown command without a suggestion", []string{"frobnicate"}, `unknown command "frobnicate" for "longshore"; see longshore --help`},
		{"swapped letters", []string{"explian", "x.yaml"}, "did you mean explain?"},
		{"extra argument", []string{"version", "1"}, `longshore version takes no arguments, got "1"`},
		{"unknown flag", []string{"run", "--drain", "1s", "x.yaml"}, "unknown flag: --drain; see longshore run --help"},
		{"no file", []string{"run"}, "FILE is missing; see longshore run --help"},
		{"two files", []string{"explain", "a.yaml", "b.yaml"}, "expected one FILE, got 2 arguments"},
		{"output format", []string{"explain", "-o", "xml", "a.yaml"}, `--output cannot be "xml": use text, json or markdown`},
		{"brief JSON", []string{"explain", "--brief", "-o", "json", "a.yaml"}, "--brief is for --output text"},
		{"log level", []string{"version", "--log-level", "loud"}, `--log-level cannot be "loud": use debug, info, warn or error`},
		{"log format", []string{"version", "--log-format", "xml"}, `--log-format cannot be "xml": use text or json`},
		{"duration", []string{"run", "--drain-limit", "5", "x.yaml"}, `invalid argument "5" for "--drain-limit" flag: use a duration such as 5s or 1m30s`},
		{"no plugin name", []string{"plugin", "describe"}, "NAME is missing"},
		{"negative duration", []string{"run", "--drain-limit", "-5s", "x.yaml"}, "or 0 for no timeout"},
		{"exit status", []string{"run", "--config-exit-status", "0", "x.yaml"}, "use 1 to 125"},
		{"negative pace", []string{"demo", "--pace", "-5s"}, "or 0 for no pause"},
		{"unknown plugin command", []string{"plugin", "fetch"}, `unknown command "fetch" for "longshore plugin"`},
		{"no selection", []string{"retries", "cancel", "x.yaml", "--yes"}, "no retries are selected"},
		{"ID and --all", []string{"retries", "cancel", "x.yaml", "1", "--all"}, "cannot be combined"},
		{"ID and filter", []string{"retries", "run-now", "x.yaml", "1", "--state=parked"}, "cannot be combined"},
		{"empty filter", []string{"retries", "cancel", "x.yaml", "--state=parked", "--endpoint="}, "give a name"},
		{"repeated filter", []string{"retries", "list", "x.yaml", "--endpoint=a", "--endpoint=b"}, "use each filter once"},
		{"empty ID", []string{"retries", "cancel", "x.yaml", ""}, `invalid ID ""`},
		{"no ID", []string{"retries", "show", "x.yaml"}, "expected JOURNAL and one ID"},
		{"unknown state", []string{"retries", "list", "x.yaml", "--state=dead"}, "use waiting, held, running, parked, publishing or scheduled"},
		{"page size", []string{"retries", "list", "x.yaml", "--limit=0"}, "use 1 to 10000"},
		{"page start", []string{"retries", "list", "x.yaml", "--after=x"}, `invalid ID "x"`},
		{"no SQLite file", []string{"journal", "import", "x.yaml"}, "expected JOURNAL and SQLITE_FILE"},
		{"no service", []string{"journal", "import", "postgres://127.0.0.1:port/db", "x.db"}, "--service is missing"},
		{"missing file", []string{"run", "no-such-file.yaml"}, "read service file: open no-such-file.yaml: " + syscall.ENOENT.Error()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			status, out, errs := call(t, tt.args...)
			if status != ExitUsage || out != "" {
				t.Errorf("got status %d and output %q, want %d and none", status, out, ExitUsage)
			}
			if !strings.HasPrefix(errs, "longshore: ") || !strings.Contains(errs, tt.want) {
				t.Errorf("got %q, want it to contain %q", errs, tt.want)
			}
		})
	}
}

func TestBadServiceFile(t *testing.T) {
	path := filetest.Temp(t, "service.yaml", "endpoints:\n  in: {transprot: pipe}\nsubscriptions: []\n")
	for _, command := range []string{"run", "explain"} {
		t.Run(command, func(t *testing.T) {
			status, out, errs := call(t, command, path)
			want := "longshore: " + strings.Join([]string{
				path + ":2:7: endpoints.in.transport: is missing; add it: transport name, as in longshore-transport-<name>",
				path + ":2:8: endpoints.in.transprot: unknown field; did you mean transport?",
				path + ":3:16: subscriptions: is empty; add at least one entry",
			}, "\n") + "\n"
			if diff := cmp.Diff(want, errs); diff != "" {
				t.Errorf("standard error (-want +got):\n%s", diff)
			}
			if status != ExitUsage || out != "" {
				t.Errorf("got status %d and output %q, want %d and none", status, out, ExitUsage)
			}
		})
	}
}

func TestVersion(t *testing.T) {
	status, out, _ := call(t, "version", "--output", "json")
	var b buildVersion
	if err := json.Unmarshal([]byte(out), &b); err != nil || status != ExitOK {
		t.Fatalf("got status %d, %q: %v", status, out, err)
	}
	if b.Version == "" || b.Go == "" || b.Platform == "" || b.Protocol != 1 {
		t.Errorf("got %+v, want every field set", b)
	}
	_, out, _ = call(t, "version")
	if !strings.HasPrefix(out, "longshore "+b.Version) {
		t.Errorf("got %q, want the version first", out)
	}
	if status, flag, _ := call(t, "--version"); status != ExitOK || flag != out {
		t.Errorf("got status %d and %q, want the output of the version command", status, flag)
	}
}

func TestVersionComesFromBuildInfo(t *testing.T) {
	info := &debug.BuildInfo{
		Main: debug.Module{Version: "v1.2.3"},
		Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}, {Key: "vcs.modified", Value: "true"},
		},
	}
	got := versionFrom(info)
	got.Go, got.Platform = "go1.26.0", "linux/amd64"
	want := "longshore v1.2.3 (0123456789ab, modified), plugin protocol 1, go1.26.0, linux/amd64"
	if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("version (-want +got):\n%s", diff)
	}
	if got := versionFrom(nil); got.Version != "(devel)" {
		t.Errorf("got %+v without build information", got)
	}
}

func TestUnwritableOutputIsNotAUsageError(t *testing.T) {
	readOnly, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = readOnly.Close() }()
	for _, args := range [][]string{{"version"}, {"version", "-o", "json"}, {"plugin", "list", "-o", "json"}} {
		var errs bytes.Buffer
		a := &App{Args: args, Out: readOnly, Err: &errs, Environ: os.Environ(), Lookup: os.LookupEnv}
		if status := a.Main(); status != ExitInternal || !strings.Contains(errs.String(), "write output: ") {
			t.Errorf("%v: got status %d and %q, want %d", args, status, errs.String(), ExitInternal)
		}
	}
}

func TestMissingPluginErrorSuggestsPluginList(t *testing.T) {
	status, _, errs := call(t, "plugin", "describe", "no-such-transport")
	if status != ExitStart || !strings.Contains(errs, "run longshore plugin list to see the installed plugins") {
		t.Errorf("got status %d and %q", status, errs)
	}
}

func TestJSONLogEscapesWhatATerminalWouldActOn(t *testing.T) {
	var out strings.Builder
	log, err := (&App{logLevel: "info", logFormat: "json"}).logger(&out)
	if err != nil {
		t.Fatal(err)
	}
	log.Info("a\u009b\u202e")
	if !strings.Contains(out.String(), `"a\u009b\u202e"`) {
		t.Errorf("got %q, want the message escaped", out.String())
	}
}
