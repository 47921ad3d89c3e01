// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var waitChecks = []check{
	{"Waits/AreClaimedInStoredOrder", needsWaits, checkWaitOrder},
	{"Waits/AnyBytesRoundTrip", needsWaits, checkWaitsRoundTrip},
	{"Waits/StrandNoEntry", needsWaits, checkWaitsStrandNothing},
	{"Waits/EndWithRunNow", needsWaits | needsInspector, checkRunNowEndsWait},
	{"Waits/AreMergedByAMove", needsWaits | needsRenamer, checkRenameMergesWaits},
	{"Waits/EndWithErasure", needsWaits | needsErasure, checkErasureEndsWait},
}

// The destinations that the test entries wait for, in sorted order.
var (
	uplink      = core.Destination{Endpoint: "up"}
	uplinkTopic = core.Destination{Endpoint: "up", Name: "t"}
)

func awaiting(to core.Destination, e localretry.Entry) localretry.Entry {
	e.Awaits = to
	return e
}

// groupsByAwaits reports whether the store groups its entries by Awaits. The store must be empty, and stays empty.
func (s *suite) groupsByAwaits() bool {
	s.addLocal(awaiting(uplink, localEntry("probe", "", 0)))
	groups := len(s.waits()) > 0
	var group core.Destination
	if groups {
		group = uplink
	}
	equal(s, "ClaimLocal of an entry with Awaits", s.finishWaiting(group), names("probe"))
	return groups
}

// waits returns the Stats.Waits of all subscriptions.
func (s *suite) waits() (all []localretry.Wait) {
	for _, stats := range s.localStats() {
		all = append(all, stored.Waits(stats)...)
	}
	return all
}

func (s *suite) claimWaiting(to core.Destination, n int) []localretry.Entry {
	c := newLocalClaim(n)
	c.Awaits = to
	return must(s.journal.ClaimLocal(s.ctx, c))
}

// finishWaiting claims and removes the ready entries that await the given destination, and returns their names.
func (s *suite) finishWaiting(to core.Destination) []string {
	claimed := s.claimWaiting(to, hugeLimit)
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Remove: mapSlice(claimed, localID)}))
	return mapSlice(claimed, localName)
}

// rescheduleOldest claims the oldest entry that awaits the first destination, and makes it await the second.
func (s *suite) rescheduleOldest(from, to core.Destination, due int) {
	claimed := s.claimWaiting(from, 1)
	equal(s, "number of entries from ClaimLocal", len(claimed), 1)
	claimed[0].Awaits, claimed[0].Due = to, timeAt(due)
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Reschedule: claimed}))
}

func checkWaitOrder(s *suite) {
	s.addLocal(
		awaiting(uplink, localEntry("first", "", 9000)),
		awaiting(uplinkTopic, localEntry("other", "", 0)),
		awaiting(uplink, localEntry("second", "k", 2)),
		awaiting(uplink, localEntry("held", "k", 0)),
		awaiting(uplink, localEntry("third", "", 1)),
		localEntry("ordinary", "", 5),
	)
	s.rescheduleOldest(uplink, uplink, 9001)
	s.reopen()
	waits := []localretry.Wait{{Awaits: uplink, Entries: 4, Ready: true}, {Awaits: uplinkTopic, Entries: 1, Ready: true}}
	equal(s, "LocalStats", s.localStats(), []localretry.Stats{
		{Endpoint: "a", Subscription: "s", Waiting: 6, Held: 1, HeldKeys: 1, NextDue: timeAt(5), Waits: &waits},
	})
	equal(s, "ClaimLocal of an unknown group", s.claimWaiting(core.Destination{Endpoint: "unknown"}, 9), nil)
	equal(s, "due entries", s.finishDue(), names("ordinary"))
	equal(s, "ClaimLocal of a group", mapSlice(s.claimWaiting(uplink, 9), localName), names("first second third"))
	waits[0].Ready = false
	equal(s, "Waits while a group's entries are claimed or held", s.waits(), waits)
}

func checkWaitsRoundTrip(s *suite) {
	var want []localretry.Wait
	for _, text := range sorted(edgeCaseStrings()) {
		want = append(want, localretry.Wait{Awaits: core.Destination{Endpoint: text, Name: text}, Entries: 2, Ready: true})
	}
	for _, text := range edgeCaseStrings() {
		to := core.Destination{Endpoint: text, Name: text}
		s.addLocal(awaiting(to, localEntry(text, "", 0)), localEntry(text, "", 0))
		s.rescheduleOldest(core.Destination{}, to, 0)
	}
	equal(s, "Waits", s.waits(), want)
	for _, w := range want {
		equal(s, "ClaimLocal of a group", s.finishWaiting(w.Awaits), []string{w.Awaits.Name, w.Awaits.Name})
	}
	equal(s, "LocalStats at the end", s.localStats(), nil)
}

