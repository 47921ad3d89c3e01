// SPDX-License-Identifier: Apache-2.0

// Package userinfo hides the user name, password and query in a broker's URL.
package userinfo

import (
	"slices"
	"strings"
)

const placeholder = "[redacted]"

// Redact hides a URL's login and query, either of which may be a token. It hides everything up to
// the last @, so it covers every login in a list of URLs.
//
// A leading scheme stays visible only if it is one of schemes. Any other text before "://"
// could be part of a password.
func Redact(url string, schemes ...string) string {
	scheme, rest, found := strings.Cut(url, "://")
	if found && slices.Contains(schemes, scheme) {
		return scheme + "://" + redact(rest)
	}
	return redact(url)
}

func redact(text string) string {
	at, query := strings.LastIndexByte(text, '@'), strings.IndexByte(text, '?')
	switch {
	case query >= 0 && query < at: // either may be part of the other
		return placeholder
	case query >= 0:
		text = text[:query+1] + placeholder
	}
	if at >= 0 {
		return placeholder + text[at:]
	}
	return text
}
