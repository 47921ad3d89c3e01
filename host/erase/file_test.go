// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// secret appears in the messages to be erased, but not in the query. Erasure must remove it from the files too.
const secret = "12 Rose Lane"

// countInFiles counts the occurrences of text in the raw bytes of a journal's files. Closing a file drops
// this process's SQLite locks on it, which is harmless while no other process uses the journal.
func countInFiles(t *testing.T, path, text string) (n int) {
	names, err := filepath.Glob(path + "*")
	check(t, err)
	for _, name := range names {
		data, err := os.ReadFile(name)
		check(t, err)
		n += bytes.Count(data, []byte(text))
	}
	return n
}

// simulateUse stores, retries, finishes, dead-letters and edits messages of many sizes. Every fourth message
// belongs to the person to be erased. This leaves stale copies of that person's data in free pages, in unused
// parts of pages, and in overflow pages.
func (f fixture) simulateUse() {
	ctx, random := f.t.Context(), rand.New(rand.NewPCG(1, 2))
	for round := range 12 {
		var batch localretry.Batch
		for i := range 40 {
			key, text := fmt.Sprint("key-", random.Int()), "somebody else;"
			if i%4 == 0 {
				key, text = person, person+secret
			}
			m := core.Message{Headers: core.Headers{{Name: "partition-key", Value: []byte(key)}}, Payload: bytes.Repeat([]byte(text), 1+random.IntN(1<<random.IntN(11)))}
			e := localretry.Entry{Endpoint: "a", Subscription: "s", Message: m, Key: fmt.Sprint(random.Int(), key, strings.Repeat(text, random.IntN(2)*50))}
			if i%8 < 2 {
				e.OrderKey = key
			}
			batch.Add = append(batch.Add, e)
		}
		claimed, err := f.ClaimLocal(ctx, localretry.Claim{Endpoint: "a", Subscription: "s", Now: time.Now(), Messages: 999, Bytes: 1 << 30})
		check(f.t, err)
		for _, e := range claimed {
			switch random.IntN(3) {
			case 0:
				batch.Remove = append(batch.Remove, e.ID)
			case 1:
				e.History = append(e.History, dlq.Attempt{Error: strings.Repeat("x", 9*round)})
				batch.Reschedule = append(batch.Reschedule, e)
			default:
				l := letter("")
				l.Message, l.MessageID, l.Key = e.Message, e.Key, e.Key
				batch.DeadLetters = append(batch.DeadLetters, localretry.DeadLetter{Letter: l, Replaces: e.ID, HoldKey: e.OrderKey})
			}
		}
		check(f.t, f.WriteLocal(ctx, batch))
	}
	letters, err := f.admin.DeadLetters(ctx, journal.DeadLetterFilter{Text: person}, journal.Page{Limit: 3})
	check(f.t, err)
	for _, l := range letters {
		check(f.t, f.admin.EditDeadLetter(ctx, l.ID, nil, []byte("nobody")))
	}
}

// hashOthers returns a hash of all messages except those of the person to be erased.
func (f fixture) hashOthers() string {
	sum := sha256.New()
	scanner, err := operator.Of(f.admin).Scan(f.t.Context(), operator.Scope{}, "")
	check(f.t, err)
	check(f.t, scanner.All(f.t.Context(), func(m *stored.Message) {
		if m.At.Endpoint == "a" && search.In(m, search.ByText(person)).Field == "" {
			fmt.Fprintln(sum, m.ID, m.Damaged, fingerprint(m))
		}
	}))
	return string(sum.Sum(nil))
}

// keepWriting stores and removes retries in the background, until the returned function is called.
func (f fixture) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		var batch host.JournalBatch
		for i := 0; ctx.Err() == nil; i++ {
			batch.Add = []host.JournalEntry{{Copy: host.Copy{Subscription: "s", Message: letter(strings.Repeat("x", i*997%20_000)).Message}}}
			var err error
			if batch.Remove, err = f.Write(f.t.Context(), batch); err != nil {
				f.t.Error(err)
			}
			time.Sleep(5 * time.Millisecond) // throttles the writes
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

func checkIntegrity(t *testing.T, path string) {
	var result string
	check(t, openSQL(t, path).QueryRow("PRAGMA integrity_check").Scan(&result))
	if result != "ok" {
		t.Errorf("got the integrity check %q, want ok", result)
	}
}

func TestErasedBytesAreRemovedFromTheFiles(t *testing.T) {
	for name, running := range map[string]bool{"the host is writing": true, "the host is stopped": false} {
		t.Run(name, func(t *testing.T) {
			f, stop := newFixture(t), func() {}
			f.simulateUse()
			want := f.hashOthers()
			if running {
				stop = f.keepWriting()
			} else {
				check(t, f.Close())
				check(t, os.WriteFile(f.path+".lock", []byte(person), 0o600)) // a crashed host leaves its problem list in this file
			}
			r, err := Run(t.Context(), f.admin, Query{Key: person}, agree)
			stop()
			if err != nil || r.Deleted == 0 {
				t.Fatalf("got %d deleted, the gaps %v and the error %v", r.Deleted, r.Gaps, err)
			}
			if f.hashOthers() != want {
				t.Error("other people's messages have changed")
			}
			checkIntegrity(t, f.path)
			for _, text := range []string{person, secret} {
				if n := countInFiles(t, f.path, text); n > 0 {
					t.Errorf("got %q %d times in the files, want none", text, n)
				}
			}
		})
	}
}

func TestDeletedRowsAreScrubbedFromTheFilesOfEarlierReleases(t *testing.T) {
	released, err := filepath.Glob("../../test/compat/testdata/releases/*/sqlite.db")
	check(t, err)
	for _, source := range append(released, "../journal/testdata/v1.db", "../journal/testdata/v2.db") {
		data, err := os.ReadFile(source)
		check(t, err)
		path := filepath.Join(t.TempDir(), "retries.db")
		check(t, os.WriteFile(path, data, 0o600))
		_, err = openSQL(t, path).Exec(`INSERT INTO entries (endpoint, subscription, due, attempt, failures, reason, message) VALUES ('gone', 's', 0, 0, 0, '', ?);
			DELETE FROM entries WHERE endpoint = 'gone'`, bytes.Repeat([]byte(person), 1000))
		check(t, err)
		if countInFiles(t, path, person) == 0 {
			t.Fatalf("%s: the deleted row has left no bytes to erase", source)
		}
		_, _, err = journal.Migrate(path)
		check(t, err)
		r, err := Run(t.Context(), openAdmin(t, path), Query{Key: person}, agree)
		expect(t, r, err, "0 deleted")
		checkIntegrity(t, path)
		if n := countInFiles(t, path, person); n > 0 {
			t.Errorf("%s: got the text %d times, want none", source, n)
		}
	}
}

func TestLongReaderThatKeepsBytesInTheFilesIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addLetters(1, person)
		_, err := openSQL(t, f.path).Exec("BEGIN; SELECT * FROM letters")
		check(t, err)
		r, err := Run(t.Context(), f.admin, byPerson, agree)
		expect(t, r, err, "1 deleted, files: 0 with 0 IDs")
	})
}
