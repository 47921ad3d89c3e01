// SPDX-License-Identifier: Apache-2.0

package search

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/redact"
)

// Hit is the result of searching one message.
type Hit struct {
	Field   string // the name of the matching part of the message; empty if nothing matches
	Excerpt string
	Binary  bool // a binary payload could contain the text in a form that cannot be searched
}

// Matcher decides which messages a search finds. It is not safe for concurrent use.
type Matcher interface {
	Match(c *stored.Content) Hit
	// Mentions reports whether a string outside any message, such as an error, contains the search term.
	Mentions(s string) bool
}

// In returns the first match among the messages inside m.
func In(m *stored.Message, by Matcher) (found Hit) {
	for i := range m.Contents {
		c := &m.Contents[i]
		one := by.Match(c)
		if one.Field != "" {
			one.Field = strings.TrimSpace(string(c.Role) + " " + one.Field)
			return one
		}
		found.Binary = found.Binary || one.Binary
	}
	return found
}

// ByKey matches the messages with exactly this partition key or ordering key.
func ByKey(key string) Matcher { return keyMatcher(key) }

type keyMatcher string

func (k keyMatcher) Match(c *stored.Content) Hit {
	if c.OrderKey == stored.OrderKey(string(k)) || k.isKeyOf(c.Message) {
		return Hit{Field: "key"}
	}
	return Hit{}
}

func (k keyMatcher) isKeyOf(m *core.Message) bool {
	if stored.KeyOf(m) == string(k) {
		return true
	}
	// If its destination cannot carry the key header, a copy has the key inside core.EncodedHeader.
	if !m.Headers.Has(core.EncodedHeader) {
		return false
	}
	headers, _ := core.DecodeHeaders(m.Headers.Value(core.EncodedHeader)) // an invalid value has no key
	return stored.KeyOf(&core.Message{Headers: headers}) == string(k)
}

// Mentions looks for the key as a whole word, because a key such as 7 is part of many others.
func (k keyMatcher) Mentions(s string) bool {
	isWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	parts := strings.Split(s, string(k))
	for i := 1; i < len(parts); i++ {
		if !isWord(utf8.DecodeLastRuneInString(parts[i-1])) && !isWord(utf8.DecodeRuneInString(parts[i])) {
			return true
		}
	}
	return false
}

// ByText matches the messages that have the text anywhere, in any letter case and in the usual
// encodings. That includes credentials and metadata, which the tools never show.
func ByText(text string) Matcher { return newTextMatcher(text, false) }

type textMatcher struct {
	text []byte // the search text, normalized by a folder
	// visibleOnly leaves out the parts that the tools hide. A user could otherwise guess them byte by byte.
	visibleOnly bool
	hidden      map[string]bool // caches isHidden, which would take half of a search's time
	folder      *folder
	// ignoresSpace means that white space is removed from the text, and from the data that is searched.
	ignoresSpace bool
}

func newTextMatcher(text string, visibleOnly bool) textMatcher {
	return textMatcher{text: new(folder).fold([]byte(text)), visibleOnly: visibleOnly, hidden: make(map[string]bool), folder: new(folder)}
}

// newFindMatcher returns the text matcher of Find. If the text may be a piece of JSON, it ignores white
// space, because viewers indent payloads. ByText stays exact, because its matches are erased.
func newFindMatcher(text string) textMatcher {
	t := newTextMatcher(text, true)
	if strings.ContainsAny(text, `"{}[]:,`) {
		t.ignoresSpace = true
		t.text = slices.DeleteFunc(t.text, isJSONSpace)
	}
	return t
}

func isJSONSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// isHidden reports whether a header can hold credentials.
func (t textMatcher) isHidden(name string) bool {
	const maxCached = 100
	hidden, known := t.hidden[name]
	if known {
		return hidden
	}
	hidden = redact.Header(name) || strings.EqualFold(name, core.EncodedHeader)
	if len(t.hidden) < maxCached {
		t.hidden[name] = hidden
	}
	return hidden
}

