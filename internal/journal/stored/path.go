// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"os"
	"regexp"

	"github.com/longshore-go/longshore/internal/text/redact"
)

// AddressWarning and AddressFix describe an existing journal whose name is an address.
const (
	AddressWarning = "the journal is a SQLite file, although its name looks like a database address"
	AddressFix     = `stop the service, and rename the file or move it to PostgreSQL with "longshore journal import"`
)

var (
	// anyURL also matches a URL in quotes, or in a line of a .env file.
	anyURL = regexp.MustCompile(`^\s*((export\s+)?\w+=)?["']?(jdbc:|[A-Za-z][\w+.:-]*://)`)
	// settings matches the key=value strings of libpq and ADO.NET.
	settings = regexp.MustCompile(`(?i)^[\s"']*(\w+\s*=(.*[\s;"'])?)?(host|hostaddr|server|dbname|database|user|password|service)\s*=`)
	// fileName matches a name such as host=web1/retries.db, which is more likely a path.
	fileName = regexp.MustCompile(`^[^\s;]*\.(db|sqlite3?)$`)
	// password matches a password setting or a URL's login. It allows one slash after the scheme, as in a cleaned path.
	password = regexp.MustCompile(`(?i)(password|pwd)\s*=|:/+[^/]*:[^/]*@`)
)

// IsAddress reports whether path looks like a database address.
func IsAddress(path string) bool {
	return anyURL.MatchString(redact.TrimDrive(path)) || settings.MatchString(path) && !fileName.MatchString(path)
}

// IsMistakenPath reports whether path looks like a database address, and no file has that name.
// Creating it would hide the mistake, and give each replica its own journal. An existing file may
// hold messages, so it must still open.
func IsMistakenPath(path string) bool {
	if !IsAddress(path) {
		return false
	}
	_, err := os.Stat(path)
	return err != nil
}

// PrintablePath returns path, or a placeholder if it holds a password.
func PrintablePath(path string) string {
	if password.MatchString(path) {
		return "(hidden, because it may hold a password)"
	}
	return path
}
