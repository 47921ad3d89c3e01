// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// The number of random walks and their length. Short walks keep the list of steps in a
// failure report readable.
const (
	walks     = 6
	walkSteps = 50
)

// The two subscription names that a walk uses, in sorted order.
const mainSubscription, otherSubscription = "s", "t\x00\xff"

func modelChecks() (checks []check) {
	for seed := range uint64(walks) {
		checks = append(checks, check{fmt.Sprint("Lines/AgreeWithAModel/seed=", seed), 0, func(s *suite) {
			(&randomWalk{suite: s, random: rand.New(rand.NewPCG(seed, 0))}).run()
		}}, check{fmt.Sprint("Lines/AgreeWithAModelWithAwaits/seed=", seed), 0, func(s *suite) {
			w := &randomWalk{suite: s, random: rand.New(rand.NewPCG(seed, 1)), setsAwaits: true}
			w.model.groups = s.groupsByAwaits()
			w.run()
		}})
	}
	return checks
}

// randomWalk applies random steps to a store and to a model, and compares the two after
// each step. Like a host, it changes only the entries that it has claimed.
type randomWalk struct {
	*suite
	model        model
	random       *rand.Rand
	setsAwaits   bool
	messageCount int // the number of messages created so far
	steps        []string
}

func (w *randomWalk) run() {
	finished := false
	defer func() {
		if !finished {
			w.Logf("the steps were:\n%s", strings.Join(w.steps, "\n"))
		}
	}()
	steps := []func(){w.writeBatch, w.writeBatch, w.writeBatch, w.claimSome, w.claimSome, w.claimSome, w.deleteLetter, w.restart}
	if w.admin != nil {
		steps = append(steps, w.runNowOrCancel)
	}
	for range walkSteps {
		pick(w, steps...)()
		w.compare()
	}
	finished = true
}

func (w *randomWalk) logStep(format string, args ...any) {
	w.steps = append(w.steps, fmt.Sprintf(format, args...))
}

func pick[T any](w *randomWalk, choices ...T) T { return choices[w.random.IntN(len(choices))] }

func (w *randomWalk) randomSubscription() string {
	return pick(w, mainSubscription, mainSubscription, mainSubscription, otherSubscription)
}

func (w *randomWalk) randomOrderKey() string { return pick(w, "", "k", "k", "k\x00\xff") }

func (w *randomWalk) randomAwaits() core.Destination {
	if !w.setsAwaits {
		return core.Destination{}
	}
	return pick(w, core.Destination{}, core.Destination{}, uplink, uplink, uplinkTopic)
}

// randomDue returns a due time. Some are so far in the future that the entry is claimed
// only after RunNow.
func (w *randomWalk) randomDue() time.Time {
	return pick(w, timeAt(0), timeAt(0), timeAt(w.random.IntN(6)), timeAt(w.random.IntN(6)), timeAt(0).Add(200*year))
}

// newEntry returns an entry with a new message name. If keyed is true, the entry has a
// Key, which sometimes repeats an earlier one as a redelivery would.
func (w *randomWalk) newEntry(keyed bool) localretry.Entry {
	w.messageCount++
	e := localEntry(fmt.Sprint("m", w.messageCount), w.randomOrderKey(), 0)
	e.Subscription, e.Due = w.randomSubscription(), w.randomDue()
	e.Awaits = w.randomAwaits()
	if keyed {
		e.Key = fmt.Sprint(e.Subscription, "/", e.OrderKey, "/", pick(w, 0, w.messageCount, w.messageCount))
	}
	return e
}

func (w *randomWalk) newLetter(e localretry.Entry) localretry.DeadLetter {
	l := localretry.DeadLetter{Replaces: e.ID, HoldKey: pick(w, "", e.OrderKey)}
	l.Letter = dlq.Letter{MessageID: e.Message.Name, Endpoint: "a", Subscription: e.Subscription, Time: timeAt(0)}
	if e.Key != "" {
		l.Key = e.Key + "/" + l.HoldKey
	}
	w.logStep("  dead letter %s of %q, Key %q, HoldKey %q, Replaces %q", l.MessageID, l.Subscription, l.Key, l.HoldKey, l.Replaces)
	w.model.addLetter(l)
	return l
}

