// SPDX-License-Identifier: Apache-2.0

// Package storage describes where a service's journal is. Service files, Go services and
// command lines all convert their settings to a [Config].
package storage

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/host/pgjournal"
)

var (
	anyURL      = regexp.MustCompile(`^\s*[A-Za-z][\w+.:-]*://`)
	postgresURL = regexp.MustCompile(`^postgres(ql)?://`)
	// unambiguousURL matches a URL with at most one @, placed before the path and
	// query. In other URLs the end of the password is unclear, so part of it could be
	// read as the host or database name and appear in errors.
	unambiguousURL   = regexp.MustCompile(`^postgres(ql)?://([^@/?]*@)?[^@]*$`)
	keywordValue     = regexp.MustCompile(`^\s*\w+\s*=`)
	passwordSetting  = regexp.MustCompile(`(?i)(password|pwd)\s*=`)
	hasServerKeyword = regexp.MustCompile(`(^|\s)(host|dbname)\s*=`)
)

// Config is the location of a journal. With the zero value, there is no journal.
type Config struct {
	Path     string // a SQLite file
	Postgres string // a PostgreSQL connection string, which may hold a password
	Service  string // the service's name in PostgreSQL
	Migrate  bool   // the service updates the PostgreSQL schema at startup
}

// Parse returns the journal at location, which is a path or a PostgreSQL connection string.
// Its errors do not quote location, which may hold a password.
func Parse(location, service string) (Config, error) {
	likeAddress := anyURL.MatchString(location) || hasServerKeyword.MatchString(location) || MayHoldPassword(location)
	if _, err := os.Stat(location); err == nil || !likeAddress { // an existing file may have any name
		return Config{Path: location}, nil
	}
	if problem, fix := CheckPostgres(location); problem != "" {
		return Config{}, fmt.Errorf("the journal's address %s: %s", problem, fix)
	}
	return Config{Postgres: location, Service: service, Migrate: true}, nil
}

// MayHoldPassword reports whether s could be a part of a connection string with a password,
// however malformed. Errors must not quote such a string.
func MayHoldPassword(s string) bool {
	return strings.Contains(s, "@") && strings.Contains(s, ":") || SetsPassword(s)
}

// SetsPassword reports whether s contains a setting such as password=.
func SetsPassword(s string) bool { return passwordSetting.MatchString(s) }

// IsPostgres reports whether s is certainly a PostgreSQL connection string, and not a path.
func IsPostgres(s string) bool {
	return postgresURL.MatchString(s) || keywordValue.MatchString(s) && strings.Contains(s, "password=")
}

// CheckPostgres returns what is wrong with the form of a connection string, if anything.
func CheckPostgres(s string) (problem, fix string) {
	const useURL = "use postgres://USER:PASSWORD@HOST:5432/DATABASE"
	switch {
	case unambiguousURL.MatchString(s), keywordValue.MatchString(s):
		return "", ""
	case postgresURL.MatchString(s):
		return "has an ambiguous @", "in the user name, password and parameters, write @ as %40, / as %2F and ? as %3F"
	case s == "":
		return "is empty", useURL
	}
	return "is not a PostgreSQL URL", useURL
}

// WithoutMigration returns c for a tool that must not change the schema.
func (c Config) WithoutMigration() Config {
	c.Migrate = false
	return c
}

// Unopened returns an option that makes Host.Explain plan as if the journal were open.
// Explain checks only the journal's type.
func (c Config) Unopened() host.Option {
	switch {
	case c.Postgres != "":
		return host.WithJournal((*pgjournal.Journal)(nil))
	case c.Path != "":
		return host.WithJournal(unopenedJournal{})
	}
	return host.Option{}
}

// unopenedJournal stands in for a SQLite journal.
type unopenedJournal struct {
	host.BatchJournal
	unopenedStore
	unopenedLocalStore
}

// These aliases rename the embedded fields. A field named Store would hide the
// journal's Store method.
type (
	unopenedStore      = dlq.Store
	unopenedLocalStore = localretry.Store
)
