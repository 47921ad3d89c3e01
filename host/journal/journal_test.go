// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/internal/stored"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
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

// failer is a *testing.T or a *rapid.T.
type failer interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

func check(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t failer, got, want T) {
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

// entry returns a message of five bytes that is due some time after epoch.
func entry(endpoint string, after time.Duration) host.JournalEntry {
	return host.JournalEntry{Due: epoch.Add(after), Copy: host.Copy{
		To: core.Destination{Endpoint: endpoint, Name: "orders"}, Subscription: "orders", Message: core.Message{Payload: []byte("hello")},
	}}
}

func add(j *Journal, entries ...host.JournalEntry) []string {
	return must(j.Write(context.Background(), host.JournalBatch{Add: entries}))
}

// claim leases up to n entries of endpoint a for a minute and returns their IDs.
func claim(j *Journal, after time.Duration, n int) (ids []string) {
	for _, e := range must(j.Claim(context.Background(), host.JournalClaim{Endpoint: "a", Now: epoch.Add(after), Lease: time.Minute, Messages: n, Bytes: math.MaxInt64})) {
		ids = append(ids, e.ID)
	}
	return ids
}

// samples are the contents of testdata/v1.db.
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

func TestEntriesRoundTripExactly(t *testing.T) {
	large := entry("a", 0)
	large.ID, large.Copy.Message.Payload = "4", bytes.Repeat([]byte{0, 1, 0xff}, 1<<20)
	want := append(samples(), large)
	j := openAt(t, tempPath(t))
	add(j, want...)
	equal(t, must(reopen(t, j).Claim(t.Context(), host.JournalClaim{Endpoint: "a", Now: epoch, Messages: 9, Bytes: 1 << 30})), want)
}

func TestClaimLeasesDueEntriesEarliestFirst(t *testing.T) {
	j := openAt(t, tempPath(t))
	add(j, entry("a", 2), entry("a", 1), entry("b", 0), entry("a", 2), entry("a", time.Hour))
	equal(t, claim(j, 0, 9), nil)
	equal(t, claim(j, 2, 0), nil)
	equal(t, claim(j, 2, 2), []string{"2", "1"})
	equal(t, claim(j, 2, 9), []string{"4"})
	equal(t, claim(j, time.Minute+1, 9), nil)
	equal(t, claim(j, time.Minute+2, 9), []string{"2", "1", "4"})
	must(j.Write(t.Context(), host.JournalBatch{Reschedule: []host.JournalEntry{{ID: "4", Due: epoch}}}))
	equal(t, claim(j, 2, 9), []string{"4"})
}

func TestClaimEndsAtTheEntryThatReachesTheByteLimit(t *testing.T) {
	j := openAt(t, tempPath(t))
	add(j, slices.Repeat([]host.JournalEntry{entry("a", 0)}, 5)...)
	for limit, want := range map[int64]int{1: 1, 10: 2, 11: 3} {
		equal(t, len(must(j.Claim(t.Context(), host.JournalClaim{Endpoint: "a", Now: epoch, Messages: 9, Bytes: limit}))), want)
	}
}

func TestExtremeDueTimesDoNotWrap(t *testing.T) {
	j := openAt(t, tempPath(t))
	for _, due := range []time.Time{epoch.Add(math.MaxInt64), epoch.AddDate(1e6, 0, 0), time.Unix(0, 0), {}} {
		e := entry("a", 0)
		e.Due = due
		add(j, e)
	}
	equal(t, claim(j, 200*365*24*time.Hour, 9), []string{"4", "3"})
}

func TestDuplicateKeyKeepsTheFirstEntry(t *testing.T) {
	j := openAt(t, tempPath(t))
	first, second := entry("a", 5), entry("a", 0)
	first.Key, second.Key = "k", "k"
	equal(t, add(j, first, entry("a", 9), second), []string{"1", "2", "1"})
	j = reopen(t, j)
	equal(t, add(j, second), []string{"1"})
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{{Endpoint: "a", Waiting: 2, NextDue: first.Due}})
}

