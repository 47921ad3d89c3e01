// SPDX-License-Identifier: Apache-2.0

package redact

import (
	"regexp"
	"strings"
)

const placeholder = "[redacted]"

var (
	// fileSetting matches the names of settings that take the path of a credential. Users sometimes
	// give the credential itself instead.
	fileSetting = regexp.MustCompile(`^tls_(key|cert)$|(key|token|secret|password|credentials|assertion)_file$`)
	scheme      = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+]*://`)
)

// Setting returns the part of a setting's value that is safe to show, although its schema does not
// mark it as a secret. It hides the paths of credentials, and the logins and queries of addresses.
func Setting(name, value string) string {
	if value != "" && fileSetting.MatchString(name) || strings.Contains(value, "-----BEGIN") {
		return placeholder
	}
	return address(value)
}

// address hides the login and the query, if text looks like an address. The scheme is optional.
func address(text string) string {
	prefix := scheme.FindString(text)
	rest := text[len(prefix):]
	switch at := strings.LastIndexByte(rest, '@'); {
	case prefix == "" && at <= 0:
		return text
	case at == 0: // a leading @ starts the name of an abstract Unix socket, not a login
		return prefix + "@" + Login(rest[1:])
	}
	return prefix + Login(rest)
}

// Login hides the login and the query of an address whose scheme has been removed. It hides everything
// up to the last @, because a user name may be a token, a password may contain any character, and a
// list may have several logins.
func Login(text string) string {
	at, query := strings.LastIndexByte(text, '@'), strings.IndexByte(text, '?')
	switch {
	case query >= 0 && query < at: // ambiguous: a ? in the password, or an @ in the query
		return placeholder
	case query >= 0:
		text = text[:query+1] + placeholder
	}
	if at >= 0 {
		return placeholder + text[at:]
	}
	return text
}
