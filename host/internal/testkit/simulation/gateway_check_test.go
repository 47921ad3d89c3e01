// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/localretry"
)

const (
	// drainDelay is how long a working uplink may go without sending a publish that waits in the journal.
	drainDelay = 2 * time.Second
	// probeInterval is the shortest time between two probes of an uplink that is down.
	probeInterval = 5 * time.Second
	// returnTime is how long the host may take after a disconnect to release its claims on journal entries.
	returnTime = holdTime + probeInterval
	// recordTime is how long the host may take to ack a confirmed message, or to remove its entry.
	recordTime = time.Second
	// accessesPerTry is the number of journal accesses per publish attempt: one to claim the entry, one to release it.
	accessesPerTry = 2
)

// arrival is a publish that the remote broker has accepted.
type arrival struct {
	*reading
	socket      *socket
	fromJournal bool
}

// offline is a period in which the host knows that the uplink is down.
type offline struct {
	since    time.Duration
	accesses int // reads and rewrites of journal entries later than returnTime after the disconnect
}

type problem struct {
	about  *reading // the affected message, or nil
	text   string
	events int // the number of history events when the problem was found
}

// fail reports that a check has failed. r may be nil. The caller holds g.mu, as for all methods in this file
// that do not lock g.mu themselves.
func (g *gateway) fail(c check, r *reading, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if r != nil {
		text = r.name() + " " + text
	}
	g.problems[c] = append(g.problems[c], problem{r, text, len(g.events)})
}

// attemptWatcher is a journal that records the attempts of its entries. A stored publish can use up
// attempts without a run of its handler.
type attemptWatcher struct {
	durable.Single
	g *gateway
}

func (j attemptWatcher) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if err := j.Single.WriteLocal(ctx, b); err != nil {
		return err
	}
	j.g.mu.Lock()
	defer j.g.mu.Unlock()
	for _, e := range slices.Concat(b.Add, b.Reschedule) {
		r := j.g.readingIn(e.Message.Payload)
		r.attemptsUsed = max(r.attemptsUsed, int(e.Attempts))
		r.awaits = e.Awaits.Endpoint != ""
	}
	return nil
}

func (g *gateway) journalChanged(c memjournal.Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.readingIn(c.Message.Payload)
	g.note(r, "is "+string(c.Action))
	switch c.Action {
	case memjournal.Stored:
		g.stores++
		r.entries++
		r.storedAs = g.stores
	case memjournal.Removed:
		r.entries--
	case memjournal.DeadLettered:
		r.deadLettered = true
	case memjournal.Claimed:
		r.wasClaimed = true
		g.countAccess(r)
	default:
		g.countAccess(r)
	}
}

func (g *gateway) countAccess(r *reading) {
	switch {
	case g.offline == nil || g.now() < g.offline.since+returnTime:
	case r.retryAccess > 0:
		r.retryAccess--
	default:
		g.offline.accesses++
	}
}

// excuseRetry allows one extra journal claim of a failed message, and of the later messages of its key.
func (g *gateway) excuseRetry(failed *reading) {
	for _, r := range g.readings[failed.number:] {
		if r == failed || g.KeepOrder && r.topic == failed.topic {
			r.retryAccess += accessesPerTry
		}
	}
}

// excuseKill allows duplicates of the messages whose completion a killed host had no time to record.
func (g *gateway) excuseKill() {
	for _, r := range g.readings {
		unacked, stored := slices.Contains(g.source.unacked, r), r.entries > 0
		if unacked && stored {
			r.twins++
		}
		if (unacked || stored) && r.confirmedAt > 0 && g.now()-r.confirmedAt < recordTime {
			r.resends++
		}
	}
}

func (g *gateway) goOffline() {
	if g.offline == nil {
		g.offline = &offline{since: g.now()}
	}
}

// goOnline ends a simulated network outage. It fails the test if the host read or rewrote journal entries
// more often during the outage than its periodic publish attempts (probes) require.
func (g *gateway) goOnline() {
	if g.offline == nil {
		return
	}
	length := g.now() - g.offline.since
	probes := int(length/probeInterval) + len(g.Stops)
	if n := g.offline.accesses; n > probes*accessesPerTry {
		g.fail(checkQuiet, nil, "entries were read or rewritten %d times in %v offline, which allows %d probes", n, length, probes)
	}
	g.offline = nil
}

// awaitsUplink reports whether the message is in the journal, and needs only to be published.
func (r *reading) awaitsUplink() bool {
	return r.entries > 0 && r.isGood() && r.runs > r.failures && r.confirmedAt == 0 && r.attemptsUsed <= r.failures
}

