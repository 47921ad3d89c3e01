// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const person = "alice@example.com"

var byPerson = Query{Text: person}

func agree(Report) error { return nil }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is a SQLite journal that is open both as a host's journal and through an Admin.
type fixture struct {
	*journal.Journal
	t     *testing.T
	path  string
	admin *journal.Admin
}

func newFixture(t *testing.T) fixture {
	f := fixture{t: t, path: filepath.Join(t.TempDir(), "retries.db")}
	var err error
	f.Journal, err = journal.Open(f.path)
	check(t, err)
	t.Cleanup(func() { check(t, f.Close()) })
	f.admin = openAdmin(t, f.path)
	return f
}

func openAdmin(t *testing.T, path string) *journal.Admin {
	admin, err := journal.OpenAdmin(path)
	check(t, err)
	t.Cleanup(func() { check(t, admin.Close()) })
	return admin
}

// openSQL opens a journal file with plain database/sql, as another program would.
func openSQL(t *testing.T, path string) *sql.DB {
	db, err := sql.Open("sqlite", path)
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	return db
}

func letter(payload string) dlq.Letter {
	return dlq.Letter{Endpoint: "a", Subscription: "s", Time: time.Now(), Error: "late", Message: core.Message{Payload: []byte(payload)}}
}

func (f fixture) addLetters(n int, payload string) {
	_, err := f.Write(f.t.Context(), host.JournalBatch{DeadLetters: slices.Repeat([]dlq.Letter{letter(payload)}, n)})
	check(f.t, err)
}

// expect checks the report's count of deleted messages, and its gaps (what the erasure could not reach).
func expect(t *testing.T, r Report, err error, want string) {
	t.Helper()
	got := fmt.Sprint(r.Deleted, " deleted")
	for _, g := range r.Gaps {
		got += fmt.Sprintf(", %s: %d with %d IDs", g.Reason, g.Count, len(g.IDs))
	}
	if got != want || (err != nil) != (len(r.Gaps) > 0) || err != nil && !errors.Is(err, ErrIncomplete) {
		t.Fatalf("got %s and the error %v, want %s", got, err, want)
	}
}

func TestInvalidInputIsRefused(t *testing.T) {
	f := newFixture(t)
	for _, q := range []Query{{}, {Key: " "}, {Text: "\t\u00a0\n"}, {Key: "a", Text: "b"}, {Text: "\xff"}, {Key: "a", Queues: &Queues{Host: host.New()}}} {
		if _, err := Run(t.Context(), f.admin, q, agree); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%+v: got %v, want fs.ErrInvalid", q, err)
		}
	}
	if _, err := Run(t.Context(), f.admin, byPerson, nil); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("without confirm: got %v, want fs.ErrInvalid", err)
	}
}

func TestNothingIsDeletedUnlessConfirmed(t *testing.T) {
	f, declined := newFixture(t), errors.New("no")
	f.addLetters(1, person)
	if r, err := Run(t.Context(), f.admin, byPerson, func(Report) error { return declined }); !errors.Is(err, declined) || len(r.Listed) != 1 {
		t.Fatalf("got %+v and %v, want the list and confirm's error", r, err)
	}
	r, err := Run(t.Context(), f.admin, byPerson, agree)
	expect(t, r, err, "1 deleted")
}

func TestAMatchThatOnlyTrimmingFindsIsReportedButNotDeleted(t *testing.T) {
	f := newFixture(t)
	f.addLetters(1, `"c-17"`)
	f.addLetters(1, "c-1 has moved")
	r, err := Run(t.Context(), f.admin, Query{Text: "c-1 "}, agree)
	expect(t, r, err, "1 deleted, untrimmed: 1 with 1 IDs")
}

func TestOnlyABrokerThatCanBeSearchedMakesAnErasureIncomplete(t *testing.T) {
	f := newFixture(t)
	record := func(source stored.Source) {
		_, err := sources.Update(t.Context(), f.Sources(), func(s *sources.State) error {
			s.Sources = []*sources.Source{{Source: source}}
			return nil
		})
		check(t, err)
	}
	record(stored.Source{Endpoint: "a", Transport: "redis", Searchable: true})
	r, err := Run(t.Context(), f.admin, byPerson, agree)
	expect(t, r, err, "0 deleted, unreachable: 0 with 0 IDs")
	record(stored.Source{Endpoint: "b", Transport: "kafka"})
	r, err = Run(t.Context(), f.admin, byPerson, agree)
	expect(t, r, err, "0 deleted")
	if len(r.Elsewhere) != 1 || !strings.HasPrefix(r.Elsewhere[0], "endpoint b (kafka)") {
		t.Errorf("got the other places %q, want Kafka", r.Elsewhere)
	}
}

func TestListAndGapsAreBounded(t *testing.T) {
	f := newFixture(t)
	f.addLetters(280, person)
	f.addLetters(25, "\xff")
	r, err := newJob(f.admin, byPerson, 250).run(t.Context(), agree)
	expect(t, r, err, "250 deleted, unsearchable: 25 with 20 IDs, unlisted: 30 with 20 IDs")
}

func TestDamagedMessageIsDeletedOnlyIfItsIntactPartsMatch(t *testing.T) {
	f := newFixture(t)
	f.addLetters(2, person)
	_, err := openSQL(t, f.path).Exec("UPDATE letters SET message = x'00', error = iif(id = 1, ?, error)", person)
	check(t, err)
	r, err := Run(t.Context(), f.admin, byPerson, agree)
	expect(t, r, err, "1 deleted, damaged: 1 with 1 IDs")
}

func TestOtherInspectorIsErasedAsFarAsItAllows(t *testing.T) {
	f := newFixture(t)
	f.addLetters(1, person)
	check(t, f.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "a", Subscription: "s", Message: letter(person).Message}}}))
	r, err := Run(t.Context(), struct{ journal.Inspector }{f.admin}, byPerson, agree)
	expect(t, r, err, "2 deleted, unsupported: 0 with 0 IDs")
}
