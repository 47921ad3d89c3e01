// SPDX-License-Identifier: Apache-2.0

package pgclient

import (
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/longshore-go/longshore/internal/text/redact"
)

var (
	postgresURL = regexp.MustCompile(`^postgres(ql)?://`)
	// unambiguousURL matches a URL with at most one @, placed before the path and
	// query. In other URLs the end of the password is unclear, so part of it could be
	// read as the host or database name and appear in errors.
	unambiguousURL  = regexp.MustCompile(`^postgres(ql)?://([^@/?]*@)?[^@]*$`)
	keywordValue    = regexp.MustCompile(`^\w+\s*=`)
	passwordSetting = regexp.MustCompile(`(?i)(password|pwd)\s*=`)
	// assignment matches a line of a .env file that sets a variable to a connection string.
	assignment = regexp.MustCompile(`(?s)^(?:export\s+)?[A-Z][A-Z0-9_]*\s*=\s*(["']?(?:jdbc:|[a-z0-9+]+://|(?:host|user|dbname)=).*)`)
)

const escapingAdvice = "in the user name, password and parameters, write @ as %40, / as %2F and ? as %3F"

// MayHoldPassword reports whether s could be a part of a connection string with a password,
// however malformed. Errors must not quote such a string.
func MayHoldPassword(s string) bool {
	return strings.Contains(s, "@") && strings.Contains(redact.TrimDrive(s), ":") || setsPassword(s)
}

// setsPassword reports whether s contains a setting such as password=.
func setsPassword(s string) bool { return passwordSetting.MatchString(s) }

// Trim removes what is often copied along with a connection string: white space, a
// variable's name as in DATABASE_URL=, and quotes.
func Trim(s string) string {
	s, _, _ = transform.String(unicode.BOMOverride(transform.Nop), s) // these transformers return no error
	s = strings.TrimSpace(s)
	if m := assignment.FindStringSubmatch(s); m != nil {
		s = m[1]
	}
	if last := len(s) - 1; last > 0 && s[0] == s[last] && (s[0] == '"' || s[0] == '\'') {
		s = strings.TrimSpace(s[1:last])
	}
	return s
}

// CheckForm returns what is wrong with the form of a connection string, if anything. It
// ignores what [Trim] removes.
func CheckForm(s string) (problem, fix string) {
	const useURL = "use postgres://USER:PASSWORD@HOST:5432/DATABASE"
	s = Trim(s)
	switch {
	case s == "":
		return "is empty", useURL
	case !keywordValue.MatchString(s) && strings.ContainsAny(s, "\r\n"):
		return "has several lines", "keep only the URL"
	case unambiguousURL.MatchString(s), keywordValue.MatchString(s):
		return "", ""
	case IsAmbiguous(s):
		return "has an ambiguous @", escapingAdvice
	case strings.HasPrefix(s, "jdbc:"):
		return "is a JDBC URL", "remove jdbc: and " + useURL
	}
	return "is not a PostgreSQL URL", useURL
}

// IsAmbiguous reports whether s is a URL in which the end of the password is unclear. It may still work.
func IsAmbiguous(s string) bool {
	s = Trim(s)
	return postgresURL.MatchString(s) && !unambiguousURL.MatchString(s)
}
