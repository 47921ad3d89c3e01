// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var scheduleChecks = []check{
	{"Scheduled/AnyNameRoundTrips", needsSchedule, checkNamedRoundTrip},
	{"Scheduled/ChangesApplyInOrder", needsSchedule, checkNamedChanges},
	{"Scheduled/ClaimTakesDueMessagesEarliestFirst", needsSchedule, checkNamedClaimOrder},
	{"Scheduled/ClaimEndsAtTheByteLimit", needsSchedule, checkNamedClaimByteLimit},
	{"Scheduled/ClaimedMessageIsACopyWithoutAName", needsSchedule, checkClaimedLosesName},
	{"Scheduled/StatsFollowEveryChange", needsSchedule, checkScheduledStats},
}

// edgeCaseNames returns valid names that a database may alter or treat as equal, or that look like IDs.
func edgeCaseNames() []string {
	return []string{"k", "K", "k ", "k\x00a", "k\x00b", "é", "e", "1", "name:k", `'"; -- \x00 % _ $1 {,}`, strings.Repeat("€", 85)}
}

// scheduleCopy returns a schedule.Change that stores c under the given name, due at timeAt(due).
func scheduleCopy(name string, c host.Copy, due int) schedule.Change {
	return schedule.Change{Name: name, Message: &stored.Outgoing{Copy: published(c), Due: timeAt(due), Name: name}}
}

// published returns c as the application would publish it, without the fields that only a retry has.
func published(c host.Copy) host.Copy { return stored.CopyOf(c.To.Endpoint, new(stored.FrameOf(&c))) }

// named returns a change that schedules a message. name is both the schedule name and the message's name.
func named(endpoint, name string, due int) schedule.Change {
	return scheduleCopy(name, host.Copy{To: core.Destination{Endpoint: endpoint, Name: name}, Message: message(name)}, due)
}

func cancelName(name string) schedule.Change { return schedule.Change{Name: name} }

// unnamed returns a scheduled message without a name.
func unnamed(endpoint, name string, due int) host.JournalEntry {
	e := copyEntry(name, due)
	e.Copy.To.Endpoint, e.Copy.Subscription = endpoint, ""
	return e
}

func (s *suite) changeNamed(changes ...schedule.Change) (found []bool) {
	return must(s.named.Write(s.ctx, changes))
}

// claimNamed leases up to n named messages for a minute.
func (s *suite) claimNamed(endpoint string, now time.Time, n int) []host.JournalEntry {
	return must(s.named.Claim(s.ctx, host.JournalClaim{Endpoint: endpoint, Now: now, Lease: time.Minute, Messages: n, Bytes: hugeLimit}))
}

func claimedNames(all []host.JournalEntry) []string {
	return mapSlice(all, func(c host.JournalEntry) string { return c.Copy.To.Name })
}

func checkNamedRoundTrip(s *suite) {
	for i, name := range edgeCaseNames() {
		s.changeNamed(scheduleCopy(name, edgeCaseCopy(name), i))
	}
	s.reopen()
	for i, name := range edgeCaseNames() {
		got := mapSlice(s.claimNamed(name, timeAt(99), 9), func(e host.JournalEntry) stored.Outgoing { return stored.Outgoing{Copy: e.Copy, Due: e.Due} })
		want := stored.Outgoing{Copy: published(edgeCaseCopy(name)), Due: timeAt(i)}
		equal(s, "Claim for endpoint "+formatValue(name), got, []stored.Outgoing{want})
	}
}

func checkNamedChanges(s *suite) {
	s.changeNamed(named("a", "replaced", 1), named("a", "cancelled", 2), named("a", "kept", 3))
	found := s.changeNamed(cancelName("unknown"), cancelName("cancelled"), cancelName("cancelled"),
		named("b", "replaced", 9), named("c", "brief", 0), cancelName("brief"))
	equal(s, "result of Write", found, []bool{false, true, false, false, false, true})
	equal(s, "Count", must(s.named.Count(s.ctx)), map[string]int{"a": 1, "b": 1})
	next := must(s.named.NextDue(s.ctx, names("a b c")))
	equal(s, "NextDue of a, b and c", []time.Time{next["a"], next["b"], next["c"]}, []time.Time{timeAt(3), timeAt(9), {}})
	equal(s, "number of endpoints in NextDue of one", len(must(s.named.NextDue(s.ctx, names("b")))), 1)
	equal(s, "Claim for a", claimedNames(s.claimNamed("a", timeAt(9), 9)), names("kept"))
	equal(s, "Claim for b", claimedNames(s.claimNamed("b", timeAt(9), 9)), names("replaced"))
}

