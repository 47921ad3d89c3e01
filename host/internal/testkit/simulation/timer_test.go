// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
)

// timer is a scheduled message.
type timer struct {
	id       string // the message's payload, which identifies it
	due      time.Duration
	buffered *change // the schedule call, if a handler without the inbox made it and then succeeded

	// Set by checkTimers.
	sent    bool
	sentAt  time.Duration // when the broker first received it
	visible time.Duration // sentAt plus the broker's own delay
}

// step is one schedule or cancel call, with its result.
type step struct {
	timer  *timer // nil for a cancel
	found  bool
	failed bool
}

// change is a group of schedule and cancel calls that take effect atomically, at some moment within span.
type change struct {
	span
	name   string
	by     string
	steps  []step
	effect effect
}

type effect int

const (
	discarded effect = iota // the calls had no effect, but each cancel must still have returned the right result
	applied
	unsure // the caller got an error, or no answer
)

func (s step) String() string {
	switch {
	case s.timer != nil:
		return fmt.Sprintf("schedule %s for %v", s.timer.id, s.timer.due)
	case s.failed:
		return "cancel without an answer"
	}
	return fmt.Sprint("cancel returns ", s.found)
}

func (c *change) String() string {
	effect := [...]string{discarded: "no effect", applied: "applied", unsure: "may have been applied"}[c.effect]
	return fmt.Sprintf("%s: %v, %s", c.by, c.steps, effect)
}

// extend adds a later call of the same transaction.
func (c *change) extend(later *change) { c.steps, c.to = append(c.steps, later.steps...), later.to }

// takeEffect sets the effect of a call that is not in a transaction. A failed call may still reach the
// journal at any later time, unless its error shows that nothing was sent.
func (c *change) takeEffect(err error) {
	switch failed, ok := errors.AsType[*host.PublishError](err); {
	case err == nil:
		c.effect = applied
	case !ok || failed.MaybeSent:
		c.effect, c.to = unsure, forever
	}
}

// checkTimers compares the results of the schedule and cancel calls with what the broker has received.
func (w *world) checkTimers(x *excuses) {
	w.readArrivals()
	byName, scheduled := make(map[string][]*change), make(map[*timer]bool)
	for _, c := range w.changes {
		byName[c.name] = append(byName[c.name], c)
		for _, s := range c.steps {
			if s.timer != nil && c.effect != discarded {
				scheduled[s.timer] = true
			}
			if s.timer != nil && c.name == "" && c.effect == applied && !s.timer.sent {
				w.fail(s.timer.id, fmt.Sprintf("%s is lost: %v", s.timer.id, c))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(w.timers)) {
		w.tally.add(checkTimes, "")
		switch t := w.timers[id]; {
		case t.sent && !scheduled[t]:
			w.fail(id, id+" was sent, although it was refused, rolled back, or dropped from a handler's buffer")
		case t.sent && t.visible < t.due:
			w.fail(id, fmt.Sprintf("%s is due at %v, but was sent early, at %v", id, t.due, t.visible))
		}
	}
	delete(byName, "")
	for name, changes := range byName {
		w.tally.add(checkCancels, "")
		if events := eventsOf(changes); !canOrder(events) {
			w.fail(name, describeDisorder(name, events))
		}
	}
	w.checkBuffered(x)
}

func (w *world) readArrivals() {
	for _, m := range slices.Concat(w.published(timerQueue), w.published(reminderQueue)) {
		t, at := w.timers[string(m.Payload)], m.PublishedAt.Sub(w.began)
		if !t.sent {
			t.sent, t.sentAt, t.visible = true, at, forever
		}
		t.visible = min(t.visible, at+m.DeliverAfter)
	}
}

// checkBuffered checks that a message scheduled by a successful handler without the inbox is not lost.
// If the handler ran several times, the message from any one run is enough.
func (w *world) checkBuffered(x *excuses) {
	for name, timers := range w.successes {
		kept := slices.ContainsFunc(timers, func(t *timer) bool { return t == nil || t.sent || t.buffered.effect == applied })
		dropped := w.failures[name] != nil && w.failures[name].dropped
		if !kept && !dropped && !x.mayLose(name) && x.isHealthy(name) {
			w.fail(name, fmt.Sprintf("%s was handled, but its %s is lost", name, timers[0].id))
		}
	}
}
