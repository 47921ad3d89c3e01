// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	endlessShare = 0.15
	// endlessInterval is the time between checks while an endless fault lasts.
	endlessInterval = 30 * time.Second
	// endlessRun is the run time and the snooze time of a handler that always fails or snoozes. A shorter time
	// would only cost CPU. It is below the shortest Timeout, which would fail the message's whole batch.
	endlessRun = 900 * time.Millisecond
)

// The values of endless.Handler: what one message's handler does on every run.
const (
	fails   = "fails"
	snoozes = "snoozes"
	hangs   = "hangs"
)

// endless is a fault that does not end by itself: a broken destination, or a handler that never succeeds for
// one message. The test ends it once the unrelated messages have finished and a host has reported the problem.
// Its fields are printed after a failure.
type endless struct {
	Queue string
	Kind  faultKind
	At    time.Duration

	Message string
	Handler string
}

func (p *plan) drawEndless(d dice, c config) endless {
	if len(c.destinations()) > 0 && d.of("destination").chance(0.6) {
		at := pick(d.of("from the start"), 0, p.busyMoment(d.of("at")))
		return endless{Queue: pick(d.of("queue"), c.destinations()...), Kind: pick(d.of("kind"), destinationFaults...), At: at}
	}
	e := endless{Message: pick(d.of("message"), p.messages...).name(), Handler: pick(d.of("handler"), fails, snoozes, hangs)}
	if e.Handler == hangs && c.Batch > 0 { // a hung handler would block its whole batch
		e.Handler = fails
	}
	return e
}

// run returns the handler run of the message that always fails, snoozes or hangs.
func (e endless) run() handlerRun {
	switch e.Handler {
	case hangs:
		return handlerRun{name: e.Message, hangs: true}
	case snoozes:
		return handlerRun{name: e.Message, length: endlessRun, err: host.Snooze(endlessRun, nil), snooze: true}
	}
	return handlerRun{name: e.Message, length: endlessRun, err: errHandler}
}

func (w *world) isLifted() bool {
	select {
	case <-w.lifted:
		return true
	default:
		return false
	}
}

// runEndless injects the plan's endless fault, if there is one. After all other faults, it waits until
// endlessProblem finds nothing wrong, and then ends the fault.
func (w *world) runEndless(othersEnded <-chan struct{}) {
	defer close(w.lifted)
	e := w.endless
	if e.Queue == "" && e.Message == "" {
		return
	}
	if e.Queue != "" {
		w.sleepUntil(e.At)
		f := fault{kind: e.Kind, queue: e.Queue, at: e.At, share: 1}
		w.lockAndRecord(history.Event{Kind: history.Note, Text: fmt.Sprintf("ENDLESS FAULT: %s at %s", e.Kind, e.Queue)})
		defer w.beginFault(f)()
		defer w.breakDestination(f)()
	}
	<-othersEnded
	began := w.now()
	time.Sleep(stallAfter)
	for {
		time.Sleep(endlessInterval)
		name, problem := w.endlessProblem()
		if problem == "" {
			return
		}
		if w.now() > began+w.endlessLimit(name) {
			w.lockAndFail(name, problem)
			return
		}
	}
}

// endlessLimit returns how long a message may take after the other faults. The default ten attempts nearly fill
// settleLimit. A retry that was stored twice has them twice, and KeepOrder makes its key wait for one after the other.
func (w *world) endlessLimit(name string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	failing, entries := w.endless.Message, 0
	if !w.DefaultBackoff || w.Order != "keep" || failing == "" || keyOf(name) != keyOf(failing) {
		return settleLimit
	}
	for _, e := range w.events {
		if e.Kind == history.Stored && e.Message == failing {
			entries++
		}
	}
	return settleLimit * time.Duration(max(entries, 1))
}

