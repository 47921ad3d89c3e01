// SPDX-License-Identifier: Apache-2.0

package pgclient

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/internal/text/redact"
)

// tlsRefusal is the end of pgx's error message for a server without TLS. That error has no type to match.
const tlsRefusal = "server refused TLS connection"

// HidePassword replaces a connection error if its text might contain part of url's password. If the server
// rejected a password that has leading or trailing white space, the new error mentions the white space.
func HidePassword(url string, err error) error {
	const undefinedObject, invalidName, invalidPassword = "42704", "42602", "28P01"
	var code string
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = e.Code
	}
	switch connecting := errors.As(err, new(*pgconn.ConnectError)); {
	case connecting && IsAmbiguous(url):
		return errors.New("cannot connect, and the cause may show the password, because the URL has an ambiguous @: " + escapingAdvice)
	// An unquoted space or ampersand splits a password, whose second half becomes the name of a setting.
	case connecting && (code == undefinedObject || code == invalidName) && setsPassword(url):
		return &ParseError{"the server does not know one of its settings", "check their names, " + quotingAdvice}
	case code == invalidPassword:
		if c, parseErr := pgconn.ParseConfig(Trim(url)); parseErr == nil {
			return fmt.Errorf("%w%s", err, redact.PasswordHint(c.Password))
		}
	}
	return err
}

// OneLine wraps an error from connecting with c, so that its message has one line. pgx writes a line
// for each attempt, and by default it tries each address twice: with TLS and without.
func OneLine(c *pgconn.Config, err error) error {
	return oneLineError{err, slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool {
		return f.TLSConfig == nil && !strings.HasPrefix(f.Host, "/") // a Unix socket never has TLS
	})}
}

type oneLineError struct {
	error
	isTLSOptional bool // if set, a server's refusal of TLS is not the cause of the failure
}

func (e oneLineError) Error() string {
	lines := strings.Split(e.error.Error(), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return e.isTLSOptional && strings.HasSuffix(line, tlsRefusal) })
	return strings.Join(strings.Fields(strings.Join(slices.Compact(lines), " ")), " ")
}

func (e oneLineError) Unwrap() error { return e.error }
