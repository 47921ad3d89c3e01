// SPDX-License-Identifier: Apache-2.0

package tools_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// setupVariables are read only by TestMain functions, so an init that changes them adds no test cases.
var setupVariables = []string{"atExit", "children", "closeMoto", "programs"}

var integrationTag = regexp.MustCompile(`(?m)^//go:build .*integration`)

// The integration tier runs only the tests in tagged files. If such a file added cases to an
// untagged test, neither tier would run them.
func TestTaggedFilesAddNoCasesToUntaggedTests(t *testing.T) {
	tagged := 0
	checkout := os.DirFS("..")
	check(t, fs.WalkDir(checkout, ".", func(path string, entry fs.DirEntry, err error) error {
		if (path == ".cache" || path == ".git") && entry.IsDir() { // in a git worktree, .git is a file
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		source, err := fs.ReadFile(checkout, path)
		if integrationTag.Match(source) {
			tagged++
			checkTaggedFile(t, path, source)
		}
		return err
	}))
	if tagged == 0 {
		t.Error("found no file with the integration tag")
	}
}

func checkTaggedFile(t *testing.T, path string, source []byte) {
	const fix = "run the extra cases from a test in a tagged file"
	if strings.Contains(string(integrationTag.Find(source)), "!integration") {
		t.Errorf("%s lets untagged tests differ between the tiers: %s", path, fix)
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, source, 0)
	check(t, err)
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name != "init" {
			continue
		}
		for _, statement := range f.Body.List {
			if !usesSetupVariable(statement) {
				t.Errorf("%s: init may add cases to an untagged test: %s, or extend setupVariables", path, fix)
			}
		}
	}
}

func usesSetupVariable(statement ast.Stmt) bool {
	for node := range ast.Preorder(statement) {
		if name, ok := node.(*ast.Ident); ok && slices.Contains(setupVariables, name.Name) {
			return true
		}
	}
	return false
}
