// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// failures describes the failed and snoozed runs of one message.
type failures struct {
	first            time.Duration
	count            int
	latest           int // the history index of the last run that counted as an attempt, or 0
	dropped, snoozed bool
	// mayBeFinal has the history indexes of the runs that may lead to a dead letter. The test cannot always be
	// sure, because a restart resets some limits.
	mayBeFinal []int
}

// followPolicy adapts the handlers to a lossy policy that cannot retry. Such a policy drops a failed message, or
// leaves it unacked until a reconnect. The latter would stall the run, so handlers never fail in that case.
func (w *world) followPolicy(table *core.Table) {
	if !w.Lossy {
		return
	}
	w.discards = slices.ContainsFunc(table.Profiles[0].Rows, func(r core.Row) bool { return r.Outcome == "error" && r.Ends == core.EndingLost })
	neverRetries := slices.ContainsFunc(table.Findings, func(f core.Finding) bool { return strings.HasPrefix(f.Message, "failed messages are not retried") })
	if neverRetries && !w.discards {
		w.load.Failures, w.Timeout = 0, 0
		if w.outputTimesOut() || w.cannotWait() {
			w.Output = "none"
		}
	}
	if !neverRetries && !w.discards {
		return
	}
	if w.Inbox && w.Batch > 0 { // an inbox batch that times out is split, so the test could not tell which timeout drops a message
		w.Timeout = 0
	}
	if w.SnoozeTotal > 0 { // a snooze over the limit is a failure
		w.load.Snoozes = 0
	}
	if w.endless.Handler != hangs {
		w.endless.Message = ""
	}
}

// judgeFailure returns the outcome of the run that is about to be recorded. The caller holds w.mu.
func (w *world) judgeFailure(m delivery, r handlerRun) history.Outcome {
	f := w.failures[r.name]
	if f == nil {
		f = &failures{first: w.now()}
		w.failures[r.name] = f
	}
	f.count++
	w.noteDelay(r.name, w.longestDelay(int(m.Attempt())))
	if r.snooze {
		f.snoozed = true
		w.quietUntil = max(w.quietUntil, w.now()+longestBackoff)
	}
	reaction := host.AsRetry
	if errors.Is(r.err, errSpecial) {
		reaction = w.Reaction
	}
	moved := w.Moves > 0 && w.stored[r.name] // after a move, the journal retries the message even if the source cannot
	switch {
	case errors.Is(r.err, errWholeBatch), r.snooze && !w.limitsSnoozes(r.name):
		return history.Failed
	case reaction == host.AsDrop, reaction == host.AsAck, w.discards && !r.snooze && !moved:
		f.dropped = true
		return history.Dropped
	}
	f.latest = len(w.events)
	final := m.Last() || w.firstFailureIsFinal() || reaction == host.AsDeadLetter || reaction == host.NeverRetry
	if final || w.mayHaveElapsed(f) {
		f.mayBeFinal = append(f.mayBeFinal, len(w.events))
	}
	// Two kinds of failure may still be retried: a snooze within its limits, and a timeout of an inbox batch.
	if final && !r.snooze && (errors.Is(r.err, errHandler) || !w.Inbox || w.Batch == 0) {
		return history.GaveUp
	}
	return history.Failed
}

// noteBatchFailure records that a message's retry delay begins. In an inbox batch that is not when its
// handler fails, but when the rest of the batch has run again. The caller holds w.mu.
func (w *world) noteBatchFailure(name string, attempt int) {
	delay := w.longestDelay(attempt)
	if runs := w.attempts[name]; len(runs) > 0 {
		delay = max(delay, runs[len(runs)-1].delay)
	}
	w.noteDelay(name, delay)
}

// limitsSnoozes reports whether a message's snooze may count as a failure.
func (w *world) limitsSnoozes(name string) bool {
	return w.SnoozeTotal > 0 || name == w.endless.Message || w.source().limitsHold()
}

// mayHaveElapsed reports whether the host may find MaxElapsed exceeded for a run that fails now. Journal calls
// for the inbox or for crash detection can delay the host's decision.
func (w *world) mayHaveElapsed(f *failures) bool {
	delayed := w.Inbox || w.Journal != "none" && len(w.injected) > 0
	return w.MaxElapsed > 0 && (w.now()-f.first >= w.MaxElapsed || delayed && f.count > 1)
}

// noteGiveUp records that a host has logged a dead letter. The log supplies only the time; the test checks
// the reason itself. The caller holds w.mu.
func (w *world) noteGiveUp(process, name string, attempt int) {
	if w.MaxAttempts > 0 && attempt > w.MaxAttempts {
		w.record(history.Event{Kind: history.Exhausted, Process: process, Message: name})
	}
	// Even without a fault, journal writes for crash detection can delay the host's decision past MaxElapsed.
	if f := w.failures[name]; f != nil && f.latest > 0 && w.MaxElapsed > 0 && w.now()-f.first >= w.MaxElapsed {
		f.mayBeFinal = append(f.mayBeFinal, f.latest)
	}
}

// mayHaveGivenUp reports whether any failure of a message may have been final.
func (w *world) mayHaveGivenUp(name string) bool {
	return w.failures[name] != nil && len(w.failures[name].mayBeFinal) > 0
}

// markFinalFailures marks the possibly final failures of each dead-lettered message as GaveUp.
func (w *world) markFinalFailures(events []history.Event) {
	for _, letter := range events {
		if f := w.failures[letter.Message]; f != nil && letter.Kind == history.DeadLettered {
			for _, i := range f.mayBeFinal {
				events[i].Outcome = history.GaveUp
			}
		}
	}
}