// endlessProblem checks the hosts' behaviour during the endless fault. It returns the affected message's name
// and a description of the first failed check.
func (w *world) endlessProblem() (name, problem string) {
	events, x, violations := w.checkHistory()
	remains := w.remains()
	var health []host.Health
	for _, p := range w.processes() {
		health = append(health, p.host.Health())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	waiting := x.waitingForEndless(events)
	if w.othersCanProceed() {
		for _, v := range violations {
			if v.Rule == history.Lost && !waiting[v.Message] {
				return v.Message, v.Message + " does not depend on the endless fault, but has not finished"
			}
		}
		for _, m := range w.messages {
			if len(waiting) > 0 && !waiting[m.name()] {
				w.tally.add(checkUnrelated, m.name())
			}
		}
	}
	for _, v := range violations {
		remaining := slices.ContainsFunc(remains, func(e history.Event) bool { return e.Message == v.Message })
		if v.Rule == history.Lost && remaining && x.needsBrokenQueue(v.Message) {
			return v.Message, w.checkEndlessStall(health)
		}
	}
	return w.endless.Message, w.checkHungHandler(health)
}

func (w *world) checkEndlessStall(health []host.Health) (problem string) {
	w.tally.add(checkStall, "")
	for _, h := range health {
		if slices.ContainsFunc(h.Stalls, func(s host.Stall) bool { return s.Destination == w.endless.Queue }) {
			return ""
		}
	}
	return "a message waits for " + w.endless.Queue + ", and no stall names that destination"
}

func (w *world) checkHungHandler(health []host.Health) (problem string) {
	if w.Timeout > 0 || !slices.ContainsFunc(w.replicas, func(r replica) bool { return r.current != nil && r.current.hanging > 0 }) {
		return ""
	}
	w.tally.add(checkStall, "")
	for _, h := range health {
		if since := h.Endpoints[0].Subscriptions[0].OldestHandler; !since.IsZero() {
			return ""
		}
	}
	return "a handler hangs, and no host reports it"
}

// waitingForEndless returns the messages that may wait for as long as the endless fault lasts.
// Each holds up the other messages of its key.
func (x *excuses) waitingForEndless(events []history.Event) map[string]bool {
	w := x.w
	waiting, keys := make(map[string]bool), make(map[string]bool)
	for _, e := range events {
		name := e.Message
		if e.Kind != history.Published && e.Kind != history.Committed {
			continue
		}
		if x.needsBrokenQueue(name) || name == w.endless.Message && !w.mustGiveUp() {
			waiting[name] = true
			keys[keyOf(name)] = keys[keyOf(name)] || !isOutput(name) && (w.Order != "none" || w.locksKeys())
		}
	}
	for _, m := range w.messages {
		if keys[m.key] {
			waiting[m.name()] = true
		}
	}
	if w.AcrossNames && w.Inbox && (w.Output == "forward" || w.Output == "template") { // a key's forwards and events share one order, so either can block the other
		blocked := make(map[string]bool)
		for _, m := range w.messages {
			blocked[m.key] = blocked[m.key] || x.needsBrokenQueue(m.name()) || x.needsBrokenQueue("event-"+m.name())
		}
		for _, m := range w.messages {
			if m.key != "" && blocked[m.key] {
				waiting[m.name()], waiting["event-"+m.name()] = true, true
			}
		}
	}
	return waiting
}

// needsBrokenQueue reports whether a message is published to the endless fault's destination.
func (x *excuses) needsBrokenQueue(name string) bool {
	w := x.w
	switch queue := w.endless.Queue; {
	case isOutput(name):
		return queue == eventQueue && strings.HasPrefix(name, "event-") || queue == effectQueue && strings.HasPrefix(name, "effect-")
	case queue == deadQueue:
		return !x.isHealthy(name)
	default:
		return queue != "" && queue == w.outputOf(name) && w.byName[name].hasHandler()
	}
}

// mustGiveUp reports whether the retry limits must end the message whose handler never succeeds. If the broker
// requeues that message, MaxElapsed works only with message IDs.
func (w *world) mustGiveUp() bool {
	attempts := w.MaxAttempts > 0 || w.firstFailureIsFinal() || w.MaxElapsed > 0 && (w.Identities || w.Order == "keep")
	switch w.endless.Handler {
	case hangs:
		return attempts && w.Timeout > 0
	case snoozes:
		return attempts && w.SnoozeTotal > 0
	}
	return attempts
}

// othersCanProceed reports whether the endless fault leaves room for unrelated messages. Hung handlers
// can take all workers, or the only probe of a circuit breaker. Messages that wait unacked can
// fill a small window.
func (w *world) othersCanProceed() bool {
	for _, r := range w.replicas {
		if p := r.current; p != nil && w.Timeout == 0 && p.hanging > 0 && (p.hanging >= w.Workers || w.Breaker) {
			return false
		}
	}
	staysUnacked := w.endless.Handler == hangs && w.Timeout == 0 || w.endless.Handler == snoozes
	return w.Window == 0 && w.WindowBytes == 0 || w.Journal != "none" && !staysUnacked
}
