// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"strings"
	"unicode/utf8"
)

const sqlSpace = " \t\n\r\f\v"

// endsTransaction reports whether one of the statements in query would commit or roll back the
// transaction. It reads only the first words of the last statement, so the usual query is cheap.
func endsTransaction(query string) bool {
	rest := strings.TrimRight(query, sqlSpace+";")
	lastStatement := len(rest) - strings.LastIndexByte(rest, ';') - 1 // an upper bound on the last statement's length
	for !startsWithEnd(rest) {
		for token := ""; token != ";"; token, rest = cutToken(rest) {
			if len(rest) <= lastStatement {
				return false
			}
		}
	}
	return true
}

// startsWithEnd is like endsTransaction, but checks only the first statement in query.
func startsWithEnd(query string) bool {
	nextIs := func(keyword string) bool {
		token, rest := cutToken(query)
		matches := strings.EqualFold(token, keyword)
		if matches {
			query = rest
		}
		return matches
	}
	switch {
	case nextIs("ROLLBACK"):
		_ = nextIs("WORK") || nextIs("TRANSACTION")
		return !nextIs("TO")
	case nextIs("PREPARE"):
		return nextIs("TRANSACTION")
	}
	return nextIs("COMMIT") || nextIs("END") || nextIs("ABORT")
}

// cutToken returns the first word, quoted text or symbol of s. It skips spaces and comments.
func cutToken(s string) (token, rest string) {
	for {
		s = strings.TrimLeft(s, sqlSpace)
		switch {
		case s == "":
			return "", ""
		case strings.HasPrefix(s, "--"):
			_, s, _ = strings.Cut(s, "\n")
		case strings.HasPrefix(s, "/*"):
			s = afterComment(s)
		default:
			rest = afterToken(s)
			return s[:len(s)-len(rest)], rest
		}
	}
}

// afterComment skips the comment with which s starts. Comments can be nested.
func afterComment(s string) string {
	for depth := 0; s != ""; s = s[1:] {
		switch {
		case strings.HasPrefix(s, "/*"):
			depth++
			s = s[1:]
		case strings.HasPrefix(s, "*/") && depth == 1:
			return s[2:]
		case strings.HasPrefix(s, "*/"):
			depth--
			s = s[1:]
		}
	}
	return ""
}

// afterToken returns s without its first token. It treats a doubled quote as the start of a new quoted token.
func afterToken(s string) (rest string) {
	switch {
	case s[0] == '\'' || s[0] == '"':
		_, rest, _ = strings.Cut(s[1:], s[:1])
		return rest
	case strings.HasPrefix(s, "E'") || strings.HasPrefix(s, "e'"):
		return afterEscapes(s[2:])
	case s[0] == '$':
		body, isQuote := strings.CutPrefix(strings.TrimLeftFunc(s[1:], isWordRune), "$")
		if !isQuote {
			return body // a parameter such as $1, not a dollar quote
		}
		_, rest, _ = strings.Cut(body, s[:len(s)-len(body)])
		return rest
	case isWordRune(rune(s[0])):
		return strings.TrimLeftFunc(s, func(r rune) bool { return isWordRune(r) || r == '$' })
	}
	return s[1:]
}

// afterEscapes skips the remainder of an E'...' string, in which backslashes are escapes.
func afterEscapes(s string) string {
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' || strings.HasPrefix(s[i:], "''") {
			i++
		} else if s[i] == '\'' {
			return s[i+1:]
		}
	}
	return ""
}

func isWordRune(r rune) bool {
	return r == '_' || r >= utf8.RuneSelf || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
}
