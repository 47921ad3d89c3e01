// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// keySequence holds the messages of one key, from the newest version to the oldest.
type keySequence []versioned

type versioned struct {
	*message
	key     string
	version int
}

// sequences groups the messages by key. The callback returns the event that has a message's key and
// version, or nil to skip the message.
func (c *checker) sequences(place func(*message) *Event) (sequences []keySequence) {
	byKey := map[string]keySequence{}
	for _, m := range c.messages {
		if e := place(m); e != nil && e.Key != "" {
			byKey[e.Key] = append(byKey[e.Key], versioned{m, e.Key, e.Version})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		l := byKey[key]
		slices.SortStableFunc(l, func(a, b versioned) int { return cmp.Compare(b.version, a.version) })
		sequences = append(sequences, l)
	}
	return sequences
}

// inversions calls found for each out-of-order message: one whose position is after the deadline of a
// newer message. If there are several such newer messages, it passes the one with the earliest deadline.
func (l keySequence) inversions(position, deadline func(*message) int, found func(old, newer versioned)) {
	earliest, next := 0, 0 // l[:next] are newer than old, and l[earliest] has the lowest deadline among them
	for _, old := range l {
		for ; l[next].version > old.version; next++ {
			if deadline(l[next].message) < deadline(l[earliest].message) {
				earliest = next
			}
		}
		if next > 0 && position(old.message) > deadline(l[earliest].message) {
			found(old, l[earliest])
		}
	}
}

// finishesBetween returns the positions in [from, to] at which a message of this key finished.
func (l keySequence) finishesBetween(from, to int) (positions []int) {
	for _, m := range l {
		for _, i := range m.finishes {
			if from <= i && i <= to {
				positions = append(positions, i)
			}
		}
	}
	return positions
}

// checkOutboxOrder checks first arrivals and last arrivals separately, because a new relay may resend messages.
func (c *checker) checkOutboxOrder() {
	arrived := func(m *message) *Event {
		if len(m.arrivals) == 0 || allows(c.MayReorder, m) {
			return nil
		}
		return m.committed
	}
	first := func(m *message) int { return m.arrivals[0] }
	last := func(m *message) int { return m.arrivals[len(m.arrivals)-1] }
	for _, l := range c.sequences(arrived) {
		l.inversions(first, first, func(old, newer versioned) {
			c.report(Overtaken, old.message, "first arrived after "+newer.name+", which was committed later", newer.events...)
		})
		if c.OutboxEndsOnNewest {
			l.inversions(last, last, func(old, newer versioned) {
				c.report(Rewound, old.message, "arrived after "+newer.name+", which was committed later and did not arrive again", newer.events...)
			})
		}
	}
}

// hasPlace reports whether KeyOrder applies to m. A message whose publish was not confirmed may arrive at any time.
func (c *checker) hasPlace(m *message) bool {
	return m.published != nil && m.published.Outcome != Failed && !allows(c.MayReorder, m)
}

// checkForwardOrder checks only the first arrival of each forwarded message, because a redelivery forwards it
// again. It skips a message whose handler gave up, since a redelivery of it can succeed after newer messages.
func (c *checker) checkForwardOrder() {
	forwarded := func(m *message) *Event {
		if len(m.forwards) == 0 || m.abandoned() || !c.hasPlace(m) {
			return nil
		}
		return m.published
	}
	first := func(m *message) int { return m.forwards[0] }
	for _, l := range c.sequences(forwarded) {
		l.inversions(first, first, func(old, newer versioned) {
			c.report(Overtaken, old.message, "was first forwarded after "+newer.name+", a newer message of its key", newer.events...)
		})
	}
}

func (c *checker) checkFirstRunOrder() {
	ran := func(m *message) *Event {
		if len(m.runs) == 0 || m.published == nil || m.published.Outcome == Failed {
			return nil
		}
		if c.OrderGroup != nil {
			return &Event{Key: c.OrderGroup(m.name), Version: m.published.Version}
		}
		return m.published
	}
	start := func(m *message) int { return m.runs[0].start }
	// A newer message may start once this position has passed.
	release := func(m *message) int {
		switch first := m.runs[0]; {
		case allows(c.MayStartLate, m):
			return -1
		case first.batch != 0, allows(c.MayDuplicate, m):
			return first.start
		default:
			return first.end
		}
	}
	for _, l := range c.sequences(ran) {
		l.inversions(release, start, func(old, newer versioned) {
			c.report(Overtaken, old.message, "had not finished its first run when the newer "+newer.name+" started", newer.events...)
		})
	}
}

// checkConcurrency checks each run against the other handler calls in progress in its process.
func (c *checker) checkConcurrency() {
	if c.Workers == 0 && !c.ByKey {
		return
	}
	var active []*run
	for _, r := range c.runs {
		active = slices.DeleteFunc(active, func(other *run) bool { return other.end < r.start })
		others := slices.DeleteFunc(slices.Clone(active), func(other *run) bool { return other.process != r.process || other.call() == r.call() })
		if c.Workers > 0 && countCalls(others) >= c.Workers {
			c.report(Overlapped, r.message, "started while all workers of "+r.process+" were busy")
		}
		for _, other := range others {
			if c.ByKey && r.key() != "" && other.key() == r.key() {
				c.report(Overlapped, r.message, "started while "+other.name+" of the same key was running", other.events...)
			}
		}
		active = append(active, r)
	}
}

// first returns the position of m's first event of a kind, or the history's length if it has none.
func (c *checker) first(m *message, kind Kind) int {
	for _, i := range m.events {
		if c.events[i].Kind == kind {
			return i
		}
	}
	return len(c.events)
}

// checkKeyOrder skips messages that never finished, because a lost message does not block its key.
func (c *checker) checkKeyOrder() {
	finished := func(m *message) *Event {
		if len(m.finishes) == 0 || !c.hasPlace(m) {
			return nil
		}
		return m.published
	}
	for _, l := range c.sequences(finished) {
		c.checkKey(l)
	}
}

func (c *checker) checkKey(l keySequence) {
	overtaken := map[*message]bool{}
	l.inversions((*message).firstFinish, (*message).firstFinish, func(old, newer versioned) {
		overtaken[old.message] = true
		detail := fmt.Sprintf("(version %d of key %s) first finished after %s (version %d)", old.version, old.key, newer.name, newer.version)
		c.report(Overtaken, old.message, detail, slices.Concat(newer.events, l.finishesBetween(newer.firstFinish(), old.firstFinish()))...)
	})

	// With the inbox, a handler that gave up has committed nothing, so its message's order does not matter.
	if c.Inbox {
		l = slices.DeleteFunc(slices.Clone(l), func(m versioned) bool { return len(m.writes) == 0 })
	}
	final := -1 // the position of the key's last write
	for _, m := range l {
		final = max(final, m.lastWrite())
	}
	l.inversions((*message).lastWrite, c.lastRun, func(old, newer versioned) {
		if overtaken[old.message] {
			return
		}
		rule := Rewound
		if old.lastWrite() == final && c.lastRun(l[0].message) < final {
			rule = StaleKey
		}
		detail := fmt.Sprintf("(version %d of key %s) finished after %s (version %d), which did not run again", old.version, old.key, newer.name, newer.version)
		c.report(rule, old.message, detail, slices.Concat(newer.events, l.finishesBetween(c.lastRun(newer.message), old.lastWrite()))...)
	})
}

func (m *message) firstFinish() int { return m.finishes[0] }

// lastWrite returns the position at which m last updated its key's state, or -1.
func (m *message) lastWrite() int {
	if len(m.writes) == 0 {
		return -1
	}
	return m.writes[len(m.writes)-1]
}

// lastRun returns the position of m's last run. An older message that finishes after it is out of order.
func (c *checker) lastRun(m *message) int {
	if c.Inbox {
		return m.lastWrite()
	}
	last := m.finishes[len(m.finishes)-1]
	// The host can dead-letter a redelivered message without running it, which counts as its last run.
	// If a run also gave up, the dead letter's position proves nothing, because the test may read it late.
	switch {
	case len(m.letters) == 0:
	case !m.gaveUp:
		last = max(last, m.letters[len(m.letters)-1])
	case len(m.exhausted) > 0:
		last = max(last, m.exhausted[len(m.exhausted)-1])
	}
	return last
}
