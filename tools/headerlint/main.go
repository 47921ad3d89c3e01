// SPDX-License-Identifier: Apache-2.0

// Command headerlint reports if and switch headers that hide an unrelated statement.
// A header may declare a variable that its condition tests, or assign an err or an ok
// that it tests:
//
//	if n := len(queue); n > limit {
//	if conn, err = dial(); err != nil {
//
// The arguments are directories, which are searched for Go files.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	failed := false
	for _, dir := range os.Args[1:] {
		found, err := checkTree(dir)
		if err != nil {
			fmt.Fprintln(os.Stderr, "headerlint:", err)
			os.Exit(2)
		}
		for _, at := range found {
			fmt.Fprintf(os.Stderr, "%s: the header hides a statement; move it to its own line\n", at)
			failed = true
		}
	}
	if failed {
		os.Exit(1)
	}
}

// checkTree checks the Go files under dir, except those in hidden directories.
func checkTree(dir string) ([]token.Position, error) {
	var found []token.Position
	files := token.NewFileSet()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != dir && strings.HasPrefix(entry.Name(), "."):
			return filepath.SkipDir
		case entry.IsDir() || filepath.Ext(path) != ".go":
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, statement := range unrelatedStatements(file) {
			found = append(found, files.Position(statement.Pos()))
		}
		return nil
	})
	return found, err
}

// unrelatedStatements returns the statements that must move out of their headers.
func unrelatedStatements(file *ast.File) []ast.Stmt {
	if ast.IsGenerated(file) {
		return nil
	}
	var found []ast.Stmt
	for node := range ast.Preorder(file) {
		statement, conditions := header(node)
		if statement != nil && !belongsInHeader(statement, conditions) {
			found = append(found, statement)
		}
	}
	return found
}

// header returns the statement in the header of an if or a switch, and the conditions
// that follow it. The statement is nil if there is none.
func header(node ast.Node) (statement ast.Stmt, conditions []ast.Node) {
	switch node := node.(type) {
	case *ast.IfStmt:
		return node.Init, []ast.Node{node.Cond}
	case *ast.TypeSwitchStmt:
		return node.Init, []ast.Node{node.Assign}
	case *ast.SwitchStmt:
		if node.Tag != nil {
			conditions = append(conditions, node.Tag)
		}
		for _, clause := range node.Body.List {
			for _, value := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, value)
			}
		}
		return node.Init, conditions
	}
	return nil, nil
}

// belongsInHeader reports whether statement does nothing but produce values that the conditions test.
func belongsInHeader(statement ast.Stmt, conditions []ast.Node) bool {
	assign, ok := statement.(*ast.AssignStmt)
	if !ok {
		return false
	}
	tested := 0
	for _, target := range assign.Lhs {
		if mentions(conditions, target) && (assign.Tok == token.DEFINE || isStatus(target)) {
			tested++
		}
	}
	// Of the results of one call, the conditions need to test only one.
	return tested >= len(assign.Rhs)
}

// isStatus reports whether target is named like an error or a success flag.
func isStatus(target ast.Expr) bool {
	name := strings.ToLower(types.ExprString(target))
	return name == "ok" || strings.HasSuffix(name, "err")
}

// mentions reports whether one of conditions contains target.
func mentions(conditions []ast.Node, target ast.Expr) bool {
	want := types.ExprString(target)
	for _, condition := range conditions {
		for node := range ast.Preorder(condition) {
			if e, ok := node.(ast.Expr); ok && types.ExprString(e) == want {
				return true
			}
		}
	}
	return false
}
