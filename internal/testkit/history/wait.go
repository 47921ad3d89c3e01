// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// never is the end of a span that does not end within the history.
const never = time.Duration(math.MaxInt64 / 2)

// Span is a period of a history.
type Span struct{ From, To time.Duration }

// Activity is a handler run, or the time from the opening of a circuit until it closes.
type Activity struct {
	Process string
	Message string // empty for a circuit
	Span
}

// Wait is a period in which a message could have run, while a process idled.
type Wait struct {
	Message string
	Process string // the idle process
	Span
	// Ready is the time since which neither a run of its own nor its key has kept the message waiting.
	Ready time.Duration
	// Runs and Outages are the handler runs and the open circuits of all processes, in the whole history.
	Runs, Outages []Activity
}

// Patience says how long a message may wait beside an idle worker.
type Patience struct {
	// Limit is the longest wait that needs no explanation.
	Limit time.Duration
	// HoldsKeys means that a key stays blocked between the runs of a message, as under KeepOrder.
	HoldsKeys bool
	// Explain returns the periods in which a fault, a retry delay or a documented rule explains a wait.
	// Nil means that there are none.
	Explain func(Wait) []Span
}

// CheckWaits returns a violation for each message that waited for a run while any process idled. It makes no
// difference which process ran the message in the end, or whether other handlers were running meanwhile.
//
// A process idles while it has a free worker, and none of its runs starts or ends. It does not idle while it
// is frozen, or while its circuit breaker pauses or runs a probe. With p.ByKey, a message also waits for its key.
//
// CheckWaits needs p.Workers, the Joined events, and Published events at the time of the publish.
// It skips a message that never runs, because [Check] finds that.
//
// It also returns the messages to which the check has applied: those with a run that could not have started much later.
func CheckWaits(events []Event, p Promises, patience Patience) (checked []string, violations []Violation) {
	c := &waitChecker{checker: newChecker(events, p), Patience: patience}
	for _, r := range c.runs {
		c.activities = append(c.activities, Activity{r.process, r.name, c.span(r.start, r.end)})
	}
	for i, e := range events {
		if e.Kind == Joined {
			c.followProcess(i)
		}
	}
	for _, m := range c.messages {
		if m.published == nil {
			continue
		}
		c.checkWaits(m)
		if slices.ContainsFunc(m.runs, c.wasDue) {
			checked = append(checked, m.name)
		}
	}
	return checked, c.violations
}

type waitChecker struct {
	*checker
	Patience
	activities []Activity // one for each run
	outages    []Activity
	idle       []Activity // only the periods that are longer than the limit
}

// span returns the period between two positions. The second may be the length of the history.
func (c *checker) span(from, to int) Span {
	if to == len(c.events) {
		return Span{c.events[from].At, never}
	}
	return Span{c.events[from].At, c.events[to].At}
}

// followProcess finds the idle periods and the outages of the process that joined at the given position.
func (c *waitChecker) followProcess(joined int) {
	process, since := c.events[joined].Process, c.events[joined].At
	var (
		frozen  bool
		outage  = -1 // the index in c.outages while the circuit is not closed
		probeAt time.Duration
	)
	for i := joined + 1; i <= len(c.events); i++ {
		e := Event{Kind: Killed, Process: process, At: never} // in case the process outlasts the history
		if i < len(c.events) {
			e = c.events[i]
		}
		if e.Process != process || !slices.Contains([]Kind{Started, Finished, Frozen, Thawed, Opened, Closed, Killed}, e.Kind) {
			continue
		}
		workers := c.Workers
		if outage >= 0 { // probes run one at a time
			workers, since = 1, max(since, probeAt)
		}
		if e.At-since > c.Limit && !frozen && c.callsBefore(process, i) < workers {
			c.idle = append(c.idle, Activity{Process: process, Span: Span{since, e.At}})
		}
		since = e.At
		switch e.Kind {
		case Frozen, Thawed:
			frozen = e.Kind == Frozen
		case Opened:
			probeAt = e.At + e.Pause
			if outage < 0 {
				outage = len(c.outages)
				c.outages = append(c.outages, Activity{Process: process, Span: Span{e.At, never}})
			}
		case Closed, Killed:
			if outage >= 0 {
				c.outages[outage].To, outage = e.At, -1
			}
		default:
		}
		if e.Kind == Killed {
			return
		}
	}
}

// callsBefore returns how many handler calls a process had in progress just before the event at a position.
func (c *checker) callsBefore(process string, position int) int {
	return countCalls(slices.DeleteFunc(slices.Clone(c.runs), func(r *run) bool {
		return r.process != process || r.start >= position || r.end < position
	}))
}

// checkWaits checks the wait before each run of m. It reports only the first that is too long.
func (c *waitChecker) checkWaits(m *message) {
	for _, r := range m.runs {
		ready, keyBusy := c.readiness(r)
		for _, idle := range c.idle {
			w := Wait{Message: m.name, Process: idle.Process, Ready: ready, Runs: c.activities, Outages: c.outages}
			w.Span = Span{max(ready, idle.From), min(c.events[r.start].At, idle.To)}
			if s, found := c.unexplained(w, keyBusy); found {
				c.report(Waited, m, fmt.Sprintf("waited from %v to %v while %s idled, and nothing explains that", s.From, s.To, w.Process))
				return
			}
		}
	}
}

// wasDue reports whether it would have been a violation if r had started twice the limit later.
func (c *waitChecker) wasDue(r *run) bool {
	ready, keyBusy := c.readiness(r)
	at := c.events[r.start].At
	earlier := c.activities[:slices.Index(c.runs, r)]
	_, found := c.unexplained(Wait{r.name, r.process, Span{at, at + 2*c.Limit}, ready, earlier, c.outages}, keyBusy)
	return found
}

// readiness returns since when r could have started, and the periods in which its key was busy.
func (c *waitChecker) readiness(r *run) (ready time.Duration, keyBusy []Span) {
	ready = r.published.At
	for i, earlier := range c.runs {
		if earlier == r {
			break
		}
		sameKey := r.key() != "" && earlier.key() == r.key()
		switch {
		case earlier.message == r.message, sameKey && c.HoldsKeys:
			ready = max(ready, c.activities[i].To)
		case sameKey && c.ByKey:
			keyBusy = append(keyBusy, c.activities[i].Span)
		}
	}
	return ready, keyBusy
}

// unexplained returns a part of a wait that is longer than the limit and has no explanation.
func (c *waitChecker) unexplained(w Wait, keyBusy []Span) (part Span, found bool) {
	if w.To-w.From <= c.Limit {
		return Span{}, false
	}
	explained := keyBusy
	if c.Explain != nil {
		explained = slices.Concat(keyBusy, c.Explain(w))
	}
	slices.SortFunc(explained, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	from := w.From
	for _, s := range explained {
		if to := min(s.From, w.To); to-from > c.Limit {
			return Span{from, to}, true
		}
		from = max(from, s.To)
	}
	return Span{from, w.To}, w.To-from > c.Limit
}
