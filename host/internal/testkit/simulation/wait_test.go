// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
)

// This file lists the reasons for which a message may wait beside an idle worker. Package history finds the waits.

const (
	// resumeTime is how long a message may wait without a reason.
	resumeTime = 5 * time.Second
	// takeoverTime is how long the journal takes to reassign the entries that a failed replica had claimed.
	takeoverTime = 15 * time.Second
	// pluginRestartTime is the longest time between two starts of a plugin that cannot connect.
	pluginRestartTime = 30 * time.Second
	// republishTime is the longest time between two tries of a publish.
	republishTime = time.Minute
	// The delays between the tries of a parked copy double from firstParkDelay to longestParkDelay.
	firstParkDelay   = 5 * time.Second
	longestParkDelay = 5 * time.Minute
	// commitTimeout is how long a host waits for the commit of an inbox transaction.
	commitTimeout = 30 * time.Second
	// A message whose commit has failed waits for a tenth of its age, but at most longestOutageDelay.
	longestOutageDelay = 15 * time.Second
	// callsPerSkip is the number of journal calls that skip a stored duplicate: claim, inbox lookup and removal.
	callsPerSkip = 3
	// stuckTime is how long a message counts against the memory budget while its handler hangs.
	stuckTime = time.Minute
	// refundTime is how long a replica may keep a message that it must return to the broker. It returns the
	// message within one lease, but may fetch it once more before another replica does.
	refundTime = 2 * leasetest.Lease
)

// anyMessage stands for a message that the test cannot identify.
const anyMessage = ""

// delay is a period in which a message is not due.
type delay struct {
	message string
	history.Span
}

// isolation is a host's decision to run a message alone, to find the cause of its crashes.
type isolation struct {
	process, message string
	at               time.Duration
}

// nameUse is a handler run whose inbox transaction schedules or cancels a name.
type nameUse struct {
	name string
	span
}

// noteNameUse records a run that has ended. The caller holds w.mu.
func (w *world) noteNameUse(r handlerRun) {
	if w.Inbox && r.script.name != "" {
		w.nameUses = append(w.nameUses, nameUse{r.script.name, span{r.began, w.now()}})
	}
}

// noteDelay records that a message need not run for the time d. The caller holds w.mu.
func (w *world) noteDelay(name string, d time.Duration) {
	if d > 0 {
		w.delays = append(w.delays, delay{name, history.Span{From: w.now(), To: w.now() + d}})
		w.delayedUntil = max(w.delayedUntil, w.now()+d)
	}
}

// noteLostTransaction records the delay after a run whose inbox transaction a fault may have ended. The host
// learns of that only at the commit, which can be long after the fault. The caller holds w.mu.
func (w *world) noteLostTransaction(r handlerRun) {
	run := span{r.began, w.now()}
	if w.Inbox && slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.disrupts() && s.overlaps(run) }) {
		age := w.now() - w.byName[r.name].at
		w.noteDelay(r.name, min(age/10, longestOutageDelay))
	}
}

// noteCopy follows the delays of parked copies. The caller holds w.mu.
func (w *world) noteCopy(name string, action memjournal.Action) {
	previous, isCopy := w.parkDelays[name]
	switch {
	case action == memjournal.Copied:
		w.parkDelays[name] = firstParkDelay // it may have been parked from the start
	case action == memjournal.Stored:
		delete(w.parkDelays, name)
	case action == memjournal.Rescheduled && isCopy:
		w.parkDelays[name] = min(2*previous, longestParkDelay)
		w.delays = append(w.delays, delay{name, history.Span{From: w.now(), To: w.now() + w.parkDelays[name]}})
	}
}

func (x *excuses) patience() history.Patience {
	return history.Patience{Limit: resumeTime, HoldsKeys: x.w.holdsKeys(), Explain: x.explain}
}

// holdsKeys reports whether a message that waits for a retry blocks its key.
func (c config) holdsKeys() bool { return c.Order == "keep" || c.locksKeys() }

// hasSmallWindow reports whether a few waiting messages can fill a window, and so stop its subscription.
func (c config) hasSmallWindow() bool { return c.Window > 0 || c.WindowBytes > 0 }

