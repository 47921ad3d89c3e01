// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Journal configures durable retries. Exactly one of Path and Postgres is set.
type Journal struct {
	Path     string `json:"path" required:"true" unless:"postgres" env:"true" doc:"The journal file, such as retries.db, relative to the working directory. To share a journal among replicas, set postgres and service instead."`
	Postgres string `json:"postgres" env:"true" doc:"The URL of a PostgreSQL database that holds the journal, such as postgres://USER:PASSWORD@HOST:5432/DATABASE. Omitted settings come from the PG* variables and ~/.pgpass."`
	Service  string `json:"service" env:"true" doc:"The service's name in the database, the same for all its replicas. Use up to 100 letters, digits, dots, hyphens and underscores. Required with postgres."`
	Migrate  *bool  `json:"migrate" doc:"Create or update the PostgreSQL schema at startup. If false, run longshore journal migrate instead. Default: true."`

	Retention Duration `json:"dead_letter_retention" doc:"Delete stored dead letters after this long, with a warning in the log. Default: keep them." min:"1s"`

	OutboxByKey bool `json:"outbox_order_by_key" doc:"Keep the order of each key in the outbox instead of each destination, and publish different keys at the same time."`
}

// Migrates reports whether the service updates its PostgreSQL schema at startup.
func (j *Journal) Migrates() bool { return j.Migrate == nil || *j.Migrate }

// Storage returns the journal's location. A nil Journal gives the zero value.
func (j *Journal) Storage() storage.Config {
	if j == nil {
		return storage.Config{}
	}
	return storage.Config{Path: j.Path, Postgres: j.Postgres, Service: j.Service, Migrate: j.Migrates()}
}

var serviceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$`) // the same rule as in pgjournal.Open

// checkJournalValue checks the expanded value s of a field in the journal section. It
// never quotes s, because a user may put a URL with a password in any of these fields
// by mistake.
func (d *decoder) checkJournalValue(n *yaml.Node, path, s string) {
	switch problem, fix := pgclient.CheckForm(s); {
	case !d.shouldExpand(path):
		return
	case path == "journal.path" && stored.IsMistakenPath(s):
		d.fail(n, path, "write journal: {postgres: URL, service: NAME}", "is a database address, not a file")
	case path == "journal.service" && !serviceName.MatchString(s):
		d.fail(n, path, "use 1 to 100 letters, digits, dots, hyphens and underscores, starting with a letter or digit", "is not a valid name")
	case path == "journal.postgres" && problem != "":
		d.fail(n, path, fix, "%s", problem)
	default:
		return
	}
	d.inputUnavailable = d.inputUnavailable || reference.MatchString(n.Value)
}

// checkJournal checks that service_defaults agrees with the journal, and that the journal's fields
// belong to one kind of journal.
func (c *checker) checkJournal() {
	if c.file.ServiceDefaults {
		c.requireJournal("service_defaults")
	} else if c.has("service_defaults") && c.has("journal") {
		c.fail("service_defaults", "remove it; to discard failed messages, replace it with defaults: {lossy: true}", "cannot be false with a journal")
	}
	switch file, postgres := c.has("journal.path"), c.has("journal.postgres"); {
	case postgres && !file && !c.has("journal.service"):
		c.fail("journal.service", "add a name that all replicas of this service share, such as service: orders", "is missing")
	case file && !postgres:
		for _, path := range []string{"journal.service", "journal.migrate", "journal.outbox_order_by_key"} {
			if c.has(path) {
				c.fail(path, "remove it, or replace path with postgres: URL", "applies only to a PostgreSQL journal")
			}
		}
	}
}

// SuggestedJournal returns a quoted name for the journal of the service file at path. It keeps the file's
// extension, so that a.yaml and a.yml get different journals. It percent-encodes special characters,
// which a service file could read as a variable or a database address.
func SuggestedJournal(path string) string {
	var name strings.Builder
	for rest := filepath.Base(path); rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		if unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) || strings.ContainsRune("._-", r) {
			name.WriteRune(r)
		} else {
			for _, b := range []byte(rest[:size]) {
				fmt.Fprintf(&name, "%%%02X", b)
			}
		}
		rest = rest[size:]
	}
	return strconv.Quote(name.String() + ".db")
}
