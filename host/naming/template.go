// SPDX-License-Identifier: Apache-2.0

// Package naming builds destination names from untrusted messages.
//
// A template such as "devices/{header:device-id}/cmd" can have these placeholders:
//
//	{header:NAME}  the header's last value; NAME is case-insensitive
//	{name}         the message's whole name
//	{name/2}       the second slash-separated level of the name; -1 is the last
//	{name.2}       the same with dots
//
// Write {{ and }} for literal braces.
//
// When a retry copy is handled, {name} is the copy's topic. To keep the original name in a service
// file, replace name in retry_to with "keep_name: true".
//
// A header or level must be 1 to 255 bytes of letters, digits, - and _, so that it cannot add a
// level or a wildcard. If the template's own text has slashes but no dots or colons, all
// printable characters except / \ + # * > and $ are allowed.
package naming

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

const maxValueBytes = 255

var (
	token       = regexp.MustCompile(`\{\{|\}\}|\$?\{[^{}]*\}|[{}$]|[^{}$]+`)
	placeholder = regexp.MustCompile(`^\{(?:header:([!-~]+)|name(?:([/.])(-?[1-9][0-9]{0,3}))?)\}$`)
)

// Template is a parsed template. It is safe for concurrent use.
type Template struct {
	parts       []part
	slashesOnly bool // true if the template's literal text has slashes, but no dots or colons
}

// part is literal text or a placeholder. A placeholder without a header or level stands
// for the message's whole name.
type part struct {
	text      string
	literal   bool
	header    string
	separator string
	level     int
}

// Parse parses a template, which must have at least one placeholder.
func Parse(text string) (*Template, error) {
	const fix = "use {header:NAME}, {name} or a level such as {name/1}"
	t, literals := new(Template), ""
	for _, s := range token.FindAllString(text, -1) {
		if m := placeholder.FindStringSubmatch(s); m != nil {
			level, _ := strconv.Atoi(m[3]) // level is 0 if the placeholder has none
			t.parts = append(t.parts, part{text: s, header: m[1], separator: m[2], level: level})
			continue
		}
		if s == "{{" || s == "}}" {
			s = s[:1]
		} else if strings.ContainsAny(s, "{}") {
			return nil, fmt.Errorf("invalid placeholder %q; %s", s, fix)
		}
		t.parts = append(t.parts, part{text: s, literal: true})
		literals += s
	}
	if !slices.ContainsFunc(t.parts, func(p part) bool { return !p.literal }) {
		return nil, errors.New("the template has no placeholder; " + fix)
	}
	t.slashesOnly = strings.Contains(literals, "/") && !strings.ContainsAny(literals, ".:")
	return t, nil
}

// Expand returns the destination for a message with the given name and headers. It fails if a
// value is missing or not allowed.
func (t *Template) Expand(name string, headers core.Headers) (string, error) {
	var b strings.Builder
	for _, p := range t.parts {
		value, err := t.value(p, name, headers)
		if err != nil {
			return "", fmt.Errorf("fill in %s: %w", p.text, err)
		}
		b.WriteString(value)
	}
	return b.String(), nil
}

// Example is like Expand, but substitutes "example" for headers and unusable values.
func (t *Template) Example(name string) string {
	var b strings.Builder
	for _, p := range t.parts {
		value, err := t.value(p, name, nil)
		if err != nil {
			value = "example"
		}
		b.WriteString(value)
	}
	return b.String()
}

// UsesName reports whether the result depends on the message's name.
func (t *Template) UsesName() bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return !p.literal && p.header == "" })
}

func (t *Template) value(p part, name string, headers core.Headers) (string, error) {
	switch {
	case p.literal:
		return p.text, nil
	case p.header != "":
		for _, h := range slices.Backward(headers) {
			if strings.EqualFold(h.Name, p.header) {
				return t.checkLevel(string(h.Value))
			}
		}
		return "", errors.New("the message has no such header")
	case name == "":
		return "", errors.New("the message has no name")
	case p.level == 0:
		return name, nil
	}
	i := p.level - 1
	if p.level < 0 {
		i = strings.Count(name, p.separator) + 1 + p.level
	}
	for level := range strings.SplitSeq(name, p.separator) {
		if i == 0 {
			return t.checkLevel(level)
		}
		i--
	}
	return "", fmt.Errorf("%.80q has too few levels", name)
}

// checkLevel returns value, or an error if it is not safe to use as one level of a
// name.
func (t *Template) checkLevel(value string) (string, error) {
	switch {
	case value == "" || len(value) > maxValueBytes || !utf8.ValidString(value):
		return "", fmt.Errorf("%.80q is not 1 to %d bytes of UTF-8", value, maxValueBytes)
	case value == "." || value == "..":
		return "", fmt.Errorf("%q is a relative path", value)
	}
	for _, r := range value {
		if !t.allows(r) {
			return "", fmt.Errorf("%.80q contains %q, which is not allowed in one level of a name", value, r)
		}
	}
	return value, nil
}

func (t *Template) allows(r rune) bool {
	if t.slashesOnly {
		return unicode.IsPrint(r) && !strings.ContainsRune(`/\+#*>$`, r)
	}
	return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_'
}
