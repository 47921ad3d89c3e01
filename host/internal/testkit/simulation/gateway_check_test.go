// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	// drainDelay is how long a working uplink may go without sending a publish that waits in the journal.
	drainDelay = 2 * time.Second
	// probeInterval is the time between two probes of an uplink that is down. A probe is a single entry.
	probeInterval = 30 * time.Second
	// returnTime is how long the host may take after a disconnect to release its claims on journal entries.
	returnTime = holdTime + 5*time.Second
	// recordTime is how long the host may take to ack a confirmed message, or to remove its entry.
	recordTime = time.Second
	// intakeTime is how long a message may stay in the source.
	intakeTime = 10 * time.Second
	// accessesPerTry is the number of journal accesses per publish attempt: one to claim the entry, one to release it.
	accessesPerTry = 2
	// A message that is lost in flight too often counts as the cause, and uses an attempt. A loss weighs
	// strongLoss if its connection had confirmed nothing, and otherwise 1.
	strongLoss   = 4
	maxSuspicion = suspectAfter * strongLoss
	// leastBackoff is the first retry delay of host.WithServiceDefaults, less its jitter. It doubles with each attempt.
	leastBackoff = 850 * time.Millisecond
)

// arrival is a publish that the remote broker has accepted.
type arrival struct {
	*reading
	socket      *socket
	fromJournal bool
	queuedAt    time.Duration // when it reached the plugin
}

// offline is a period in which the host knows that the uplink is down.
type offline struct {
	since    time.Duration
	accesses int // reads and rewrites of journal entries later than returnTime after the disconnect
	emptied  int // how often another replica has emptied the journal; the next entry is then a probe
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
		text = r.name + " " + text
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
		r.awaits = e.Awaits.Endpoint == "uplink"
	}
	return nil
}

// sharedWatcher is an attemptWatcher that replicas share.
type sharedWatcher struct {
	attemptWatcher
	store shared.Store
}

func (j sharedWatcher) Shared() shared.Store { return j.store }

func (g *gateway) journalChanged(c memjournal.Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.readingIn(c.Message.Payload)
	by := g.replicas[slices.IndexFunc(g.replicas, func(replica *gatewayReplica) bool { return replica.name == c.Replica })]
	g.note(r, "is "+string(c.Action))
	if g.DirectFrom > 0 && g.now() >= g.DirectFrom {
		g.fail(checkDirect, r, "is %s at %v, although the link has long caught up", c.Action, g.now())
	}
	r.claimedBy = nil
	switch c.Action {
	case memjournal.Stored:
		g.stores++
		g.entries++
		r.entries++
		r.storedAs = g.stores
	case memjournal.Removed:
		g.entries--
		r.entries--
		g.noteIfEmptied()
	case memjournal.DeadLettered:
		r.deadLettered = true
		g.movedAt = g.now() // the next message of its key can start only now
	case memjournal.Claimed:
		r.wasClaimed = true
		r.claimedBy = by
		g.countAccess(r, by.offline)
	default:
		g.countAccess(r, by.offline)
	}
}

func (g *gateway) noteIfEmptied() {
	for _, replica := range g.replicas {
		if o := replica.offline; o != nil && g.entries == 0 {
			o.emptied++
		}
	}
}

