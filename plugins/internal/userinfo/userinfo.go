// SPDX-License-Identifier: Apache-2.0

// Package userinfo hides the user name and password in a broker's URL.
package userinfo

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// Redact is like [core.RedactURL], but also hides the user name, which may be a token. It
// hides everything up to the last @, so it covers every login in a list of URLs.
//
// A leading scheme stays visible only if it is one of schemes. Any other text before "://"
// could be part of a password.
func Redact(url string, schemes ...string) string {
	scheme, rest, found := strings.Cut(url, "://")
	if found && slices.Contains(schemes, scheme) {
		return scheme + "://" + redactLogin(rest)
	}
	return redactLogin(url)
}

// redactLogin hides the login at the start of text, by making it the password of an empty
// user name.
func redactLogin(text string) string {
	const emptyUser = "://:"
	return strings.TrimPrefix(core.RedactURL(emptyUser+text), emptyUser)
}
