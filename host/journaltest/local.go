// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

var localChecks = []check{
	{"Local/AnyBytesRoundTrip", 0, checkLocalRetriesRoundTrip},
	{"Local/EntriesAreSeparateFromCopies", 0, checkLocalRetriesSeparateFromCopies},
	{"Local/ClaimsEndWithTheirHost", 0, checkLocalClaimsAfterRestart},
	{"Local/EntryThatIsAddedClaimedIsNotClaimedAgain", 0, checkAddClaimed},
	{"Local/IDsAreNeverReused", 0, checkLocalIDsNeverReused},
	{"Local/UnknownIDsAreIgnored", 0, checkUnknownLocalIDs},
	{"Local/ConcurrentClaimsReturnEachEntryOnce", 0, checkConcurrentClaims},
	{"Local/HeldKeysSpanPages", 0, checkHeldKeysSpanPages},
	{"Local/NoMemoryIsShared", 0, checkLocalRetriesShareNoMemory},
	{"Local/CrashMarksAreSetAndDeleted", 0, checkCrashMarks},
}

// localEntry returns a local retry for subscription "s" of endpoint "a", due at
// timeAt(due).
func localEntry(name, orderKey string, due int) localretry.Entry {
	return localretry.Entry{Endpoint: "a", Subscription: "s", Message: message(name), OrderKey: orderKey, Due: timeAt(due)}
}

func edgeCaseLocalRetry(text string) localretry.Entry {
	return localretry.Entry{
		Endpoint: text, Subscription: text, Message: edgeCaseMessage(text), Due: timeAt(0), Key: text, OrderKey: text, Attempts: math.MaxUint64,
		History: []dlq.Attempt{{}, {Number: math.MaxUint64, Time: timeAt(0), Error: text, Replay: "7"}}, State: []byte(text),
	}
}

func localName(e localretry.Entry) string { return e.Message.Name }
func localID(e localretry.Entry) string   { return e.ID }

func (s *suite) addLocal(entries ...localretry.Entry) {
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Add: entries}))
}

// newLocalClaim returns a claim for n entries of subscription "s" that are due by
// timeAt(3600). It asks for no held entries.
func newLocalClaim(n int) localretry.Claim {
	return localretry.Claim{Endpoint: "a", Subscription: "s", Now: timeAt(3600), Messages: n, Bytes: math.MaxInt64}
}

func (s *suite) claimLocal(n int) []localretry.Entry {
	return must(s.journal.ClaimLocal(s.ctx, newLocalClaim(n)))
}

func (s *suite) localStats() []localretry.Stats {
	return slices.SortedFunc(slices.Values(must(s.journal.LocalStats(s.ctx))), func(a, b localretry.Stats) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
}

// lineLengths returns the number of entries for each order key of a subscription.
func (s *suite) lineLengths(endpoint, subscription string) map[string]int {
	lengths := make(map[string]int)
	mustSucceed(s.journal.HeldKeys(s.ctx, endpoint, subscription, func(key string, n int) { lengths[key] += n }))
	return lengths
}

func checkLocalRetriesRoundTrip(s *suite) {
	want := mapSlice(edgeCaseStrings(), edgeCaseLocalRetry)
	for i, payload := range edgePayloads() {
		want = append(want, localretry.Entry{Endpoint: "p", Subscription: strconv.Itoa(i), Due: timeAt(0), Message: core.Message{Payload: payload}, State: payload})
	}
	s.addLocal(want...)
	wantLines := make(map[string]int)
	for _, key := range edgeCaseStrings() {
		s.addLocal(localEntry("m", key, 0))
		wantLines[key] = 1
	}
	s.reopen()
	equal(s, "HeldKeys for similar order keys", s.lineLengths("a", "s"), wantLines)
	equal(s, "number of subscriptions in LocalStats", len(s.localStats()), len(want)+1)
	for _, e := range want {
		c := newLocalClaim(9)
		c.Endpoint, c.Subscription = e.Endpoint, e.Subscription
		got := must(s.journal.ClaimLocal(s.ctx, c))
		equal(s, "number of entries from ClaimLocal for subscription "+formatValue(e.Subscription), len(got), 1)
		e.ID = got[0].ID
		equal(s, "ClaimLocal", got[0], e)
		e.Due, e.Attempts, e.State, e.History = timeAt(1), 7, []byte("\x00\xff"), append(e.History, dlq.Attempt{Number: 7, Time: timeAt(1), Error: e.Key})
		mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Reschedule: []localretry.Entry{e}}))
		equal(s, "ClaimLocal after Reschedule", must(s.journal.ClaimLocal(s.ctx, c)), []localretry.Entry{e})
		if e.OrderKey != "" {
			l := dlq.Letter{Endpoint: e.Endpoint, Subscription: e.Subscription, Key: e.Key, Time: timeAt(0)}
			mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: l, Replaces: e.ID, HoldKey: e.OrderKey}}}))
			equal(s, "HeldKeys after a dead letter has replaced the only entry", s.lineLengths(e.Endpoint, e.Subscription), map[string]int{e.OrderKey: 1})
		}
	}
}

