// SPDX-License-Identifier: Apache-2.0

package core

import (
	"strings"

	"github.com/longshore-go/longshore/internal/text/term"
)

// displayWidth returns an upper bound on the terminal width of s. It cannot be exact,
// because this package uses only the standard library, which has no width tables.
func displayWidth(s string) int {
	const firstWideRune = 0x1100
	n := 0
	for _, r := range s {
		n++
		if r >= firstWideRune {
			n++
		}
	}
	return n
}

// wrap escapes s and breaks it into lines of at most width columns, between
// words if possible.
func wrap(s string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(term.EscapeUnprintable(s)) {
		if line != "" && displayWidth(line)+1+displayWidth(word) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		for _, r := range word {
			if displayWidth(line+string(r)) > width {
				lines, line = append(lines, line), ""
			}
			line += string(r)
		}
	}
	return append(lines, line)
}

// twoColumns lays out an indented row whose left cell has the given width.
func twoColumns(left string, width int, right string) []string {
	const gap = "  "
	a, b := wrap(left, width), wrap(right, summaryColumns-width-2*len(gap))
	lines := make([]string, max(len(a), len(b)))
	copy(lines, a)
	for i, cell := range lines {
		lines[i] = gap + cell
		if i < len(b) {
			lines[i] += strings.Repeat(" ", width-displayWidth(cell)) + gap + b[i]
		}
	}
	return lines
}
