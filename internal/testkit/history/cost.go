// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"slices"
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
// limit. It also checks that a circuit breaker does not probe with one message twice while another
// could run. With p.KeyOrder, only the oldest unfinished message of each key can run.
//
// Unlike [Check], it needs each Published event to be recorded at the time of the publish.
func CheckCosts(events []Event, p Promises, limits Costs) (Costs, []Violation) {
	c := &checker{Promises: p, events: events}
	c.index()
	costs := Costs{Repeats: c.checkRepeats(limits.Repeats), Recovery: c.checkRecovery(limits.Recovery)}
	c.checkProbes()
	return costs, c.violations
}

// again returns the positions of m's events of the given kind, except the first.
func (c *checker) again(m *message, kind Kind) []int {
	first := c.first(m, kind)
	return slices.DeleteFunc(slices.Clone(m.events), func(i int) bool { return i == first || c.events[i].Kind != kind })
}

func (c *checker) checkRepeats(limit int) (repeats int) {
	var excess *message
	for _, m := range c.messages {
		repeats += len(c.again(m, Started))
		if repeats > limit && excess == nil {
			excess = m
		}
	}
	if excess != nil {
		c.report(Repeated, excess, fmt.Sprintf("ran again, as one of %d repeats; the limit is %d", repeats, limit))
	}
	return repeats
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

func (c *checker) checkProbes() {
	for _, m := range c.messages {
		for _, i := range c.again(m, Probed) {
			if other := c.unprobed(i); other != nil {
				c.report(ProbedAgain, m, "was a probe again, although "+other.name+" had not been one")
				break
			}
		}
	}
}

// unprobed returns a message that could run at the given position, and that the circuit breaker had not yet
// used as a probe. It returns nil if there is none.
func (c *checker) unprobed(position int) *message {
	held := map[string]bool{} // keys that are blocked by an older unfinished message
	for _, m := range c.messages {
		finished := len(m.finishes) > 0 && m.firstFinish() < position
		if finished || c.first(m, Published) > position || held[m.published.Key] {
			continue
		}
		if c.first(m, Probed) > position {
			return m
		}
		held[m.published.Key] = c.KeyOrder && m.published.Key != ""
	}
	return nil
}
