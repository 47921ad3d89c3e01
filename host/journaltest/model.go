// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// model is what a localretry.Store should contain. It derives everything by scanning two lists.
type model struct {
	entries []*modelEntry // in the order they were added
	letters []modelLetter // likewise
}

// line names a line of endpoint a.
type line struct{ subscription, key string }

// modelEntry has a unique message name. Its ID is empty until the store has revealed it.
type modelEntry struct {
	localretry.Entry
	claimed bool
}

func (e *modelEntry) line() line { return line{e.Subscription, e.OrderKey} }

// modelLetter has a unique message ID.
type modelLetter struct {
	messageID, key string
	holds          line // its key may be empty
}

func (m *model) where(match func(*modelEntry) bool) []*modelEntry {
	return slices.DeleteFunc(slices.Clone(m.entries), func(e *modelEntry) bool { return !match(e) })
}

// named returns nil if there is no such entry.
func (m *model) named(name string) *modelEntry {
	return cmp.Or(m.where(func(e *modelEntry) bool { return e.Message.Name == name })...)
}

func (m *model) inLine(l line) []*modelEntry {
	return m.where(func(e *modelEntry) bool { return e.line() == l })
}

func (m *model) holders(l line) []modelLetter {
	return slices.DeleteFunc(slices.Clone(m.letters), func(letter modelLetter) bool { return letter.holds != l })
}

func (m *model) held(e *modelEntry) bool {
	return e.OrderKey != "" && (m.inLine(e.line())[0] != e || len(m.holders(e.line())) > 0)
}

func (m *model) state(e *modelEntry) journal.State {
	switch {
	case e.claimed:
		return journal.StateRunning
	case m.held(e):
		return journal.StateHeld
	}
	return journal.StateWaiting
}

// ready returns the entries that are neither claimed nor held, earliest first.
func (m *model) ready(subscription string) []*modelEntry {
	ready := m.where(func(e *modelEntry) bool { return e.Subscription == subscription && m.state(e) == journal.StateWaiting })
	slices.SortStableFunc(ready, func(a, b *modelEntry) int { return a.Due.Compare(b.Due) })
	return ready
}

// canFollow reports whether e may be returned as a follower, after the given entries.
func (m *model) canFollow(e *modelEntry, returned []*modelEntry, now time.Time) bool {
	entries := m.inLine(e.line())
	i := slices.Index(entries, e)
	return e.OrderKey != "" && i > 0 && slices.Contains(returned, entries[i-1]) && !e.claimed && !e.Due.After(now)
}

func (m *model) remove(e *modelEntry) {
	m.entries = m.where(func(other *modelEntry) bool { return other != e })
}

func (m *model) addLetter(l localretry.DeadLetter) {
	if l.Key == "" || !slices.ContainsFunc(m.letters, func(old modelLetter) bool { return old.key == l.Key }) {
		m.letters = append(m.letters, modelLetter{l.MessageID, l.Key, line{l.Subscription, l.HoldKey}})
	}
}

func (m *model) add(e localretry.Entry) {
	if e.Key == "" || !slices.ContainsFunc(m.entries, func(old *modelEntry) bool { return old.Key == e.Key }) {
		m.entries = append(m.entries, &modelEntry{Entry: e})
	}
}

// lines returns the length of each line of a subscription.
func (m *model) lines(subscription string) map[string]int {
	lengths := make(map[string]int)
	for _, l := range append(each(m.entries, (*modelEntry).line), each(m.letters, func(l modelLetter) line { return l.holds })...) {
		if l.subscription == subscription && l.key != "" {
			lengths[l.key]++
		}
	}
	return lengths
}

func (m *model) stats(subscriptions ...string) (all []localretry.Stats) {
	for _, name := range subscriptions {
		s := localretry.Stats{
			Endpoint: "a", Subscription: name, HeldKeys: len(m.lines(name)),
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