// explain implements history.Patience.Explain.
func (x *excuses) explain(wait history.Wait) []history.Span {
	w := x.w
	due := w.dueTimes(wait)
	spans := slices.Concat(due, w.faultTimes(wait), w.finishedTimes(wait), w.haltTimes(wait), w.limitTimes(wait), w.handoverTimes(wait), x.timesElsewhere(wait, dueAt(wait, due)))
	spans = slices.Concat(spans, w.nameLockTimes(), w.inboxLockTimes(wait), w.inboxLookupTimes(wait), w.isolationTimes(wait))
	return append(spans, w.aftermaths(wait, spans)...)
}

// dueTimes returns the delays of the message, and of those that it has to wait for.
func (w *world) dueTimes(wait history.Wait) (spans []history.Span) {
	m := w.byName[wait.Message]
	spans = append(spans, history.Span{From: m.at, To: m.at + m.delay})
	for _, d := range w.delays {
		if d.message == anyMessage || d.message == wait.Message || w.hasSmallWindow() || w.holdsKeys() && keyOf(d.message) == m.key {
			spans = append(spans, d.Span)
		}
	}
	return spans
}

// faultTimes returns the faults that can stop the idle process or hide the message from it, with their recovery.
// A hung or failing handler does neither.
func (w *world) faultTimes(wait history.Wait) (spans []history.Span) {
	for _, s := range w.injected {
		elsewhere := s.kind == pause && !s.hits(wait.Process)
		if !elsewhere && s.kind != hang && s.kind != largeHang && s.kind != dependency {
			spans = append(spans, history.Span{From: s.from, To: s.ended + w.recoveryTime(s)})
		}
	}
	return spans
}

// finishedTimes returns the periods from each success of the message to the next fault. The message needs no run
// then. A fault can still repeat it, if an earlier message has kept its offset from being committed.
func (w *world) finishedTimes(wait history.Wait) (spans []history.Span) {
	for _, e := range w.events {
		if e.Kind != history.Finished || e.Outcome != history.Succeeded || e.Message != wait.Message {
			continue
		}
		next := slices.IndexFunc(w.injected, func(f *injectedFault) bool { return f.disrupts() && f.from >= e.At })
		if next >= 0 {
			spans = append(spans, history.Span{From: e.At, To: w.injected[next].from})
		}
	}
	return spans
}

// haltTimes returns the periods in which the idle process had missed a move, and so had to stay halted.
func (w *world) haltTimes(wait history.Wait) (spans []history.Span) {
	for _, s := range w.sites {
		if !slices.Contains(s.readers, wait.Process) {
			continue
		}
		for _, left := range s.abandoned {
			spans = append(spans, history.Span{From: left.from, To: left.to})
		}
	}
	return spans
}

// hits reports whether a fault of one replica affects the named process.
func (f fault) hits(process string) bool { return strings.HasPrefix(process, replicaName(f.replica)) }

// nameLockTimes returns the periods in which a handler had returned, but its commit waited for a running handler
// that had locked the same schedule name. The worker only seems idle then, and keeps its key.
func (w *world) nameLockTimes() (spans []history.Span) {
	for _, holder := range w.nameUses {
		for _, waiter := range w.nameUses {
			if waiter.name == holder.name && holder.from <= waiter.to+aftermath && waiter.to < holder.to {
				spans = append(spans, history.Span{From: waiter.to, To: holder.to})
			}
		}
	}
	return spans
}

// inboxLockTimes returns the periods in which the idle process had got a partition whose former owner still ran
// a message in an inbox transaction. The redelivery waits for that transaction, with a worker and its key.
func (w *world) inboxLockTimes(wait history.Wait) (spans []history.Span) {
	for _, r := range wait.Runs {
		blocks := w.Workers == 1 || w.Order != "none" && keyOf(r.Message) == keyOf(wait.Message)
		if !w.Inbox || r.Process == wait.Process || !blocks {
			continue
		}
		for _, t := range w.owners.tenures {
			if t.owner == wait.Process && t.mayHave(w.byName[r.Message]) && r.From <= t.beganAt && t.beganAt < r.To {
				spans = append(spans, history.Span{From: t.beganAt, To: min(r.To, t.endedAt)})
			}
		}
	}
	return spans
}

// inboxLookupTimes returns the moments at which the idle process looked up a message in the inbox. It is working
// then, but the history has no run if the message is a duplicate.
func (w *world) inboxLookupTimes(wait history.Wait) (spans []history.Span) {
	for _, l := range w.inboxLookups {
		if l.process == wait.Process {
			spans = append(spans, history.Span{From: l.at, To: l.at})
		}
	}
	return spans
}

