// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// nameEvent is a call that changes a schedule name, or the publish of a scheduled message, which frees its name.
type nameEvent struct {
	*change
	sends *timer
}

// eventsOf returns the events of one schedule name, sorted by the earliest time at which each can happen.
func eventsOf(changes []*change) (events []nameEvent) {
	for _, c := range changes {
		events = append(events, nameEvent{change: c})
		for _, s := range c.steps {
			t := s.timer
			if t != nil && t.sent && c.effect != discarded {
				events = append(events, nameEvent{&change{span: span{t.due, t.sentAt}, effect: applied}, t})
			}
		}
	}
	slices.SortStableFunc(events, func(a, b nameEvent) int { return cmp.Compare(a.from, b.from) })
	return events
}

// apply returns the message that is scheduled under the name after e, given the one scheduled before e.
// Either may be nil. The second result is false if e cannot happen in that state.
func (e nameEvent) apply(before *timer) (waiting *timer, ok bool) {
	if e.sends != nil {
		return nil, before == e.sends
	}
	waiting = before
	for _, s := range e.steps {
		if s.timer == nil && !s.failed && s.found != (waiting != nil) {
			return nil, false
		}
		waiting = s.timer
	}
	if e.effect == discarded {
		return before, true
	}
	return waiting, true
}

// isOptional reports whether e is a failed call that may have had no effect.
func (e nameEvent) isOptional() bool {
	return e.effect == unsure && (e.steps[0].timer == nil || !e.steps[0].timer.sent)
}

// canOrder reports whether a schedule name's events are linearizable. In some order that fits their times, each
// cancel must return the right result, only the current message may be sent, and none may be left at the end.
func canOrder(events []nameEvent) bool {
	type state struct {
		done    string
		waiting *timer
	}
	done, tried := make([]byte, len(events)), make(map[state]bool)
	var search func(waiting *timer) bool
	search = func(waiting *timer) bool {
		if tried[state{string(done), waiting}] {
			return false
		}
		tried[state{string(done), waiting}] = true
		deadline, complete := forever, waiting == nil
		for i, e := range events {
			if done[i] == 0 && !e.isOptional() {
				deadline, complete = min(deadline, e.to), false
			}
		}
		// Failed cancels are interchangeable, and so are failed schedule calls. Try only the earliest of each kind.
		skips := make(map[bool]bool)
		for i, e := range events {
			if complete || done[i] == 1 || e.from > deadline {
				continue
			}
			if e.isOptional() {
				cancels := e.steps[0].timer == nil
				if skips[cancels] {
					continue
				}
				skips[cancels] = true
			}
			if next, ok := e.apply(waiting); ok {
				done[i] = 1
				complete = search(next)
				done[i] = 0
			}
		}
		return complete
	}
	return search(nil)
}

func describeDisorder(name string, events []nameEvent) string {
	var text strings.Builder
	fmt.Fprintf(&text, "no order of these events fits %s; a message is lost, or sent after a cancel or a replacement, or a cancel's answer is wrong", name)
	for _, e := range events {
		what, until := e.String(), "any time"
		if e.sends != nil {
			what = e.sends.id + " is sent"
		}
		if e.to < forever {
			until = e.to.String()
		}
		fmt.Fprintf(&text, "\n  from %v to %s: %s", e.from, until, what)
	}
	return text.String()
}

func TestCanOrder(t *testing.T) {
	var (
		sent, unsent      = step{timer: &timer{due: 5, sent: true, sentAt: 7}}, step{timer: &timer{due: 5}}
		won, lost, failed = step{found: true}, step{}, step{failed: true}
	)
	at := func(from time.Duration, e effect, steps ...step) *change {
		c := &change{span: span{from, from}, effect: e, steps: steps}
		if e == unsure {
			c.to = forever
		}
		return c
	}
	for name, tt := range map[string]struct {
		changes []*change
		want    bool
	}{
		"lost":                            {[]*change{at(1, applied, unsent)}, false},
		"lost after a failed cancel":      {[]*change{at(1, applied, unsent), at(2, unsure, failed)}, true},
		"lost after a rolled back cancel": {[]*change{at(1, applied, unsent), at(2, discarded, won)}, false},
		"two lost to one failed cancel":   {[]*change{at(1, applied, unsent), at(2, unsure, failed), at(3, applied, lost), at(4, applied, unsent)}, false},
		"cancelled when it was due":       {[]*change{at(1, applied, unsent), at(6, applied, won)}, true},
		"sent after a cancel that won":    {[]*change{at(1, applied, sent), at(6, applied, won)}, false},
		"sent after a cancel that lost":   {[]*change{at(1, applied, sent), at(6, applied, lost)}, true},
		"missed by a cancel in time":      {[]*change{at(1, applied, sent), at(4, applied, lost)}, false},
		"sent after it was replaced":      {[]*change{at(1, applied, sent), at(2, applied, unsent), at(8, applied, won)}, false},
		"stored late after an error":      {[]*change{at(1, unsure, sent), at(2, applied, lost)}, true},
	} {
		if got := canOrder(eventsOf(tt.changes)); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
