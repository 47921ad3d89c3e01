// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"math/bits"
	"slices"
)

// outage is the time in which the circuit breaker of one process is not closed.
type outage struct {
	opened int   // the position of the latest Opened event, or -1
	probes []int // the positions of the Probed events
}

// checkProbes checks each process's probes separately, because each has its own circuit breaker.
func (c *checker) checkProbes() {
	outages := map[string]*outage{}
	for i, e := range c.events {
		o := outages[e.Process]
		if o == nil || e.Kind == Closed || e.Kind == Killed {
			o = &outage{opened: -1}
			outages[e.Process] = o
		}
		switch e.Kind {
		case Opened:
			o.opened = i
		case Probed:
			o.probes = append(o.probes, i)
			c.checkProbe(o, i)
		default:
		}
	}
}

func (c *checker) checkProbe(o *outage, position int) {
	probe := c.events[position]
	m := c.messages[slices.IndexFunc(c.messages, func(m *message) bool { return m.name == probe.Message })]
	times := 0
	for _, i := range o.probes {
		if c.events[i].Message == m.name {
			times++
		}
	}
	if times == 1 && !probe.LastAttempt {
		return
	}
	unprobed, unstarted := c.alternative(o, position, Probed), c.alternative(o, position, Started)
	switch {
	case unstarted != nil && probe.LastAttempt:
		c.report(ProbedLast, m, "used its last attempt as a probe, although "+unstarted.name+" had not run")
	case unstarted != nil && times > 1+bits.Len(uint(len(o.probes))):
		c.report(ProbedAgain, m, fmt.Sprintf("was %d of %d probes, although %s had not run", times, len(o.probes), unstarted.name))
	case unprobed != nil && times > 1 && !c.RetriesProbe:
		c.report(ProbedAgain, m, "was a probe again, although "+unprobed.name+" had not been one")
	}
}

// alternative returns a message that could have been the probe at the given position, and that has no earlier
// event of the given kind. It returns nil if there is none.
func (c *checker) alternative(o *outage, position int, without Kind) *message {
	probe, publishedBy := c.events[position], position
	if o.opened >= 0 { // a message that was published during the pause may not have reached the process yet
		publishedBy = o.opened
	}
	held := map[string]bool{} // keys that are blocked by an older unfinished message
	for _, m := range c.messages {
		finished := len(m.finishes) > 0 && m.firstFinish() < position
		if finished || c.first(m, Published) > publishedBy || held[m.key()] {
			continue
		}
		isOther := m.name != probe.Message && c.first(m, without) > position
		if isOther && (c.CouldProbe == nil || c.CouldProbe(probe.Process, m.name, probe.At)) {
			return m
		}
		held[m.key()] = c.KeyOrder && m.key() != ""
	}
	return nil
}
