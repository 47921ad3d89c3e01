// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

const (
	watchInterval = 5 * time.Second
	// stallAfter is how long there must be no progress before a host may report a stall.
	stallAfter = time.Minute
	// stallSlack is how late a report may begin or end. It covers the hosts' sampling and the
	// timeout of a journal call.
	stallSlack = 25 * time.Second
	// intakeSlack is how long a source that drops its overflow may go unread.
	intakeSlack = 30 * time.Second
)

// watcher compares what the hosts report with the progress that the broker and the journal show.
type watcher struct {
	w          *world
	remains    []history.Event // the unfinished messages at the latest check
	outputs    int             // the result of countOutputs at the latest check
	progressAt time.Duration   // the last time that messages made progress, or were waiting for a valid reason
	failed     bool

	faultsEnded time.Duration // world.faultsEnded at the latest check
}

// watch runs until the hosts stop, or until it finds a problem.
func (w *world) watch() {
	v := &watcher{w: w}
	for !v.failed && sleep(w.ending, watchInterval) {
		w.noteUnfetched()
		v.look()
	}
}

func (v *watcher) look() {
	w := v.w
	remains, outputs := w.remains(), w.countOutputs()
	if !slices.Equal(remains, v.remains) || outputs != v.outputs {
		v.remains, v.outputs, v.progressAt = remains, outputs, w.now()
	}
	processes, delayed := w.processes(), w.hasDelayedEntry()
	w.mu.Lock()
	v.faultsEnded = w.faultsEnded
	recovering := slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return w.now() < w.recoveredAt(s) && s.to < forever })
	patience := w.stallPatience()
	if delayed && !w.isBrokenNow() { // the delay before a publish is retried can last beyond the end of the fault
		v.progressAt = w.now()
	}
	// The host cannot see the state of the driver's connection, so it need not report faults that break only that.
	if slices.ContainsFunc(w.injected, func(s *injectedFault) bool {
		return s.to == forever && (s.kind == lostRequests || s.kind == lostAnswers)
	}) {
		v.progressAt = w.now()
	}
	if w.onlyAcksAreLost(remains) {
		v.progressAt = w.now()
	}
	for _, s := range w.injected {
		if s.kind == moving {
			v.progressAt = max(v.progressAt, min(s.ended, w.now()))
		}
	}
	if w.DefaultBackoff { // the default backoff can be longer than stallAfter
		v.progressAt = max(v.progressAt, w.delayedUntil)
	}
	v.progressAt = max(v.progressAt, w.activeUntil, w.silenceExplainedUntil(), w.previousOutageEnd())
	if slices.ContainsFunc(processes, func(p *process) bool { return p.handlers > 0 || p.pauses > 0 || p.probeAt > 0 }) {
		v.progressAt = w.now()
	}
	w.mu.Unlock()

	var stalls []host.Stall
	var observer *process // a process that has been serving long enough to report a stall
	for _, p := range processes {
		health := p.host.Health()
		stalls = append(stalls, health.Stalls...)
		v.checkReports(p, health.Stalls)
		if health.State != host.StateServing || time.Since(health.Since) < stallAfter+stallSlack {
			v.progressAt = max(v.progressAt, health.Since.Sub(w.began))
		} else {
			observer = p
		}
	}
	if len(remains) == 0 {
		return
	}
	still := w.now() - v.progressAt
	if observer != nil && !recovering && still > patience {
		v.checkStall(stalls, still)
	}
	if still > intakeSlack {
		v.checkIntake()
	}
}

// onlyAcksAreLost reports whether the hosts have finished all remaining messages, while the broker confirms acks
// and loses them. No work waits then. The caller holds w.mu.
func (w *world) onlyAcksAreLost(remains []history.Event) bool {
	if !slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.kind == lostAcks && s.to == forever }) {
		return false
	}
	finished := make(map[string]bool)
	for _, e := range w.events {
		finished[e.Message] = finished[e.Message] || w.makesSafe(e) || e.Outcome == history.Dropped
	}
	return !slices.ContainsFunc(remains, func(e history.Event) bool {
		waits := w.byName[e.Message].hasHandler() && !finished[e.Message]
		return waits || e.Text != inBroker(memory.Outstanding)
	})
}

// recoveredAt returns when the hosts must have noticed the end of a fault. Without a journal, a
// dead letter that cannot be published is tried only about every 30 seconds.
func (w *world) recoveredAt(s *injectedFault) time.Duration {
	if s.queue == deadQueue && w.Journal == "none" {
		return s.to + 30*time.Second
	}
	return s.to
}

