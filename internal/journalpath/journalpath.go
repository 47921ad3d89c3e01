// SPDX-License-Identifier: Apache-2.0

// Package journalpath recognizes a database address that was given as the path of a SQLite
// journal. Creating such a file would hide the mistake, and give each replica its own journal.
// A file that already has such a name may hold messages, so it must still open.
package journalpath

import (
	"os"
	"regexp"
)

// Warning and Fix describe an existing journal whose name is an address.
const (
	Warning = "the journal is a SQLite file, although its name looks like a database address"
	Fix     = `stop the service, and rename the file or move it to PostgreSQL with "longshore journal import"`
)

var (
	// url also matches a URL in quotes, or in a line of a .env file.
	url = regexp.MustCompile(`^\s*((export\s+)?\w+=)?["']?(jdbc:|[A-Za-z][\w+.:-]*://)`)
	// settings matches the key=value strings of libpq and ADO.NET.
	settings = regexp.MustCompile(`(?i)^[\s"']*(\w+\s*=(.*[\s;"'])?)?(host|hostaddr|server|dbname|database|user|password|service)\s*=`)
	// fileName matches a name such as host=web1/retries.db, which is more likely a path.
	fileName = regexp.MustCompile(`^[^\s;]*\.(db|sqlite3?)$`)
	// password allows one slash after a URL's scheme, as in a cleaned path.
	password = regexp.MustCompile(`(?i)(password|pwd)\s*=|:/+[^/]*:[^/]*@`)
)

// IsAddress reports whether path looks like a database address.
func IsAddress(path string) bool {
	return url.MatchString(path) || settings.MatchString(path) && !fileName.MatchString(path)
}

// IsMistake reports whether path looks like a database address, and no file has that name.
func IsMistake(path string) bool {
	if !IsAddress(path) {
		return false
	}
	_, err := os.Stat(path)
	return err != nil
}

// Printable returns path, or a placeholder if it holds a password.
func Printable(path string) string {
	if password.MatchString(path) {
		return "(hidden, because it may hold a password)"
	}
	return path
}
