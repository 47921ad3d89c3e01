// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/internal/stored"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

type modelLine struct{ subscription, key string }

type modelEntry struct {
	localretry.Entry
	claimed bool
}

func (e *modelEntry) line() modelLine { return modelLine{e.Subscription, e.OrderKey} }

func byID(a, b *modelEntry) int { return cmp.Compare(stored.ParseID(a.ID), stored.ParseID(b.ID)) }

type modelLetter struct {
	id, key string
	holds   map[modelLine]bool
}

// model applies each action to a journal and to two lists, and derives all else by scanning them.
type model struct {
	ctx     context.Context
	j       *Journal
	a       *Admin
	entries []*modelEntry // in the order they were added
	letters []*modelLetter
	added   int
}

var (
	anySubscription = rapid.SampledFrom([]string{"s", "s", "s", "t\x00\xff"})
	anyOrderKey     = rapid.SampledFrom([]string{"", "k", "k", "k\x00\xff"})
	anyKey          = rapid.SampledFrom([]string{"", "", "", "", "x", "x\x00\xff"})
	anyTime         = rapid.Map(rapid.IntRange(0, 5), func(n int) time.Time { return epoch.Add(time.Duration(n)) })
	// anyDue includes a time that only RunNow brings within reach.
	anyDue = rapid.OneOf(anyTime, anyTime, rapid.Just(epoch), rapid.Just(epoch.AddDate(200, 0, 0)))
	anyNow = rapid.OneOf(anyTime, rapid.Just(epoch.AddDate(100, 0, 0)))
)

func TestLocalStoreAgreesWithAModel(t *testing.T) {
	if os.Getenv("RAPID_CHECKS") == "" { // each case syncs a file dozens of times
		check(t, flag.Set("rapid.checks", "25"))
	}
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		path := filepath.Join(must(os.MkdirTemp(dir, "")), "retries.db")
		m := &model{ctx: t.Context(), j: must(Open(path)), a: must(OpenAdmin(path))}
		defer func() { check(rt, cmp.Or(m.a.Close(), m.j.Close(), os.RemoveAll(filepath.Dir(path)))) }()
		rt.Repeat(map[string]func(*rapid.T){
			"": m.compare, "write": m.write, "write again": m.write, "claim": m.claim, "claim again": m.claim,
			"admin": m.change, "delete letters": m.deleteLetters, "reopen": m.reopen,
		})
	})
}

func (m *model) holders(line modelLine) (ids []string) {
	for _, l := range m.letters {
		if l.holds[line] {
			ids = append(ids, l.id)
		}
	}
	return ids
}

func (m *model) where(match func(*modelEntry) bool) []*modelEntry {
	return slices.DeleteFunc(slices.Clone(m.entries), func(e *modelEntry) bool { return !match(e) })
}

func (m *model) inLine(line modelLine) []*modelEntry {
	return m.where(func(e *modelEntry) bool { return e.line() == line })
}

func (m *model) held(e *modelEntry) bool {
	return e.OrderKey != "" && (m.inLine(e.line())[0] != e || m.holders(e.line()) != nil)
}

func (m *model) state(e *modelEntry) State {
	switch {
	case e.claimed:
		return StateRunning
	case m.held(e):
		return StateHeld
	}
	return StateWaiting
}

// ready returns the entries that are neither claimed nor held, earliest first.
func (m *model) ready(subscription string) []*modelEntry {
	ready := m.where(func(e *modelEntry) bool { return e.Subscription == subscription && m.state(e) == StateWaiting })
	slices.SortStableFunc(ready, func(a, b *modelEntry) int { return cmp.Or(a.Due.Compare(b.Due), byID(a, b)) })
	return ready
}

func (m *model) remove(id string) {
	m.entries = m.where(func(e *modelEntry) bool { return e.ID != id })
}