func checkLocalRetriesSeparateFromCopies(s *suite) {
	s.addLocal(localEntry("local", "", 0))
	s.add(copyEntry("copy", 0))
	equal(s, "ClaimLocal", mapSlice(s.claimLocal(9), localName), names("local"))
	equal(s, "Claim", s.claim(timeAt(0), 9), names("copy"))
	equal(s, "Stats", s.stats(), []host.JournalStats{{Endpoint: "a", Waiting: 1, NextDue: timeAt(60)}})
	equal(s, "LocalStats", s.localStats(), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 1}})
}

func checkLocalClaimsAfterRestart(s *suite) {
	s.addLocal(localEntry("first", "k", 0), localEntry("held", "k", 0), localEntry("single", "", 1))
	c := newLocalClaim(9)
	c.Followers = 9
	before := must(s.journal.ClaimLocal(s.ctx, c))
	equal(s, "ClaimLocal, apart from followers", mapSlice(before[:min(2, len(before))], localName), names("first single"))
	equal(s, "ClaimLocal while all due entries are claimed", must(s.journal.ClaimLocal(s.ctx, c)), nil)
	s.reopen()
	equal(s, "ClaimLocal after a clean restart", s.claimLocal(9), before[:2])
}

func checkAddClaimed(s *suite) {
	added := []localretry.Entry{localEntry("late", "", 2), localEntry("keyless", "k", 1), localEntry("keyed", "", 0)}
	added[1].ClaimedID = new(string)
	added[2].ClaimedID, added[2].Key = new(string), "dedup"
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Add: added}))
	var claimed, unclaimed []localretry.Entry
	for _, e := range slices.Backward(added) {
		if e.ClaimedID != nil && *e.ClaimedID != "" { // a store may decline
			e.ID = *e.ClaimedID
			claimed = append(claimed, e)
		} else {
			unclaimed = append(unclaimed, e)
		}
	}
	equal(s, "ClaimLocal", mapSlice(s.claimLocal(9), localName), mapSlice(unclaimed, localName))
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Release: mapSlice(claimed, localID)}))
	equal(s, "ClaimLocal after releasing the IDs from WriteLocal", mapSlice(s.claimLocal(9), localName), mapSlice(claimed, localName))
}

func checkLocalIDsNeverReused(s *suite) {
	seen := map[string]bool{"": true}
	for range 2 {
		s.addLocal(localEntry("m", "", 0))
		ids := mapSlice(s.claimLocal(9), localID)
		equal(s, "number of entries from ClaimLocal", len(ids), 1)
		equal(s, "ID "+formatValue(ids[0])+" is empty or reused", seen[ids[0]], false)
		seen[ids[0]] = true
		mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Remove: ids}))
		s.reopen()
	}
}