// silenceExplainedUntil returns the end of the last disconnect, if a destination is withholding receipts now.
// A host measures such a stall from the reconnect. The caller holds w.mu.
func (w *world) silenceExplainedUntil() (until time.Duration) {
	if !slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.kind == slow && s.to == forever }) {
		return 0
	}
	for _, s := range w.injected {
		if s.breaksConnection() && s.to < forever {
			until = max(until, s.to)
		}
	}
	return until
}

// previousOutageEnd returns when the broker last came back, if it is down again now. A host measures each
// outage separately, however short the gap between them. The caller holds w.mu.
func (w *world) previousOutageEnd() time.Duration {
	if w.outages == 0 {
		return 0
	}
	return w.brokerUpAt
}

// stallPatience returns how long messages may make no progress before a stall must be reported. It is longer
// after a restart: a message whose dead letter was refused can be requeued for a minute, and the next process
// does not know of the failure. The caller holds w.mu.
func (w *world) stallPatience() time.Duration {
	restarted := slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.kind == kill || s.kind == restart })
	if restarted && w.breaks(deadQueue) && w.source().Requeue == core.RequeueDelayed {
		return 2*stallAfter + stallSlack
	}
	return stallAfter + stallSlack
}

// countOutputs returns how many messages have been dead-lettered or forwarded. Under cumulative acks,
// such progress does not show in the source while an earlier message waits. Duplicates do not count.
func (w *world) countOutputs() (n int) {
	for _, queue := range []string{deadQueue, outputQueue, sideQueue} {
		distinct := make(map[string]bool)
		for _, m := range w.published(queue) {
			distinct[string(m.Payload)] = true
		}
		n += len(distinct)
	}
	return n
}

// isBrokenNow reports whether a destination or the broker is down now. The caller holds w.mu.
func (w *world) isBrokenNow() bool {
	return slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.to == forever && (s.queue != "" || s.kind == outage) })
}

// hasDelayedEntry reports whether the journal has a copy or a local retry that is not due yet.
func (w *world) hasDelayedEntry() bool {
	contents := w.db.Contents()
	return slices.ContainsFunc(contents.Copies, func(e host.JournalEntry) bool { return e.Due.After(time.Now()) }) ||
		slices.ContainsFunc(contents.LocalRetries, func(e localretry.Entry) bool { return e.Due.After(time.Now()) })
}

// checkStall checks that a stall is reported, and that the report names a broken destination.
func (v *watcher) checkStall(stalls []host.Stall, still time.Duration) {
	w, first := v.w, v.remains[0]
	w.mu.Lock()
	w.tally.add(checkStall, "")
	w.mu.Unlock()
	named := slices.ContainsFunc(stalls, func(s host.Stall) bool { return w.breaks(s.Destination) })
	switch {
	case len(stalls) == 0:
		v.fail(first.Message, "nothing has progressed for %v while %s waits %s, and no host reports a stall", still, first.Message, first.Text)
	case w.onlyWaits() && !named:
		v.fail(first.Message, "no stall names a broken destination: %+v", stalls)
	}
}

// checkReports checks that the stalls that a process reports are real, and logged.
func (v *watcher) checkReports(p *process, stalls []host.Stall) {
	w := v.w
	w.mu.Lock()
	logged := p.loggedStall
	// Allow one second of slack, because a message may have started to wait just before the fault.
	caused := slices.ContainsFunc(w.injected, func(s *injectedFault) bool {
		return s.kind != pause && s.kind != rebalance && s.kind != moving && w.now() >= s.from+stallAfter-time.Second
	})
	caused = caused || w.Inbox && w.endless.Handler == hangs // a redelivery can stall on the hung handler's inbox transaction
	if !caused && w.now() > stallAfter {
		w.tally.add(checkFalseStalls, "")
	}
	w.mu.Unlock()
	if len(stalls) == 0 {
		return
	}
	switch {
	case !caused:
		v.fail("", "%s reports a stall that no fault explains: %+v", p.name, stalls)
	case len(v.remains) == 0 && w.now() > max(v.progressAt, v.faultsEnded)+stallAfter:
		v.fail("", "%s still reports a stall after the faults and the work have ended: %+v", p.name, stalls)
	case !logged && p.life.Err() == nil && p.reportedStall:
		v.fail("", "%s has not logged its stall: %+v", p.name, stalls)
	}
	p.reportedStall = true
}

// checkIntake checks that messages wait in the journal, and not in a source that would drop them.
func (v *watcher) checkIntake() {
	w := v.w
	if !w.source().drops || w.Journal == "none" || !w.onlyWaits() {
		return
	}
	if totals := w.sites[0].broker.Totals(inputQueue); totals.Queued+totals.Outstanding > 0 {
		v.fail(v.remains[0].Message, "messages wait in a source that drops its overflow: %v", totals)
	}
}

func (v *watcher) fail(message, format string, args ...any) {
	v.failed = true
	v.w.lockAndFail(message, fmt.Sprintf(format, args...))
}
