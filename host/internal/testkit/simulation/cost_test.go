// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

const (
	// repeatsPerFault is how many extra handler runs one fault may cause for a message. The same number is
	// added for each ack timeout that expires during the fault.
	repeatsPerFault = 2
	// resumeTime is how long all handlers may idle while a message waits, without a fault or delay as the cause.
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
)

// checkRepeats checks that no message ran more often than its own failures and the faults explain.
func (w *world) checkRepeats(x *excuses) {
	if w.Inbox && w.Batch > 0 { // one message's failure reruns the rest of its batch
		return
	}
	copies := make(map[string]int) // how often each message was published to the input queue
	for _, m := range w.published(inputQueue) {
		copies[nameIn(m.Payload)]++
	}
	for _, m := range w.messages {
		name := m.name()
		if x.publishMayCostAttempts(name) {
			continue
		}
		w.tally.add(checkRepeats, name)
		repeats := w.runs[name] - 1
		if f := w.failures[name]; f != nil {
			repeats -= f.count
		}
		if allowed := copies[name] * x.allowedRepeats(m); repeats > allowed {
			w.fail(name, fmt.Sprintf("%s ran again %d times without having failed, and the faults excuse %d", name, repeats, allowed))
		}
	}
}

func (x *excuses) allowedRepeats(m message) (n int) {
	w, name := x.w, m.name()
	inFlight := span{x.lives[name].began, x.lives[name].last}
	for _, s := range w.injected {
		if s.overlaps(inFlight) && s.disrupts() {
			n += repeatsPerFault
			if lease := w.source().MaxHold; lease > 0 {
				n += repeatsPerFault * int(s.length/lease)
			}
		}
		// A hanging handler keeps its schedule names locked, so the commit of another handler can time out.
		if s.overlaps(inFlight) && s.kind == hang && w.Inbox && w.InHandlers {
			n += int(s.length / commitTimeout)
		}
	}
	for _, at := range w.failedWrites { // a failed write can roll back an inbox transaction, or make the host store a message twice
		if inFlight.overlaps(span{at, at}) {
			n += int(max(w.deliveries[name], 1))
		}
	}
	for _, h := range w.owners.handovers {
		if h.mayHave(m) && h.handover().overlaps(inFlight) {
			n += repeatsPerFault
		} else if w.owners.cancelsBatchOf(h, m) {
			n++
		}
	}
	if x.mayHaveTimedOut(name) || x.mayHaveBeenRepublished(name) {
		n += 1 + int((inFlight.to-inFlight.from)/w.source().MaxHold)
	}
	return n
}

// checkProbe checks that an open circuit does not keep probing with one message while others have never run.
// A probe must not use a retry's last attempt, and one message may take only about log2(n) of n probes.
// The caller holds w.mu.
func (p *process) checkProbe(name string, last bool) {
	w := p.w
	if p.probeAt == 0 || w.now() < p.probeAt {
		return
	}
	p.probes = append(p.probes, name)
	// Skip the check if key order, a small window or another replica may have kept other messages from this host.
	behindKeys := w.Order == "keep" || w.source().OrdersKeys || w.Order == "by-key" && len(p.calls) > 1
	reachable := !behindKeys && w.Window == 0 && w.WindowBytes == 0 && w.Replicas == 1
	untried := slices.ContainsFunc(w.messages, func(m message) bool { return m.hasHandler() && w.runs[m.name()] == 0 && m.at+m.delay < p.openedAt })
	disrupted := slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.disrupts() })
	if !reachable || !untried || disrupted {
		return
	}
	w.tally.add(checkProbes, name)
	times := 0
	for _, probe := range p.probes {
		if probe == name {
			times++
		}
	}
	// A redelivery keeps its turn if its ack timeout cannot be extended.
	keepsTurn := !w.stored[name] && w.source().limitsHold()
	switch {
	case last && w.runs[name] > 1 && w.MaxAttempts != 1 && !keepsTurn: // with one attempt, every probe is a last attempt
		w.fail(name, "a probe uses the last attempt of "+name+", while other messages have not run")
	case times > 1+bits.Len(uint(len(p.probes))):
		w.fail(name, fmt.Sprintf("%s is %d of %d probes, while other messages have not run", name, times, len(p.probes)))
	}
}

// checkResumed checks that a message did not wait long while all handlers were idle. The caller holds w.mu.
func (w *world) checkResumed(name string) {
	if slices.ContainsFunc(w.replicas, func(r replica) bool { return r.current != nil && r.current.handlers > 0 }) {
		return
	}
	since := max(w.byName[name].at+w.byName[name].delay, w.activeUntil, w.delayedUntil, w.copies[name].due)
	// To keep order, a host also releases the unstarted messages that follow an expired delivery of their key.
	mayBeReleased := w.runs[name] > 0 || w.Order == "keep"
	if s := w.source(); s.hasFixedAckTimeout() && mayBeReleased && since-w.byName[name].at > s.MaxHold {
		since += s.MaxHold // after one expired ack timeout, the redelivery may take one more timeout
	}
	for _, s := range w.injected {
		since = max(since, s.ended+w.recoveryTime(s))
		if w.byName[name].at < s.ended && s.ended <= w.now() {
			w.tally.add(checkResumes, "")
		}
	}
	if idle := w.now() - since - w.skippingTime(name, since); idle > resumeTime {
		w.fail(name, fmt.Sprintf("%s waited while all handlers idled, for %v longer than any fault or delay explains", name, idle))
	}
}

// noteLostTransaction records the delay after a run whose inbox transaction a fault may have ended. The host
// learns of that only at the commit, which can be long after the fault. The caller holds w.mu.
func (w *world) noteLostTransaction(r handlerRun) {
	run := span{r.began, w.now()}
	if w.Inbox && slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.disrupts() && s.overlaps(run) }) {
		age := w.now() - w.byName[r.name].at
		w.delayedUntil = max(w.delayedUntil, w.now()+min(age/10, longestOutageDelay))
	}
}

// storedCopy is a copy of a message in the journal.
type storedCopy struct {
	delay time.Duration // the longest delay after its latest failed publish
	due   time.Duration // the latest time of its next publish
}

// noteCopy follows the delays of parked copies. The caller holds w.mu.
func (w *world) noteCopy(name string, action memjournal.Action) {
	c, isCopy := w.copies[name]
	switch {
	case action == memjournal.Copied:
		w.copies[name] = storedCopy{delay: firstParkDelay} // it may have been parked from the start
	case action == memjournal.Stored:
		delete(w.copies, name)
	case action == memjournal.Rescheduled && isCopy:
		delay := min(2*c.delay, longestParkDelay)
		w.copies[name] = storedCopy{delay, w.now() + delay}
	}
}

// skippingTime returns how long a message may have waited while the inbox skipped earlier duplicates with
// the same key. No handler runs during that time. The caller holds w.mu.
func (w *world) skippingTime(name string, since time.Duration) (d time.Duration) {
	if !w.Inbox || w.Order != "keep" {
		return 0
	}
	perSkip := callsPerSkip * w.load.JournalLatency
	for _, rate := range []float64{w.Rate, w.SharedRate} {
		if rate > 0 { // a duplicate waits for the rate limits too
			perSkip += time.Duration(float64(time.Second) / rate)
		}
	}
	for _, e := range slices.Backward(w.events) {
		if e.At <= since {
			break
		}
		if e.Text == journalNote(memjournal.Removed) && w.byName[e.Message].key == w.byName[name].key {
			d += perSkip
		}
	}
	return d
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
