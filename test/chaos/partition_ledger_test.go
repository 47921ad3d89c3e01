// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// flow is one path that messages take through the service, with its own topic and event history.
type flow string

const (
	plainFlow  flow = "plain"  // from the broker to a handler
	inboxFlow  flow = "inbox"  // from the broker to a handler's transaction
	outboxFlow flow = "outbox" // from the test's transaction to the broker
)

var (
	flows         = []flow{plainFlow, inboxFlow, outboxFlow}
	consumedFlows = []flow{plainFlow, inboxFlow}
)

func (t topics) of(f flow) string { return string(t) + "-" + string(f) }

// isWrite reports whether e completes an update: a commit, an arrival from the outbox or a successful run.
func (f flow) isWrite(e history.Event) bool {
	if f == inboxFlow || f == outboxFlow {
		return e.Kind == history.Effect || e.Kind == history.Arrived
	}
	return e.Kind == history.Finished && e.Outcome == history.Succeeded
}

// flowLedger is the history of a flow. It is safe for concurrent use.
type flowLedger struct {
	flow  flow
	began time.Time

	mu      sync.Mutex
	events  []history.Event
	waiting map[int]bool   // the versions that were sent and have not completed
	newest  map[string]int // the last version sent for each key
	values  map[string]int // the last version completed for each key
	started map[string]int // the highest version that each replica has started to handle

	sent, repeated int
}

func newFlowLedger(f flow) *flowLedger {
	return &flowLedger{
		flow: f, began: time.Now(),
		waiting: map[int]bool{}, newest: map[string]int{}, values: map[string]int{}, started: map[string]int{},
	}
}

// add adds an event that is not about a particular update.
func (l *flowLedger) add(e history.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.At = time.Since(l.began)
	l.events = append(l.events, e)
}

// record adds an event for update u. A Published or Committed event must be recorded before u is sent.
func (l *flowLedger) record(u update, e history.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Message, e.At = u.name(), time.Since(l.began)
	switch {
	case e.Kind == history.Published || e.Kind == history.Committed:
		e.Key, e.Version = u.Key, u.Version
		l.sent++
		l.waiting[u.Version] = true
		l.newest[u.Key] = u.Version
	case e.Kind == history.Started:
		l.started[e.Process] = max(l.started[e.Process], u.Version)
	case l.flow.isWrite(e):
		if !l.waiting[u.Version] {
			l.repeated++
		}
		delete(l.waiting, u.Version)
		l.values[u.Key] = u.Version
	}
	l.events = append(l.events, e)
}

// waitingUpTo returns the versions <= last that were sent and have not completed.
func (l *flowLedger) waitingUpTo(last int) (versions []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for version := range l.waiting {
		if version <= last {
			versions = append(versions, version)
		}
	}
	slices.Sort(versions)
	return versions
}

// all returns the events so far. Recorded events are never modified, so the caller needs no lock.
func (l *flowLedger) all() []history.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.events
}

// unwritten counts the updates that were sent and have not completed.
func (l *flowLedger) unwritten() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting)
}

func (l *flowLedger) hasStartedAfter(replica string, version int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.started[replica] > version
}

// audit checks the history and each key's final value, and adds the totals to r.
func (l *flowLedger) audit(t *testing.T, r *partitionResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.messages += l.sent
	r.lost += len(l.waiting)
	r.repeated += l.repeated
	// A handler that was frozen may legitimately overwrite a newer value, so leave that case to history.Check.
	excused := l.flow == plainFlow && slices.ContainsFunc(l.events, func(e history.Event) bool { return e.Kind == history.Frozen })
	for key, want := range l.newest {
		if got := l.values[key]; got != want && !excused {
			r.stale++
			t.Errorf("%s: key %s ends on version %d, want %d", l.flow, key, got, want)
		}
	}
	reportViolations(t, string(l.flow), history.Check(l.events, history.Promises{
		MayDuplicate:       func(string) bool { return true },
		KeyOrder:           true,
		Inbox:              l.flow == inboxFlow,
		OutboxEndsOnNewest: true,
	}))
}
