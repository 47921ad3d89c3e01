// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"cmp"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// model is a simple in-memory reference for what a localretry.Store should contain. It
// computes all states and counts by scanning its two lists.
type model struct {
	entries []*modelEntry // in the order they were added
	letters []modelLetter // in the order they were added
	groups  bool          // true if the store groups its entries by Awaits
}

// line identifies the entries that share a subscription and an order key. The endpoint
// is always "a".
type line struct{ subscription, key string }

// modelEntry is a local retry in the model, identified by its message name. Its ID is
// empty until the store has returned the entry.
type modelEntry struct {
	localretry.Entry
	claimed bool
}

func (e *modelEntry) line() line { return line{e.Subscription, e.OrderKey} }

// modelLetter is a dead letter in the model, identified by its message ID.
type modelLetter struct {
	messageID, key string
	heldLine       line // the order key that the letter blocks; its key is empty if there is none
}

func (m *model) filter(match func(*modelEntry) bool) []*modelEntry {
	return slices.DeleteFunc(slices.Clone(m.entries), func(e *modelEntry) bool { return !match(e) })
}

// entryNamed returns the entry with the given message name, or nil.
func (m *model) entryNamed(name string) *modelEntry {
	return cmp.Or(m.filter(func(e *modelEntry) bool { return e.Message.Name == name })...)
}

func (m *model) inLine(l line) []*modelEntry {
	return m.filter(func(e *modelEntry) bool { return e.line() == l })
}

func (m *model) lettersHolding(l line) []modelLetter {
	return slices.DeleteFunc(slices.Clone(m.letters), func(letter modelLetter) bool { return letter.heldLine != l })
}

func (m *model) isHeld(e *modelEntry) bool {
	return e.OrderKey != "" && (m.inLine(e.line())[0] != e || len(m.lettersHolding(e.line())) > 0)
}

func (m *model) state(e *modelEntry) journal.State {
	switch {
	case e.claimed:
		return journal.StateRunning
	case m.isHeld(e):
		return journal.StateHeld
	}
	return journal.StateWaiting
}

// groupOf returns the destination that e waits for, or zero if the store ignores Awaits.
func (m *model) groupOf(e *modelEntry) core.Destination {
	if !m.groups {
		return core.Destination{}
	}
	return e.Awaits
}

// inGroup returns a subscription's entries whose Awaits is group. A zero group selects the ordinary entries.
func (m *model) inGroup(subscription string, group core.Destination) []*modelEntry {
	return m.filter(func(e *modelEntry) bool { return e.Subscription == subscription && m.groupOf(e) == group })
}

// waitingEntries returns a group's entries that are neither claimed nor held, in the order a claim returns them.
func (m *model) waitingEntries(subscription string, group core.Destination) []*modelEntry {
	ready := slices.DeleteFunc(m.inGroup(subscription, group), func(e *modelEntry) bool { return m.state(e) != journal.StateWaiting })
	if group.IsZero() {
		slices.SortStableFunc(ready, func(a, b *modelEntry) int { return a.Due.Compare(b.Due) })
	}
	return ready
}

// canFollow reports whether a claim that has already returned the given entries may
// also return the held entry e; see localretry.Claim.Followers.
func (m *model) canFollow(e *modelEntry, returned []*modelEntry, c *localretry.Claim) bool {
	if group := m.groupOf(e); !group.IsZero() && group != c.Awaits {
		return false
	}
	entries := m.inLine(e.line())
	i := slices.Index(entries, e)
	return e.OrderKey != "" && i > 0 && slices.Contains(returned, entries[i-1]) && !e.claimed && !e.Due.After(c.Now)
}

func (m *model) remove(e *modelEntry) {
	m.entries = m.filter(func(other *modelEntry) bool { return other != e })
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

// lineLengths returns the number of entries and blocking dead letters for each order
// key of a subscription.
func (m *model) lineLengths(subscription string) map[string]int {
	lengths := make(map[string]int)
	for _, l := range append(mapSlice(m.entries, (*modelEntry).line), mapSlice(m.letters, func(l modelLetter) line { return l.heldLine })...) {
		if l.subscription == subscription && l.key != "" {
			lengths[l.key]++
		}
	}
	return lengths
}

func (m *model) waits(subscription string) *[]localretry.Wait {
	var waits []localretry.Wait
	for _, group := range []core.Destination{uplink, uplinkTopic} {
		if n := len(m.inGroup(subscription, group)); n > 0 {
			waits = append(waits, localretry.Wait{Awaits: group, Entries: n, Ready: len(m.waitingEntries(subscription, group)) > 0})
		}
	}
	if waits == nil {
		return nil
	}
	return &waits
}

func (m *model) stats(subscriptions ...string) (all []localretry.Stats) {
	for _, name := range subscriptions {
		s := localretry.Stats{
			Endpoint: "a", Subscription: name, HeldKeys: len(m.lineLengths(name)), Waits: m.waits(name),
			Waiting: len(m.filter(func(e *modelEntry) bool { return e.Subscription == name })),
			Held:    len(m.filter(func(e *modelEntry) bool { return e.Subscription == name && m.isHeld(e) })),
		}
		if ready := m.waitingEntries(name, core.Destination{}); len(ready) > 0 {
			s.NextDue = ready[0].Due
		}
		if s.Waiting+s.HeldKeys > 0 {
			all = append(all, s)
		}
	}
	return all
}
