// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

var adminChecks = []check{
	{"Inspector/ListFiltersAndPages", needsInspector, checkListFilters},
	{"Inspector/BadArgumentsAreRefused", needsInspector, checkBadArguments},
	{"Inspector/ChangesSkipClaimedEntries", needsInspector, checkChangesSkipClaimed},
	{"Inspector/CancelSpansPagesWhileTheHostWrites", needsInspector, checkCancelWhileWriting},
	{"Inspector/CopiesWithAnyBytesAreFound", needsInspector, checkInspectEdgeCaseCopies},
	{"Inspector/LocalEntriesWithAnyBytesAreFound", needsInspector, checkInspectEdgeCaseLocalRetries},
	{"Inspector/CopiesAndLocalEntriesShareOneList", needsInspector, checkListHasCopiesAndLocalRetries},
	{"Inspector/PageEndsAtItsByteLimit", needsInspector, checkPageByteLimit},
	{"Inspector/CancelOfWaitingEntriesSparesThoseItReleases", needsInspector, checkCancelKeepsHeldEntries},
	{"Inspector/HeldKeysAreFiltered", needsInspector, checkHeldKeyFilters},
	{"Inspector/EntriesAreFoundByMessageID", needsInspector, checkFindByMessageID},
	{"Inspector/CopyKeepsItsHistory", needsInspector, checkCopyHistory},
	{"DeadLetters/AreCountedBySubscription", 0, checkLetterStats},
}

// list pages through the matching entries, one per page, and returns "NAME:STATE" for
// each.
func (s *suite) list(f journal.Filter) (got []string) {
	s.Helper()
	for after := ""; len(got) < moreThanAPage; {
		page := must(s.admin.List(s.ctx, f, after, 1))
		if len(page) == 0 {
			break
		}
		equal(s, "length of a List page with limit 1", len(page), 1)
		after, got = page[0].ID, append(got, page[0].Copy.Message.Name+":"+string(page[0].State))
	}
	return got
}

// addCopiesInEachState stores four copies: a claimed one, a waiting one, a waiting one
// for endpoint "b" and a parked one.
func (s *suite) addCopiesInEachState() (ids []string) {
	s.Helper()
	late, parked := copyEntry("late", 0), copyEntry("failed", 0)
	late.Due = timeAt(0).Add(200 * year)
	parked.Due, parked.Failures, parked.Copy.Subscription = late.Due, 1, "t"
	for _, e := range []host.JournalEntry{copyEntry("claimed", 0), late, otherEndpointEntry("other", 0), parked} {
		ids = append(ids, s.add(e)...)
	}
	s.claimAll("a")
	return ids
}

func checkListFilters(s *suite) {
	ids := s.addCopiesInEachState()
	equal(s, "HostRunning after a claim", must(s.admin.HostRunning()), true)
	equal(s, "the Inspector's Stats", must(s.admin.Stats(s.ctx)), s.stats())
	for _, c := range []struct {
		filter journal.Filter
		want   string
	}{
		{journal.Filter{}, "claimed:publishing late:waiting other:waiting failed:parked"},
		{journal.Filter{Endpoint: "a", State: journal.StateWaiting}, "late:waiting"},
		{journal.Filter{Subscription: "t"}, "failed:parked"},
		{journal.Filter{State: journal.StateParked}, "failed:parked"},
		{journal.Filter{State: journal.StatePublishing}, "claimed:publishing"},
		{journal.Filter{IDs: append(unknownIDs(ids[0]), ids[3], ids[1], ids[3])}, "late:waiting failed:parked"},
		{journal.Filter{OrderKey: "k"}, ""},
	} {
		equal(s, "List matching "+formatValue(c.filter), s.list(c.filter), names(c.want))
	}
}

func checkBadArguments(s *suite) {
	ids, late := s.addCopiesInEachState(), journal.Filter{State: "late"}
	s.expectError("Cancel with an unknown state", errorOf(s.admin.Cancel(s.ctx, late)), nil)
	s.expectError("RunNow with an unknown state", errorOf(s.admin.RunNow(s.ctx, late)), nil)
	s.expectError("List with an unknown state", errorOf(s.admin.List(s.ctx, late, "", 1)), nil)
	s.expectError("List with limit 0", errorOf(s.admin.List(s.ctx, journal.Filter{}, "", 0)), nil)
	s.expectError("HeldKeys with limit 0", errorOf(s.admin.HeldKeys(s.ctx, journal.Filter{}, 0)), nil)
	s.expectError("DeadLetters with limit 0", errorOf(s.admin.DeadLetters(s.ctx, allLetters, journal.Page{})), nil)
	s.expectError("Replays with limit 0", errorOf(s.admin.Replays(s.ctx, 0)), nil)
	for _, o := range []dlq.ReplayOptions{{Rate: math.NaN()}, {Rate: math.Inf(1)}, {Rate: -1}, {Trial: -1}} {
		s.expectError("RequestReplay with "+formatValue(o), errorOf(s.admin.RequestReplay(s.ctx, allLetters, o)), fs.ErrInvalid)
	}
	unknown := unknownIDs(ids[1])
	for _, id := range unknown {
		s.expectError("Get of "+formatValue(id), errorOf(s.admin.Get(s.ctx, id)), journal.ErrNotFound)
		s.expectError("DeadLetter of "+formatValue(id), errorOf(s.admin.DeadLetter(s.ctx, id)), journal.ErrNotFound)
		s.expectError("Replay of "+formatValue(id), errorOf(s.admin.Replay(s.ctx, id)), journal.ErrNotFound)
		s.expectError("CancelReplay of "+formatValue(id), s.admin.CancelReplay(s.ctx, id), journal.ErrNotFound)
	}
	equal(s, "Cancel of unknown IDs", must(s.admin.Cancel(s.ctx, journal.Filter{IDs: unknown})), journal.Result{})
	equal(s, "number of entries after the refused calls", len(s.list(journal.Filter{})), len(ids))
}