func (w *randomWalk) writeBatch() {
	var b localretry.Batch
	keyed, removedKeys := pick(w, true, false), make(map[string]bool)
	w.logStep("WriteLocal")
	for _, e := range w.model.filter(func(e *modelEntry) bool { return e.claimed }) {
		switch w.random.IntN(6) {
		case 0, 1:
			w.logStep("  remove %s", e.Message.Name)
			b.Remove, removedKeys[e.Key] = append(b.Remove, e.ID, e.ID), e.Key != ""
			w.model.remove(e)
		case 2:
			w.logStep("  release %s", e.Message.Name)
			b.Release, e.claimed = append(b.Release, e.ID), false
		case 3:
			e.Due, e.Attempts, e.State, e.claimed = w.randomDue(), e.Attempts+1, []byte{1}, false
			e.History = append(e.History, dlq.Attempt{Number: e.Attempts, Time: timeAt(0), Error: "\xff"})
			e.Awaits = w.randomAwaits()
			w.logStep("  reschedule %s to %d, Awaits %q", e.Message.Name, e.Due.Unix(), e.Awaits)
			b.Reschedule = append(b.Reschedule, e.Entry)
		case 4:
			b.DeadLetters = append(b.DeadLetters, w.newLetter(e.Entry))
			w.model.remove(e)
		}
	}
	if w.random.IntN(6) == 0 {
		b.DeadLetters = append(b.DeadLetters, w.newLetter(w.newEntry(keyed)))
	}
	for range w.random.IntN(6) {
		if e := w.newEntry(keyed); !removedKeys[e.Key] { // skip removed keys: a store may apply Add and Remove in either order
			w.logStep("  add %s to %q, Key %q, OrderKey %q, due %d, Awaits %q", e.Message.Name, e.Subscription, e.Key, e.OrderKey, e.Due.Unix(), e.Awaits)
			b.Add = append(b.Add, e)
			w.model.add(e)
		}
	}
	mustSucceed(w.journal.WriteLocal(w.ctx, b))
	if keyed && !slices.ContainsFunc(b.DeadLetters, func(l localretry.DeadLetter) bool { return l.Key == "" }) {
		w.logStep("the same WriteLocal again, as when the reply to a commit is lost")
		mustSucceed(w.journal.WriteLocal(w.ctx, b))
	}
}

// claimSome makes a random claim and checks the result against the model. It accepts
// any order among equal due times, and any valid choice of held entries.
func (w *randomWalk) claimSome() {
	c := localretry.Claim{
		Endpoint: "a", Subscription: w.randomSubscription(), Now: pick(w, timeAt(w.random.IntN(6)), timeAt(0).Add(100*year)),
		Messages: pick(w, 0, 1, 2, 4, 4), Followers: w.random.IntN(6), Bytes: 1 + w.random.Int64N(40),
	}
	if w.model.groups {
		c.Awaits = w.randomAwaits()
	}
	got := must(w.journal.ClaimLocal(w.ctx, c))
	w.logStep("ClaimLocal of %q at %d, Messages %d, Followers %d, Bytes %d, Awaits %q: %s",
		c.Subscription, c.Now.Unix(), c.Messages, c.Followers, c.Bytes, c.Awaits, mapSlice(got, localName))
	ready := slices.DeleteFunc(w.model.waitingEntries(c.Subscription, c.Awaits), func(e *modelEntry) bool { return c.Awaits.IsZero() && e.Due.After(c.Now) })
	fit := (int(c.Bytes)-1)/message("").Size() + 1
	due := min(len(ready), c.Messages, fit)
	if most := min(due+c.Followers, fit); len(got) < due || len(got) > most {
		w.Fatalf("ClaimLocal: got %d entries, want %d to %d", len(got), due, most)
	}
	var returned []*modelEntry
	for i, g := range got {
		e := w.model.entryNamed(g.Message.Name)
		switch {
		case e == nil || e.claimed:
			w.Fatalf("ClaimLocal: got %s, which is removed, claimed or a duplicate, want an unclaimed entry", g.Message.Name)
		case i < due && !c.Awaits.IsZero() && e != ready[i]:
			w.Fatalf("ClaimLocal: got %s at index %d, want %s, which is next in the group", g.Message.Name, i, ready[i].Message.Name)
		case i < due && (!slices.Contains(ready, e) || !e.Due.Equal(ready[i].Due)):
			w.Fatalf("ClaimLocal: got %s (%s) at index %d, want %s or another first entry with its due time", g.Message.Name, w.model.state(e), i, ready[i].Message.Name)
		case i >= due && !w.model.canFollow(e, returned, &c):
			w.Fatalf("ClaimLocal: got %s as a follower, want one that is due, in no other group and directly behind a returned entry", g.Message.Name)
		}
		e.ID, e.claimed, returned = cmp.Or(e.ID, g.ID), true, append(returned, e)
		g.Awaits = e.Awaits // ClaimLocal need not return Awaits
		equal(w.suite, "ClaimLocal", g, e.Entry)
	}
}

func (w *randomWalk) runNowOrCancel() {
	f := journal.Filter{OrderKey: w.randomOrderKey(), State: pick(w, "", journal.StateWaiting, journal.StateHeld, journal.StateRunning)}
	if len(w.model.entries) > 0 && pick(w, true, false) {
		f = journal.Filter{IDs: []string{pick(w, w.model.entries...).ID}}
	} else if pick(w, true, false) {
		f.Endpoint, f.Subscription = "a", w.randomSubscription()
	}
	matches := w.model.filter(func(e *modelEntry) bool {
		return cmp.Or(f.OrderKey, e.OrderKey) == e.OrderKey && cmp.Or(f.State, w.model.state(e)) == w.model.state(e) &&
			cmp.Or(f.Subscription, e.Subscription) == e.Subscription && (f.IDs == nil || f.IDs[0] == e.ID)
	})
	cancel, name, change := pick(w, true, false), "RunNow", w.admin.RunNow
	if cancel {
		name, change = "Cancel", w.admin.Cancel
	}
	w.logStep("%s matching %s", name, formatValue(f))
	var want journal.Result
	got := must(change(w.ctx, f))
	for _, e := range matches {
		if e.claimed {
			want.Publishing++
			continue
		}
		want.Changed++
		e.Awaits = core.Destination{}
		if cancel {
			w.model.remove(e)
		} else if e.Due.After(time.Now()) {
			e.Due = must(w.admin.Get(w.ctx, e.ID)).Due
			equal(w.suite, e.Message.Name+" is still due much later after RunNow", time.Until(e.Due) > time.Minute, false)
		}
	}
	equal(w.suite, name, got, want)
}

