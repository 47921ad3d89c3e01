// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/health/stall"
)

const (
	// minFailures and minPercent keep the occasional failures of a healthy service from counting as a problem.
	minFailures = 5
	minPercent  = 10
	// This many failures, if they are also half of all calls, suggest an outage rather than a few bad messages.
	criticalFailures = 20
	// maxBackoff bounds how long failures stay listed while their retries wait. Another replica or an
	// operator may have finished those.
	maxBackoff = time.Hour
)

// Calls are the totals of a subscription's handler calls since startup.
type Calls struct {
	Failed, Passed uint64
	Final          uint64    // the part of Failed that is not retried
	Error          string    // the error of the latest failure
	MessageID      string    // the message of the latest failure
	Changes        uint64    // how often a failure was of another message than the previous failure
	RetriesWait    string    // where the latest retry waits, such as AtBroker; empty if there was none
	RetriesDue     time.Time // when the last of the retries is due
}

// Failures follows the share of a subscription's handler calls that fail, over about a minute. That
// minute does not advance while nothing runs because the retries wait. The zero value is ready to use.
type Failures struct {
	latest   Calls
	window   [stall.Samples]interval // a ring buffer of the latest intervals
	next     int
	since    time.Time // the time of the first failure after a full window without failures
	failedAt time.Time
}

type interval struct{ failed, final, passed, changes int }

// Sample takes the totals. Call it every stall.Interval.
func (w *Failures) Sample(c Calls) {
	now := time.Now()
	added := interval{failed: int(c.Failed - w.latest.Failed), passed: int(c.Passed - w.latest.Passed)} //nolint:gosec // the calls of one interval
	added.final = int(c.Final - w.latest.Final)                                                         //nolint:gosec // as above
	changes := c.Changes - w.latest.Changes
	w.latest = c
	previous := w.window[(w.next+len(w.window)-1)%len(w.window)]
	if added == (interval{}) && previous.failed > 0 && now.Before(c.RetriesDue) && now.Sub(w.failedAt) < maxBackoff {
		return
	}
	if added.failed > 0 {
		if w.sum().failed == 0 {
			w.since = now
			changes = max(changes, 1) - 1 // the first failure in the window has no predecessor to differ from
		}
		added.changes = int(changes) //nolint:gosec // as above
		w.failedAt = now
	}
	w.window[w.next] = added
	w.next = (w.next + 1) % len(w.window)
}

func (w *Failures) sum() (total interval) {
	for _, i := range w.window {
		total.failed += i.failed
		total.final += i.final
		total.passed += i.passed
		total.changes += i.changes
	}
	return total
}

// Finding describes the failures, without an endpoint or subscription. ok is false if there are too few.
func (w *Failures) Finding() (f Finding, ok bool) {
	n := w.sum()
	calls := n.failed + n.passed
	f = Finding{
		Kind: HandlersFailing, Since: w.since, Error: w.latest.Error, Count: n.failed, Total: calls,
		Critical: n.failed >= criticalFailures && n.failed >= n.passed,
	}
	if n.changes == 0 {
		f.Cause, f.Critical = w.latest.MessageID, false
	}
	mostlyFinal := 2*n.final > n.failed // the retries of earlier failures may still wait, but are not this problem
	if !mostlyFinal && w.latest.RetriesDue.Add(stall.After+stall.Interval).After(w.failedAt) {
		f.Detail = w.latest.RetriesWait
	}
	if f.Detail == InJournal {
		f.Messages = InRetries
	}
	return f, n.failed >= minFailures && 100*n.failed >= minPercent*calls
}
