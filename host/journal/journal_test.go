// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"context"
	"io/fs"
	"math"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
)

var epoch = time.Unix(1_700_000_000, 123)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(got, want, cmpopts.EquateErrors(), cmp.Comparer(func(a, b []byte) bool {
		return bytes.Equal(a, b) && (a == nil) == (b == nil)
	})); diff != "" {
		t.Fatalf("-got +want:\n%s", diff)
	}
}

func tempPath(t *testing.T) string { return filepath.Join(tempdir.Real(t), "retries.db") }

func openAt(t *testing.T, path string) *Journal {
	t.Helper()
	j, err := Open(path)
	check(t, err)
	t.Cleanup(func() { check(t, j.Close()) })
	return j
}

func reopen(t *testing.T, j *Journal) *Journal {
	t.Helper()
	check(t, j.Close())
	return openAt(t, j.db.path)
}

func adminAt(t *testing.T, path string) *Admin {
	t.Helper()
	a, err := OpenAdmin(path)
	check(t, err)
	t.Cleanup(func() { check(t, a.Close()) })
	return a
}

// entry returns a retry with a five-byte payload. It is due at epoch.Add(after).
func entry(endpoint string, after time.Duration) host.JournalEntry {
	return host.JournalEntry{Due: epoch.Add(after), Copy: host.Copy{
		To: core.Destination{Endpoint: endpoint, Name: "orders"}, Subscription: "orders", Message: core.Message{Payload: []byte("hello")},
	}}
}

func add(j *Journal, entries ...host.JournalEntry) []string {
	return must(j.Write(context.Background(), host.JournalBatch{Add: entries}))
}

// claim leases up to n entries of endpoint "a" for a minute and returns their IDs.
func claim(j *Journal, after time.Duration, n int) (ids []string) {
	for _, e := range must(j.Claim(context.Background(), host.JournalClaim{Endpoint: "a", Now: epoch.Add(after), Lease: time.Minute, Messages: n, Bytes: math.MaxInt64})) {
		ids = append(ids, e.ID)
	}
	return ids
}

// samples returns the entries that testdata/v1.db contains.
func samples() []host.JournalEntry {
	return []host.JournalEntry{
		{ID: "1", Due: epoch, Key: "k\x00\xff", Attempt: math.MaxUint64, Failures: 2, Reason: "'; --\x00\xff", Copy: host.Copy{
			To: core.Destination{Endpoint: "a", Name: "to/é"}, Purpose: pluginapi.PurposeDeadLetter, Carry: []byte{0, 1},
			Endpoint: "origin", Subscription: "s\x00\xfe", DedupID: "007", Options: []byte(`{"qos": 1}`),
			Message: core.Message{Name: "name", Payload: []byte("\x00\xff\r\n"), Headers: core.Headers{
				{Name: "X", Value: []byte{0xff}}, {Name: "x", Value: []byte{}}, {Name: "X"}, {},
			}},
		}},
		{ID: "2", Due: epoch, Copy: host.Copy{To: core.Destination{Endpoint: "a"}}},
		{ID: "3", Due: epoch, Copy: host.Copy{To: core.Destination{Endpoint: "a"}, Message: core.Message{Payload: []byte{}}}},
	}
}

// removeFirst makes a small write: it deletes the first entry.
func removeFirst(ctx context.Context, j *Journal) error {
	_, err := j.Write(ctx, host.JournalBatch{Remove: []string{"1"}})
	return err
}

func TestWaitForAnotherWriterEndsWithTheContext(t *testing.T) {
	j := openAt(t, tempPath(t))
	other := must(connect(j.db.path, readWrite))
	defer other.close()
	check(t, other.execScript("BEGIN IMMEDIATE"))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	equal(t, removeFirst(ctx, j), context.DeadlineExceeded)
}

// Under synctest, a read that waited for the blocked write would hang the test.
func TestReadsContinueWhileAWriteWaitsForAnotherWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := openAt(t, tempPath(t))
		add(j, entry("a", 0))
		other := must(connect(j.db.path, readWrite))
		defer other.close()
		check(t, other.execScript("BEGIN IMMEDIATE"))
		written := make(chan error)
		go func() { written <- removeFirst(t.Context(), j) }()
		synctest.Wait()
		equal(t, len(must(j.Stats(t.Context()))), 1)
		check(t, other.execScript("COMMIT"))
		check(t, <-written)
	})
}

func TestDamagedEntryIsParkedAndBlocksNothing(t *testing.T) {
	j := openAt(t, tempPath(t))
	add(j, entry("a", 0), entry("a", 0), entry("a", 0))
	check(t, j.db.execScript(`UPDATE entries SET message = x'' WHERE id = 1;
		UPDATE entries SET message = unhex(replace(hex(message), hex('hello'), hex('jello'))) WHERE id = 2`))
	equal(t, claim(j, 0, 1), []string{"3"})
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{{Endpoint: "a", Waiting: 1, Parked: 2, NextDue: epoch.Add(time.Minute)}})
	a := adminAt(t, j.db.path)
	e := must(a.Get(t.Context(), "2"))
	equal(t, []any{e.State, e.Err, e.Reason}, []any{StateParked, stored.ErrDamaged, stored.ErrDamaged.Error()})
	equal(t, must(a.Cancel(t.Context(), Filter{State: StateParked})), Result{Changed: 2})
}

func TestWritesAreSyncedAndClaimsAreNot(t *testing.T) {
	j := openAt(t, tempPath(t))
	mode := func() (s string) {
		check(t, j.db.queryRow("SELECT journal_mode || synchronous FROM pragma_journal_mode, pragma_synchronous", nil, &s))
		return s
	}
	claim(j, 0, 1)
	equal(t, mode(), "wal1")
	add(j, entry("a", 0))
	equal(t, mode(), "wal2")
}

func TestCallsFailAfterClose(t *testing.T) {
	j := openAt(t, tempPath(t))
	check(t, j.Close())
	equal(t, removeFirst(t.Context(), j), fs.ErrClosed)
}
