// SPDX-License-Identifier: Apache-2.0

// Package pgclient holds the client code that the PostgreSQL journal and transport share. Both accept
// the same connection strings, and no error shows a part of the password.
package pgclient

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const quotingAdvice = "percent-encode special characters in a URL, and put values with spaces in single quotes in a keyword/value string"

// minDescriptionCache is the cache size that longshore's statements need in the mode cache_describe.
const minDescriptionCache = 128

// ParseError reports an invalid connection string, without quoting it.
type ParseError struct{ Problem, Fix string }

func (e *ParseError) Error() string { return "invalid connection string: " + e.Problem + "; " + e.Fix }

// Parse returns the configuration of a pool. Each new connection reads the password file again. All
// errors have type *ParseError.
//
// The setting tcp_user_timeout is sent to the server, so it applies only to the server's end.
func Parse(url string) (*pgxpool.Config, error) {
	url = Trim(url)
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, withoutQuotes(err)
	}
	conn := &c.ConnConfig.Config
	if showsPassword(conn) {
		return nil, &ParseError{
			"the password is part of another setting",
			"separate settings with ? and & in a URL, or else with spaces, and leave none empty",
		}
	}
	// pgx treats stray text as a setting's name, which the server's error would quote. It may be part of a password.
	for name := range conn.RuntimeParams {
		if strings.ContainsAny(name, ":@/ ") {
			return nil, &ParseError{"it has text that is not a setting", quotingAdvice}
		}
	}
	if err := applyClientSettings(conn); err != nil {
		return nil, err
	}
	ReserveDescriptionCache(c.ConnConfig)
	c.BeforeConnect = func(_ context.Context, conn *pgx.ConnConfig) error {
		// A file that is being replaced may be missing or empty for a moment.
		if current, err := pgconn.ParseConfig(url); err == nil {
			conn.Password = cmp.Or(current.Password, conn.Password)
		}
		return nil
	}
	return c, nil
}

// ReserveDescriptionCache lets queries use the mode cache_describe, even if the cache was turned off.
func ReserveDescriptionCache(c *pgx.ConnConfig) {
	c.DescriptionCacheCapacity = max(c.DescriptionCacheCapacity, minDescriptionCache)
}

// Setting returns a setting of pgx or its pool from a valid connection string, or "" if it is absent.
// The result of Parse cannot show whether a value was given or is the default.
func Setting(url, name string) string {
	c, err := pgconn.ParseConfig(Trim(url))
	if err != nil {
		return ""
	}
	return c.RuntimeParams[name]
}

// showsPassword reports whether the password has become part of a setting that connection errors
// quote. A wrong separator or an empty value does that.
func showsPassword(c *pgconn.Config) bool {
	shown := slices.AppendSeq([]string{c.Host, c.User, c.Database}, maps.Values(c.RuntimeParams))
	for _, f := range c.Fallbacks {
		shown = append(shown, f.Host)
	}
	return slices.ContainsFunc(shown, setsPassword)
}

// withoutQuotes keeps only the generic first part of pgx's error. The rest quotes the connection
// string, and pgx may fail to redact the password in a malformed one.
func withoutQuotes(err error) *ParseError {
	reason := "cannot parse it"
	if e, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		bare := *e
		bare.ConnString = ""
		if rest, ok := strings.CutPrefix(bare.Error(), "cannot parse ``: "); ok {
			reason = strings.TrimSpace(rest[:strings.IndexAny(rest+":", ":(")])
		}
	}
	fix := "check it and any PG* environment variables; " + quotingAdvice
	if strings.Contains(reason, "TLS") {
		fix = "use sslmode=disable, prefer, require, verify-ca or verify-full, and check sslrootcert, sslcert and sslkey"
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		reason += ": " + e.Err.Error()
	}
	return &ParseError{reason, fix}
}