func (m *model) write(t *rapid.T) {
	var b localretry.Batch
	for _, e := range slices.Clone(m.entries) {
		choices := 30
		if e.claimed {
			choices = 6
		}
		switch choices - rapid.IntRange(0, choices).Draw(t, "fate") {
		case 0:
			b.Remove = append(b.Remove, e.ID, e.ID, "999999")
			m.remove(e.ID)
		case 1:
			b.Release, e.claimed = append(b.Release, e.ID, "x"), false
		case 2:
			e.Due, e.Attempts, e.State, e.claimed = anyDue.Draw(t, "due"), e.Attempts+1, []byte{1}, false
			e.History = append(e.History, dlq.Attempt{Number: e.Attempts, Time: epoch, Error: "\xff"})
			b.Reschedule = append(b.Reschedule, e.Entry)
		case 3:
			l := localretry.DeadLetter{Letter: dlq.Letter{Subscription: e.Subscription, Key: e.Key}, Replaces: e.ID}
			if rapid.Bool().Draw(t, "hold") {
				l.HoldKey = e.OrderKey
			}
			b.DeadLetters = append(b.DeadLetters, l)
			m.remove(e.ID)
		}
	}
	if rapid.IntRange(0, 4).Draw(t, "new letter") == 4 {
		l := dlq.Letter{Subscription: anySubscription.Draw(t, "subscription"), Key: anyKey.Draw(t, "key")}
		b.DeadLetters = append(b.DeadLetters, localretry.DeadLetter{Letter: l, HoldKey: anyOrderKey.Draw(t, "hold key")})
	}
	for i := range b.DeadLetters {
		l := &b.DeadLetters[i]
		l.Endpoint, l.Time = "a", epoch
		at := slices.IndexFunc(m.letters, func(old *modelLetter) bool { return l.Key != "" && old.key == l.Key })
		if at < 0 {
			at, m.letters = len(m.letters), append(m.letters, &modelLetter{key: l.Key, holds: make(map[modelLine]bool)})
		}
		if l.HoldKey != "" {
			m.letters[at].holds[modelLine{l.Subscription, l.HoldKey}] = true
		}
	}
	for range rapid.IntRange(0, 6).Draw(t, "additions") {
		m.added++
		e := localretry.Entry{
			Endpoint: "a", Subscription: anySubscription.Draw(t, "subscription"), Due: anyDue.Draw(t, "due"),
			Key: anyKey.Draw(t, "key"), OrderKey: anyOrderKey.Draw(t, "order key"), Message: core.Message{Name: fmt.Sprint(m.added), Payload: []byte{0}},
		}
		if b.Add = append(b.Add, e); !slices.ContainsFunc(m.entries, func(old *modelEntry) bool { return e.Key != "" && old.Key == e.Key }) {
			m.entries = append(m.entries, &modelEntry{Entry: e})
		}
	}
	check(t, m.j.WriteLocal(m.ctx, b))

	// The store chooses the IDs.
	stored := must(m.a.List(m.ctx, Filter{}, "", math.MaxInt))
	equal(t, len(stored), len(m.entries))
	for _, e := range m.entries {
		e.ID = cmp.Or(e.ID, stored[slices.IndexFunc(stored, func(s Entry) bool { return s.Copy.Message.Name == e.Message.Name })].ID)
	}
	letters := must(m.a.DeadLetters(m.ctx, everything, Page{Limit: math.MaxInt}))
	equal(t, len(letters), len(m.letters))
	for i, l := range m.letters {
		l.id = cmp.Or(l.id, letters[i].ID)
	}
}

func (m *model) claim(t *rapid.T) {
	c := localretry.Claim{
		Endpoint: "a", Subscription: anySubscription.Draw(t, "subscription"), Now: anyNow.Draw(t, "now"),
		Messages: 4 - rapid.IntRange(0, 4).Draw(t, "messages"), Followers: rapid.IntRange(0, 5).Draw(t, "followers"), Bytes: 8 - rapid.Int64Range(0, 7).Draw(t, "bytes"),
	}
	var want []localretry.Entry
	take := func(e *modelEntry) bool {
		if e.claimed || e.Due.After(c.Now) || len(want) == int(c.Bytes) {
			return false
		}
		want, e.claimed = append(want, e.Entry), true
		return true
	}
	var lines [][]*modelEntry
	for _, e := range m.ready(c.Subscription) {
		if len(want) < c.Messages && take(e) && e.OrderKey != "" {
			lines = append(lines, m.inLine(e.line())[1:])
		}
	}
	left := c.Followers
	for i, line := range lines {
		share := int(math.Ceil(float64(left) / float64(len(lines)-i)))
		for n := 0; n < min(share, len(line)) && take(line[n]); n++ {
			left--
		}
	}
	equal(t, must(m.j.ClaimLocal(m.ctx, c)), want)
}

func (m *model) change(t *rapid.T) {
	f := Filter{OrderKey: anyOrderKey.Draw(t, "order key"), State: rapid.SampledFrom([]State{"", StateWaiting, StateHeld, StateRunning}).Draw(t, "state")}
	if len(m.entries) > 0 && rapid.Bool().Draw(t, "by ID") {
		f = Filter{IDs: []string{rapid.SampledFrom(m.entries).Draw(t, "entry").ID}}
	} else if rapid.Bool().Draw(t, "by subscription") {
		f.Endpoint, f.Subscription = "a", anySubscription.Draw(t, "subscription")
	}
	matches := m.where(func(e *modelEntry) bool {
		return cmp.Or(f.OrderKey, e.OrderKey) == e.OrderKey && cmp.Or(f.State, m.state(e)) == m.state(e) &&
			cmp.Or(f.Subscription, e.Subscription) == e.Subscription && (f.IDs == nil || f.IDs[0] == e.ID)
	})
	cancel, change := rapid.Bool().Draw(t, "cancel"), m.a.RunNow
	if cancel {
		change = m.a.Cancel
	}
	var want Result
	got := must(change(m.ctx, f))
	for _, e := range matches {
		if e.claimed {
			want.Publishing++
		} else if want.Changed++; cancel {
			m.remove(e.ID)
		} else if e.Due.After(time.Now()) {
			e.Due = must(m.a.Get(m.ctx, e.ID)).Due
			equal(t, e.Due.After(time.Now()), false)
		}
	}
	equal(t, got, want)
}

