// SPDX-License-Identifier: Apache-2.0

package process

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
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

func TestEachUnusablePluginFileGetsItsOwnReason(t *testing.T) {
	const file = handshake.FilePrefix + "test"
	other := foreignBinary()
	link := filepath.Join(t.TempDir(), file)
	if err := os.Symlink("/nowhere/at/all", link); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(t.TempDir(), file)
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name     string
		path     string
		checksum string
		mode     string
		stage    Stage
		want     string
	}{
		{name: "missing", path: "/nowhere/" + file, stage: StageCheck, want: "no such file"},
		{name: "link to nothing", path: link, stage: StageCheck, want: "link to /nowhere/at/all"},
		{name: "directory", path: folder, stage: StageCheck, want: "is a directory"},
		{name: "below a file", path: pluginPath() + "/" + file, stage: StageCheck, want: "not a directory"},
		{name: "mode 0644", path: write(t, file, 0o644, other), stage: StageCheck, want: "not executable (mode 0644)"},
		{name: "text", path: write(t, file, 0o755, []byte("hello\n")), stage: StageExec, want: "neither a binary nor a script"},
		{name: "empty", path: write(t, file, 0o755, nil), stage: StageExec, want: "is empty"},
		{name: "another architecture", path: write(t, file, 0o755, other), stage: StageExec, want: "ELF binary for vax"},
		{name: "windows", path: write(t, file, 0o755, windowsBinary()), stage: StageExec, want: "Windows binary"},
		{name: "no interpreter", path: write(t, file, 0o755, []byte("#!/nowhere/python -u\n")), stage: StageExec, want: "interpreter /nowhere/python"},
		{name: "not a plugin", path: write(t, file, 0o755, []byte("#!/bin/sh\n")), stage: StageHandshake, want: "exited with status 0 before its handshake"},
		{name: "another protocol version", path: pluginPath(), mode: "version", stage: StageHandshake, want: "version 99"},
		{name: "wrong checksum", path: pluginPath(), checksum: "sha256:" + strings.Repeat("ab", 32), stage: StageCheck, want: "checksum is sha256:"},
		{name: "no checksum", path: pluginPath(), checksum: "md5:abc", stage: StageCheck, want: `"md5:abc" is not a valid checksum`},
		{name: "another name", path: "/bin/sh", stage: StageLocate, want: "must be named " + file},
	}
	seen := map[string]string{}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			root := privateRoot(t)
			o := optionsForMode(t, tt.mode)
			o.Path, o.Checksum = tt.path, tt.checksum
			_, err := Start(t.Context(), 1, o)
			var start *StartError
			if !errors.As(err, &start) {
				t.Fatalf("got %v", err)
			}
			t.Log(err)
			if errors.Is(err, os.ErrDeadlineExceeded) || start.Stage != tt.stage || !strings.Contains(start.Reason, tt.want) || start.Path != tt.path || start.Fix == "" {
				t.Errorf("got %+v", start)
			}
			if was, ok := seen[start.Reason]; ok {
				t.Errorf("the same reason as %s", was)
			}
			seen[start.Reason] = tt.name
			if left := runDirsIn(t, root); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

// foreignBinary is the header of an ELF executable for a VAX.
func foreignBinary() []byte {
	return append([]byte("\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x4b\x00\x01"), make([]byte, 64)...)
}

// windowsBinary is the header of a Windows executable.
func windowsBinary() []byte {
	b := make([]byte, 1024)
	copy(b, "MZ")
	b[0x3c] = 0x80
	copy(b[0x80:], "PE\x00\x00\x64\x86")
	return b
}

func TestChecksumErrorOfALinkedTransportAdvisesRemovingIt(t *testing.T) {
	_, err := Start(t.Context(), 1, Options{Name: "test", Linked: true, Checksum: checksumPrefix + strings.Repeat("0", 64)})
	if err == nil || !strings.Contains(err.Error(), "remove the checksum") {
		t.Errorf("got %v, want advice to remove the checksum", err)
	}
}

// Checksums work for binaries and scripts. A file that is replaced after its check is never executed.
func TestChecksum(t *testing.T) {
	const file = handshake.FilePrefix + "test"
	script := []byte("#!/bin/sh\nexec " + pluginPath() + "\n")
	tests := []struct {
		name    string
		path    string
		content []byte
	}{
		{"binary", pluginPath(), binary(t)},
		{"script", write(t, file, 0o755, script), script},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			sum := sha256.Sum256(tt.content)
			o := optionsForMode(t, "")
			o.Path, o.Checksum = tt.path, "sha256:"+hex.EncodeToString(sum[:])
			p := start(t, o)
			configure(t, p)
		})
	}

	t.Run("replaced in between", func(t *testing.T) {
		path := write(t, file, 0o755, binary(t))
		sum := sha256.Sum256(binary(t))
		program, bad := openProgram(path, "sha256:"+hex.EncodeToString(sum[:]))
		if bad != nil {
			t.Fatal(bad)
		}
		defer program.close()
		evil := write(t, file, 0o755, []byte("#!/bin/sh\necho replaced\n"))
		if err := os.Rename(evil, path); err != nil {
			t.Fatal(err)
		}
		c, pipes, err := spawn(program, nil, nil)
		if runtime.GOOS == "darwin" {
			if err == nil {
				t.Fatal("the replaced file was executed")
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		defer pipes.close()
		var output string
		eachLine(pipes.stderr, func(line []byte) { output += string(line) })
		<-c.done
		if !strings.Contains(output, "is a transport plugin") {
			t.Errorf("got stderr %q, want the original plugin's usage message", output)
		}
	})
}

// Locate returns the plugin from the first directory that has a usable one.
func TestLocateOrder(t *testing.T) {
	const name = "locate-order"
	const file = handshake.FilePrefix + name
	dirs := map[string]string{}
	for _, origin := range []string{"plugin-dir", "data", "path1", "path2"} {
		dirs[origin] = t.TempDir()
	}
	t.Setenv(handshake.EnvPluginDir, dirs["plugin-dir"])
	t.Setenv("XDG_DATA_HOME", dirs["data"])
	t.Setenv("PATH", strings.Join([]string{".", "", dirs["path1"], "relative", dirs["path2"]}, ":"))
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

	if err := os.Chmod(places[0], 0o644); err != nil {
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
		path := "/x/" + handshake.FilePrefix + name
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
		if in.check() == nil && fmt.Sprintf("%d %d %s %s", in.core, in.version, in.network, in.protocol) != "1 1 unix grpc" {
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
		if d := cmp.Diff(want, (&LocateError{Candidates: places}).describeCandidates()); d != "" {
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
	if !strings.HasPrefix(got, "use an installed transport (pipe, zmq), or put longshore-transport-zeromq ") {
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
