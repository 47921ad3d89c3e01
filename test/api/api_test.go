// SPDX-License-Identifier: Apache-2.0

package api

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/golden"
)

const (
	module = "github.com/longshore-go/longshore/"
	root   = "../.."
)

// public lists the trees that hold importable packages.
var public = []string{"./core/...", "./pluginapi/...", "./host/...", "./plugins/..."}

func TestAPIOnlyGrows(t *testing.T) {
	readSources(t)
	files := exportFiles(t)
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	var current []string
	for _, path := range publicPackages(t) {
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatalf("import %s: %v", path, err)
		}
		current = append(current, describe(pkg)...)
	}
	text, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := slices.Collect(strings.Lines(string(text)))
	for _, line := range without(released, current) {
		t.Errorf("released API was removed or changed: %s", line)
	}
	golden.Compare(t, "testdata/added.txt", []byte(strings.Join(without(current, released), "")))
}

func TestSnapshotTellsBreakingChangesFromAdditions(t *testing.T) {
	lines := func(source string) []string {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "p.go", "package p; "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := new(types.Config).Check("p", fset, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return describe(pkg)
	}
	for _, c := range []struct {
		before, after string
		breaks        bool
	}{
		{"type I interface{ A() }", "type I interface{ A(); B() }", true},
		{"type I interface{ A() }", "type I interface{ A(); b() }", true},
		{"type S struct{ A int }", "type S struct{}; type T struct{ A int }", true},
		{"type S struct{ A int }", "type S struct{ A int; b []int }", true},
		{"type S struct{ A int `json:\"a\"` }", "type S struct{ A int `json:\"b\"` }", true},
		{"const C = 1", "const C = 2", true},
		{"func F(...int) {}", "func F([]int) {}", true},
		{"func F(a int) {}", "func F(b int) {}", false},
		{"type S struct{ A int }", "type S struct{ A, B int }; func (S) M() {}", false},
		{"type S struct{ A int `doc:\"a\"` }", "type S struct{ A int `doc:\"b\"` }", false},
	} {
		if lost := without(lines(c.before), lines(c.after)); (len(lost) > 0) != c.breaks {
			t.Errorf("%s -> %s: lost %q, want breaking = %v", c.before, c.after, lost, c.breaks)
		}
	}
}

// without returns the lines of a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(line string) bool { return slices.Contains(b, line) })
}

// readSources stats every source file, so that an edit invalidates the test cache.
func readSources(t *testing.T) {
	t.Helper()
	for _, tree := range public {
		err := filepath.WalkDir(filepath.Join(root, strings.TrimSuffix(tree, "...")), func(path string, e fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") {
				_, err = os.Stat(path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// publicPackages returns the paths of the packages that people import.
func publicPackages(t *testing.T) []string {
	t.Helper()
	var paths []string
	for line := range strings.Lines(list(t, append([]string{"-f", "{{.Name}} {{.ImportPath}}"}, public...)...)) {
		name, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name != "main" && !slices.Contains(strings.Split(path, "/"), "internal") {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		t.Fatal("go list knows no public package")
	}
	return paths
}

// exportFiles maps the public packages, and all that they import, to the files
// in which the compiler keeps what they export.
func exportFiles(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	args := append([]string{"-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}} {{.Export}}{{end}}"}, publicPackages(t)...)
	for line := range strings.Lines(list(t, args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return files
}

// list runs go list for Linux, so that the files are the same wherever the test
// runs.
func list(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "GOFLAGS=", "CGO_ENABLED=0")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	return string(out)
}
