// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"go/format"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

// Every generated file is well formed and matches the golden file.
func TestModule(t *testing.T) {
	files, err := Module{Name: "harbour", Path: "github.com/somebody/longshore-transport-harbour", Version: "v1.2.3"}.Files()
	if err != nil {
		t.Fatal(err)
	}
	var all bytes.Buffer
	for _, f := range files {
		fmt.Fprintf(&all, "-- %s --\n%s", f.Name, f.Text)
		if strings.Contains(string(f.Text), "[[") || !bytes.HasSuffix(f.Text, []byte("\n")) {
			t.Errorf("%s has an unexpanded placeholder, or lacks a final newline", f.Name)
		}
		switch path.Ext(f.Name) {
		case ".go":
			if tidy, err := format.Source(f.Text); err != nil || !bytes.Equal(tidy, f.Text) {
				t.Errorf("%s is not formatted by gofmt: %v", f.Name, err)
			}
		case ".yml", ".yaml":
			var tree map[string]any
			if err := yaml.Unmarshal(f.Text, &tree); err != nil {
				t.Errorf("%s: %v", f.Name, err)
			}
		}
	}
	golden.Compare(t, "testdata/module.golden", all.Bytes())
}

// The template's go.mod requires the same Go version as longshore's.
func TestGoVersion(t *testing.T) {
	own := filetest.Text(t, "../../../../go.mod")
	text, err := templates.ReadFile("template/go.mod.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(own) {
		if strings.HasPrefix(line, "go ") && !strings.Contains(string(text), "\n"+line) {
			t.Errorf("go.mod of the template lacks %q", line)
		}
	}
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	other := t.TempDir()
	filetest.Write(t, filepath.Join(other, "go.mod"), "module example.com/other\n")
	for _, tt := range []struct {
		name   string
		module Module
		want   ArgumentError
	}{
		{"upper case", Module{Name: "My Queue"}, ArgumentError{"NAME", `cannot be "My Queue"`, "use my-queue"}},
		{"dots", Module{Name: "kafka.v2"}, ArgumentError{"NAME", `cannot be "kafka.v2"`, "use kafka-v2"}},
		{"begins with a dash", Module{Name: "-x"}, ArgumentError{"NAME", `cannot be "-x"`, "use x"}},
		{"a path", Module{Name: "../x"}, ArgumentError{"NAME", `cannot be "../x"`, "use x"}},
		{"empty", Module{Name: ""}, ArgumentError{"NAME", `cannot be ""`, "choose one like"}},
		{"no ASCII letter", Module{Name: "ж"}, ArgumentError{"NAME", `cannot be "ж"`, "choose one like"}},
		{"a newline", Module{Name: "x\n"}, ArgumentError{"NAME", `cannot be "x\n"`, "use x"}},
		{"too long", Module{Name: strings.Repeat("x", 65)}, ArgumentError{"NAME", "has 65 characters, and the limit is 64", "choose one like"}},
		{"the program's name", Module{Name: "longshore-transport-x"}, ArgumentError{"NAME", "the prefix longshore-transport- is added automatically", "use x"}},
		{"module with a space", Module{Name: "x", Path: "a b"}, ArgumentError{"--module", `cannot be "a b"`, "use one like github.com/you/longshore-transport-x"}},
		{"module with an empty part", Module{Name: "x", Path: "a//longshore-transport-x"}, ArgumentError{"--module", "invalid module path", "use one like"}},
		{"module with the wrong last element", Module{Name: "x", Path: "github.com/me/x"}, ArgumentError{"--module", `cannot be "github.com/me/x"`, "use github.com/me/x/longshore-transport-x"}},
		{"replace with a missing directory", Module{Name: "x", Replace: "no-such-folder"}, ArgumentError{"--replace", "no readable go.mod", "go.mod of github.com/longshore-go/longshore"}},
		{"replace with another module", Module{Name: "x", Replace: other}, ArgumentError{"--replace", "declares module example.com/other", "go.mod of github.com/longshore-go/longshore"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			_, err := tt.module.Write()
			var got *ArgumentError
			if !errors.As(err, &got) {
				t.Fatalf("got %v, want an *ArgumentError", err)
			}
			if got.Argument != tt.want.Argument || !strings.Contains(got.Reason, tt.want.Reason) || !strings.Contains(got.Fix, tt.want.Fix) {
				t.Errorf("got %q, want %+v", got, tt.want)
			}
			if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
				t.Errorf("%v: got the files %v, want none", err, left)
			}
		})
	}
	for _, path := range []string{"", "longshore-transport-x", "a.b/c/longshore-transport-x", "a.b/longshore-transport-x/v2"} {
		if _, err := (Module{Name: "x", Path: path}).Files(); err != nil {
			t.Errorf("module %q: %v", path, err)
		}
	}
}