func (t textMatcher) Match(c *stored.Content) Hit {
	found := t.matchMessage(c.Message)
	if found.Field != "" {
		return found
	}
	if excerpt := t.find([]byte(c.OrderKey)); excerpt != "" {
		return Hit{Field: "key", Excerpt: excerpt}
	}
	for _, text := range c.Texts {
		if excerpt := t.find([]byte(text.Value)); excerpt != "" {
			return Hit{Field: text.Name, Excerpt: excerpt}
		}
	}
	for _, data := range c.Opaque {
		if !t.visibleOnly && t.find(data) != "" {
			return Hit{Field: "metadata"}
		}
	}
	return found
}

func (t textMatcher) matchMessage(m *core.Message) Hit {
	payload, binary := payloadText(m)
	if excerpt := t.findEncoded(payload, maxEncodings, &binary); excerpt != "" {
		return Hit{Field: "payload", Excerpt: excerpt}
	}
	// The charset may be wrong, so search the raw bytes too if they were converted.
	if !bytes.HasSuffix(m.Payload, payload) {
		if excerpt := t.findEncoded(m.Payload, maxEncodings, &binary); excerpt != "" {
			return Hit{Field: "payload", Excerpt: excerpt}
		}
	}
	for _, h := range m.Headers {
		if t.isHidden(h.Name) {
			if !t.visibleOnly && t.find(h.Value) != "" {
				return Hit{Field: "header"}
			}
		} else if excerpt := t.findEncoded(h.Value, maxEncodings, &binary); excerpt != "" {
			return Hit{Field: "header", Excerpt: excerpt}
		}
		if excerpt := t.find([]byte(h.Name)); excerpt != "" {
			return Hit{Field: "header", Excerpt: excerpt}
		}
	}
	if excerpt := t.find([]byte(m.Name)); excerpt != "" {
		return Hit{Field: "topic", Excerpt: excerpt}
	}
	return Hit{Binary: binary}
}

func (t textMatcher) Mentions(s string) bool { return t.find([]byte(s)) != "" }

const (
	// maxEncodings limits the depth of nested encodings, such as JSON in a JSON string in base64.
	maxEncodings = 3
	// excerptMargin is how many bytes an excerpt has on each side of the text.
	excerptMargin = 16
	// minBinaryMatch is the length of the shortest search text that is unlikely to occur by chance in
	// the noise from decoding a string that only looks like base64.
	minBinaryMatch = 6
)

// find returns an excerpt around the text in data, or "".
func (t textMatcher) find(data []byte) string { return t.findEncoded(data, maxEncodings, new(bool)) }

// findEncoded is like the method find. It sets *compressed if it finds compressed data inside base64.
func (t textMatcher) findEncoded(data []byte, encodings int, compressed *bool) string {
	if len(data) == 0 {
		return ""
	}
	folded := t.folder.fold(data)
	if t.ignoresSpace {
		folded = slices.DeleteFunc(folded, isJSONSpace)
	}
	if at := bytes.Index(folded, t.text); at >= 0 {
		around := folded[max(at-excerptMargin, 0):min(at+len(t.text)+excerptMargin, len(folded))]
		return strings.ToValidUTF8(string(around), "")
	}
	if encodings == 0 || len(data) < len(t.text) {
		return ""
	}
	for _, unescape := range escapings {
		if plain := unescape(data); !bytes.Equal(plain, data) {
			if excerpt := t.findEncoded(plain, encodings-1, compressed); excerpt != "" {
				return excerpt
			}
		}
	}
	for plain := range base64Runs(data, len(t.text)) {
		*compressed = *compressed || isCompressed(plain)
		if len(t.text) < minBinaryMatch && !isText(plain) {
			continue
		}
		for part := range textRuns(plain, len(t.text)) {
			if excerpt := t.findEncoded(part, encodings-1, compressed); excerpt != "" {
				return excerpt
			}
		}
	}
	return ""
}
