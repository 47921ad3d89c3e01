// SPDX-License-Identifier: Apache-2.0

// Package userinfo hides the user name, password and query in a broker's URL.
package userinfo

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/text/redact"
)

// Redact hides a URL's login and query, either of which may be a token.
//
// A leading scheme stays visible only if it is one of schemes. Any other text before "://"
// could be part of a password.
func Redact(url string, schemes ...string) string {
	scheme, rest, found := strings.Cut(url, "://")
	if found && slices.Contains(schemes, scheme) {
		return scheme + "://" + redact.Login(rest)
	}
	return redact.Login(url)
}
