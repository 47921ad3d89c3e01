// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"strconv"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// ledger is the history of the service's messages. It is safe for concurrent use.
type ledger struct {
	began time.Time

	mu       sync.Mutex
	events   []history.Event
	expected map[int]bool // messages that must arrive, because their publish was confirmed or they were handled
	arrived  map[int]bool
	runs     map[int]int
}

func newLedger() *ledger {
	return &ledger{began: time.Now(), expected: map[int]bool{}, arrived: map[int]bool{}, runs: map[int]int{}}
}

func (l *ledger) note(text string) { l.add(history.Event{Kind: history.Note, Text: text}) }

func (l *ledger) add(e history.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.At = time.Since(l.began)
	l.events = append(l.events, e)
}

// record adds an event of a message.
func (l *ledger) record(id int, e history.Event) {
	e.Message = "#" + strconv.Itoa(id)
	l.add(e)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case e.Kind == history.Forwarded:
		l.arrived[id] = true
	case e.Kind == history.Finished:
		l.expected[id] = true
		l.runs[id]++
	case e.Kind == history.Published && e.Outcome == history.Succeeded:
		l.expected[id] = true
	}
}

// hasHandledBelow reports whether every expected message with an ID below limit has been handled.
func (l *ledger) hasHandledBelow(limit int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.expected {
		if id < limit && l.runs[id] == 0 {
			return false
		}
	}
	return true
}

// isComplete reports whether every expected message has reached the destination.
func (l *ledger) isComplete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.expected {
		if !l.arrived[id] {
			return false
		}
	}
	return true
}

// audit checks the history, and adds its totals to r.
func (l *ledger) audit(r *result, mayRepeat bool) []history.Violation {
	l.mu.Lock()
	defer l.mu.Unlock()
	violations := history.Check(l.events, history.Promises{
		MayDuplicate: func(string) bool { return mayRepeat },
		Healthy:      func(string) bool { return true },
		Forwards:     true,
	})
	r.messages = len(l.expected)
	for _, runs := range l.runs {
		r.repeated += runs - 1
	}
	for _, v := range violations {
		switch v.Rule {
		case history.Lost:
			r.lost++
		case history.Blamed:
			r.dead++
		}
	}
	return violations
}
