// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"time"
)

// Costs measures the repeated work and the delay that a history's faults have caused.
type Costs struct {
	// Repeats counts the handler runs after each message's first.
	Repeats int
	// Recovery is the time from the last Healed event until every message published before it has
	// finished. One stalled key is therefore enough to prolong it.
	Recovery time.Duration
}

// CheckCosts returns the costs of a complete history, with a violation for each that is over its
// limit. It also checks that a circuit breaker does not probe with one message twice, or use up a retry's
// last attempt, while another could run. With p.KeyOrder, only the oldest unfinished message of each key can run.
//
// Unlike [Check], it needs each Published event to be recorded at the time of the publish.
func CheckCosts(events []Event, p Promises, limits Costs) (Costs, []Violation) {
	c := newChecker(events, p)
	costs := Costs{Repeats: c.checkRepeats(limits.Repeats), Recovery: c.checkRecovery(limits.Recovery)}
	c.checkProbes()
	return costs, c.violations
}

func (c *checker) checkRepeats(limit int) (repeats int) {
	var excess *message
	for _, m := range c.messages {
		c.checkRepeatsOf(m)
		repeats += max(len(m.runs)-1, 0)
		if repeats > limit && excess == nil {
			excess = m
		}
	}
	if excess != nil {
		c.report(Repeated, excess, fmt.Sprintf("ran again, as one of %d repeats; the limit is %d", repeats, limit))
	}
	return repeats
}

// checkRepeatsOf checks that m ran no more often than its own failures and the faults explain.
func (c *checker) checkRepeatsOf(m *message) {
	repeats := len(m.runs) - 1
	for _, i := range m.events {
		if e := c.events[i]; e.Kind == Finished && e.Outcome != Succeeded && !e.Interrupted {
			repeats--
		}
	}
	if c.MaxRepeats == nil || repeats <= 0 {
		return
	}
	if limit := c.MaxRepeats(m.name); repeats > limit {
		c.report(Repeated, m, fmt.Sprintf("ran again %d times without having failed, and the faults excuse %d", repeats, limit))
	}
}

func (c *checker) checkRecovery(limit time.Duration) (recovery time.Duration) {
	healed := -1
	for i, e := range c.events {
		if e.Kind == Healed {
			healed = i
		}
	}
	var last *message
	for _, m := range c.messages {
		if len(m.finishes) == 0 || c.first(m, Published) > healed {
			continue
		}
		if took := c.events[m.firstFinish()].At - c.events[healed].At; took > recovery {
			recovery, last = took, m
		}
	}
	if recovery > limit {
		c.report(Late, last, fmt.Sprintf("finished %v after the fault had ended; the limit is %v", recovery, limit))
	}
	return recovery
}
