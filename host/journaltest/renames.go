// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"fmt"
	"io/fs"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

var renameChecks = []check{
	{"Moves/MergeKeysInStoredOrder", needsRenamer, checkRenameMergesKeys},
	{"Moves/TakeAWholeEndpoint", needsRenamer, checkRenameEndpoint},
	{"Moves/SpanPages", needsRenamer, checkRenameSpansPages},
	{"Moves/RefuseBadNamesAndRunningReplays", needsRenamer, checkRenameRefusals},
}

// The source and target subscriptions of a Move. The target is the one that localEntry and claimLocal use.
var (
	oldName = core.Destination{Endpoint: "a", Name: "old"}
	newName = core.Destination{Endpoint: "a", Name: "s"}
)

func entryOf(at core.Destination, name, orderKey string, due int) localretry.Entry {
	e := localEntry(name, orderKey, due)
	e.Endpoint, e.Subscription = at.Endpoint, at.Name
	return e
}

func (s *suite) addHoldingLetter(at core.Destination, orderKey string) {
	letter := dlq.Letter{Endpoint: at.Endpoint, Subscription: at.Name, Time: timeAt(0), Error: "late", Message: message("letter")}
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: letter, HoldKey: orderKey}}}))
}

// finishDue claims and removes the due entries of the subscription newName, and returns their message names.
func (s *suite) finishDue() []string {
	claimed := s.claimLocal(hugeLimit)
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Remove: mapSlice(claimed, localID)}))
	return mapSlice(claimed, localName)
}

func checkRenameMergesKeys(s *suite) {
	s.addLocal(entryOf(newName, "done", "", 100))
	s.finishDue() // a store that resumes claims after this late due time must still find the moved entries
	other := core.Destination{Endpoint: "a", Name: "other"}
	s.addHoldingLetter(oldName, "reserved")
	s.addHoldingLetter(newName, "own")
	for _, e := range []localretry.Entry{
		entryOf(oldName, "a1", "a", 3), entryOf(newName, "a2", "a", 1), entryOf(oldName, "a3", "a", 0),
		entryOf(newName, "b1", "b", 4), entryOf(oldName, "b2", "b", 1),
		entryOf(oldName, "r1", "reserved", 0), entryOf(newName, "r2", "reserved", 0),
		entryOf(oldName, "free", "", 2), entryOf(other, "stays", "a", 0),
	} {
		s.addLocal(e)
	}
	letter := s.deadLetters(journal.DeadLetterFilter{Subscription: "old"})[0]

	equal(s, "Move", must(s.renamer.Move(s.ctx, oldName, newName)), journal.Moved{Retries: 5, DeadLetters: 1})
	equal(s, "a second Move", must(s.renamer.Move(s.ctx, oldName, newName)), journal.Moved{})
	untouched := localretry.Stats{Endpoint: "a", Subscription: "other", Waiting: 1, HeldKeys: 1, NextDue: timeAt(0)}
	equal(s, "LocalStats", s.localStats(), []localretry.Stats{untouched, {Endpoint: "a", Subscription: "s", Waiting: 8, Held: 5, HeldKeys: 4, NextDue: timeAt(2)}})
	equal(s, "lines", s.lineLengths("a", "s"), map[string]int{"a": 3, "b": 2, "reserved": 3, "own": 1})
	equal(s, "retries listed under the new name", len(s.list(journal.Filter{Subscription: "s"})), 8)
	equal(s, "groups", s.groupSummaries(), []string{"2 late"})
	equal(s, "the subscription of the letter", must(s.admin.DeadLetter(s.ctx, letter.ID)).Subscription, "s")
	for _, want := range []string{"free a1 b1", "a2 b2", "a3", ""} {
		equal(s, "due entries", fmt.Sprint(sorted(s.finishDue())), fmt.Sprint(sorted(names(want))))
	}
	must(s.admin.DeleteDeadLetters(s.ctx, journal.DeadLetterFilter{Subscription: "s"}))
	for _, want := range []string{"r1", "r2"} {
		equal(s, "due entries after the letters are deleted", s.finishDue(), names(want))
	}
	equal(s, "LocalStats at the end", s.localStats(), []localretry.Stats{untouched})
}

func checkRenameEndpoint(s *suite) {
	parked := otherEndpointEntry("parked", 1)
	parked.Failures = 1
	s.add(copyEntry("own", 0), parked, otherEndpointEntry("waiting", 2))
	from := parked.Copy.To.Endpoint
	s.addLocal(entryOf(core.Destination{Endpoint: from, Name: "s"}, "local", "k", 0))
	s.addLetters(dlq.Letter{Endpoint: from, Subscription: "t", Time: timeAt(0), Message: message("letter")})

	equal(s, "Move", must(s.renamer.Move(s.ctx, core.Destination{Endpoint: from}, core.Destination{Endpoint: "a"})), journal.Moved{Retries: 3, DeadLetters: 1})
	equal(s, "Stats", s.stats(), []host.JournalStats{{Endpoint: "a", Waiting: 2, Parked: 1, NextDue: timeAt(0)}})
	equal(s, "copies", s.claim(timeAt(9), 9), names("own parked waiting"))
	equal(s, "local retries", s.finishDue(), names("local"))
	equal(s, "letters under the new name", len(s.deadLetters(journal.DeadLetterFilter{Endpoint: "a", Subscription: "t"})), 1)
}

func checkRenameSpansPages(s *suite) {
	keys, want := edgeCaseStrings(), make(map[string]int)
	for len(keys) < moreThanAPage {
		keys = append(keys, fmt.Sprint("key", len(keys)))
	}
	from := core.Destination{Endpoint: "k\x00a", Name: "k\xff"}
	s.addLocal(mapSlice(keys, func(key string) localretry.Entry {
		want[key] = 1
		return entryOf(from, "m", key, 0)
	})...)
	must(s.renamer.Move(s.ctx, from, newName))
	equal(s, "lines", s.lineLengths("a", "s"), want)
	equal(s, "due entries", len(s.finishDue()), len(keys))
}

func checkRenameRefusals(s *suite) {
	refused := func(what string, from, to core.Destination) {
		s.expectError("Move "+what, errorOf(s.renamer.Move(s.ctx, from, to)), fs.ErrInvalid)
	}
	refused("to the same name", newName, newName)
	refused("without an endpoint", core.Destination{Name: "old"}, newName)
	refused("of an endpoint to a subscription", core.Destination{Endpoint: "b"}, newName)
	s.addLetters(dlq.Letter{Endpoint: "a", Subscription: "old", Time: timeAt(0), Message: message("letter")})
	replay := s.startReplay(allLetters)
	refused("during a replay", oldName, newName)
	mustSucceed(s.admin.CancelReplay(s.ctx, replay.ID))
	equal(s, "Move after the replay", must(s.renamer.Move(s.ctx, oldName, newName)), journal.Moved{DeadLetters: 1})
}