func (m *model) deleteLetters(t *rapid.T) {
	if len(m.letters) == 0 {
		return
	}
	i := rapid.IntRange(0, len(m.letters)-1).Draw(t, "letter")
	f := DeadLetterFilter{IDs: []string{m.letters[i].id}}
	m.letters = slices.Delete(m.letters, i, i+1)
	switch rapid.SampledFrom([]string{"delete", "replay", "expire"}).Draw(t, "how") {
	case "delete":
		must(m.a.DeleteDeadLetters(m.ctx, f))
	case "replay":
		check(t, m.j.RecordReplay(m.ctx, must(m.a.RequestReplay(m.ctx, f, dlq.ReplayOptions{}))[0].ID, dlq.Progress{Succeeded: f.IDs}))
	default:
		must(m.j.ExpireDeadLetters(m.ctx, time.Now()))
		m.letters = nil
	}
}

func (m *model) reopen(t *rapid.T) {
	check(t, m.j.Close())
	for _, e := range m.entries {
		e.claimed = false
	}
	m.compareAdmin(t)
	m.j = must(Open(m.j.db.path))
}

func (m *model) lines() map[modelLine]int {
	lengths := make(map[modelLine]int)
	for _, e := range m.where(func(e *modelEntry) bool { return e.OrderKey != "" }) {
		lengths[e.line()]++
	}
	for _, l := range m.letters {
		for line := range l.holds {
			lengths[line]++
		}
	}
	return lengths
}

func (m *model) stats() (all []localretry.Stats) {
	for _, name := range []string{"s", "t\x00\xff"} {
		lines := m.lines()
		maps.DeleteFunc(lines, func(l modelLine, _ int) bool { return l.subscription != name })
		s := localretry.Stats{
			Endpoint: "a", Subscription: name, HeldKeys: len(lines),
			Waiting: len(m.where(func(e *modelEntry) bool { return e.Subscription == name })),
			Held:    len(m.where(func(e *modelEntry) bool { return e.Subscription == name && m.held(e) })),
		}
		if ready := m.ready(name); len(ready) > 0 {
			s.NextDue = ready[0].Due
		}
		if s.Waiting+s.HeldKeys > 0 {
			all = append(all, s)
		}
	}
	return all
}

func (m *model) compare(t *rapid.T) {
	equal(t, must(m.j.LocalStats(m.ctx)), m.stats())
	lines := make(map[modelLine]int)
	for _, s := range m.stats() {
		check(t, m.j.HeldKeys(m.ctx, "a", s.Subscription, func(key string, n int) { lines[modelLine{s.Subscription, key}] += n }))
	}
	equal(t, maps.Equal(lines, m.lines()), true)
	m.compareAdmin(t)
}

func (m *model) compareAdmin(t *rapid.T) {
	equal(t, must(m.a.LocalStats(m.ctx)), m.stats())
	var got, want []string
	for _, e := range must(m.a.List(m.ctx, Filter{}, "", math.MaxInt)) {
		got = append(got, fmt.Sprintln(e.ID, e.Copy.Message.Name, e.State, e.OrderKey, e.Attempt, e.Due.UnixNano()))
	}
	for _, e := range slices.SortedFunc(slices.Values(m.entries), byID) {
		want = append(want, fmt.Sprintln(e.ID, e.Message.Name, m.state(e), e.OrderKey, e.Attempts, e.Due.UnixNano()))
	}
	equal(t, got, want)

	keys := must(m.a.HeldKeys(m.ctx, Filter{}, math.MaxInt))
	equal(t, len(keys), len(m.lines()))
	equal(t, slices.IsSortedFunc(keys, func(a, b HeldKey) int { return b.Held - a.Held }), true)
	for _, k := range keys {
		line := modelLine{k.Subscription, k.Key}
		entries := m.inLine(line)
		want := HeldKey{Endpoint: "a", Subscription: k.Subscription, Key: k.Key, Held: len(entries)}
		if letters := m.holders(line); letters != nil {
			want.DeadLetter = letters[0]
		} else {
			want.Held, want.First, want.Due = len(entries)-1, entries[0].ID, entries[0].Due
		}
		equal(t, k, want)
	}
}
