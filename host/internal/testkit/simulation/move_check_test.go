// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// haltTime is how long a healthy replica may keep starting handlers after a move has begun. It must first
// notice the move, and finish its journal calls in flight.
const haltTime = 4 * time.Second

// attempt is a finished handler run.
type attempt struct {
	number int
	span
	failed bool          // the run failed, and counts against the attempt limit
	delay  time.Duration // the long retry delay that the handler requested

	process string
	retried bool // the run failed or snoozed by itself, and was not interrupted
	snoozed bool
}

// checkNotHalted checks that no move forbids the process to run or publish a message now. The caller holds w.mu.
func (p *process) checkNotHalted(verb, name string) {
	w := p.w
	if w.Moves == 0 || p.life.Err() != nil || p.isOutOfTouch() {
		return
	}
	w.tally.add(checkHalts, "")
	switch {
	case p.site != w.home:
		w.fail(name, fmt.Sprintf("%s %s %s on %v, while the service is on %v", p.name, verb, name, p.site, w.home))
	case w.halted:
		w.fail(name, fmt.Sprintf("%s %s %s, although the move is drained", p.name, verb, name))
	}
}

// isOutOfTouch reports whether the process lost its journal lease before it learned of a move.
func (p *process) isOutOfTouch() bool {
	view := p.journal.View()
	return time.Now().After(view.Lease.Until) && !view.Sources.Moving(endpointName)
}

// checkNothingLeft checks that the old broker is empty. It runs right after the move, because a later move
// back would consume any leftovers.
func (w *world) checkNothingLeft(old *site) {
	w.locked(func() { w.tally.add(checkLeftovers, "") })
	for _, m := range old.unfinished() {
		name := nameIn(m.Payload)
		w.lockAndFail(name, fmt.Sprintf("the move has finished, and left %s on %v", name, old))
	}
}

// checkLateReplica checks an old replica that has missed the end of a move. It must report that, and must
// not block the other replicas.
func (w *world) checkLateReplica(p *process) {
	w.locked(func() { w.tally.add(checkLate, "") })
	reported := func() bool { return len(p.problems("move_missed")) > 0 }
	for deadline := w.now() + settleLimit; sleep(p.life, watchInterval); {
		switch remains := w.remains(); {
		case reported() && len(remains) == 0:
			return
		case w.now() > deadline:
			w.lockAndFail("", fmt.Sprintf("%s has missed the move, and reports that: %t; still waiting: %v", p.name, reported(), remains))
			return
		}
	}
}

func (p *process) problems(kinds ...string) []host.Problem {
	return slices.DeleteFunc(slices.Clone(p.host.Health().Problems), func(found host.Problem) bool { return !slices.Contains(kinds, found.Kind) })
}

// checkMoveReports checks that no host still reports a problem about a move.
func (w *world) checkMoveReports() {
	kinds := []string{"move", "move_missed"}
	// After a rollback, the warnings about an unread consumer group are correct.
	if !slices.ContainsFunc(w.moves, func(m move) bool { return m.Ending == rolledBack }) {
		kinds = append(kinds, "source_changed", "source_unread")
	}
	time.Sleep(takeoverTime) // a killed replica counts as live until then
	for _, p := range w.processes() {
		if found := p.problems(kinds...); len(found) > 0 {
			w.lockAndFail("", fmt.Sprintf("%s still reports %+v", p.name, found))
		}
	}
}

// checkMovedRuns checks that a move preserved each message's due time and attempt number.
func (w *world) checkMovedRuns(x *excuses) {
	for _, m := range w.messages {
		name := m.name()
		previous := attempt{span: span{m.at, m.at}, failed: true, delay: m.delay}
		for _, a := range w.attempts[name] {
			if a.from < m.at+m.delay {
				w.fail(name, fmt.Sprintf("%s is due at %v, but ran at %v", name, m.at+m.delay, a.from))
			}
			// Inbox batches are exempt: after a failure, a batch in flight is split and run again.
			if x.isDuringMove(a.from) && (!w.Inbox || w.Batch == 0) {
				w.fail(name, fmt.Sprintf("%s started at %v, during a move", name, a.from))
			}
			if previous.failed && !x.mayDuplicate(name) && !x.isDisrupted(span{m.at, a.from}) {
				w.checkNextAttempt(name, previous, a)
			}
			previous = a
		}
	}
}

func (w *world) checkNextAttempt(name string, previous, next attempt) {
	w.tally.add(checkKept, name)
	if due := previous.to + previous.delay; next.from < due {
		w.fail(name, fmt.Sprintf("the retry of %s is due at %v, but ran at %v", name, due, next.from))
	}
	// Without a delay or a limit, a retry can be a plain nack, which only some sources count.
	counted := w.Backoff > 0 || w.MaxAttempts > 0 || w.source().Counts == core.CountNative
	if counted && next.number != previous.number+1 {
		w.fail(name, fmt.Sprintf("%s ran as attempt %d at %v, after attempt %d", name, next.number, next.from, previous.number))
	}
}

// isDuringMove reports whether every replica must have known at the given time that a move was in progress.
func (x *excuses) isDuringMove(at time.Duration) bool {
	return slices.ContainsFunc(x.w.injected, func(s *injectedFault) bool {
		return s.kind == moving && s.from+haltTime < at && at < s.ended && !x.isDisrupted(span{s.from, at})
	})
}
