// SPDX-License-Identifier: Apache-2.0

package core

import "strings"

// RedactURL replaces the password in a URL with "[redacted]", even if it is not
// percent-encoded. A string without "://" is returned unchanged.
//
// Deprecated: It does not hide a token in the user name or the query. Use [Secret] for a URL that
// may contain credentials.
func RedactURL(text string) string {
	const separator = "://"
	from := strings.Index(text, separator)
	if from < 0 {
		return text
	}
	from += len(separator)
	at := strings.LastIndexByte(text[from:], '@')
	colon := strings.IndexByte(text[from:], ':')
	if at < 0 || colon < 0 || colon > at {
		return text
	}
	return text[:from+colon+1] + redacted + text[from+at:]
}