func TestEachIDOfAMixedBatchNamesItsOwnEntry(t *testing.T) {
	j, batch := openAt(t, tempPath(t)), make([]host.JournalEntry, 200)
	for i := range batch {
		e := entry(strconv.Itoa(i/100), time.Duration(i))
		e.Failures, e.Attempt, e.Copy.Message.Payload = i/150, uint64(i), []byte{byte(i)}
		switch i % 5 {
		case 0:
			e.Key = strconv.Itoa(i)
		case 3:
			e = batch[i-3]
		}
		batch[i] = e
	}
	a := adminAt(t, j.db.path)
	for i, id := range add(j, batch...) {
		batch[i].ID = id
		equal(t, must(a.Get(t.Context(), id)).JournalEntry, batch[i])
	}
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{
		{Endpoint: "0", Waiting: 80, NextDue: epoch}, {Endpoint: "1", Waiting: 40, Parked: 40, NextDue: epoch.Add(100)},
	})
}

func TestWaitForAnotherWriterEndsWithTheContext(t *testing.T) {
	j := openAt(t, tempPath(t))
	other := must(connect(j.db.path, readWrite))
	defer other.close()
	check(t, other.script("BEGIN IMMEDIATE"))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	equal(t, j.Forget(ctx, "1"), context.DeadlineExceeded)
}

func TestIDsAreNeverReused(t *testing.T) {
	j := openAt(t, tempPath(t))
	check(t, j.Forget(t.Context(), add(j, entry("a", 0))[0]))
	equal(t, add(reopen(t, j), entry("a", 0)), []string{"2"})
}

func TestStatsFollowEveryChange(t *testing.T) {
	j := openAt(t, tempPath(t))
	parked := entry("b", 7)
	parked.Failures = 3
	add(j, entry("a", 0), entry("a", time.Hour), parked)
	claim(j, 0, 9)
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{
		{Endpoint: "a", Waiting: 2, NextDue: epoch.Add(time.Minute)}, {Endpoint: "b", Parked: 1, NextDue: parked.Due},
	})
	must(j.Write(t.Context(), host.JournalBatch{
		Reschedule: []host.JournalEntry{{ID: "1", Failures: 1}, {ID: "1", Due: epoch, Failures: 2}, {ID: "99", Failures: 1}},
		Remove:     []string{"3", "3", "99", "", "02", "+2", "2.0", "2 OR 1"},
	}))
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{{Endpoint: "a", Waiting: 1, Parked: 1, NextDue: epoch}})
}

func TestDamagedEntryIsParkedAndBlocksNothing(t *testing.T) {
	j := openAt(t, tempPath(t))
	add(j, entry("a", 0), entry("a", 0), entry("a", 0))
	check(t, j.db.script(`UPDATE entries SET message = x'' WHERE id = 1;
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
		check(t, j.db.get("SELECT journal_mode || synchronous FROM pragma_journal_mode, pragma_synchronous", nil, &s))
		return s
	}
	claim(j, 0, 1)
	equal(t, mode(), "wal1")
	add(j, entry("a", 0))
	equal(t, mode(), "wal2")
}

func TestDueReturnsEachUnparkedRowOfEarlierRunsOnce(t *testing.T) {
	ctx, c, j := t.Context(), entry("a", 0).Copy, openAt(t, tempPath(t))
	for range 4 {
		must(j.Store(ctx, c, time.Hour))
	}
	check(t, errors.Join(j.Forget(ctx, "2"), j.Park(ctx, c, "3", "refused"), j.Park(ctx, c, "", "refused")))
	equal(t, len(must(j.Due(ctx, 9))), 0)
	j = reopen(t, j)
	must(j.Store(ctx, c, 0))
	for _, id := range []string{"1", "4"} {
		rows := must(j.Due(ctx, 1))
		rows[0].Delay = rows[0].Delay.Round(time.Hour)
		equal(t, rows, []host.Row{{ID: id, Copy: c, Delay: time.Hour}})
	}
	equal(t, len(must(j.Due(ctx, 9))), 0)
	equal(t, must(j.Stats(ctx))[0].Parked, 2)
}

func TestCallsFailAfterCancelOrClose(t *testing.T) {
	j := openAt(t, tempPath(t))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	equal(t, j.Forget(ctx, "1"), context.Canceled)
	check(t, j.Close())
	equal(t, j.Forget(t.Context(), "1"), fs.ErrClosed)
}
