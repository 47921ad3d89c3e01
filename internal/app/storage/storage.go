// SPDX-License-Identifier: Apache-2.0

// Package storage describes where a service's journal is. Service files, Go services and
// command lines all convert their settings to a [Config].
package storage

import (
	"fmt"
	"os"
	"regexp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var hasServerKeyword = regexp.MustCompile(`(^|\s)(host|dbname)\s*=`)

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
	likeAddress := stored.IsAddress(location) || hasServerKeyword.MatchString(location) || pgclient.MayHoldPassword(location)
	if _, err := os.Stat(location); err == nil || !likeAddress { // an existing file is a path, even if its name looks like an address
		return Config{Path: location}, nil
	}
	if problem, fix := pgclient.CheckForm(location); problem != "" {
		return Config{}, fmt.Errorf("the journal's address %s: %s", problem, fix)
	}
	return Config{Postgres: location, Service: service, Migrate: true}, nil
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
type unopenedJournal struct{ host.Journal }
