// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
)

// message is what the test knows about one ID.
type message struct {
	accepted      bool // the transport confirmed the publish
	calm          bool // sent after the service recovered from the last kill
	stored        int
	handled, dead int
	rank          int      // 1 for the first message that the handler was done with, and so on; or 0
	history       []string // EVENT@N, where N is the number of earlier kills
}

func (m *message) finished() int { return m.handled + m.dead }

// ledger accounts for the messages of a round.
type ledger struct {
	mode                       mode
	workload                   workload
	guarantees                 map[core.Stage]core.Guarantee // for the round's victim
	keepsOrder                 bool                          // Explain promises key order through restarts
	messages                   []message                     // by ID
	newest                     int                           // the highest ID that has reached the handler
	ranked                     int
	storedTotal, finishedTotal int // each message counts once
	kills                      int
	victimPID                  int  // of the victim that started last
	up                         bool // the victim has started since the last kill
	ready                      bool // the subscription has been open in the latest process
}

func (l *ledger) record(event string, id int) {
	switch event {
	case eventReady:
		l.ready = true
	case eventUp:
		l.up, l.victimPID = true, id
	case eventKill:
		l.kills++
		l.up = false
	default:
		l.recordMessage(event, id)
	}
}

func (l *ledger) recordMessage(event string, id int) {
	m := &l.messages[id]
	m.history = append(m.history, fmt.Sprintf("%s@%d", event, l.kills))
	if event == eventStored {
		m.stored++
		if m.stored == 1 {
			l.storedTotal++
		}
		return
	}
	l.newest = max(l.newest, id)
	// A dead letter is read later than it is written, so its place is that of the last attempt.
	if m.rank == 0 && (event == eventHandled || event == eventGaveUp) {
		l.ranked++
		m.rank = l.ranked
	}
	switch event {
	case eventHandled:
		m.handled++
	case eventDead:
		m.dead++
	default:
		return
	}
	if m.finished() == 1 {
		l.finishedTotal++
	}
}

// allowed combines the guarantees of the stages that a message passes through.
func (l *ledger) allowed(id int) (loss, duplicate bool) {
	m, first := l.messages[id], l.guarantees[core.StageInFlight]
	if m.calm && m.accepted {
		return false, false
	}
	// A stored message has survived the first stage.
	loss, duplicate = m.stored == 0 && (first.MayLose || !m.accepted), first.MayDuplicate
	stages := l.workload.script(id).stages
	if l.mode.Ordered && l.mode.storesLocally() { // it may wait in the journal behind a retry
		stages = slices.Concat(stages, retryStages)
	}
	for _, stage := range stages {
		loss = loss || l.guarantees[stage].MayLose
		duplicate = duplicate || l.guarantees[stage].MayDuplicate
	}
	return loss, duplicate
}

// complete reports whether every safe message has finished.
func (l *ledger) complete() bool {
	for id, m := range slices.Backward(l.messages) {
		if mayLose, _ := l.allowed(id); m.finished() == 0 && !mayLose {
			return false
		}
	}
	return true
}

// audit adds the round to sum and describes the messages that broke a guarantee.
func (l *ledger) audit(sum *totals) (broken []string) {
	sum.kills += l.kills
	for id, m := range l.messages {
		if !m.accepted && len(m.history) == 0 {
			continue
		}
		sum.messages++
		mayLose, mayDuplicate := l.allowed(id)
		if !mayLose && !m.calm {
			sum.safe++
		}
		switch n := m.finished(); {
		case n == 0 && mayLose:
			sum.lost++
		case n == 0:
			sum.wronglyLost++
			broken = append(broken, "lost "+l.describe(id))
		case n > 1 && mayDuplicate:
			sum.duplicated++
		case n > 1:
			sum.wronglyDuplicated++
			broken = append(broken, "duplicated "+l.describe(id))
		}
	}
	if l.keepsOrder {
		broken = append(broken, l.auditOrder(sum)...)
	}
	return broken
}

// auditOrder describes the messages that first finished before an earlier one of their key.
// Duplicates may come at any time, and lost messages hold nothing up.
func (l *ledger) auditOrder(sum *totals) (broken []string) {
	latest := map[int]int{} // by key, the ID with the highest rank so far
	for id, m := range l.messages {
		if m.rank == 0 || !m.accepted { // a failed publish may still arrive, at any time
			continue
		}
		sum.ordered++
		if earlier, ok := latest[id%keys]; ok && l.messages[earlier].rank > m.rank {
			sum.outOfOrder++
			broken = append(broken, l.describe(id)+" overtook "+l.describe(earlier))
		} else {
			latest[id%keys] = id
		}
	}
	return broken
}

// wrongEndings describes the messages whose attempts a kill has used up or added to.
func (l *ledger) wrongEndings() (broken []string) {
	for id, m := range l.messages {
		if dies := l.workload.script(id).dies(); dies && m.handled > 0 || !dies && m.dead > 0 {
			broken = append(broken, "wrong ending for "+l.describe(id))
		}
	}
	return broken
}

func (l *ledger) describe(id int) string {
	return fmt.Sprintf("message %d (%s) %v", id, l.workload.script(id).name, l.messages[id].history)
}

type totals struct {
	kills, messages               int
	safe                          int // sent during the kills, and not allowed to be lost
	lost, wronglyLost             int
	duplicated, wronglyDuplicated int
	ordered, outOfOrder           int
}

func (t totals) String() string {
	return fmt.Sprintf("%d kills, %d messages (%d safe); lost: %d allowed, %d forbidden; duplicated: %d allowed, %d forbidden; out of order: %d of %d",
		t.kills, t.messages, t.safe, t.lost, t.wronglyLost, t.duplicated, t.wronglyDuplicated, t.outOfOrder, t.ordered)
}
