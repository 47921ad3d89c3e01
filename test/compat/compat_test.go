// SPDX-License-Identifier: Apache-2.0

//go:build unix

// Package compat_test checks that today's code reads the files of earlier releases.
//
// Each directory in testdata/releases was written by that release's own code; see make
// baseline, and may not be edited. The files in testdata/services were written for commit 5efd7c5.
// They may change only by an upgrade step in the changelog.
package compat_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// bin is the directory that holds today's CLI and plugins.
var bin string

// transports lists the names of the bundled transport plugins.
var transports = strings.Split(process.BundledNames, ", ")

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	paralleltest.AtMost(8) // the tests of journals spend much of their time waiting for polls
	programs := []string{"./cmd/longshore"}
	for _, name := range transports {
		programs = append(programs, "./plugins/"+name+"/longshore-transport-"+name)
	}
	var err error
	if bin, err = os.MkdirTemp("", "compat"); err == nil {
		err = programtest.BuildInto(bin, programs...)
	}
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	os.RemoveAll(bin)
	os.Exit(code)
}

// Each service file prints the key, payload and headers of a stream's records. It reads all records,
// or starts at a sequence number, or resumes from the stored group position.
func TestStreamsReadAsInTheReleaseThatWroteThem(t *testing.T) {
	each(t, "releases/*/*.txt", func(t *testing.T, path string) {
		got := run(t, copyStream(t, filepath.Dir(path)), strings.TrimSuffix(filepath.Base(path), ".txt"), "")
		if diff := cmp.Diff(got, string(read(t, path))); diff != "" {
			t.Errorf("records (-got +want):\n%s", diff)
		}
	})
}

func TestKeyIndexContinuesSequencesOfDeletedRecords(t *testing.T) {
	each(t, "releases/*", func(t *testing.T, release string) {
		stream := copyStream(t, release)
		run(t, stream, "append", "[retired] new\n")
		added, _ := strings.CutPrefix(run(t, stream, "replay", ""), string(read(t, release+"/replay.txt")))
		wantRecord(t, added, "retired new", 4)
	})
}

func TestStoredGroupPositionAdvances(t *testing.T) {
	each(t, "releases/*", func(t *testing.T, release string) {
		stream := copyStream(t, release)
		run(t, stream, "group", "")
		run(t, stream, "append", "[orders] new\n")
		wantRecord(t, run(t, stream, "group", ""), "orders new", 66)
	})
}

// The test runs "longshore explain", which validates a service file against the plugins without connecting.
func TestServiceFilesLoadWithEverySubscription(t *testing.T) {
	type subscription struct {
		Endpoint string `json:"endpoint" yaml:"from"`
		Name     string `json:"subscription" yaml:"name"`
	}
	each(t, "services/*.yaml", func(t *testing.T, path string) {
		var want struct{ Subscriptions []subscription }
		if err := yaml.Unmarshal(read(t, path), &want); err != nil {
			t.Fatal(err)
		}
		var got []subscription
		if err := json.Unmarshal(longshore(t, "/stream", "", "explain", "-o", "json", path), &got); err != nil {
			t.Fatal(err)
		}
		byName := cmpopts.SortSlices(func(a, b subscription) bool { return a.Name < b.Name })
		if diff := cmp.Diff(got, want.Subscriptions, byName); diff != "" {
			t.Errorf("subscriptions (-got +want):\n%s", diff)
		}
	})
}

func TestConformanceReportsLoadWithEveryField(t *testing.T) {
	each(t, "releases/*/report.json", func(t *testing.T, path string) {
		want := read(t, path)
		report, err := reportfile.Read(bytes.NewReader(want))
		if err != nil {
			t.Fatal(err)
		}
		got, err := report.JSON()
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(string(got), string(want)); diff != "" {
			t.Errorf("report after a round trip (-got +want):\n%s", diff)
		}
	})
}

// each runs a subtest for every path in testdata that matches pattern.
func each(t *testing.T, pattern string, test func(t *testing.T, path string)) {
	t.Helper()
	paths, err := filepath.Glob("testdata/" + pattern)
	if len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimPrefix(path, "testdata/"), func(t *testing.T) { test(t, path) })
	}
}

func wantRecord(t *testing.T, got, record string, sequence int) {
	t.Helper()
	header := fmt.Sprint("STREAM_SEQUENCE=", sequence)
	if strings.Count(got, "\n") != 1 || !strings.HasPrefix(got, record+" ") || !slices.Contains(strings.Fields(got), header) {
		t.Errorf("got %q, want only %q with %s", got, record, header)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func copyStream(t *testing.T, release string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(release+"/stream")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// run runs a service until it exits, and returns its output.
func run(t *testing.T, stream, service, stdin string) string {
	t.Helper()
	return string(longshore(t, stream, stdin, "run", "testdata/services/"+service+".yaml"))
}

func longshore(t *testing.T, stream, stdin string, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "longshore"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "STREAM=" + stream, "TZ=UTC"}
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("longshore %s: %v", strings.Join(args, " "), err)
	}
	return out
}
