// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/redact"
)

// match is the result of searching one message.
type match struct {
	field   string // empty if the message does not match
	excerpt string
	binary  bool // a payload may hide the text
}

// matcher decides which messages belong to the person.
type matcher interface {
	match(c *stored.Content) match
	// mentions reports whether a string outside any message, such as an error, names the person.
	mentions(s string) bool
}

func newMatcher(q Query) matcher {
	if q.Key != "" {
		return keyMatcher(q.Key)
	}
	return textMatcher{bytes.ToLower([]byte(q.Text))}
}

// find returns the first match among the messages inside m.
func find(by matcher, m *stored.Message) (found match) {
	for i := range m.Contents {
		c := &m.Contents[i]
		one := by.match(c)
		if one.field != "" {
			one.field = strings.TrimSpace(string(c.Role) + " " + one.field)
			return one
		}
		found.binary = found.binary || one.binary
	}
	return found
}

// keyMatcher matches Query.Key.
type keyMatcher string

func (k keyMatcher) match(c *stored.Content) match {
	if c.OrderKey == local.StoredKey(string(k)) || k.isKeyOf(c.Message) {
		return match{field: "key"}
	}
	return match{}
}

func (k keyMatcher) isKeyOf(m *core.Message) bool {
	if stored.KeyOf(m) == string(k) {
		return true
	}
	// A copy for a destination that cannot carry the header has it encoded.
	if !m.Headers.Has(core.EncodedHeader) {
		return false
	}
	headers, _ := core.DecodeHeaders(m.Headers.Value(core.EncodedHeader)) // an invalid value has no key
	return stored.KeyOf(&core.Message{Headers: headers}) == string(k)
}

// mentions looks for the key as a whole word, because a key such as 7 is part of many others.
func (k keyMatcher) mentions(s string) bool {
	isWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	parts := strings.Split(s, string(k))
	for i := 1; i < len(parts); i++ {
		if !isWord(utf8.DecodeLastRuneInString(parts[i-1])) && !isWord(utf8.DecodeRuneInString(parts[i])) {
			return true
		}
	}
	return false
}

// textMatcher matches Query.Text.
type textMatcher struct {
	text []byte // in lower case
}

func (t textMatcher) match(c *stored.Content) match {
	found := t.matchMessage(c.Message)
	if found.field != "" {
		return found
	}
	for _, text := range append([]stored.Text{{Name: "key", Value: c.OrderKey}}, c.Texts...) {
		if excerpt := t.find([]byte(text.Value)); excerpt != "" {
			return match{field: text.Name, excerpt: excerpt}
		}
	}
	for _, data := range c.Opaque {
		if t.find(data) != "" {
			return match{field: "metadata"}
		}
	}
	return found
}

func (t textMatcher) matchMessage(m *core.Message) match {
	payload, binary := payloadText(m)
	if excerpt := t.find(payload); excerpt != "" {
		return match{field: "payload", excerpt: excerpt}
	}
	for _, h := range m.Headers {
		excerpt := t.find(h.Value)
		if excerpt == "" {
			excerpt = t.find([]byte(h.Name))
		}
		switch {
		case excerpt == "":
		case redact.Header(h.Name) || strings.EqualFold(h.Name, core.EncodedHeader):
			return match{field: "header"}
		default:
			return match{field: "header", excerpt: excerpt}
		}
	}
	if excerpt := t.find([]byte(m.Name)); excerpt != "" {
		return match{field: "topic", excerpt: excerpt}
	}
	return match{binary: binary}
}

func (t textMatcher) mentions(s string) bool { return t.find([]byte(s)) != "" }

const (
	// maxEncodings is how many encodings may lie on top of each other, as when base64 holds JSON
	// with a string that holds more JSON.
	maxEncodings = 3
	// excerptMargin is how many bytes an excerpt has on each side of the text.
	excerptMargin = 16
	// minBinaryMatch is the length of the shortest text that is unlikely to occur by chance, when
	// something that only looks like base64 is decoded.
	minBinaryMatch = 6
)

// find returns an excerpt around the text in data, or "".
func (t textMatcher) find(data []byte) string { return t.findEncoded(data, maxEncodings) }

func (t textMatcher) findEncoded(data []byte, encodings int) string {
	if len(data) < len(t.text) {
		return ""
	}
	lower := bytes.ToLower(data)
	if at := bytes.Index(lower, t.text); at >= 0 {
		around := lower[max(at-excerptMargin, 0):min(at+len(t.text)+excerptMargin, len(lower))]
		return strings.ToValidUTF8(string(around), "")
	}
	if encodings == 0 {
		return ""
	}
	for _, unescape := range []func([]byte) []byte{unescapeJSON, unescapePercent} {
		if plain := unescape(data); len(plain) < len(data) {
			if excerpt := t.findEncoded(plain, encodings-1); excerpt != "" {
				return excerpt
			}
		}
	}
	for plain := range base64Runs(data, len(t.text)) {
		if len(t.text) < minBinaryMatch && !isText(plain) {
			continue
		}
		if excerpt := t.findEncoded(plain, encodings-1); excerpt != "" {
			return excerpt
		}
	}
	return ""
}