// isolationTimes returns the periods in which a message of the idle process waited for the running handlers, and
// then ran alone.
func (w *world) isolationTimes(wait history.Wait) (spans []history.Span) {
	for _, alone := range w.isolations {
		if alone.process != wait.Process {
			continue
		}
		for _, r := range wait.Runs {
			if r.Process != alone.process || r.To < alone.at {
				continue
			}
			isAlone := r.Message == alone.message && r.From >= alone.at
			if isAlone || r.From <= alone.at+aftermath { // an admitted run starts only after its crash mark is written
				spans = append(spans, history.Span{From: max(r.From, alone.at), To: r.To})
			}
			if isAlone {
				break
			}
		}
	}
	return spans
}

// limitTimes returns the periods in which other runs used up a window, the memory budget or a shared rate limit.
func (w *world) limitTimes(wait history.Wait) (spans []history.Span) {
	for _, r := range wait.Runs {
		switch {
		case r.Process != wait.Process:
			if w.SharedRate > 0 { // the wait for a permit begins again
				spans = append(spans, history.Span{From: r.From, To: r.From})
			}
		case w.hasSmallWindow():
			spans = append(spans, r.Span)
		case w.Inbox && w.Batch > 0: // an inbox batch keeps its messages while parts of it run again
			spans = append(spans, r.Span)
		case w.Budget > 0 && w.Order == "none":
			spans = append(spans, history.Span{From: r.From, To: min(r.To, r.From+stuckTime)})
		case w.Budget > 0: // the next message of the key can use the budget for as long again
			spans = append(spans, history.Span{From: r.From, To: min(r.To, r.From+2*stuckTime)})
		}
	}
	return spans
}

// handoverTimes returns the periods in which the idle process may not start the message, because another owns its
// partition, or because it waits for its handlers to hand the partition over.
func (w *world) handoverTimes(wait history.Wait) (spans []history.Span) {
	for _, t := range w.owners.tenures {
		switch {
		case !t.mayHave(w.byName[wait.Message]):
		case t.owner != wait.Process:
			spans = append(spans, history.Span{From: t.beganAt, To: t.endedAt})
		case t.revokedAt > 0:
			for _, r := range wait.Runs {
				if r.Process == t.owner && t.handover().overlaps(span{r.From, r.To}) {
					spans = append(spans, history.Span{From: t.revokedAt, To: min(r.To, t.endedAt)})
				}
			}
		}
	}
	return spans
}

// dueAt returns the time from which neither its key nor a delay kept a message waiting.
func dueAt(wait history.Wait, delays []history.Span) time.Duration {
	at := wait.Ready
	for _, d := range delays {
		if d.From < wait.To {
			at = max(at, d.To)
		}
	}
	return at
}

// timesElsewhere returns the periods in which the message may have been with another replica that could not run it.
// The rules are those of "Ack timeouts and leases" in docs/internals/design.md.
func (x *excuses) timesElsewhere(wait history.Wait, due time.Duration) (spans []history.Span) {
	w, name := x.w, wait.Message
	fetchedFrom, storedAt := w.fetchedFrom(w.byName[name]), x.lives[name].stored
	between := func(from, to time.Duration) {
		if from <= to {
			spans = append(spans, history.Span{From: from, To: to})
		}
	}
	// stopped explains the time in which another replica cannot run the message, or only its beginning if that
	// replica must give the message back.
	stopped := func(s history.Span, refunds bool) {
		from := max(s.From, fetchedFrom)
		keptUntil := s.To
		if refunds && w.source().Refunds {
			keptUntil = from
		} else if w.deliveries[name] == 1 { // its only delivery ended when the message was stored
			keptUntil = storedAt
		}
		between(from, min(s.To, max(keptUntil, max(from, due)+refundTime)))
	}
	locksKey := w.Order == "keep" && w.locksKeys()
	for _, r := range wait.Runs {
		if r.Process != wait.Process {
			// A busy replica keeps the messages that a later one could overtake, and all those in a fixed window.
			stopped(r.Span, w.Window == 0 && (locksKey || w.Order == "none" && w.Workers > 1))
			// It also keeps the stored retries that it has claimed.
			between(max(r.From, storedAt), r.To)
		}
	}
	for _, o := range wait.Outages {
		// An open circuit keeps its spare probes, unless the source keeps their keys in order.
		if o.Process != wait.Process {
			stopped(o.Span, locksKey)
		}
	}
	for _, f := range w.injected {
		if f.kind == pause && !f.hits(wait.Process) {
			stopped(history.Span{From: f.from, To: f.ended}, !x.waitsInMemory(wait, f.fault))
		}
	}
	return spans
}

