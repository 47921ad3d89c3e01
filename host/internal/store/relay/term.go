// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// overdueAfter is how long a receipt may take before its destination counts as not answering.
const overdueAfter = 2 * time.Second

// term is an unbroken period in which a replica publishes an endpoint's outbox. It tracks the
// publishes that may still reach the broker. A message is published only in the term in which it was
// read, because another relay may have sent newer ones since.
type term struct {
	tenure

	mu          sync.Mutex
	ended       bool
	flights     map[*flight]struct{}
	unconfirmed map[int64]struct{} // the messages whose publish has ended without a conclusive receipt, by ID
}

// flight is one message or chain that is being published.
type flight struct {
	messages []*stored.Outgoing
	tasks    []*publish.Task
	began    time.Time
}

func newTerm(t tenure) *term {
	return &term{tenure: t, flights: make(map[*flight]struct{}), unconfirmed: make(map[int64]struct{})}
}

// add records f before its tasks start. It returns false if the replica may no longer publish.
func (t *term) add(f *flight) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		t.flights[f] = struct{}{}
	}
	return !t.ended
}

// remove records how the tasks of f have ended.
func (t *term) remove(f *flight, outcomes []publish.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.flights, f)
	for i, o := range outcomes {
		id := f.messages[i].ID
		if o.Result == fate.ResultDone {
			delete(t.unconfirmed, id)
		} else if o.MaybeSent {
			t.unconfirmed[id] = struct{}{}
		}
	}
}

// end lets no further publish reach the plugin, and returns how many messages may still arrive.
func (t *term) end() (unconfirmed int) {
	var tasks []*publish.Task
	t.mu.Lock()
	t.ended = true
	for f := range t.flights {
		tasks = append(tasks, f.tasks...)
		for _, m := range f.messages {
			t.unconfirmed[m.ID] = struct{}{}
		}
	}
	unconfirmed = len(t.unconfirmed)
	t.mu.Unlock()
	interrupt(tasks)
	return unconfirmed
}

func (t *term) hasEnded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ended
}

// overdueKeys returns the lanes of keys whose receipt is overdue, and the destinations that they wait for.
func (t *term) overdueKeys() (lanes map[int64]bool, destinations map[string]bool) {
	lanes, destinations = make(map[int64]bool), make(map[string]bool)
	t.mu.Lock()
	defer t.mu.Unlock()
	for f := range t.flights {
		if m := f.messages[0]; shared.IsKeyLane(m.Lane) && time.Since(f.began) >= overdueAfter {
			lanes[m.Lane], destinations[m.Copy.To.Name] = true, true
		}
	}
	return lanes, destinations
}

// interrupt interrupts the tasks in reverse order, so that a chain has no gap.
func interrupt(tasks []*publish.Task) {
	for _, t := range slices.Backward(tasks) {
		t.Interrupt(fate.ResultCut)
	}
}
