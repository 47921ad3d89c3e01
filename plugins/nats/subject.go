// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// maxSubject is the maximum length of a subject in bytes. The subject and a reply subject must
	// both fit in the server's 4 KiB control line. The server closes a connection that sends a
	// longer line.
	maxSubject = 2048
	maxName    = 255 // the server's limit for stream and consumer names
)

// checkSubject validates a subject that may have wildcards.
func checkSubject(subject string) error {
	switch {
	case len(subject) > maxSubject:
		return invalid("name", "is too long for a subject", "use at most 2,048 bytes")
	case !isWord(subject):
		return invalid("name", "has a space, a control character or invalid UTF-8", "use a subject such as orders.created")
	case strings.Contains("."+subject+".", ".."):
		return invalid("name", "has an empty token", "remove the extra dot")
	case strings.Contains("."+subject, ".>."):
		return invalid("name", "has the wildcard > before its last token", "use * to match one token")
	}
	return nil
}

// isName reports whether name is valid for a stream or a consumer.
func isName(name string) bool {
	return len(name) <= maxName && isWord(name) && !strings.ContainsAny(name, `.*>/\`)
}

func isWord(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
}

func firstToken(subject string) string {
	first, _, _ := strings.Cut(subject, ".")
	return first
}

func hasWildcard(subject string) bool {
	for token := range strings.SplitSeq(subject, ".") {
		if token == "*" || token == ">" {
			return true
		}
	}
	return false
}

// covers reports whether pattern matches everything that subject matches. Both may have wildcards.
func covers(pattern, subject string) bool {
	for {
		p, patternRest, patternGoesOn := strings.Cut(pattern, ".")
		s, subjectRest, subjectGoesOn := strings.Cut(subject, ".")
		switch {
		case p == ">":
			return true
		case s == ">" || p != "*" && p != s:
			return false
		case !patternGoesOn || !subjectGoesOn:
			return patternGoesOn == subjectGoesOn
		}
		pattern, subject = patternRest, subjectRest
	}
}

// overlaps reports whether some subject matches both patterns.
func overlaps(a, b string) bool {
	for {
		aToken, aRest, aGoesOn := strings.Cut(a, ".")
		bToken, bRest, bGoesOn := strings.Cut(b, ".")
		switch {
		case aToken == ">" || bToken == ">":
			return true
		case aToken != "*" && bToken != "*" && aToken != bToken:
			return false
		case !aGoesOn || !bGoesOn:
			return aGoesOn == bGoesOn
		}
		a, b = aRest, bRest
	}
}
