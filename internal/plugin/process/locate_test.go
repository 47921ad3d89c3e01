// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// write creates a file in a new temporary directory and returns its path.
func write(t *testing.T, name string, mode os.FileMode, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, mode); err != nil {
		t.Fatal(err)
	}
	return path
}

func binary(t *testing.T) []byte {
	t.Helper()
	return filetest.Read(t, pluginPath())
}

func TestChecksumErrorOfALinkedTransportAdvisesRemovingIt(t *testing.T) {
	_, err := Start(t.Context(), 1, Options{Name: "test", Linked: true, Checksum: checksumPrefix + strings.Repeat("0", 64)})
	if err == nil || !strings.Contains(err.Error(), "remove the checksum") {
		t.Errorf("got %v, want advice to remove the checksum", err)
	}
}

// Locate returns the plugin from the first directory that has a usable one.
func TestLocateOrder(t *testing.T) {
	const name = "locate-order"
	file := handshake.FileName(name)
	dirs := map[string]string{}
	for _, origin := range []string{"plugin-dir", "data", "path1", "path2"} {
		dirs[origin] = t.TempDir()
	}
	t.Setenv(handshake.EnvPluginDir, dirs["plugin-dir"])
	t.Setenv("XDG_DATA_HOME", dirs["data"])
	t.Setenv("PATH", strings.Join([]string{".", "", dirs["path1"], "relative", dirs["path2"]}, string(filepath.ListSeparator)))
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	places := []string{
		filepath.Join(dirs["plugin-dir"], file),
		filepath.Join(filepath.Dir(executable), file),
		filepath.Join(dirs["data"], "longshore", "plugins", file),
		filepath.Join(dirs["path1"], file),
		filepath.Join(dirs["path2"], file),
	}

	_, err = Locate(name, "")
	var failed *LocateError
	if !errors.As(err, &failed) {
		t.Fatalf("got %v, want a LocateError", err)
	}
	t.Log(err)
	var looked []string
	for _, p := range failed.Candidates {
		looked = append(looked, p.Path)
	}
	if diff := cmp.Diff(places, looked); diff != "" {
		t.Errorf("places (-want +got):\n%s", diff)
	}
	for _, place := range looked[:3] {
		if !strings.Contains(err.Error(), filepath.Dir(place)) {
			t.Errorf("%s is not named in %v", place, err)
		}
	}
	if got := err.Error(); !strings.Contains(got, "; PATH (2 directories): no such file") || strings.Contains(got, dirs["path1"]) {
		t.Errorf("PATH is not named once in %v", err)
	}

	// Install the plugin in each directory, from last to first. Each new file takes precedence.
	for i := len(places) - 1; i >= 0; i-- {
		if err := os.MkdirAll(filepath.Dir(places[i]), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(places[i], []byte("#!/bin/sh\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Remove(places[i]) })
		if got, err := Locate(name, ""); err != nil || got != places[i] {
			t.Errorf("got %s, %v, want %s", got, err, places[i])
		}
	}
	var listed, hidden []string
	for _, p := range List() {
		if p.Name == name {
			listed = append(listed, p.Path)
			if p.Hidden {
				hidden = append(hidden, p.Path)
			}
		}
	}
	if diff := cmp.Diff(places, listed); diff != "" {
		t.Errorf("list (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(places[1:], hidden); diff != "" {
		t.Errorf("hidden (-want +got):\n%s", diff)
	}

	if err := makeUnexecutable(places[0]); err != nil {
		t.Fatal(err)
	}
	if got, err := Locate(name, ""); err != nil || got != places[1] {
		t.Errorf("with an unusable first: got %s, %v", got, err)
	}
}

func TestLocateValidatesTransportNames(t *testing.T) {
	for _, name := range []string{"", "../evil", "a/b", "A", "a b", "-x", ".", strings.Repeat("a", 65), "a\x00b"} {
		var start *StartError
		if _, err := Locate(name, pluginPath()); !errors.As(err, &start) || start.Stage != StageLocate {
			t.Errorf("%q: got %v", name, err)
		}
	}
	for _, name := range []string{"mqtt", "my-transport_2", "9p"} {
		path := filepath.Join(t.TempDir(), handshake.FileName(name))
		if got, err := Locate(name, path); err != nil || got != path {
			t.Errorf("%q: got %q, %v", name, got, err)
		}
	}
}

func FuzzParseHandshake(f *testing.F) {
	for _, s := range []string{"1|1|unix|/tmp/x|grpc", "1|1|unix|/tmp/x|grpc|cert|true", "1|1|tcp|:1", "a|b|c|d", "|||", "1|1||x"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		in, ok := parseHandshake(line)
		if !ok {
			return
		}
		if strings.Count(string(line), "|") < 3 || in.network == "" {
			t.Errorf("%q was parsed as a handshake", line)
		}
		if in.check() == nil && fmt.Sprintf("%d %d %s %s", in.core, in.version, in.network, in.protocol) != "1 1 "+pluginNetwork+" grpc" {
			t.Errorf("%q passes", line)
		}
	})
}

// The error lists a directory on PATH only if the search failed there for a reason other than a missing file.
func TestLocateErrorNamesWhatMatters(t *testing.T) {
	const none = "no such file"
	for want, places := range map[string][]Candidate{
		"PATH (1 directory): " + none: {{Origin: "PATH", Path: "/a/p", Reason: none}},
		"PATH: lists no directories":  {{Origin: "PATH", Reason: "lists no directories"}},
		"data (/d): " + none + "; PATH (3 directories): " + none: {
			{Origin: "data", Path: "/d/p", Reason: none}, {Origin: "PATH", Path: "/a/p", Reason: none},
			{Origin: "PATH", Path: "/b/p", Reason: none}, {Origin: "PATH", Path: "/c/p", Reason: none},
		},
		"PATH (2 directories): " + none + "; PATH (/b): it is not executable": {
			{Origin: "PATH", Path: "/a/p", Reason: none}, {Origin: "PATH", Path: "/b/p", Reason: "it is not executable"},
			{Origin: "PATH", Path: "/c/p", Reason: none},
		},
	} {
		if d := cmp.Diff(filepath.FromSlash(want), (&LocateError{Candidates: places}).describeCandidates()); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	}
}

func TestLocateErrorEndsWithAnInstallCommand(t *testing.T) {
	for want, e := range map[string]*LocateError{
		"run: longshore plugin install mqtt":                                       {Name: "mqtt"},
		"run: longshore plugin install MODULE|PATH":                                {Name: "harbour"},
		"run: go mod edit -tool MODULE/longshore-transport-harbour && go mod tidy": {Name: "harbour", builtByGoCommand: true},
		Module + "/plugins/zmq/longshore-transport-zmq && go mod tidy":             {Name: "zmq", builtByGoCommand: true},
	} {
		if got := e.Fix(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want suffix %q", got, want)
		}
	}
	got := (&LocateError{Name: "zeromq", Installed: []string{"pipe", "zmq"}}).Fix()
	if !strings.HasPrefix(got, "use an installed transport (pipe, zmq), or put longshore-transport-zeromq"+handshake.ExeSuffix()+" ") {
		t.Errorf("got %q", got)
	}
}

func TestMissingPluginThatOnlyLockedServicesHaveIsExplained(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	path := VersionPath(DataDir(), "harbour", checksumPrefix+strings.Repeat("0", 64))
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o700)); err != nil {
		t.Fatal(err)
	}
	_, err := Locate("harbour", "")
	if err == nil || !strings.Contains(err.Error(), "only for locked services") {
		t.Errorf("got %v, want it to say that only locked services have the plugin", err)
	}
}
