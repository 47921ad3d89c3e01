// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
)

// message is what the test knows about one ID.
type message struct {
	accepted bool // the transport confirmed the publish
	calm     bool // sent after the service recovered from the last kill
	stored   bool
	finished int
	history  []string // EVENT@N, where N is the number of earlier kills
}

// ledger accounts for the messages of a round.
type ledger struct {
	guarantees map[core.Stage]core.Guarantee // for the round's victim
	messages   []message                     // by ID
	newest     int                           // the highest ID that has arrived
	kills      int
	up         bool // the victim has started since the last kill
	ready      bool // the subscription has been open
}

func (l *ledger) record(event string, id int) {
	switch event {
	case eventReady:
		l.ready = true
	case eventUp:
		l.up = true
	case eventKill:
		l.kills++
		l.up = false
	default:
		l.newest = max(l.newest, id)
		m := &l.messages[id]
		m.history = append(m.history, fmt.Sprintf("%s@%d", event, l.kills))
		m.stored = m.stored || event == eventStored
		if event == eventFinished {
			m.finished++
		}
	}
}

// allowed combines the guarantees of the stages that a message passes through.
func (l *ledger) allowed(id int) (loss, duplicate bool) {
	m, first := l.messages[id], l.guarantees[core.StageInFlight]
	if m.calm && m.accepted {
		return false, false
	}
	// A stored message has survived the first stage.
	loss, duplicate = !m.stored && (first.MayLose || !m.accepted), first.MayDuplicate
	for _, stage := range scriptOf(id).stages {
		loss = loss || l.guarantees[stage].MayLose
		duplicate = duplicate || l.guarantees[stage].MayDuplicate
	}
	return loss, duplicate
}

// complete reports whether every safe message has finished.
func (l *ledger) complete() bool {
	for id, m := range slices.Backward(l.messages) {
		if mayLose, _ := l.allowed(id); m.finished == 0 && !mayLose {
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
		about := fmt.Sprintf("message %d (%s) %v", id, scriptOf(id).name, m.history)
		switch {
		case m.finished == 0 && mayLose:
			sum.lost++
		case m.finished == 0:
			sum.wronglyLost++
			broken = append(broken, "lost "+about)
		case m.finished > 1 && mayDuplicate:
			sum.duplicated++
		case m.finished > 1:
			sum.wronglyDuplicated++
			broken = append(broken, "duplicated "+about)
		}
	}
	return broken
}

type totals struct {
	kills, messages               int
	safe                          int // sent during the kills, and not allowed to be lost
	lost, wronglyLost             int
	duplicated, wronglyDuplicated int
}

func (t totals) String() string {
	return fmt.Sprintf("%d kills, %d messages (%d safe); lost: %d allowed, %d forbidden; duplicated: %d allowed, %d forbidden",
		t.kills, t.messages, t.safe, t.lost, t.wronglyLost, t.duplicated, t.wronglyDuplicated)
}