// finishLaterEntry claims and removes an ordinary entry that is due after the waiting entries. A store that
// resumes each claim where the last one ended must still find the waiting entries afterwards.
func (s *suite) finishLaterEntry() {
	s.addLocal(localEntry("later", "", 100))
	equal(s, "due entries", s.finishDue(), names("later"))
}

func checkWaitsStrandNothing(s *suite) {
	s.addLocal(awaiting(uplink, localEntry("refused", "", 1)), awaiting(uplink, localEntry("first", "k", 2)), localEntry("held", "k", 0))
	s.finishLaterEntry()
	s.rescheduleOldest(uplink, core.Destination{}, 1)
	equal(s, "due entries after one has lost its Awaits", s.finishDue(), names("refused"))
	s.finishLaterEntry()
	equal(s, "ClaimLocal of a group", s.finishWaiting(uplink), names("first"))
	equal(s, "due entries after the first of a line has left", s.finishDue(), names("held"))

	s.addLocal(localEntry("early", "", 0), awaiting(uplink, localEntry("late", "", 200)))
	equal(s, "ClaimLocal of a group", s.finishWaiting(uplink), names("late"))
	equal(s, "due entries after the claim of a group", s.finishDue(), names("early"))
}

func checkRunNowEndsWait(s *suite) {
	s.addLocal(awaiting(uplink, localEntry("m", "k", 0)), awaiting(uplink, localEntry("stays", "", 0)))
	s.finishLaterEntry()
	equal(s, "RunNow", must(s.admin.RunNow(s.ctx, journal.Filter{OrderKey: "k"})), journal.Result{Changed: 1})
	equal(s, "Waits", s.waits(), []localretry.Wait{{Awaits: uplink, Entries: 1, Ready: true}})
	equal(s, "due entries", s.finishDue(), names("m"))
}

func checkRenameMergesWaits(s *suite) {
	s.addLocal(awaiting(uplink, entryOf(oldName, "first", "k", 0)), awaiting(uplinkTopic, entryOf(oldName, "other", "", 0)))
	s.addLocal(awaiting(uplink, entryOf(newName, "held", "k", 0)), awaiting(uplink, entryOf(newName, "second", "", 0)))
	s.addLocal(awaiting(uplink, entryOf(oldName, "third", "", 0)))
	equal(s, "Move", must(s.renamer.Move(s.ctx, oldName, newName)), journal.Moved{Retries: 3})
	equal(s, "Waits", s.waits(), []localretry.Wait{{Awaits: uplink, Entries: 4, Ready: true}, {Awaits: uplinkTopic, Entries: 1, Ready: true}})
	equal(s, "ClaimLocal of the merged group", s.finishWaiting(uplink), names("first second third"))
	equal(s, "the next ClaimLocal", s.finishWaiting(uplink), names("held"))
	equal(s, "ClaimLocal of the moved group", s.finishWaiting(uplinkTopic), names("other"))
	s.addLocal(entryOf(oldName, "ordinary", "", 0))
	equal(s, "Waits at the end", s.waits(), nil)
}

// checkErasureEndsWait checks that an entry stops waiting even if an erasure removes only some of its
// publishes, because the rest may go to a destination that is up.
func checkErasureEndsWait(s *suite) {
	for _, name := range names("deleted parked shortened stays") {
		s.addLocal(awaiting(uplink, localEntry(name, "", 0)))
	}
	s.finishLaterEntry()
	entries, eraser := must(s.admin.List(s.ctx, journal.Filter{}, "", 9)), s.builtin.Erasure()
	equal(s, "number of entries in List", len(entries), 4)
	must(eraser.Delete(s.ctx, stored.Entries, []erasure.Row{erasure.RowOf(stored.FromEntry(&entries[0]))}))
	split := func(e *journal.Entry, rest []byte) {
		_, done, err := eraser.Split(s.ctx, erasure.Split{ID: e.ID, Body: stored.LocalBody(e, e.HostData), Rest: rest})
		equal(s, "Split is done", must(done, err), true)
	}
	split(&entries[1], nil)
	split(&entries[2], stored.LocalBody(&entries[2], []byte("rest")))
	equal(s, "Waits", s.waits(), []localretry.Wait{{Awaits: uplink, Entries: 1, Ready: true}})
	equal(s, "due entries", s.finishDue(), names("shortened"))
}
