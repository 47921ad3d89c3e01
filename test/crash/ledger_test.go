// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// shownViolations is the maximum number of violations that a failed round prints.
const shownViolations = 10

// began is the time from which history events are measured.
var began = time.Now()

// messageEvents maps the service's per-message events to history events.
var messageEvents = map[string]history.Event{
	eventStarted: {Kind: history.Started},
	eventFailed:  {Kind: history.Finished, Outcome: history.Failed},
	eventHandled: {Kind: history.Finished, Outcome: history.Succeeded},
	eventGaveUp:  {Kind: history.Finished, Outcome: history.GaveUp},
	eventStored:  {Kind: history.Stored},
	eventDead:    {Kind: history.DeadLettered},
	eventBooked:  {Kind: history.Effect},
}

// message tracks the progress of one message.
type message struct {
	accepted      bool // the transport confirmed the publish
	calm          bool // the message was sent after the service recovered from the last kill
	released      bool // the handler has succeeded or given up
	stored        int
	handled, dead int
}

func (m *message) finished() int { return m.handled + m.dead }

// messageName returns the name that a message has in the history, such as "#7".
func messageName(id int) string { return "#" + strconv.Itoa(id) }

func messageID(name string) int {
	id, _ := strconv.Atoi(name[1:]) // the name comes from messageName
	return id
}

// ledger records the history of a subscription, and the progress that a test waits for.
type ledger struct {
	mode       mode
	workload   workload
	guarantees map[core.Stage]core.Guarantee // the delivery guarantees at each stage if the round's target process crashes
	keepsOrder bool                          // Explain promises key order through restarts
	inbox      bool

	events                     []history.Event
	messages                   []message // by ID
	newest                     int       // the highest ID that has reached the handler
	storedTotal, finishedTotal int       // the numbers of distinct messages stored and finished
	kills                      int
	victimPID                  int  // the latest process ID of the host or plugin that the round kills
	up                         bool // that process has restarted since the last kill
	ready                      bool // the subscription has been open in the latest process
}

func (l *ledger) add(e history.Event) {
	e.At = time.Since(began)
	l.events = append(l.events, e)
}

// addFault records a fault of a process, or of a server if pid is 0.
func (l *ledger) addFault(kind history.Kind, pid int, text string) {
	l.add(history.Event{Kind: kind, Process: processName(pid), Text: text})
}

func processName(pid int) string {
	if pid == 0 {
		return ""
	}
	return strconv.Itoa(pid)
}

// published records whether the publish of a message was confirmed.
func (l *ledger) published(id int, err error) {
	l.messages[id].accepted = err == nil
	e := history.Event{Kind: history.Published, Message: messageName(id), Text: "(" + l.workload.script(id).name + ")"}
	if l.mode.Ordered {
		e.Key, e.Version = strconv.Itoa(id%keys), id
	}
	if err != nil {
		e.Outcome = history.Failed
	}
	l.add(e)
}

// record records an event from a service's process, or from the test itself if pid is 0.
func (l *ledger) record(pid int, event string, value int) {
	switch event {
	case eventReady:
		l.ready = true
	case eventUp:
		l.up, l.victimPID = true, value
	case eventKill:
		l.kills++
		l.up = false
		l.addFault(history.Killed, l.victimPID, "")
	default:
		e := messageEvents[event]
		e.Message, e.Process = messageName(value), processName(pid)
		l.add(e)
		l.advance(event, value)
	}
}

func (l *ledger) advance(event string, id int) {
	m := &l.messages[id]
	before := m.finished()
	switch event {
	case eventStarted:
		return
	case eventStored:
		m.stored++
		if m.stored == 1 {
			l.storedTotal++
		}
		return
	case eventHandled, eventBooked:
		m.released = true
		m.handled++
	case eventGaveUp:
		m.released = true
	case eventDead:
		m.dead++
	}
	l.newest = max(l.newest, id)
	if before == 0 && m.finished() > 0 {
		l.finishedTotal++
	}
}

