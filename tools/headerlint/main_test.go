// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go/parser"
	"go/token"
	"testing"
)

func TestOnlyWhatTheConditionTestsMayStayInAHeader(t *testing.T) {
	for source, want := range map[string]int{
		"if err := f(); err != nil {}":            0,
		"if c.conn, err = dial(); err != nil {}":  0,
		"if v, ok = m[k]; !ok {}":                 0,
		"if got, want := f(), 1; got != want {}":  0,
		"switch n := f(); { case n > 1: }":        0,
		"switch v := f(); v.(type) {}":            0,
		"if c.offset = next; err != nil {}":       1,
		"if c.err = err; err != nil {}":           1,
		"if q = append(q, m); len(q) == 1 {}":     1,
		"if n++; n > 1 {}":                        1,
		"if n += 2; n > 1 {}":                     1,
		"if wake(); idle {}":                      1,
		"if last := len(q) - 1; full {}":          1,
		"if a, b := f(), g(); a > 0 {}":           1,
		"if idle {} else if wake(); done {}":      1,
		"switch text := f(); { case err != nil:}": 1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p; func _() { "+source+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unrelatedStatements(file)); got != want {
			t.Errorf("%s: got %d findings, want %d", source, got, want)
		}
	}
}