func checkChangesSkipClaimed(s *suite) {
	ids := s.addCopiesInEachState()
	equal(s, "RunNow of a claimed and a parked entry", must(s.admin.RunNow(s.ctx, journal.Filter{IDs: []string{ids[0], ids[3]}})), journal.Result{Changed: 1, Publishing: 1})
	equal(s, "Claim after RunNow", s.claim(time.Now().Add(time.Hour), 9), names("failed"))
	equal(s, "Cancel of two claimed entries and a waiting one", must(s.admin.Cancel(s.ctx, journal.Filter{Endpoint: "a"})), journal.Result{Changed: 1, Publishing: 2})
	s.write(host.JournalBatch{Reschedule: []host.JournalEntry{{ID: ids[0], Due: timeAt(0)}, {ID: ids[3], Due: timeAt(0), Failures: 2}}})
	equal(s, "List after the leases have ended", s.list(journal.Filter{}), names("claimed:waiting other:waiting failed:parked"))
	equal(s, "Cancel of all entries", must(s.admin.Cancel(s.ctx, journal.Filter{})), journal.Result{Changed: 3})
	equal(s, "Stats after Cancel", s.stats(), nil)
}

func checkCancelWhileWriting(s *suite) {
	s.add(slices.Repeat([]host.JournalEntry{copyEntry("m", 0)}, 2*moreThanAPage)...)
	var result journal.Result
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = s.admin.Cancel(s.ctx, journal.Filter{Endpoint: "a"})
		done <- err
	}()
	written := 0
	for ; written == 0 || len(done) == 0; written++ {
		s.add(otherEndpointEntry("m", 0))
	}
	mustSucceed(<-done)
	equal(s, "Cancel for endpoint a", result, journal.Result{Changed: 2 * moreThanAPage})
	equal(s, "Stats after Cancel", s.stats(), []host.JournalStats{{Endpoint: "b", Waiting: written, NextDue: timeAt(0)}})
}

func checkInspectEdgeCaseCopies(s *suite) {
	entries := mapSlice(edgeCaseStrings(), func(text string) host.JournalEntry {
		return host.JournalEntry{Copy: edgeCaseCopy(text), Due: timeAt(0), Key: text, Attempt: 1, Failures: 2, Reason: text}
	})
	for i, id := range s.add(entries...) {
		want := journal.Entry{JournalEntry: entries[i], State: journal.StateParked}
		want.ID = id
		equal(s, "Get", must(s.admin.Get(s.ctx, id)), want)
		for _, f := range []journal.Filter{{Endpoint: want.Key}, {Subscription: want.Key}} {
			equal(s, "List matching "+formatValue(f), must(s.admin.List(s.ctx, f, "", 9)), []journal.Entry{want})
		}
	}
}

func checkInspectEdgeCaseLocalRetries(s *suite) {
	entries := mapSlice(edgeCaseStrings(), edgeCaseLocalRetry)
	s.addLocal(entries...)
	for _, e := range entries {
		want := journal.Entry{State: journal.StateWaiting, Local: true, OrderKey: e.OrderKey, History: e.History, JournalEntry: host.JournalEntry{
			Due: e.Due, Key: e.Key, Attempt: e.Attempts,
			Copy: host.Copy{Message: e.Message, Endpoint: e.Endpoint, Subscription: e.Subscription, To: core.Destination{Endpoint: e.Endpoint, Name: e.Message.Name}},
		}}
		for _, f := range []journal.Filter{{Endpoint: e.Endpoint}, {Subscription: e.Subscription}, {OrderKey: e.OrderKey}} {
			got := must(s.admin.List(s.ctx, f, "", 9))
			equal(s, "number of entries matching "+formatValue(f), len(got), 1)
			want.ID = got[0].ID
			if got[0].HostData != nil { // an Inspector may omit HostData
				want.HostData = e.State
			}
			equal(s, "List matching "+formatValue(f), got[0], want)
			equal(s, "HeldKeys matching "+formatValue(f), must(s.admin.HeldKeys(s.ctx, f, 9)),
				[]journal.HeldKey{{Endpoint: e.Endpoint, Subscription: e.Subscription, Key: e.OrderKey, First: want.ID, Due: e.Due}})
		}
		equal(s, "Get", must(s.admin.Get(s.ctx, want.ID)), want)
	}
}