func checkNamedClaimOrder(s *suite) {
	s.changeNamed(named("a", "middle", 2), named("a", "oldest", 1), named("b", "other", 0), named("a", "latest", 3), named("a", "future", 4))
	equal(s, "Claim of copies", s.claim(timeAt(9), 9), nil)
	equal(s, "Claim before anything is due", s.claimNamed("a", timeAt(0), 9), nil)
	equal(s, "Claim of 0 messages", s.claimNamed("a", timeAt(3), 0), nil)
	equal(s, "Claim of 2 messages", claimedNames(s.claimNamed("a", timeAt(3), 2)), names("oldest middle"))
	equal(s, "Claim of the rest", claimedNames(s.claimNamed("a", timeAt(3), 9)), names("latest"))
}

func checkNamedClaimByteLimit(s *suite) {
	const size = 1000 // large, so that it does not matter whether a journal also counts its encoding overhead
	for i := range 5 {
		c := named("a", fmt.Sprint(i), 0)
		c.Message.Copy.Message.Payload = make([]byte, size)
		s.changeNamed(c)
	}
	for _, c := range []struct{ bytes, want int }{{1, 1}, {size * 3 / 2, 2}, {hugeLimit, 2}} {
		got := must(s.named.Claim(s.ctx, host.JournalClaim{Endpoint: "a", Now: timeAt(0), Lease: time.Minute, Messages: 9, Bytes: int64(c.bytes)}))
		equal(s, fmt.Sprintf("number of %d-byte messages, of 5 in all, in the next Claim of %d bytes", size, c.bytes), len(got), c.want)
	}
}

func checkClaimedLosesName(s *suite) {
	s.changeNamed(named("a", "m", 0))
	ids := mapSlice(s.claimNamed("a", timeAt(0), 9), func(c host.JournalEntry) string { return c.ID })
	equal(s, "cancel of a claimed message", s.changeNamed(cancelName("m")), []bool{false})
	s.changeNamed(named("a", "m", 0))
	equal(s, "cancel of the next message with that name", s.changeNamed(cancelName("m")), []bool{true})
	equal(s, "Claim of copies during the lease", s.claim(timeAt(59), 9), nil)
	s.reopen()
	equal(s, "IDs of the copies after a restart", mapSlice(s.claimAll("a"), func(e host.JournalEntry) string { return e.ID }), ids)
}

func checkScheduledStats(s *suite) {
	expect := func(when string, waiting, scheduled, parked int) {
		s.Helper()
		got := mapSlice(s.stats(), func(st host.JournalStats) [3]int { return [3]int{st.Waiting, st.Scheduled, st.Parked} })
		equal(s, "waiting, scheduled and parked entries "+when, got, [][3]int{{waiting, scheduled, parked}})
	}
	failed := unnamed("a", "failed", 0)
	failed.Failures = 1
	ids := s.add(copyEntry("retry", 0), unnamed("a", "first", 0), unnamed("a", "second", 0), failed)
	s.changeNamed(named("a", "due", 0), named("a", "late", 9))
	expect("at first", 1, 2, 1)
	claimed := s.claimNamed("a", timeAt(0), 9)
	equal(s, "Claim", claimedNames(claimed), names("due"))
	expect("after a named message is claimed", 1, 3, 1)
	for _, failures := range []int{1, 2} {
		s.write(host.JournalBatch{Reschedule: mapSlice([]string{ids[0], claimed[0].ID}, func(id string) host.JournalEntry {
			return host.JournalEntry{ID: id, Due: timeAt(0), Failures: failures}
		})})
		expect("after it and the retry have failed", 0, 2, 3)
	}
	s.write(host.JournalBatch{Remove: slices.Concat(ids[:2], ids[3:])})
	expect("after removals", 0, 1, 1)
	equal(s, "Count", must(s.named.Count(s.ctx)), map[string]int{"a": 1})
}
