// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
)

var copyChecks = []check{
	{"Batch/AnyBytesRoundTrip", 0, checkCopiesRoundTrip},
	{"Batch/ClaimLeasesDueEntriesEarliestFirst", 0, checkClaimLeases},
	{"Batch/ClaimEndsAtTheByteLimit", 0, checkClaimByteLimit},
	{"Batch/ExtremeDueTimesDoNotWrap", 0, checkExtremeDueTimes},
	{"Batch/DuplicateKeyKeepsTheFirstEntry", 0, checkDuplicateKey},
	{"Batch/EachIDNamesItsOwnEntry", 0, checkIDsMatchAddedEntries},
	{"Batch/IDsAreNeverReused", 0, checkIDsNeverReused},
	{"Batch/StatsFollowEveryChange", 0, checkStatsFollowChanges},
	{"Batch/RepeatedBatchChangesNothing", 0, checkRepeatedBatch},
	{"Batch/LeasedEntriesReturnAfterARestart", 0, checkLeasesAfterRestart},
	{"Batch/NoMemoryIsShared", 0, checkCopiesShareNoMemory},
	{"Batch/CancelledWriteFails", 0, checkCancelledWrite},
}

// copyEntry returns a copy for subscription "s" of endpoint "a", due at timeAt(due).
func copyEntry(name string, due int) host.JournalEntry {
	return host.JournalEntry{Due: timeAt(due), Copy: host.Copy{To: core.Destination{Endpoint: "a", Name: "orders"}, Subscription: "s", Message: message(name)}}
}

// otherEndpointEntry is like copyEntry, for endpoint "b".
func otherEndpointEntry(name string, due int) host.JournalEntry {
	e := copyEntry(name, due)
	e.Copy.To.Endpoint = "b"
	return e
}

func edgeCaseCopy(text string) host.Copy {
	return host.Copy{
		To: core.Destination{Endpoint: text, Name: text}, Message: edgeCaseMessage(text), Purpose: pluginapi.PurposeDeadLetter,
		Carry: []byte(text), Endpoint: text, Subscription: text, DedupID: text, Options: []byte(`{"qos":  1}`),
	}
}

func (s *suite) write(b host.JournalBatch) []string {
	s.Helper()
	ids := must(s.journal.Write(s.ctx, b))
	equal(s, "number of IDs from Write", len(ids), len(b.Add))
	equal(s, "Write returned an empty ID", slices.Contains(ids, ""), false)
	return ids
}

func (s *suite) add(entries ...host.JournalEntry) []string {
	s.Helper()
	return s.write(host.JournalBatch{Add: entries})
}

// claimAll claims the endpoint's entries that are due by timeAt(3600). The leases last
// longer than any test.
func (s *suite) claimAll(endpoint string) []host.JournalEntry {
	return must(s.journal.Claim(s.ctx, host.JournalClaim{Endpoint: endpoint, Now: timeAt(3600), Lease: 100 * year, Messages: 2 * moreThanAPage, Bytes: hugeLimit}))
}

// claim leases up to n entries of endpoint "a" for a minute, and returns their message
// names.
func (s *suite) claim(now time.Time, n int) []string {
	return mapSlice(must(s.journal.Claim(s.ctx, host.JournalClaim{Endpoint: "a", Now: now, Lease: time.Minute, Messages: n, Bytes: math.MaxInt64})),
		func(e host.JournalEntry) string { return e.Copy.Message.Name })
}

