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
	{"Local/AnyBytesRoundTrip", locals, localsRoundTrip},
	{"Local/EntriesAreSeparateFromCopies", locals, localsAndCopies},
	{"Local/ClaimsEndWithTheirHost", locals, localClaimsAfterRestart},
	{"Local/IDsAreNeverReused", locals, localIDsAreNeverReused},
	{"Local/UnknownIDsAreIgnored", locals, unknownLocalIDs},
	{"Local/ConcurrentClaimsReturnEachEntryOnce", locals, concurrentClaims},
	{"Local/HeldKeysSpanPages", locals, heldKeysSpanPages},
	{"Local/NoMemoryIsShared", locals, localsShareNoMemory},
	{"Local/CrashMarksAreSetAndDeleted", locals, crashMarks},
}

// local returns an entry for subscription s of endpoint a.
func local(name, orderKey string, due int) localretry.Entry {
	return localretry.Entry{Endpoint: "a", Subscription: "s", Message: message(name), OrderKey: orderKey, Due: at(due)}
}

func awkwardLocal(text string) localretry.Entry {
	return localretry.Entry{
		Endpoint: text, Subscription: text, Message: awkwardMessage(text), Due: at(0), Key: text, OrderKey: text, Attempts: math.MaxUint64,
		History: []dlq.Attempt{{}, {Number: math.MaxUint64, Time: at(0), Error: text, Replay: "7"}}, State: []byte(text),
	}
}

func localName(e localretry.Entry) string { return e.Message.Name }
func localID(e localretry.Entry) string   { return e.ID }

func (s *suite) addLocal(entries ...localretry.Entry) {
	ok(s.local.WriteLocal(s.ctx, localretry.Batch{Add: entries}))
}

// claimOf returns a claim for n entries of subscription s that are due within an hour, without followers.
func claimOf(n int) localretry.Claim {
	return localretry.Claim{Endpoint: "a", Subscription: "s", Now: at(3600), Messages: n, Bytes: math.MaxInt64}
}

func (s *suite) claimLocal(n int) []localretry.Entry {
	return must(s.local.ClaimLocal(s.ctx, claimOf(n)))
}

func (s *suite) localStats() []localretry.Stats {
	return slices.SortedFunc(slices.Values(must(s.local.LocalStats(s.ctx))), func(a, b localretry.Stats) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
}

// lines returns the length of each line of a subscription.
func (s *suite) lines(endpoint, subscription string) map[string]int {
	lengths := make(map[string]int)
	ok(s.local.HeldKeys(s.ctx, endpoint, subscription, func(key string, n int) { lengths[key] += n }))
	return lengths
}

func localsRoundTrip(s *suite) {
	want := each(awkwardStrings(), awkwardLocal)
	for i, payload := range edgePayloads() {
		want = append(want, localretry.Entry{Endpoint: "p", Subscription: strconv.Itoa(i), Due: at(0), Message: core.Message{Payload: payload}, State: payload})
	}
	s.addLocal(want...)
	wantLines := make(map[string]int)
	for _, key := range awkwardStrings() {
		s.addLocal(local("m", key, 0))
		wantLines[key] = 1
	}
	s.reopen()
	equal(s, "HeldKeys for similar order keys", s.lines("a", "s"), wantLines)
	equal(s, "number of subscriptions in LocalStats", len(s.localStats()), len(want)+1)
	for _, e := range want {
		c := claimOf(9)
		c.Endpoint, c.Subscription = e.Endpoint, e.Subscription
		got := must(s.local.ClaimLocal(s.ctx, c))
		equal(s, "number of entries from ClaimLocal for subscription "+show(e.Subscription), len(got), 1)
		e.ID = got[0].ID
		equal(s, "ClaimLocal", got[0], e)
		e.Due, e.Attempts, e.State, e.History = at(1), 7, []byte("\x00\xff"), append(e.History, dlq.Attempt{Number: 7, Time: at(1), Error: e.Key})
		ok(s.local.WriteLocal(s.ctx, localretry.Batch{Reschedule: []localretry.Entry{e}}))
		equal(s, "ClaimLocal after Reschedule", must(s.local.ClaimLocal(s.ctx, c)), []localretry.Entry{e})
		if e.OrderKey != "" {
			l := dlq.Letter{Endpoint: e.Endpoint, Subscription: e.Subscription, Key: e.Key, Time: at(0)}
			ok(s.local.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: l, Replaces: e.ID, HoldKey: e.OrderKey}}}))
			equal(s, "HeldKeys after a dead letter has replaced the only entry", s.lines(e.Endpoint, e.Subscription), map[string]int{e.OrderKey: 1})
		}
	}
}

func localsAndCopies(s *suite) {
	s.addLocal(local("local", "", 0))
	s.add(entry("copy", 0))
	equal(s, "ClaimLocal", each(s.claimLocal(9), localName), names("local"))
	equal(s, "Claim", s.claim(at(0), 9), names("copy"))
	equal(s, "Stats", s.stats(), []host.JournalStats{{Endpoint: "a", Waiting: 1, NextDue: at(60)}})
	equal(s, "LocalStats", s.localStats(), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 1}})
}

