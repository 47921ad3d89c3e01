// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"slices"
	"time"
)

// Promises are the guarantees of a configuration, which a test derives from Host.Explain.
// The zero value allows no loss and no duplicate, and promises no key order.
// The guarantees of the outbox always apply.
type Promises struct {
	// MayLose and MayDuplicate report whether the test's faults may lose or duplicate a message. Nil means no.
	MayLose, MayDuplicate func(message string) bool

	// KeyOrder promises that the messages of a key finish for the first time in the order of their versions.
	// An old message may finish again after newer ones only if each of those then runs again, as in
	// 1 2 3 2 3. The one exception is a run that was in progress while its process was frozen.
	// A run that gives up or drops its message counts as a finish, and a failed attempt does not.
	KeyOrder bool

	// MayReorder reports whether a fault exempts a message from KeyOrder, or from the outbox's order. Nil means no.
	MayReorder func(message string) bool

	// FirstRunOrder promises that a message starts before the newer ones of its key. Its first run also
	// ends before they start, unless they share a batch or the message may be duplicated.
	// Unlike KeyOrder, it lets newer messages overtake a retry.
	FirstRunOrder bool

	// OrderGroup, if set, replaces the key in FirstRunOrder, for example with a partition. Versions must
	// then rise across the group. A message with an empty group is not ordered.
	OrderGroup func(message string) string

	// MayStartLate reports whether a fault exempts a message from FirstRunOrder. Nil means no.
	MayStartLate func(message string) bool

	// Workers, unless it is 0, is the most handler calls that a process makes at a time.
	Workers int

	// ByKey promises that a process makes one handler call at a time for each key.
	ByKey bool

	// Inbox promises that each message's transaction commits at most once. The checks then use Effect
	// events, since a successful run may be rolled back, and KeyOrder has no exceptions.
	// A message whose handler gave up is not recorded in the inbox, so it may fail again at any time.
	Inbox bool

	// Healthy reports whether a message must not be dead-lettered. If it is nil, any message may be.
	Healthy func(message string) bool

	// Forwards promises that a message is forwarded unless it is dropped or dead-lettered. With
	// KeyOrder, the forwards of a key first arrive in the order of their versions.
	Forwards bool

	// OutboxEndsOnNewest promises that if an outbox message is sent again, so are the later messages
	// of its key. The last message of a key at the destination is then always the newest.
	OutboxEndsOnNewest bool

	// The remaining fields apply only to [CheckCosts].

	// MaxRepeats returns how often the faults may make a message run again, apart from the retries
	// of its own failures. If it is nil, only the total of all messages is limited.
	MaxRepeats func(message string) int

	// RetriesProbe allows a due retry to be a probe again while other messages wait. One message may
	// then be about log2(n) of a circuit's n probes.
	RetriesProbe bool

	// CouldProbe reports whether a process could have had a message for its probe at the given time.
	// Another replica may have had it instead. Nil means yes.
	CouldProbe func(process, message string, at time.Duration) bool
}

// message holds one message's events, as positions (indexes) in the history.
type message struct {
	name   string
	events []int
	runs   []*run

	published, committed *Event
	taken                bool // the host has acked the message, or stored it in the journal
	gaveUp, dropped      bool
	remains              bool

	endings   []int // final results: successes or inbox commits, drops and dead letters
	effects   []int
	letters   []int
	exhausted []int
	finishes  []int // the runs or commits after which the key's next message may run
	writes    []int // the subset of finishes that updates the key's state, and so must be in order
	arrivals  []int
	forwards  []int
}

type checker struct {
	Promises
	events     []Event
	messages   []*message // in order of appearance
	runs       []*run     // in the order in which they started
	violations []Violation
}

// newChecker groups the events by message.
func newChecker(events []Event, p Promises) *checker {
	c := &checker{Promises: p, events: events}
	byName := map[string]*message{}
	for i, e := range events {
		if e.Message == "" {
			continue
		}
		m := byName[e.Message]
		if m == nil {
			m = &message{name: e.Message}
			byName[e.Message] = m
			c.messages = append(c.messages, m)
		}
		m.events = append(m.events, i)
	}
	frozen := c.findRuns(byName)
	for _, m := range c.messages {
		for _, i := range m.events {
			c.add(m, i, frozen[i])
		}
	}
	return c
}