// allowed reports whether a message may be lost or duplicated, given the stages that it passes through.
func (l *ledger) allowed(id int) (loss, duplicate bool) {
	m, first := l.messages[id], l.guarantees[core.StageInFlight]
	if m.calm && m.accepted {
		return false, false
	}
	// Once a message is in the journal, the risk of losing it in flight no longer applies.
	loss, duplicate = m.stored == 0 && (first.MayLose || !m.accepted), first.MayDuplicate
	stages := l.workload.script(id).stages
	if l.mode.Ordered && l.mode.storesLocally() { // the message may wait in the journal behind a retry
		stages = slices.Concat(stages, retryStages)
	}
	for _, stage := range stages {
		loss = loss || l.guarantees[stage].MayLose
		duplicate = duplicate || l.guarantees[stage].MayDuplicate
	}
	return loss, duplicate
}

// complete reports whether every message that must not be lost has finished.
func (l *ledger) complete() bool {
	for id, m := range slices.Backward(l.messages) {
		if mayLose, _ := l.allowed(id); m.finished() == 0 && !mayLose {
			return false
		}
	}
	return true
}

// audit checks the history against the guarantees, and adds it to sum.
func (l *ledger) audit(t *testing.T, sum *totals) {
	t.Helper()
	violations := history.Check(l.events, history.Promises{
		MayLose: func(name string) bool {
			loss, _ := l.allowed(messageID(name))
			return loss
		},
		MayDuplicate: func(name string) bool {
			_, duplicate := l.allowed(messageID(name))
			return duplicate
		},
		KeyOrder: l.keepsOrder,
		Inbox:    l.inbox,
	})
	sum.add(l, len(violations))
	if len(violations) > 0 {
		t.Errorf("%d violations of the guarantees %+v", len(violations), l.guarantees)
	}
	for _, v := range violations[:min(len(violations), shownViolations)] {
		t.Error(v)
	}
}

// checkEndings checks that exactly the messages whose scripts call for it were dead-lettered.
func (l *ledger) checkEndings(t *testing.T) {
	t.Helper()
	for id, m := range l.messages {
		if dies := l.workload.script(id).dies(); dies && m.handled > 0 || !dies && m.dead > 0 {
			t.Error("wrong ending for", l.describe(id))
			return
		}
	}
}

// trace lists the results of a message as EVENT@N, where N is the number of earlier kills.
func (l *ledger) trace(id int) (trace []string) {
	kills, name := 0, messageName(id)
	for _, e := range l.events {
		switch {
		case e.Kind == history.Killed:
			kills++
		case e.Message != name || e.Kind == history.Published || e.Kind == history.Started:
		case e.Kind == history.Finished:
			trace = append(trace, fmt.Sprintf("%v@%d", e.Outcome, kills))
		default:
			trace = append(trace, fmt.Sprintf("%s@%d", e.Kind, kills))
		}
	}
	return trace
}

func (l *ledger) describe(id int) string {
	return fmt.Sprintf("message %d (%s) [%s]", id, l.workload.script(id).name, strings.Join(l.trace(id), ", "))
}

// totals counts the kills and messages of a run, to show how much it has tested.
type totals struct {
	kills, messages  int
	safe             int // the number of messages that were sent during the kills and must not be lost
	ordered          int // messages that were checked for key order
	lost, duplicated int // includes losses and duplicates that the guarantees allow
	violations       int
}

func (t *totals) add(l *ledger, violations int) {
	t.kills += l.kills
	t.violations += violations
	for id, m := range l.messages {
		if !m.accepted && m.stored+m.finished() == 0 {
			continue
		}
		t.messages++
		if mayLose, _ := l.allowed(id); !mayLose && !m.calm {
			t.safe++
		}
		if l.keepsOrder && m.accepted && m.released {
			t.ordered++
		}
		switch n := m.finished(); {
		case n == 0:
			t.lost++
		case n > 1:
			t.duplicated++
		}
	}
}

func (t totals) String() string {
	return fmt.Sprintf("%d messages (%d safe, %d ordered), %d lost, %d duplicated; %d violations",
		t.messages, t.safe, t.ordered, t.lost, t.duplicated, t.violations)
}