// watchDrain checks that the host keeps sending journaled messages to the plugin while the connection works.
func (u *uplink) watchDrain() {
	g, s := u.g, u.socket
	oldest := slices.IndexFunc(g.readings, (*reading).awaitsUplink)
	s.drained = false
	u.carry(drainDelay, func() {
		draining := s.drained || slices.ContainsFunc(u.pending(), func(p *post) bool { return p.entries > 0 })
		if oldest >= 0 && !draining && u.p.running.Err() == nil {
			g.fail(checkDrain, g.readings[oldest], "waits at %v, and no stored publish was sent for %v", g.now(), drainDelay)
		}
		u.watchDrain()
	})
}

func (g *gateway) checkResult() {
	g.mu.Lock()
	defer g.mu.Unlock()
	sockets := make(map[*reading][]*socket)
	var firsts []arrival
	for _, a := range g.arrivals {
		if sockets[a.reading] == nil {
			firsts = append(firsts, a)
		}
		sockets[a.reading] = append(sockets[a.reading], a.socket)
	}
	for _, r := range g.readings {
		g.checkEnding(r)
		arrivals, connections := len(sockets[r]), len(slices.Compact(sockets[r]))
		if arrivals > 1+r.resends+r.twins || arrivals > connections+r.twins {
			g.fail(checkResends, r, "arrived %d times on %d connections, and the faults excuse %d repeats", arrivals, connections, r.resends+r.twins)
		}
	}
	if g.KeepOrder {
		g.checkTopicOrder(firsts)
	} else {
		g.checkStoredOrder(firsts)
	}
}

func (g *gateway) checkEnding(r *reading) {
	switch {
	case r.dropped: // the loss was reported when the source dropped the message
	case r.entries > 0 || slices.Contains(g.source.unacked, r) || slices.Contains(g.source.queued, r):
		g.fail(checkForwards, r, "never finished")
	case r.deadLettered && r.isGood():
		g.fail(checkLetters, r, "was dead-lettered")
	case !r.deadLettered && r.confirmedAt == 0:
		g.fail(checkLoss, r, "was neither confirmed nor dead-lettered")
	}
	if allowed := r.failures + r.suspicions/suspectAfter; r.isGood() && r.attemptsUsed > allowed {
		g.fail(checkAttempts, r, "used %d attempts, and its failures explain %d", r.attemptsUsed, allowed)
	}
}

// checkTopicOrder checks that each topic's messages first arrive in order, and that the newest arrives last.
func (g *gateway) checkTopicOrder(firsts []arrival) {
	newest := make(map[string]int)
	for _, a := range firsts {
		if a.number < newest[a.topic] {
			g.fail(checkKeyOrder, a.reading, "arrived after %s", g.readings[newest[a.topic]].name())
		}
		newest[a.topic] = max(newest[a.topic], a.number)
	}
	for _, a := range slices.Backward(g.arrivals) {
		if a.number < newest[a.topic] {
			g.fail(checkKeyOrder, a.reading, "is the last to arrive on its topic, but not the newest")
		}
		delete(newest, a.topic)
	}
}

// checkStoredOrder checks that publishes from the journal first arrive in the order of their entries.
// It leaves out retries, which have a due time, and messages with two entries.
func (g *gateway) checkStoredOrder(firsts []arrival) {
	var previous *reading
	for _, a := range firsts {
		if !a.fromJournal || a.attemptsUsed > 0 || a.twins > 0 {
			continue
		}
		if previous != nil && a.storedAs < previous.storedAs {
			g.fail(checkOldestFirst, a.reading, "arrived after %s, which was stored later", previous.name())
		}
		previous = a.reading
	}
}

func (g *gateway) tally() tally {
	t := tally{}
	for _, r := range g.readings {
		for _, c := range []check{checkLoss, checkLetters, checkAttempts, checkForwards, checkOverflow, checkResends} {
			t.add(c, r.name())
		}
		if g.KeepOrder {
			t.add(checkKeyOrder, r.name())
		} else if r.storedAs > 0 {
			t.add(checkOldestFirst, r.name())
		}
	}
	if g.stores > 0 {
		t.add(checkDrain, "")
	}
	if slices.ContainsFunc(g.Cuts, func(c cut) bool { return c.Length > returnTime }) {
		t.add(checkQuiet, "")
	}
	return t
}

// report describes the first failure of each check.
func (g *gateway) report() string {
	var report strings.Builder
	fmt.Fprintf(&report, "gateway: %+v\n%d messages made %d arrivals\n", g.gatewayPlan, g.Messages, len(g.arrivals))
	for _, c := range checks {
		if len(g.problems[c]) == 0 {
			continue
		}
		first, name := g.problems[c][0], ""
		if first.about != nil {
			name = first.about.name()
		}
		fmt.Fprintf(&report, "problem: %q failed %d times: %s\n%s\n", c, len(g.problems[c]), first.text, excerpt(g.events[:first.events], name))
	}
	return report.String() + wholeHistory(g.events)
}
