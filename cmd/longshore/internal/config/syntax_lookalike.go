// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/internal/text/charset"
)

var (
	// quotedOrComment matches a quoted string or a comment, where unusual characters may be
	// intentional.
	quotedOrComment = regexp.MustCompile(`(?ms)(?:^|[ \t:,\[{])(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')|(?:^|[ \t])#[^\n]*`)
	// blockHeader matches a line that starts a block scalar. Its capture group is the
	// indentation of the key.
	blockHeader = regexp.MustCompile(`^( *(?:- +)*?)(?:- +|[^ -].*: +)[|>][-+0-9]*\s*$`)
	// beforeValue matches the start of a line, up to the colon after its key.
	beforeValue = regexp.MustCompile(`^[ \t-]*([\w.-]+:?)?$`)
)

// lookalike is a character that is invisible or looks like YAML syntax, but that YAML reads
// as text. Such characters come from web pages, word processors and input methods.
type lookalike struct {
	Problem
	outsideValue bool // the character is in the indentation or the key, or just after the colon
}

// findLookalikes returns the first lookalike of each line, outside quotes, comments and block scalars.
func findLookalikes(text []byte) (found []lookalike) {
	if !utf8.Valid(text) {
		return nil
	}
	text, _ = charset.DecodeMarked(text) // cannot fail for UTF-8
	masked := quotedOrComment.ReplaceAllStringFunc(string(text), func(s string) string {
		return strings.Map(func(r rune) rune {
			if r == '\n' {
				return r
			}
			return ' '
		}, s)
	})
	block := -1 // the indentation of the key whose block scalar is being skipped
	for i, line := range strings.Split(masked, "\n") {
		if rest := strings.TrimLeft(line, " \r"); rest == "" || block >= 0 && len(line)-len(rest) > block {
			continue
		}
		block = -1
		if m := blockHeader.FindStringSubmatch(line); m != nil {
			block = len(m[1])
		}
		if l, ok := firstLookalike(line); ok {
			l.Line = i + 1
			found = append(found, l)
		}
	}
	return found
}

func firstLookalike(line string) (l lookalike, ok bool) {
	previous := ' '
	indent := len(line) - len(strings.TrimLeft(line, " "))
	for at, r := range line {
		l.Column++
		if name, fix := describeLookalike(r, previous, at == indent); name != "" {
			l.Message, l.Fix = fmt.Sprintf("YAML reads this %s (%U) as text", name, r), fix
			l.outsideValue = beforeValue.MatchString(line[:at])
			if !l.outsideValue {
				l.Fix += ", or quote the value to keep it"
			}
			return l, true
		}
		previous = r
	}
	return l, false
}

// describeLookalike returns the name of a lookalike character and how to fix it. The
// name is empty for ordinary characters. It is also empty for characters that are
// normal after non-ASCII text, such as emoji joiners and Chinese punctuation.
func describeLookalike(r, previous rune, startsLine bool) (name, fix string) {
	switch {
	case r < utf8.RuneSelf:
	case unicode.Is(unicode.Zs, r):
		names := map[rune]string{'\u00a0': "no-break space", '\u202f': "narrow no-break space", '\u3000': "full-width space"}
		return cmp.Or(names[r], "Unicode space"), "replace it with an ordinary space"
	case previous >= utf8.RuneSelf:
	case unicode.Is(unicode.Cf, r):
		names := map[rune]string{'\u200b': "zero-width space", '\ufeff': "byte order mark", '\u00ad': "soft hyphen"}
		return cmp.Or(names[r], "invisible character"), "delete it"
	case r == '：':
		return "full-width colon", `replace it with ": "`
	case r == '，':
		return "full-width comma", `replace it with ", "`
	case startsLine && (unicode.Is(unicode.Pd, r) || r == '−' || r == '•'):
		return "dash or bullet", `replace it with "-"`
	}
	return "", ""
}

// likelyCauses returns the lookalikes that probably make a file invalid: those outside
// values, and those on lines with a problem. Callers report these instead of the
// confusing errors that they cause.
func likelyCauses(found []lookalike, hasProblem func(line int) bool) (problems []Problem) {
	for _, l := range found {
		if l.outsideValue || hasProblem(l.Line) {
			problems = append(problems, l.Problem)
		}
	}
	return problems
}