func checkListHasCopiesAndLocalRetries(s *suite) {
	s.addLocal(localEntry("first", "k", 0))
	s.add(copyEntry("copy", 0))
	s.addLocal(localEntry("second", "k", 0))
	s.addLocal(localEntry("single", "", 1))
	s.claimAll("a")
	s.claimLocal(1)
	all := names("first:running copy:publishing second:held single:waiting")
	equal(s, "List", s.list(journal.Filter{Endpoint: "a", Subscription: "s"}), all)
	for i, state := range []journal.State{journal.StateRunning, journal.StatePublishing, journal.StateHeld, journal.StateWaiting} {
		equal(s, "List of state "+string(state), s.list(journal.Filter{State: state}), all[i:i+1])
	}
	equal(s, "List of an order key", s.list(journal.Filter{OrderKey: "k"}), names("first:running second:held"))
	equal(s, "Cancel of all entries", must(s.admin.Cancel(s.ctx, journal.Filter{})), journal.Result{Changed: 2, Publishing: 2})
}

func checkPageByteLimit(s *suite) {
	large, largeCopy := localEntry("m", "", 0), copyEntry("m", 0)
	large.Message.Payload = make([]byte, 8<<20)
	largeCopy.Copy.Message = large.Message
	s.addLocal(large)
	s.add(largeCopy, copyEntry("m", 0))
	equal(s, "length of a List page that begins with two messages of 8 MiB", len(must(s.admin.List(s.ctx, journal.Filter{}, "", 9))), 2)
}

func checkCancelKeepsHeldEntries(s *suite) {
	s.addLocal(slices.Concat([]localretry.Entry{localEntry("first", "k", 0)}, slices.Repeat([]localretry.Entry{localEntry("m", "", 0)}, moreThanAPage), []localretry.Entry{localEntry("second", "k", 0)})...)
	equal(s, "Cancel of the waiting entries", must(s.admin.Cancel(s.ctx, journal.Filter{State: journal.StateWaiting})), journal.Result{Changed: moreThanAPage + 1})
	equal(s, "List after Cancel", s.list(journal.Filter{}), names("second:waiting"))
}

func checkHeldKeyFilters(s *suite) {
	s.addLocal(localEntry("m", "short", 0), localEntry("m", "long", 0), localEntry("m", "long", 0))
	for want, f := range map[string]journal.Filter{"long": {Endpoint: "a"}, "short": {OrderKey: "short"}, "": {Subscription: "other"}} {
		equal(s, "the first of the HeldKeys matching "+formatValue(f), mapSlice(must(s.admin.HeldKeys(s.ctx, f, 1)), func(k journal.HeldKey) string { return k.Key }), names(want))
	}
}

func checkFindByMessageID(s *suite) {
	first, last := copyEntry("first", 0), localEntry("last", "", 0)
	first.Copy.Message.Payload, last.Message.Payload = []byte("wanted"), []byte("wanted")
	s.add(first)
	s.add(slices.Repeat([]host.JournalEntry{copyEntry("other", 0)}, moreThanAPage)...)
	s.addLocal(last)
	found, missing := journal.Filter{MessageID: last.Message.ID()}, journal.Filter{MessageID: "missing"}
	equal(s, "List", s.list(found), names("first:waiting last:waiting"))
	equal(s, "Cancel of an unknown message ID", must(s.admin.Cancel(s.ctx, missing)), journal.Result{})
	equal(s, "Cancel", must(s.admin.Cancel(s.ctx, found)), journal.Result{Changed: 2})
	equal(s, "List after Cancel", s.list(found), nil)
}

func checkCopyHistory(s *suite) {
	e := copyEntry("failed", 0)
	e.Copy.History = []dlq.Attempt{{Number: 1, Time: timeAt(1), Error: "timeout"}, {Number: 2, Time: timeAt(2), Error: "refused"}}
	got := must(s.admin.Get(s.ctx, s.add(e)[0]))
	equal(s, "History", got.History, e.Copy.History)
	equal(s, "Copy", got.Copy, e.Copy)
}

func checkLetterStats(s *suite) {
	if s.counter == nil {
		s.Skip("the store has no dlq.Counter")
	}
	equal(s, "DeadLetterStats of an empty store", must(s.counter.DeadLetterStats(s.ctx)), nil)
	s.addLettersFromSpecs("s expired", "s timeout", "t timeout", "s refused", "s timeout")
	s.expire(timeAt(1))
	equal(s, "DeadLetterStats", must(s.counter.DeadLetterStats(s.ctx)), []dlq.Stats{
		{Endpoint: "a", Subscription: "s", Count: 3, Oldest: timeAt(1)}, {Endpoint: "a", Subscription: "t", Count: 1, Oldest: timeAt(2)},
	})
}