func (g *gateway) countAccess(r *reading, o *offline) {
	switch {
	case o == nil || g.now() < o.since+returnTime:
	case !r.awaits && r.runs == 0: // it has waited for a worker, not for the uplink
	case r.retryAccess > 0:
		r.retryAccess--
	default:
		o.accesses++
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
func (g *gateway) excuseKill(killed *gatewayReplica) {
	for _, r := range g.readings {
		unacked, stored := slices.Contains(killed.source.unacked, r), r.entries > 0
		if r.claimedBy == killed && g.Replicas > 1 { // the claim lasts until the lease of the killed process ends
			r.claimedBy = new(gatewayReplica)
		}
		if unacked && stored || r.entries > 1 {
			r.twins++
		}
		if (unacked || stored) && r.confirmedAt > 0 && g.now()-r.confirmedAt < recordTime {
			r.resends++
		}
	}
}

func (g *gateway) goOffline(replica *gatewayReplica) {
	if replica.offline == nil {
		replica.offline = &offline{since: g.now()}
	}
}

// goOnline ends a simulated network outage. It fails the test if the host read or rewrote journal entries
// more often during the outage than its periodic publish attempts (probes) require.
func (g *gateway) goOnline(replica *gatewayReplica) {
	if replica.offline == nil {
		return
	}
	length := g.now() - replica.offline.since
	groups := 1 + min(len(g.Forbidden), 1) + len(g.Breaking) // a topic that has failed is probed separately
	probes := groups * (1 + int(length/probeInterval) + len(g.Stops) + replica.offline.emptied)
	if n := replica.offline.accesses; n > probes*accessesPerTry {
		g.fail(checkQuiet, nil, "entries were read or rewritten %d times in %v offline, which allows %d probes", n, length, probes)
	}
	replica.offline = nil
}

// awaitsUplink reports whether the message is in the journal, and needs only to be published.
func (r *reading) awaitsUplink() bool {
	return r.entries > 0 && r.isGood() && r.runs > r.failures && r.confirmedAt == 0 && r.attemptsUsed <= r.failures
}

// watchDrain checks that the host keeps sending journaled messages to the plugin while the connection works.
func (u *uplink) watchDrain() {
	g, since := u.g, u.g.now()
	isOurs := func(r *reading) bool {
		return r.awaitsUplink() && (r.claimedBy == nil || r.claimedBy == u.p.replica)
	}
	oldest := slices.IndexFunc(g.readings, isOurs)
	u.carry(since+drainDelay, func() {
		draining := g.drainedAt >= since || slices.ContainsFunc(g.replicas, (*gatewayReplica).sendsStored)
		if oldest >= 0 && !draining && u.isRunning() {
			g.fail(checkDrain, g.readings[oldest], "waits at %v, and no stored publish was sent for %v", g.now(), drainDelay)
		}
		u.watchDrain()
	})
}

// sendsStored reports whether the replica's plugin has the publish of a journaled message. Its entry may be
// gone, if a duplicate has been confirmed.
func (replica *gatewayReplica) sendsStored() bool {
	return replica.uplink != nil && slices.ContainsFunc(replica.uplink.pending(), func(p *post) bool { return p.entries > 0 || p.fromJournal })
}

// countRefusal notes that the remote broker has refused a publish. That must use an attempt and start a backoff,
// unless the message has a second owner or its host is shutting down.
func (g *gateway) countRefusal(p *post, running bool) {
	if p.twins+p.releases > 0 || !running {
		p.refusals = 0
		return
	}
	p.refusals++
	p.refusedAt = g.now()
}

// forgetRefusals is called when a process ends, because it may not have recorded its latest refusals.
func (g *gateway) forgetRefusals() {
	for _, r := range g.readings {
		r.refusals = 0
	}
}

// checkBackoff checks that a message that reaches the plugin has waited since its last refusal.
func (g *gateway) checkBackoff(r *reading) {
	if r.refusals == 0 {
		return
	}
	waited, backoff := g.now()-r.refusedAt, leastBackoff<<(r.refusals-1)
	if waited < backoff {
		g.fail(checkRefusals, r, "was tried again %v after refusal %d, and its backoff is at least %v", waited, r.refusals, backoff)
	}
}

// checkMoving checks that the disconnects of a broker that hangs up leave time for the healthy messages.
func (g *gateway) checkMoving() {
	oldest := g.oldestHealthy()
	if oldest == nil {
		return
	}
	since := max(g.movedAt, oldest.publishedAt)
	for _, c := range g.Cuts {
		if c.At < g.now() {
			since = max(since, c.end())
		}
	}
	if g.now() > g.linkTime(since, g.hangUpAllowance()) {
		g.fail(checkHealthy, oldest, "waits at %v, and no message was confirmed for %v", g.now(), g.now()-since)
	}
}

// oldestHealthy returns the oldest message that only the link keeps from being confirmed, or nil.
func (g *gateway) oldestHealthy() *reading {
	blocked := make(map[string]bool) // the topics that wait for a retry under KeepOrder
	for _, r := range g.readings {
		switch {
		case r.publishedAt == 0, r.confirmedAt > 0, !r.unfinished():
		case !r.isGood(), r.failsOnce:
			blocked[r.topic] = g.KeepOrder
		case !blocked[r.topic]:
			return r
		}
	}
	return nil
}

// hangUpAllowance returns how long refusals may keep healthy messages from the link. Each forbidden message
// may end connections until its backoff is longer than a round of them all.
func (g *gateway) hangUpAllowance() time.Duration {
	forbidden := len(g.Forbidden)
	if g.KeepOrder { // they share a topic, so only the oldest is tried
		forbidden = 1
	}
	round := time.Duration(forbidden) * (reconnectDelay + g.transferTime() + 2*g.Latency)
	allowance := drainDelay + round
	for backoff := leastBackoff; backoff < round+drainDelay; backoff *= 2 {
		allowance += round
	}
	return allowance
}

// disturb notes a fault after which new messages may overtake the ones that have yet to arrive.
func (g *gateway) disturb() {
	g.disturbed, g.catchUp = true, catchUp{}
	for _, r := range g.readings {
		if r.publishedAt > 0 && !r.arrived {
			r.mayBeOvertaken = true
		}
	}
}

// checkOvertaking checks that an arriving message overtakes no earlier one of its remote topic, unless a fault
// other than slowness explains that. A retry has no place in the order.
func (g *gateway) checkOvertaking(r *reading) {
	if !g.slownessKeepsOrder() || r.arrived || r.failures > 0 {
		return
	}
	for g.passed < r.number && !g.readings[g.passed].keepsPlace() {
		g.passed++
	}
	oneTopic := g.Output == "forward" || g.callsPublish()
	for _, earlier := range g.readings[min(g.passed, r.number):r.number] {
		if earlier.keepsPlace() && (oneTopic || earlier.topic == r.topic) {
			g.fail(checkSlowOrder, earlier, "was overtaken by %s at %v", r.name, g.now())
			return
		}
	}
}

// keepsPlace reports whether later messages must not arrive yet.
func (r *reading) keepsPlace() bool {
	return !r.arrived && !r.dropped && !r.mayBeOvertaken && r.isGood()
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
		copies := r.twins + r.releases
		if arrivals > 1+r.resends+copies || arrivals > connections+copies {
			g.fail(checkResends, r, "arrived %d times on %d connections, and the faults excuse %d repeats", arrivals, connections, r.resends+copies)
		}
	}
	g.checkIntake()
	if g.DirectFrom > 0 && g.stores == 0 {
		g.fail(checkDirect, nil, "no message was stored, so the scenario tests nothing: lengthen its stall")
	}
	switch {
	case g.KeepOrder:
		g.checkTopicOrder()
	case g.sendsOldestFirst():
		g.checkStoredOrder(firsts)
	}
}

func (g *gateway) checkEnding(r *reading) {
	switch {
	case r.dropped: // the loss was reported when the source dropped the message
	case r.unfinished():
		g.fail(checkForwards, r, "never finished")
	case r.deadLettered && r.isGood():
		g.fail(checkLetters, r, "was dead-lettered")
	case !r.deadLettered && r.confirmedAt == 0:
		g.fail(checkLoss, r, "was neither confirmed nor dead-lettered")
	}
	if allowed := r.failures + r.suspicion/maxSuspicion; r.isGood() && r.attemptsUsed > allowed {
		g.fail(checkAttempts, r, "used %d attempts, and its failures explain %d", r.attemptsUsed, allowed)
	}
}

// checkIntake checks that the host keeps reading, whatever its uplink and its worker do. If the handler works or
// calls Publish, a few messages may wait long in the source, but it must still drop none.
func (g *gateway) checkIntake() {
	if g.NoJournal || g.callsPublish() || g.Work > 0 {
		return
	}
	for _, v := range history.CheckIntake(g.events, intakeTime, g.restarts) {
		g.fail(checkOverflow, g.readingNamed(v.Message), "%v", v)
	}
}

func (g *gateway) readingNamed(name string) *reading {
	return g.readings[slices.IndexFunc(g.readings, func(r *reading) bool { return r.name == name })]
}

// checkTopicOrder checks the arrivals under KeepOrder. Each topic must keep the same order as an outbox's destination.
func (g *gateway) checkTopicOrder() {
	var events []history.Event
	for _, a := range g.arrivals {
		events = append(events,
			history.Event{Kind: history.Committed, Message: a.name, Key: a.topic, Version: a.number},
			history.Event{Kind: history.Arrived, Message: a.name, ID: a.name})
	}
	for _, v := range history.Check(events, history.Promises{OutboxEndsOnNewest: true}) {
		g.fail(checkKeyOrder, g.readingNamed(v.Message), "is out of order: %v", v)
	}
}

// checkStoredOrder checks that publishes from the journal first arrive in the order of their entries.
// It leaves out messages that were stored to run their handler, those that a second outage has interrupted, and
// those with two entries.
func (g *gateway) checkStoredOrder(firsts []arrival) {
	var previous arrival
	for _, a := range firsts {
		if !a.fromJournal || a.attemptsUsed > 0 || a.awaitedWorker || a.interrupted || a.twins > 0 {
			continue
		}
		// Several workers can publish at the same instant, and Go may run them in any order.
		raced := g.Workers > 1 && a.queuedAt == previous.queuedAt
		if previous.reading != nil && a.storedAs < previous.storedAs && !raced {
			g.fail(checkOldestFirst, a.reading, "arrived after %s, which was stored later", previous.name)
		}
		previous = a
	}
}

func (g *gateway) tally() tally {
	all := make(map[string]bool, len(g.readings))
	t := tally{checkLoss: all, checkLetters: all, checkAttempts: all, checkForwards: all, checkOverflow: all, checkResends: all}
	for _, r := range g.readings {
		all[r.name] = true
		if g.KeepOrder {
			t.add(checkKeyOrder, r.name)
		} else if r.storedAs > 0 && g.sendsOldestFirst() {
			t.add(checkOldestFirst, r.name)
		}
		if r.caughtUp {
			t.add(checkCatchUp, r.name)
		}
		if g.slownessKeepsOrder() && !r.mayBeOvertaken {
			t.add(checkSlowOrder, r.name)
		}
	}
	if len(g.Forbidden) > 0 {
		t.add(checkRefusals, "")
	}
	if g.HangsUp {
		t.add(checkHealthy, "")
	}
	if g.stores > 0 && !g.callsPublish() {
		t.add(checkDrain, "")
	}
	if slices.ContainsFunc(g.Cuts, func(c cut) bool { return c.Length > returnTime }) {
		t.add(checkQuiet, "")
	}
	return t
}

// result lists the first failure of each check.
func (g *gateway) result() result {
	r := result{messages: g.Messages, applied: g.tally(), events: g.events}
	r.scenario = fmt.Sprintf("gateway: %+v\n%d messages made %d arrivals\n", g.gatewayPlan, g.Messages, len(g.arrivals))
	for _, c := range append(slices.Clone(checks), checkDirect) {
		if len(g.problems[c]) == 0 {
			continue
		}
		first, name := g.problems[c][0], ""
		if first.about != nil {
			name = first.about.name
		}
		headline := fmt.Sprintf("problem: %q failed %d times: %s\n", c, len(g.problems[c]), first.text)
		r.failures = append(r.failures, headline+excerpt(g.events[:first.events], name))
	}
	return r
}