// waitsInMemory reports whether a message was waiting in the memory of a replica that was paused: its latest run there
// has snoozed, or has left a local retry without a journal. Such a message stays unacked, unless it came from the journal.
func (x *excuses) waitsInMemory(wait history.Wait, paused fault) bool {
	w := x.w
	var latest attempt
	for _, a := range w.attempts[wait.Message] {
		if a.to <= wait.From {
			latest = a
		}
	}
	inMemory := latest.snoozed && latest.to < x.lives[wait.Message].stored || w.Route == "local" && w.Journal == "none"
	return latest.retried && inMemory && paused.hits(latest.process)
}

// fetchedFrom returns the earliest time at which a replica may have had m, or a message without a handler that
// locks m's key at the broker. The history has no run of such a message.
func (w *world) fetchedFrom(m message) time.Duration {
	at := w.unfetchedAt[m.name()]
	for _, earlier := range w.messages[:m.offset] {
		if w.locksKeys() && earlier.key == m.key && !earlier.hasHandler() {
			at = min(at, w.unfetchedAt[earlier.name()])
		}
	}
	return at
}

// aftermaths returns the waits that can follow the explained ones.
func (w *world) aftermaths(wait history.Wait, explained []history.Span) (spans []history.Span) {
	s, m := w.source(), w.byName[wait.Message]
	// To keep order, a host also releases the unstarted messages that follow an expired delivery of their key.
	mayBeReleased := wait.Ready > m.at || w.Order == "keep"
	skips, perSkip := w.inboxSkips(m)
	for _, e := range append(explained, history.Span{To: wait.Ready}, history.Span{To: wait.From}) {
		if e.To > wait.To {
			continue
		}
		after := history.Span{From: e.To, To: e.To}
		if s.hasFixedAckTimeout() && mayBeReleased && e.To-m.at > s.MaxHold {
			after.To += s.MaxHold // after one expired ack timeout, the redelivery may take one more timeout
		}
		skipped := 0
		for _, at := range skips {
			if after.To < at && at <= wait.To {
				skipped++
			}
		}
		after.To += time.Duration(skipped) * perSkip
		spans = append(spans, after)
	}
	return spans
}

// inboxSkips returns the times at which the inbox may have skipped a duplicate with m's key, and how long each
// skip takes. No handler runs during that time.
func (w *world) inboxSkips(m message) (times []time.Duration, perSkip time.Duration) {
	if !w.Inbox || w.Order != "keep" {
		return nil, 0
	}
	perSkip = callsPerSkip * w.load.JournalLatency
	for _, rate := range []float64{w.Rate, w.SharedRate} {
		if rate > 0 { // a duplicate waits for the rate limits too
			perSkip += time.Duration(float64(time.Second) / rate)
		}
	}
	removed := journalNote(memjournal.Removed)
	for i := range w.events {
		if e := &w.events[i]; e.Text == removed && w.byName[e.Message].key == m.key {
			times = append(times, e.At)
		}
	}
	return times, perSkip
}

// recoveryTime returns how long messages may still wait after a fault has ended.
func (w *world) recoveryTime(f *injectedFault) (d time.Duration) {
	s := w.source()
	if f.kind == kill || f.kind == restart {
		d = f.length // the replica's downtime
	}
	if f.disrupts() && f.length > resumeTime && w.pluginCouldNotConnect {
		d += pluginRestartTime
	}
	// A shutdown during another fault may be unable to return its messages.
	alone := !slices.ContainsFunc(w.injected, func(other *injectedFault) bool {
		return other.kind != f.kind && other.disrupts() && other.overlaps(f.span)
	})
	switch {
	case f.queue != "", f.kind == outage && f.length > takeoverTime && len(w.destinations()) > 0:
		return d + republishTime
	case f.hidden:
		return answerTimeout
	case !f.disrupts(), s.Refunds && (f.kind == outage || f.kind == restart && alone):
		return d
	case s.Unsettled == core.UnsettledOnTimeout:
		return d + max(s.MaxHold, takeoverTime)
	}
	return d + max(w.Session, takeoverTime)
}
