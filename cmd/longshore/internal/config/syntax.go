// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

var (
	// bracedText matches the references and placeholders that YAML can mistake for a mapping.
	bracedText = regexp.MustCompile(`\$\{[^{}\n]*\}|\{(name[-/.0-9]*|header:[^\s{}]+)\}`)
	// strayAliasMarker matches a value that starts with * or & but is not a YAML alias
	// or anchor.
	strayAliasMarker = regexp.MustCompile(`[:\[,-]\s*[*&]([^\w-]|$)`)
	// unquotedURL matches an unquoted URL inside {...} that contains ? or [. YAML ends
	// the value at those characters.
	unquotedURL = regexp.MustCompile(`\{.*:\s+\w+://\S*[?\[]`)
)

// syntaxError adds a position and a fix to an error of the YAML parser. The parser
// gives the line number only in its error text. That line is often the start of the
// enclosing block rather than the mistake.
func syntaxError(name string, text []byte, err error) *Error {
	p := Problem{Position: Position{1, 1}, Message: strings.TrimPrefix(err.Error(), "yaml: "), Fix: "fix the YAML"}
	if n, _ := fmt.Sscanf(p.Message, "line %d:", &p.Line); n == 1 {
		_, p.Message, _ = strings.Cut(p.Message, ": ")
		p.Fix += " on or before this line"
	}
	if at := findBadEncoding(text); at >= 0 {
		p = Problem{Position: positionOf(text, at), Message: "the file is not UTF-8 text", Fix: "save it as UTF-8"}
	} else if at := findUnquotedBrace(text); at >= 0 {
		p = Problem{Position: positionOf(text, at), Message: "YAML reads this brace as the start of a mapping", Fix: `put the whole value in quotes, as in "${env:NAME}"`}
	} else if ps := likelyCauses(findLookalikes(text), func(line int) bool { return line >= p.Line-1 && line <= p.Line+1 }); ps != nil {
		return &Error{File: name, Problems: ps}
	} else {
		p.Line, p.Fix = findCommonMistake(text, p.Line, p.Fix)
	}
	return &Error{File: name, Problems: []Problem{p}}
}

func positionOf(text []byte, offset int) Position {
	before := text[:offset]
	return Position{bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1}
}

// findBadEncoding returns the offset of the first byte that is not UTF-8 text, or -1.
// It accepts UTF-16 with a byte order mark, because the parser does.
func findBadEncoding(text []byte) int {
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return -1
	}
	if utf8.Valid(text) {
		return bytes.IndexByte(text, 0)
	}
	return bytes.IndexRune(text, utf8.RuneError)
}

// findUnquotedBrace returns the offset of the first reference that breaks the YAML
// syntax, or -1. It replaces the references with letters, and searches for the first
// one that makes parsing fail when restored.
func findUnquotedBrace(text []byte) int {
	matches := bracedText.FindAllIndex(text, -1)
	failsWith := func(unmasked int) bool {
		masked := bytes.Clone(text)
		for _, m := range matches[unmasked:] {
			copy(masked[m[0]:], bytes.Repeat([]byte("x"), m[1]-m[0]))
		}
		return yaml.Unmarshal(masked, new(yaml.Node)) != nil
	}
	if n := sort.Search(len(matches)+1, failsWith); n > 0 && n <= len(matches) {
		return matches[n-1][0]
	}
	return -1
}

// findCommonMistake looks for a common YAML mistake near line and returns its line and fix.
// If it finds none, it returns line and fix unchanged.
func findCommonMistake(text []byte, line int, fix string) (int, string) {
	lines := bytes.Split(text, []byte("\n"))
	for i := max(line-2, 0); i < min(line+1, len(lines)); i++ {
		indent := lines[i][:len(lines[i])-len(bytes.TrimLeft(lines[i], " \t"))]
		switch {
		case bytes.ContainsRune(indent, '\t'):
			return i + 1, "indent with spaces, not tabs"
		// This catches no-break spaces in block scalars, which findLookalikes skips.
		case bytes.ContainsRune(lines[i], '\u00a0'):
			return i + 1, "replace the no-break spaces (U+00A0) on this line with ordinary ones"
		case bytes.HasPrefix(lines[i], []byte("```")):
			return i + 1, "remove the Markdown code fence"
		case strayAliasMarker.Match(lines[i]):
			return i + 1, `quote strings that start with * or &, as in "*:5555"`
		case unquotedURL.Match(lines[i]):
			return i + 1, "put the URL in quotes"
		}
	}
	return line, fix
}