// Check returns the violations in a complete history. Equal histories give equal results.
// The violations refer to events, so the caller must not change those afterwards.
func Check(events []Event, p Promises) []Violation {
	c := newChecker(events, p)
	for _, m := range c.messages {
		if m.remains {
			c.report(Stranded, m, "is still waiting after the faults have ended")
		}
		c.checkEndings(m)
		c.checkArrivals(m)
		c.checkForward(m)
		if len(m.letters) > 0 && allows(p.Healthy, m) {
			c.report(Blamed, m, "was dead-lettered, although no failure called for that")
		}
	}
	c.checkOutboxOrder()
	c.checkConcurrency()
	if p.FirstRunOrder {
		c.checkFirstRunOrder()
	}
	if p.KeyOrder {
		c.checkKeyOrder()
		c.checkForwardOrder()
	}
	return c.violations
}

func (c *checker) add(m *message, i int, frozen bool) {
	e := &c.events[i]
	switch e.Kind {
	case Published:
		if m.published == nil || m.published.Outcome == Failed { // a failed publish may be repeated
			m.published = e
		}
	case Acked, Stored:
		m.taken = true
	case Finished:
		if e.Outcome == Failed || e.Outcome == Succeeded && c.Inbox {
			return
		}
		m.finishes = append(m.finishes, i)
		if !frozen && !c.Inbox {
			m.writes = append(m.writes, i)
		}
		m.dropped = m.dropped || e.Outcome == Dropped
		if e.Outcome == GaveUp {
			m.gaveUp = true
		} else {
			m.endings = append(m.endings, i)
		}
	case Effect:
		m.effects = append(m.effects, i)
		if c.Inbox {
			m.endings = append(m.endings, i)
			m.finishes = append(m.finishes, i)
			m.writes = append(m.writes, i)
		}
	case DeadLettered:
		m.endings = append(m.endings, i)
		m.letters = append(m.letters, i)
	case Exhausted:
		m.exhausted = append(m.exhausted, i)
	case Forwarded:
		m.forwards = append(m.forwards, i)
	case Remaining:
		m.remains = true
	case Committed:
		if m.committed == nil {
			m.committed = e
		}
	case Arrived:
		m.arrivals = append(m.arrivals, i)
	default:
	}
}

func (c *checker) checkEndings(m *message) {
	if m.published == nil {
		if len(m.endings)+len(m.finishes) > 0 {
			c.report(Invented, m, "was handled but never published")
		}
		return
	}
	accepted := m.published.Outcome != Failed || m.taken
	switch {
	case c.Inbox && len(m.effects) > 1:
		c.report(RepeatedEffect, m, fmt.Sprintf("has %d effects", len(m.effects)))
	case len(m.endings) > 1 && !allows(c.MayDuplicate, m):
		c.report(Duplicated, m, fmt.Sprintf("ended %d times", len(m.endings)))
	case len(m.endings) == 0 && accepted && !m.remains && !allows(c.MayLose, m):
		c.report(Lost, m, "was accepted, but was neither handled nor dead-lettered")
	}
}

func (c *checker) checkForward(m *message) {
	due := c.Forwards && len(m.endings) > 0 && !m.abandoned()
	if due && len(m.forwards) == 0 && !m.remains && !allows(c.MayLose, m) {
		c.report(Lost, m, "was handled but not forwarded")
	}
}

// key returns m's key, or "" if it has none.
func (m *message) key() string {
	if m.published == nil {
		return ""
	}
	return m.published.Key
}

// abandoned reports whether m's handler ever gave up, or m was dropped or dead-lettered.
func (m *message) abandoned() bool { return m.gaveUp || m.dropped || len(m.letters) > 0 }

func allows(may func(string) bool, m *message) bool { return may != nil && may(m.name) }

func (c *checker) checkArrivals(m *message) {
	if len(m.arrivals) == 0 {
		if m.committed != nil && !m.remains {
			c.report(Lost, m, "was committed to the outbox but did not arrive")
		}
		return
	}
	if m.committed == nil {
		c.report(Invented, m, "arrived but was not committed")
	}
	id := c.events[m.arrivals[0]].ID
	if id == "" || slices.ContainsFunc(m.arrivals, func(i int) bool { return c.events[i].ID != id }) {
		c.report(UnstableID, m, "did not arrive with one and the same ID each time")
	}
}

// report adds a violation. Its excerpt shows the events of m, and the events at any further positions given.
func (c *checker) report(rule Rule, m *message, detail string, others ...int) {
	c.violations = append(c.violations, Violation{
		Rule: rule, Message: m.name, detail: detail, events: c.events, subjects: slices.Concat(m.events, others),
	})
}
