// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

var (
	attributeHeader = regexp.MustCompile(`^ce-[a-z0-9]+$`)
	spacesAndQuotes = strings.NewReplacer(" ", "%20", `"`, "%22")
)

// splitAttributes separates an event's attributes from the message's other headers.
func splitAttributes(in Input) (attributes, others core.Headers) {
	if !in.IsEvent {
		return nil, in.Headers
	}
	for _, h := range in.Headers {
		if attributeHeader.MatchString(h.Name) {
			attributes = append(attributes, h)
		} else {
			others = append(others, h)
		}
	}
	return attributes, others
}

// escapeAttribute percent-encodes a value as the HTTP binding of CloudEvents requires.
func escapeAttribute(value string) string { return spacesAndQuotes.Replace(escape(value)) }

// responseAttributes returns the attributes that a response sets.
func responseAttributes(h http.Header) (attributes core.Headers) {
	for _, key := range slices.Sorted(maps.Keys(h)) {
		if name := strings.ToLower(key); attributeHeader.MatchString(name) {
			attributes = append(attributes, core.Header{Name: name, Value: []byte(unescape(url.PathUnescape, h.Get(key)))})
		}
	}
	return attributes
}