func (w *randomWalk) deleteLetter() {
	if w.admin == nil || len(w.model.letters) == 0 || w.random.IntN(3) == 0 {
		w.logStep("ExpireDeadLetters")
		equal(w.suite, "letters that expired", w.expire(time.Now()), len(w.model.letters))
		w.model.letters = nil
		return
	}
	i := w.random.IntN(len(w.model.letters))
	f := journal.DeadLetterFilter{MessageID: w.model.letters[i].messageID}
	w.model.letters = slices.Delete(w.model.letters, i, i+1)
	if pick(w, true, false) {
		w.logStep("DeleteDeadLetters %s", f.MessageID)
		equal(w.suite, "DeleteDeadLetters", must(w.admin.DeleteDeadLetters(w.ctx, f)), 1)
		return
	}
	w.logStep("successful replay of %s", f.MessageID)
	mustSucceed(w.journal.RecordReplay(w.ctx, w.startReplay(f).ID, dlq.Progress{Succeeded: mapSlice(w.deadLetters(f), letterID)}))
}

func (w *randomWalk) restart() {
	w.logStep("close and open")
	w.reopen()
	for _, e := range w.model.entries {
		e.claimed = false
	}
}

func (w *randomWalk) compare() {
	stats := w.model.stats(mainSubscription, otherSubscription)
	equal(w.suite, "LocalStats", w.localStats(), stats)
	for _, name := range []string{mainSubscription, otherSubscription} {
		equal(w.suite, "HeldKeys of "+formatValue(name), w.lineLengths("a", name), w.model.lineLengths(name))
	}
	if w.admin != nil {
		equal(w.suite, "the Inspector's LocalStats", must(w.admin.LocalStats(w.ctx)), stats)
		w.compareEntries()
		w.compareHeldKeys()
	}
}

// listedAwaits returns the Awaits that the Inspector should report for e. Only the built-in journals must
// report it.
func (w *randomWalk) listedAwaits(e *modelEntry, got core.Destination) core.Destination {
	if w.builtin == nil && got.IsZero() {
		return got
	}
	return w.model.groupOf(e)
}

func (w *randomWalk) compareEntries() {
	list := must(w.admin.List(w.ctx, journal.Filter{}, "", math.MaxInt))
	equal(w.suite, "messages in List", sorted(mapSlice(list, func(e journal.Entry) string { return e.Copy.Message.Name })),
		sorted(mapSlice(w.model.entries, func(e *modelEntry) string { return e.Message.Name })))
	for _, got := range list {
		e, want := w.model.entryNamed(got.Copy.Message.Name), got
		e.ID = cmp.Or(e.ID, got.ID)
		want.ID, want.State, want.OrderKey, want.Attempt, want.Due, want.History = e.ID, w.model.state(e), e.OrderKey, e.Attempts, e.Due, e.History
		want.Awaits = w.listedAwaits(e, got.Awaits)
		equal(w.suite, e.Message.Name+" in List", got, want)
	}
}

func (w *randomWalk) compareHeldKeys() {
	stored := w.deadLetters(allLetters)
	equal(w.suite, "DeadLetters", mapSlice(stored, messageID), mapSlice(w.model.letters, func(l modelLetter) string { return l.messageID }))
	keys := must(w.admin.HeldKeys(w.ctx, journal.Filter{}, math.MaxInt))
	equal(w.suite, "number of the Inspector's HeldKeys", len(keys), len(w.model.lineLengths(mainSubscription))+len(w.model.lineLengths(otherSubscription)))
	equal(w.suite, "the Inspector's HeldKeys are sorted by Held", slices.IsSortedFunc(keys, func(a, b journal.HeldKey) int { return b.Held - a.Held }), true)
	for _, k := range keys {
		l := line{k.Subscription, k.Key}
		entries := w.model.inLine(l)
		want := journal.HeldKey{Endpoint: "a", Subscription: k.Subscription, Key: k.Key, Held: len(entries)}
		switch holders := w.model.lettersHolding(l); {
		case len(holders) > 0:
			want.DeadLetter = stored[slices.Index(w.model.letters, holders[0])].ID
		case len(entries) > 0:
			want.Held, want.First, want.Due = len(entries)-1, entries[0].ID, entries[0].Due
			want.Awaits = w.listedAwaits(entries[0], k.Awaits)
		default:
			w.Fatalf("the Inspector's HeldKeys: got %s, want no such line", formatValue(k))
		}
		equal(w.suite, "the Inspector's held key "+formatValue(k.Key), k, want)
	}
}