func localClaimsAfterRestart(s *suite) {
	s.addLocal(local("first", "k", 0), local("held", "k", 0), local("single", "", 1))
	c := claimOf(9)
	c.Followers = 9
	before := must(s.local.ClaimLocal(s.ctx, c))
	equal(s, "ClaimLocal, apart from followers", each(before[:min(2, len(before))], localName), names("first single"))
	equal(s, "ClaimLocal while all due entries are claimed", must(s.local.ClaimLocal(s.ctx, c)), nil)
	s.reopen()
	equal(s, "ClaimLocal after a clean restart", s.claimLocal(9), before[:2])
}

func localIDsAreNeverReused(s *suite) {
	seen := map[string]bool{"": true}
	for range 2 {
		s.addLocal(local("m", "", 0))
		ids := each(s.claimLocal(9), localID)
		equal(s, "number of entries from ClaimLocal", len(ids), 1)
		equal(s, "ID "+show(ids[0])+" is empty or reused", seen[ids[0]], false)
		seen[ids[0]] = true
		ok(s.local.WriteLocal(s.ctx, localretry.Batch{Remove: ids}))
		s.reopen()
	}
}

func unknownLocalIDs(s *suite) {
	s.addLocal(local("m", "", 0))
	claimed := s.claimLocal(9)
	equal(s, "ClaimLocal", each(claimed, localName), names("m"))
	unknown := unknownIDs(claimed[0].ID)
	ok(s.local.WriteLocal(s.ctx, localretry.Batch{
		Reschedule: each(unknown, func(id string) localretry.Entry { e := claimed[0]; e.ID = id; return e }), Release: unknown, Remove: unknown,
		DeadLetters: each(unknown, func(id string) localretry.DeadLetter {
			return localretry.DeadLetter{Letter: dlq.Letter{Time: at(0)}, Replaces: id}
		}),
	}))
	equal(s, "LocalStats after a batch of unknown IDs", s.localStats(), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 1}})
}

func concurrentClaims(s *suite) {
	const workers, rounds = 4, 10
	var group sync.WaitGroup
	got, errs := make([][]localretry.Entry, workers), make([]error, workers)
	var want []string
	for w := range workers {
		entries := make([]localretry.Entry, rounds)
		for i := range entries {
			entries[i] = local(fmt.Sprint(w, "-", i), strconv.Itoa(i), 0)
		}
		want = append(want, each(entries, localName)...)
		group.Go(func() { got[w], errs[w] = addAndDrain(s.ctx, s.local, entries) })
	}
	group.Wait()
	ok(errors.Join(errs...))
	rest := must(addAndDrain(s.ctx, s.local, nil))
	equal(s, "entries that concurrent callers claimed", sorted(each(append(slices.Concat(got...), rest...), localName)), sorted(want))
	equal(s, "LocalStats after all were removed", s.localStats(), nil)
}

// addAndDrain adds an entry with each write, and claims and removes entries until none is due.
func addAndDrain(ctx context.Context, store localretry.Store, add []localretry.Entry) (claimed []localretry.Entry, err error) {
	for len(claimed) < many {
		got, err := store.ClaimLocal(ctx, claimOf(2))
		if err != nil || len(got)+len(add) == 0 {
			return claimed, err
		}
		n := min(1, len(add))
		if err := store.WriteLocal(ctx, localretry.Batch{Add: add[:n], Remove: each(got, localID)}); err != nil {
			return claimed, err
		}
		claimed, add = append(claimed, got...), add[n:]
	}
	return claimed, nil
}

func heldKeysSpanPages(s *suite) {
	entries, want := []localretry.Entry{local("m", "7", 0), local("m", "", 0)}, map[string]int{"7": 1}
	for i := range many {
		entries = append(entries, local("m", strconv.Itoa(i), 0))
		want[strconv.Itoa(i)]++
	}
	s.addLocal(entries...)
	equal(s, "HeldKeys", s.lines("a", "s"), want)
	equal(s, "HeldKeys of another subscription", s.lines("a", "other"), nil)
}

func localsShareNoMemory(s *suite) {
	e := local("m", "", 0)
	s.addLocal(e, local("m", "", 1))
	clear(e.Message.Payload)
	first := s.claimLocal(1)
	for _, second := range s.claimLocal(1) {
		clear(second.Message.Payload)
	}
	equal(s, "a claimed message, after the caller has overwritten the argument of WriteLocal and a later claim",
		each(first, func(e localretry.Entry) core.Message { return e.Message }), []core.Message{message("m")})
}

func crashMarks(s *suite) {
	want := make(map[string]int)
	for i, key := range append(awkwardStrings(), "", "k", "gone") {
		ok(s.local.SetCrashMark(s.ctx, key, i+1))
		want[key] = i + 1
	}
	for _, key := range []string{"gone", "never set"} {
		ok(s.local.SetCrashMark(s.ctx, key, 0))
		delete(want, key)
	}
	equal(s, "CrashMarks", must(s.local.CrashMarks(s.ctx)), want)
}
