// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Problem is one error or warning about a file.
type Problem struct {
	Position
	Path    string // such as "subscriptions[0].retry_to.to"; empty for the whole file
	Message string // what is wrong
	Fix     string // what to do
}

// Error lists the problems of an invalid file, sorted by position.
type Error struct {
	File     string
	Problems []Problem
	// Unavailable reports that a secret file or environment variable is missing or unusable.
	// The same file may load later.
	Unavailable bool
}

// Error returns a line for each of the first problems, and counts the others.
func (e *Error) Error() string { return strings.Join(formatProblems(e.File, e.Problems), "\n") }

// Warnings describes the values that are valid but probably not what their author meant.
func (f *File) Warnings() []string { return formatProblems(f.name, sorted(f.warnings)) }

func formatProblems(file string, ps []Problem) []string {
	return FormatFirst(file, ps, func(p Problem) string { return p.Format(file) })
}

// FormatFirst returns a line for each of a file's first ten problems, and one that counts the others.
func FormatFirst[T any](file string, problems []T, line func(T) string) (lines []string) {
	const shown = 10
	for _, p := range problems[:min(len(problems), shown)] {
		lines = append(lines, line(p))
	}
	if len(problems) > shown {
		lines = append(lines, fmt.Sprintf("%s: %d more not shown", file, len(problems)-shown))
	}
	return lines
}

// Format returns the problem as one line: "file:line:column: path: message; fix".
func (p Problem) Format(file string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s:%d:%d: ", file, p.Line, p.Column)
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	b.WriteString(p.Message)
	if p.Fix != "" {
		b.WriteString("; " + p.Fix)
	}
	return b.String()
}

// sorted returns problems in the order of the file, without duplicates.
func sorted(ps []Problem) []Problem {
	return slices.Compact(slices.SortedStableFunc(slices.Values(ps), func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column), strings.Compare(a.Path, b.Path))
	}))
}

// oneOf joins names as "a, b or c".
func oneOf(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
}
