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
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

const (
	module = "github.com/longshore-go/longshore/"
	root   = "../.."
)

// public lists the patterns of the packages that users can import.
var public = []string{"./core/...", "./pluginapi/...", "./host/...", "./plugins/..."}

func TestAPIOnlyGrows(t *testing.T) {
	readSources(t)
	files := exportFiles(t)
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	var packages []*types.Package
	for _, path := range slices.Sorted(maps.Keys(files)) {
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatalf("import %s: %v", path, err)
		}
		packages = append(packages, pkg)
	}
	text := filetest.Text(t, "testdata/released.txt")
	released := slices.Collect(strings.Lines(text))
	moved := findMoves(packages, released)
	var current []string
	for _, pkg := range packages {
		current = append(current, describe(pkg, moved)...)
	}
	for _, line := range without(released, current) {
		t.Errorf("released API was removed or changed: %s", line)
	}
	golden.Compare(t, "testdata/added.txt", []byte(strings.Join(without(current, released), "")))
}

func TestSnapshotDistinguishesBreakingChangesFromAdditions(t *testing.T) {
	lines := func(source string, released []string) []string {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "p.go", "package p; "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := new(types.Config).Check("p", fset, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return describe(pkg, findMoves([]*types.Package{pkg}, released))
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
		{"type S struct{ A int }", "type S = T; type T struct{ B int }", true},
		{"type S int; func (S) M() {}", "type S = T; type T int", true},
		{"type I interface{ A() }", "type I = J; type J interface{ A(); B() }", true},
		{"type S int; type T int", "type S = U; type T = U; type U int", true},
		{"type S struct{ A int }; func (S) M(S) {}", "type S = T; type T struct{ A int }; func (T) M(T) {}", false},
		{"func F(a int) {}", "func F(b int) {}", false},
		{"type S struct{ A int }", "type S struct{ A, B int }; func (S) M() {}", false},
		{"type S struct{ A int `doc:\"a\"` }", "type S struct{ A int `doc:\"b\"` }", false},
	} {
		released := lines(c.before, nil)
		if lost := without(released, lines(c.after, released)); (len(lost) > 0) != c.breaks {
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

// exportFiles maps each public package to the file that holds its export data.
func exportFiles(t *testing.T) map[string]string {
	t.Helper()
	args := []string{"list", "-export", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}} {{.Export}}{{end}}`}
	cmd := exec.CommandContext(t.Context(), "go", append(args, public...)...)
	cmd.Dir, cmd.Stderr = root, t.Output()
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0") // share the build cache with make build
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	files := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		if path, file, _ := strings.Cut(strings.TrimSpace(line), " "); !slices.Contains(strings.Split(path, "/"), "internal") {
			files[path] = file
		}
	}
	return files
}