func checkUnknownLocalIDs(s *suite) {
	s.addLocal(localEntry("m", "", 0))
	claimed := s.claimLocal(9)
	equal(s, "ClaimLocal", mapSlice(claimed, localName), names("m"))
	unknown := unknownIDs(claimed[0].ID)
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{
		Reschedule: mapSlice(unknown, func(id string) localretry.Entry { e := claimed[0]; e.ID = id; return e }), Release: unknown, Remove: unknown,
		DeadLetters: mapSlice(unknown, func(id string) localretry.DeadLetter {
			return localretry.DeadLetter{Letter: dlq.Letter{Time: timeAt(0)}, Replaces: id}
		}),
	}))
	equal(s, "LocalStats after a batch of unknown IDs", s.localStats(), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 1}})
}

func checkConcurrentClaims(s *suite) {
	const workers, rounds = 4, 10
	var group sync.WaitGroup
	got, errs := make([][]localretry.Entry, workers), make([]error, workers)
	var want []string
	for w := range workers {
		entries := make([]localretry.Entry, rounds)
		for i := range entries {
			entries[i] = localEntry(fmt.Sprint(w, "-", i), strconv.Itoa(i), 0)
		}
		want = append(want, mapSlice(entries, localName)...)
		group.Go(func() { got[w], errs[w] = addAndDrain(s.ctx, s.journal, entries) })
	}
	group.Wait()
	mustSucceed(errors.Join(errs...))
	rest := must(addAndDrain(s.ctx, s.journal, nil))
	equal(s, "entries that concurrent callers claimed", sorted(mapSlice(append(slices.Concat(got...), rest...), localName)), sorted(want))
	equal(s, "LocalStats after all were removed", s.localStats(), nil)
}

// addAndDrain alternates between claiming entries and writing a batch. Each batch adds one new entry and
// removes the claimed ones. When nothing is left to add or claim, it returns all the entries that it claimed.
func addAndDrain(ctx context.Context, store localretry.Store, add []localretry.Entry) (claimed []localretry.Entry, err error) {
	for len(claimed) < moreThanAPage {
		got, err := store.ClaimLocal(ctx, newLocalClaim(2))
		if err != nil || len(got)+len(add) == 0 {
			return claimed, err
		}
		n := min(1, len(add))
		if err := store.WriteLocal(ctx, localretry.Batch{Add: add[:n], Remove: mapSlice(got, localID)}); err != nil {
			return claimed, err
		}
		claimed, add = append(claimed, got...), add[n:]
	}
	return claimed, nil
}

func checkHeldKeysSpanPages(s *suite) {
	entries, want := []localretry.Entry{localEntry("m", "7", 0), localEntry("m", "", 0)}, map[string]int{"7": 1}
	for i := range moreThanAPage {
		entries = append(entries, localEntry("m", strconv.Itoa(i), 0))
		want[strconv.Itoa(i)]++
	}
	s.addLocal(entries...)
	equal(s, "HeldKeys", s.lineLengths("a", "s"), want)
	equal(s, "HeldKeys of another subscription", s.lineLengths("a", "other"), nil)
}

func checkLocalRetriesShareNoMemory(s *suite) {
	e := localEntry("m", "", 0)
	s.addLocal(e, localEntry("m", "", 1))
	clear(e.Message.Payload)
	first := s.claimLocal(1)
	for _, second := range s.claimLocal(1) {
		clear(second.Message.Payload)
	}
	equal(s, "a claimed message, after the caller has overwritten the argument of WriteLocal and a later claim",
		mapSlice(first, func(e localretry.Entry) core.Message { return e.Message }), []core.Message{message("m")})
}

func checkCrashMarks(s *suite) {
	want := make(map[string]int)
	for i, key := range append(edgeCaseStrings(), "", "k", "gone") {
		mustSucceed(s.journal.SetCrashMark(s.ctx, key, i+1))
		want[key] = i + 1
	}
	for _, key := range []string{"gone", "never set"} {
		mustSucceed(s.journal.SetCrashMark(s.ctx, key, 0))
		delete(want, key)
	}
	equal(s, "CrashMarks", must(s.journal.CrashMarks(s.ctx)), want)
}
