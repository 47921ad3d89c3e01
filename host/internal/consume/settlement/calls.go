// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// callLog counts the handler calls that did not end in an ack. Acks are counted elsewhere anyway, so a
// success costs nothing here.
type callLog struct {
	mu      sync.Mutex
	calls   diagnosis.Calls
	attempt uint64 // the attempt number of the latest failure
}

// Calls returns the totals of the handler calls. Snoozes and waits for an outage do not count. The
// caller holds the lock.
func (e *Executor) Calls() diagnosis.Calls {
	e.calls.mu.Lock()
	defer e.calls.mu.Unlock()
	calls := e.calls.calls
	calls.Passed += e.tally.results[ResultAcked]
	return calls
}

// noteCall counts the handler call for which the plan was made.
func (p planner) noteCall() {
	result, log := &p.run.result, &p.e.calls
	if result.Outcome.Kind == core.OutcomeAck || p.admission != admitted {
		return
	}
	failed := result.Err != nil || result.asksForRetry() || result.Outcome.Kind == core.OutcomeDeadLetter
	var text string
	if result.Err != nil {
		text = strings.Clone(errtext.Truncate(result.Err.Error(), errtext.Long)) // cloned, because its buffer is reused
	}
	var id string
	if failed {
		id = strings.Clone(errtext.OneLine(p.Delivery.ID(), errtext.Short))
	}
	place := p.retryPlace()
	log.mu.Lock()
	defer log.mu.Unlock()
	if !failed {
		log.calls.Passed++
		return
	}
	log.calls.Failed++
	// Messages with equal contents can share an ID, so an attempt number that has not risen also means a new message.
	if number := p.Delivery.Number; id != log.calls.MessageID || number != 0 && number <= log.attempt {
		log.calls.Changes++
	}
	log.calls.Error, log.calls.MessageID, log.attempt = text, id, p.Delivery.Number
	if place == "" {
		return
	}
	log.calls.RetriesWait = place
	if due := time.Now().Add(result.Outcome.After); due.After(log.calls.RetriesDue) {
		log.calls.RetriesDue = due
	}
}

// retryPlace returns where the plan's retry waits, or "" if it has none.
func (p planner) retryPlace() string {
	d := p.decision
	for _, step := range d.plan.Steps[:d.plan.N] {
		isCopy := step.To == core.TargetRetry
		switch {
		case step.Do == core.ActRedeliver, step.Do == core.ActHold, step.Do == core.ActRequeue && p.replayed():
			return diagnosis.InMemory
		case step.Do == core.ActRequeue && p.stored(), isCopy && step.Do == core.ActStore:
			return diagnosis.InJournal
		case isCopy && step.Do == core.ActPublishLater:
			return diagnosis.InMemory
		case step.Do == core.ActRequeue, isCopy && step.Do == core.ActPublish:
			return diagnosis.AtBroker
		case step.End:
			return ""
		}
	}
	return ""
}
