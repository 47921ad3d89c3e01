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
		if len(m.arrivals) == 0 {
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

// checkForwardOrder checks only the first arrival of each forwarded message, because a redelivery forwards it
// again. It skips a message whose handler gave up, since a redelivery of it can succeed after newer messages.
func (c *checker) checkForwardOrder() {
	forwarded := func(m *message) *Event {
		if len(m.forwards) == 0 || m.abandoned() || m.published == nil || m.published.Outcome == Failed {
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
	start := func(m *message) int { return c.first(m, Started) }
	end := func(m *message) int { return c.first(m, Finished) }
	ran := func(m *message) *Event {
		if end(m) == len(c.events) || m.published == nil || m.published.Outcome == Failed {
			return nil
		}
		return m.published
	}
	for _, l := range c.sequences(ran) {
		l.inversions(end, start, func(old, newer versioned) {
			c.report(Overtaken, old.message, "had not finished its first run when the newer "+newer.name+" started", newer.events...)
		})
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
		if len(m.finishes) == 0 || m.published == nil || m.published.Outcome == Failed {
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

// frozenRuns returns the positions of the Finished events whose runs were in progress while their
// process was frozen.
func frozenRuns(events []Event) map[int]bool {
	type process struct {
		runs     map[string][]int // the start positions of each message's runs in progress
		frozen   bool
		thawedAt int
	}
	processes, excused := map[string]*process{}, map[int]bool{}
	for i, e := range events {
		p := processes[e.Process]
		if p == nil || e.Kind == Killed {
			p = &process{runs: map[string][]int{}}
			processes[e.Process] = p
		}
		starts := p.runs[e.Message]
		switch {
		case e.Kind == Frozen:
			p.frozen = true
		case e.Kind == Thawed && p.frozen:
			p.frozen, p.thawedAt = false, i
		case e.Kind == Started:
			p.runs[e.Message] = append(starts, i)
		case e.Kind == Finished && len(starts) > 0:
			p.runs[e.Message] = starts[1:]
			if p.frozen || starts[0] < p.thawedAt {
				excused[i] = true
			}
		}
	}
	return excused
}
