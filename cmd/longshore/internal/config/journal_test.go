// SPDX-License-Identifier: Apache-2.0

package config

import (
	"errors"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

const afterJournal = `
endpoints: {in: {transport: pipe}}
subscriptions: [{from: in, name: orders, exec: cat}]
`

func TestJournalMistakesNameTheFixButNoPassword(t *testing.T) {
	for _, tt := range []struct{ journal, want string }{
		{`{}`, "journal.path: is missing; add it: the journal file"},
		{`{service: a}`, "set postgres and service instead"},
		{`{path: a.db, postgres: "postgres://h/d", service: a}`, "journal.path: cannot be combined with postgres"},
		{`{path: a.db, service: a}`, "1:23: journal.service: applies only to a PostgreSQL journal"},
		{`{path: a.db, migrate: false}`, "journal.migrate: applies only to a PostgreSQL journal"},
		{`{path: a.db, outbox_order_by_key: true}`, "journal.outbox_order_by_key: applies only to a PostgreSQL journal"},
		{`{postgres: "postgres://u:hush@h/d"}`, "journal.service: is missing"},
		{`{postgresql: "postgres://u:hush@h/d", service: a}`, "did you mean postgres?"},
		{`{postgres: "", service: a}`, "journal.postgres: is empty"},
		{`{postgres: {password: hush}, service: a}`, "is a mapping, not a string"},
		{`{postgres: "jdbc:postgresql://h/d?password=hush", service: a}`, "is a JDBC URL; remove jdbc:"},
		{`{postgres: "DATABASE_URL=postgres://u:hush@h/d\nOTHER=1", service: a}`, "has several lines"},
		{`{postgres: "DATABASE_URL=mysql://u:hush@h/d", service: a}`, "is not a PostgreSQL URL"},
		{`{postgres: "postgres://u:a@hush@h/d", service: a}`, "write @ as %40"},
		{`{postgres: "postgres://u:1/hush@h/d", service: a}`, "/ as %2F"},
		{`{postgres: "postgres://h?password=hush@hush", service: a}`, "has an ambiguous @"},
		{`{postgres: postgres://u:a,hush,hush@h/d, service: a}`, "journal.postgres: YAML ends this value at the comma"},
		{`{postgres://u:hush@h/d}`, "YAML reads a value as a field name"},
		{`{postgres: postgres://u:hush@h/d?sslmode=require, service: a}`, "put the URL in quotes"},
		{`{postgres: "host=h", service: "postgres://u:hush@h/d"}`, "journal.service: is not a valid name"},
		{`{postgres: "host=h", service: ""}`, "journal.service: is not a valid name"},
		{`{postgres: "host=h", service: a, migrate: never}`, "use true or false"},
		{`{path: "postgres://u:hush@h/d"}`, "write journal: {postgres: URL, service: NAME}"},
		{`{path: "host=h password=hush"}`, "write journal: {postgres: URL, service: NAME}"},
		{`{path: "host=db user=app dbname=shop"}`, "write journal: {postgres: URL, service: NAME}"},
		{`{path: "jdbc:postgresql://h/d?password=hush"}`, "write journal: {postgres: URL, service: NAME}"},
		{`postgres://u:hush@${env:HOST}/d`, "use a mapping with these fields: path, postgres"},
	} {
		_, err := Parse("x", []byte("journal: "+tt.journal+afterJournal), environment)
		bad, ok := errors.AsType[*Error](err)
		if !ok || bad.Unavailable || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q without the password", tt.journal, err, tt.want)
		}
	}
}

func TestJournalRefusesToTurnOffServiceDefaults(t *testing.T) {
	const journal = "\njournal: {path: a.db}"
	_, err := Parse("x", []byte("service_defaults: false"+journal+afterJournal), environment)
	const want = "x:1:1: service_defaults: cannot be false with a journal; remove it; to discard failed messages, replace it with defaults: {lossy: true}"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	for _, top := range []string{"service_defaults: true" + journal, "service_defaults: false", "defaults: {lossy: true}" + journal} {
		if _, err := Parse("x", []byte(top+afterJournal), environment); err != nil {
			t.Errorf("%s: %v", top, err)
		}
	}
}

func TestExistingJournalMayBeNamedLikeAnAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "host=db dbname=shop", "")
	if _, err := Parse("x", []byte(`journal: {path: "host=db dbname=shop"}`+afterJournal), environment); err != nil {
		t.Error(err)
	}
}

func TestBadURLInAVariableNeedsNoEditOfTheFile(t *testing.T) {
	_, err := Parse("x", []byte(`journal: {postgres: "${env:LONGSHORE_TEST_SECRET}", service: a}`+afterJournal), environment)
	if bad, ok := errors.AsType[*Error](err); !ok || !bad.Unavailable || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %#v, want Unavailable without the value", err)
	}
}

func TestOnlyJournalCommandsNeedThePostgresURL(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		filetest.Write(t, name, text)
	}
	write("service.yaml", `journal: {postgres: "${secret:db}", service: "${env:NAME:-orders}", migrate: false}`+afterJournal+"secrets: {db: url}")
	if _, err := LoadForEndpoint("service.yaml", "in", environment); err != nil {
		t.Error(err)
	}
	write("url", "postgres://u:p%40ss@h/d\n")
	f, err := LoadForJournal("service.yaml", environment)
	if err != nil {
		t.Fatal(err)
	}
	if j := f.Journal; j.Postgres != "postgres://u:p%40ss@h/d" || j.Service != "orders" || j.Migrates() {
		t.Errorf("got %+v", j)
	}
}