func (s *suite) stats() []host.JournalStats {
	return slices.SortedFunc(slices.Values(must(s.journal.Stats(s.ctx))), func(a, b host.JournalStats) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
}

func checkCopiesRoundTrip(s *suite) {
	var want []host.JournalEntry
	for _, text := range edgeCaseStrings() {
		want = append(want, host.JournalEntry{Copy: edgeCaseCopy(text), Due: timeAt(0), Key: text, Attempt: math.MaxUint64, Failures: 2, Reason: text})
	}
	for i, payload := range edgePayloads() {
		want = append(want, host.JournalEntry{Due: timeAt(0), Copy: host.Copy{To: core.Destination{Endpoint: fmt.Sprint("p", i)}, Message: core.Message{Payload: payload}}})
	}
	ids := s.add(want...)
	s.reopen()
	equal(s, "endpoints in Stats", mapSlice(s.stats(), func(st host.JournalStats) string { return st.Endpoint }),
		sorted(mapSlice(want, func(e host.JournalEntry) string { return e.Copy.To.Endpoint })))
	for i, e := range want {
		e.ID = ids[i]
		equal(s, "Claim for endpoint "+formatValue(e.Copy.To.Endpoint), s.claimAll(e.Copy.To.Endpoint), []host.JournalEntry{e})
		e.Failures, e.Reason = 3, want[0].Reason+e.Reason
		s.write(host.JournalBatch{Reschedule: []host.JournalEntry{e}})
		equal(s, "Claim after Reschedule", s.claimAll(e.Copy.To.Endpoint), []host.JournalEntry{e})
	}
}

func checkClaimLeases(s *suite) {
	ids := s.add(copyEntry("second", 2), copyEntry("first", 1), otherEndpointEntry("other", 0), copyEntry("third", 3), copyEntry("late", 3600))
	equal(s, "Claim before anything is due", s.claim(timeAt(0), 9), nil)
	equal(s, "Claim of 0 messages", s.claim(timeAt(3), 0), nil)
	equal(s, "Claim of 2 messages", s.claim(timeAt(3), 2), names("first second"))
	equal(s, "Claim while two are leased", s.claim(timeAt(3), 9), names("third"))
	equal(s, "Claim a second before the leases expire", s.claim(timeAt(62), 9), nil)
	equal(s, "Claim when the leases expire", sorted(s.claim(timeAt(63), 9)), names("first second third"))
	s.write(host.JournalBatch{Reschedule: []host.JournalEntry{{ID: ids[3], Due: timeAt(64)}}})
	equal(s, "Claim before a rescheduled entry is due", s.claim(timeAt(63), 9), nil)
	equal(s, "Claim after Reschedule has ended a lease", s.claim(timeAt(64), 9), names("third"))
}

func checkClaimByteLimit(s *suite) {
	s.add(slices.Repeat([]host.JournalEntry{copyEntry("m", 0)}, 7)...)
	for _, c := range []struct{ bytes, want int }{{1, 1}, {10, 2}, {11, 3}, {hugeLimit, 1}} {
		got := must(s.journal.Claim(s.ctx, host.JournalClaim{Endpoint: "a", Now: timeAt(0), Lease: time.Minute, Messages: 9, Bytes: int64(c.bytes)}))
		equal(s, fmt.Sprintf("number of 5-byte messages, of 7 in all, in the next Claim of %d bytes", c.bytes), len(got), c.want)
	}
}

func checkExtremeDueTimes(s *suite) {
	for name, due := range map[string]time.Time{"far": timeAt(0).Add(math.MaxInt64), "farther": timeAt(0).AddDate(1e6, 0, 0), "1970": time.Unix(0, 0), "zero": {}} {
		e := copyEntry(name, 0)
		e.Due = due
		s.add(e)
	}
	equal(s, "Claim in 200 years", s.claim(timeAt(0).Add(200*year), 9), names("zero 1970"))
}

func checkDuplicateKey(s *suite) {
	first, second := copyEntry("first", 5), copyEntry("second", 0)
	first.Key, second.Key = "k", "k"
	ids := s.add(first, copyEntry("keyless", 9), second, copyEntry("keyless", 9))
	equal(s, "ID of a Key that is repeated in one batch", ids[2], ids[0])
	s.reopen()
	equal(s, "ID of a Key that is repeated after a restart", s.add(second), ids[:1])
	equal(s, "Claim", s.claim(timeAt(9), 9), names("first keyless keyless"))
	equal(s, "ID of a Key whose entry is leased", s.add(second), ids[:1])
	s.write(host.JournalBatch{Remove: ids[:1]})
	s.add(second)
	equal(s, "Claim after a removed Key was added again", s.claim(timeAt(9), 9), names("second"))
}

func checkIDsMatchAddedEntries(s *suite) {
	batch := make([]host.JournalEntry, 200)
	for i := range batch {
		e := copyEntry(strconv.Itoa(i), len(batch)-i)
		e.Copy.To.Endpoint, e.Failures, e.Attempt = strconv.Itoa(i/100), i/150, uint64(i)
		switch i % 5 {
		case 0:
			e.Key = strconv.Itoa(i)
		case 3:
			e = batch[i-3]
		}
		batch[i] = e
	}
	ids := s.add(batch...)
	equal(s, "Stats", s.stats(), []host.JournalStats{{Endpoint: "0", Waiting: 80, NextDue: timeAt(101)}, {Endpoint: "1", Waiting: 40, Parked: 40, NextDue: timeAt(1)}})
	stored := make(map[string]host.JournalEntry)
	for _, e := range append(s.claimAll("0"), s.claimAll("1")...) {
		stored[e.ID] = e
	}
	for i, want := range batch {
		want.ID = ids[i]
		equal(s, fmt.Sprintf("entry with the ID that Write returned for Add[%d]", i), stored[want.ID], want)
	}
}

func checkIDsNeverReused(s *suite) {
	old := s.add(copyEntry("old", 0))
	s.write(host.JournalBatch{Remove: old})
	s.reopen()
	equal(s, "a new entry has the ID of a removed one", s.add(copyEntry("new", 0))[0] == old[0], false)
}

func checkStatsFollowChanges(s *suite) {
	equal(s, "Stats of an empty journal", s.stats(), nil)
	parked := otherEndpointEntry("parked", 7)
	parked.Failures = 3
	ids := s.add(copyEntry("due", 0), copyEntry("late", 3600), parked)
	s.claim(timeAt(0), 9)
	equal(s, "Stats with an entry that is leased for a minute", s.stats(), []host.JournalStats{
		{Endpoint: "a", Waiting: 2, NextDue: timeAt(60)}, {Endpoint: "b", Parked: 1, NextDue: timeAt(7)},
	})
	unknown := unknownIDs(ids[1])
	s.write(host.JournalBatch{
		Reschedule: append(mapSlice(unknown, func(id string) host.JournalEntry { return host.JournalEntry{ID: id, Due: timeAt(0), Failures: 1} }),
			host.JournalEntry{ID: ids[0], Due: timeAt(5), Failures: 2}),
		Remove: append(unknown, ids[2], ids[2]),
	})
	equal(s, "Stats after a batch that parks one entry, removes another twice and names unknown IDs", s.stats(),
		[]host.JournalStats{{Endpoint: "a", Waiting: 1, Parked: 1, NextDue: timeAt(5)}})
}

// checkRepeatedBatch writes a batch twice, as the host does when the reply to a commit is lost.
func checkRepeatedBatch(s *suite) {
	ids, added := s.add(copyEntry("failed", 0), copyEntry("published", 0)), copyEntry("added", 2)
	s.claim(timeAt(0), 9)
	added.Key = "k"
	b := host.JournalBatch{Add: []host.JournalEntry{added}, Reschedule: []host.JournalEntry{{ID: ids[0], Due: timeAt(1), Failures: 1}}, Remove: ids[1:]}
	first := s.write(b)
	equal(s, "IDs from a repeated batch", s.write(b), first)
	equal(s, "Stats after a repeated batch", s.stats(), []host.JournalStats{{Endpoint: "a", Waiting: 1, Parked: 1, NextDue: timeAt(1)}})
	equal(s, "Claim after a repeated batch", s.claim(timeAt(2), 9), names("failed added"))
}

func checkLeasesAfterRestart(s *suite) {
	s.add(copyEntry("m", 0))
	s.claim(timeAt(0), 9)
	s.reopen()
	equal(s, "Claim after a restart, when the old lease has expired", s.claim(timeAt(60), 9), names("m"))
}

func checkCopiesShareNoMemory(s *suite) {
	e := copyEntry("m", 0)
	s.add(e, copyEntry("m", 1))
	clear(e.Copy.Message.Payload)
	first := must(s.journal.Claim(s.ctx, host.JournalClaim{Endpoint: "a", Now: timeAt(0), Lease: year, Messages: 1, Bytes: hugeLimit}))
	for _, second := range s.claimAll("a") {
		clear(second.Copy.Message.Payload)
	}
	equal(s, "a claimed message, after the caller has overwritten the argument of Write and a later claim",
		mapSlice(first, func(e host.JournalEntry) core.Message { return e.Copy.Message }), []core.Message{message("m")})
}

func checkCancelledWrite(s *suite) {
	ctx, cancel := context.WithCancel(s.ctx)
	cancel()
	_, err := s.journal.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{copyEntry("m", 0)}})
	s.expectError("Write with a cancelled context", err, context.Canceled)
	equal(s, "Stats after a failed Write", s.stats(), nil)
}
