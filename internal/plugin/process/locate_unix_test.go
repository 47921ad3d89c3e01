// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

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
			root := tempdir.ForPlugins(t)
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
