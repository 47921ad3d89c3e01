// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// loadTime is how long messages are published. A seed's CPU time grows with its simulated time,
// because idle hosts poll.
const loadTime = 14 * time.Second

const maxFaults = 8

// A few seeds have a fault, handler run or retry delay that is long enough to count as a stall.
const (
	longShare    = 0.1
	shortestLong = 65 * time.Second
	longestLong  = 4 * time.Minute
)

// plan is the workload and the faults of one run.
type plan struct {
	load       load
	messages   []message
	appScripts []appScript
	faults     []fault
	joins      []time.Duration // when each replica first starts
	endless    endless
	moves      []move
}

// load describes the handlers and the database. Its fields are printed after a failure.
type load struct {
	Longest        time.Duration // the longest ordinary handler run
	Slow           float64       // the share of runs that take seconds
	Failures       float64       // the share of runs that fail
	Snoozes        float64
	JournalLatency time.Duration // the longest latency without a fault

	// LongRun and LongDelay each name a message, if any, whose first run is very slow or requests a long retry delay.
	LongRun, LongDelay string
}

type faultKind string

const (
	kill       faultKind = "kill"
	restart    faultKind = "graceful restart"
	freeze     faultKind = "freeze"
	cutOff     faultKind = "cut off from the broker" // the host learns only later that its messages were revoked
	disconnect faultKind = "disconnect"
	killPlugin faultKind = "plugin kill"
	outage     faultKind = "broker outage"
	lostAcks   faultKind = "broker loses acks and nacks, and then restarts"
	rebalance  faultKind = "rebalance"
	void       faultKind = "void of all deliveries"
	pause      faultKind = "pause"
	hang       faultKind = "handlers hang"
	largeHang  faultKind = "the handlers of huge messages hang"
	dependency faultKind = "the handlers' dependency fails"

	moving faultKind = "move" // a move between brokers; recorded as a fault, but never picked at random

	lostRequests faultKind = "acks and pulls are silently lost"
	lostAnswers  faultKind = "deliveries and answers are silently lost"

	missing    faultKind = "destination is missing"
	full       faultKind = "destination is full"
	slow       faultKind = "destination withholds its receipts"
	leaderless faultKind = "destination has no leader"

	journalFails    faultKind = "journal fails"
	journalHangs    faultKind = "journal hangs"
	journalIsSlow   faultKind = "journal is slow"
	journalNoAnswer faultKind = "journal commits without an answer"
)

var journalFaults = []faultKind{journalFails, journalFails, journalHangs, journalIsSlow, journalNoAnswer}

// everyReplica is the value of fault.replica for a fault that affects all replicas.
const everyReplica = -1

// handlerCall is the trigger of a fault that begins when a handler starts.
const handlerCall memjournal.Call = "handler"

type fault struct {
	kind       faultKind
	at, length time.Duration
	replica    int
	queue      string // the destination that the fault breaks, if any
	hidden     bool   // package driver must recover from this fault without causing duplicates

	// If during is set, the fault's start time is relative to that stage of a move.
	during moveStage

	// If trigger is set, the fault waits for a replica to make that call, and then hits that replica.
	trigger memjournal.Call
	skips   int // how many trigger calls to skip before the fault begins

	// A journal fault affects this share of the listed calls, or of all calls if the list is nil. A
	// destination's fault affects this share of the publishes.
	calls []memjournal.Call
	share float64
}

func (f fault) String() string {
	s := fmt.Sprintf("%s for %v", f.kind, f.length.Round(time.Millisecond))
	if f.kind == rebalance || f.kind == void || f.kind == disconnect || f.kind == killPlugin {
		s = string(f.kind)
	}
	if f.queue != "" {
		s += " at " + f.queue
	}
	if f.replica != everyReplica {
		s += " on " + replicaName(f.replica)
	}
	if f.during.stage != "" {
		s += fmt.Sprintf(", after the %s of move %d", f.during.stage, f.during.move)
	}
	if f.trigger != "" {
		s += fmt.Sprintf(", or at the next %s call", f.trigger)
	}
	if f.share > 0 {
		s += fmt.Sprintf(" in %.0f%% of calls", 100*f.share)
	}
	if f.calls != nil {
		s += fmt.Sprint(" ", f.calls)
	}
	return s
}

func replicaName(replica int) string { return string(rune('A' + replica)) }

func drawPlan(d dice, c config) plan {
	if c.Partial != "" {
		return drawPartialPlan(d, c)
	}
	if c.Defaults {
		return drawEverydayPlan(d, c)
	}
	p := plan{messages: c.drawMessages(d.of("messages")), joins: make([]time.Duration, c.Replicas)}
	p.load = load{
		Longest:        pick(d.of("longest"), time.Millisecond, 30*time.Millisecond, 500*time.Millisecond),
		Slow:           pick(d.of("slow"), 0, 0.02, 0.06),
		Failures:       pick(d.of("failures"), 0, 0.1, 0.3, 0.3),
		Snoozes:        pick(d.of("snoozes"), 0, 0, 0, 0.05),
		JournalLatency: pick(d.of("journal latency"), 2*time.Millisecond, 20*time.Millisecond, 300*time.Millisecond),
	}
	if c.SnoozeTotal > 0 {
		p.load.Snoozes = pick(d.of("snoozes"), 0.1, 0.4)
	}
	for i := 1; i < c.Replicas; i++ {
		if d.of("joins late").at(i).chance(0.3) {
			p.joins[i] = p.busyMoment(d.of("join").at(i))
		}
	}
	if c.source().leased && c.Moves == 0 && d.of("brief").chance(0.3) {
		p.load.Longest, p.faults = time.Second, p.drawBriefFault(d.of("brief fault"), c)
		return p
	}
	kinds := c.drawFaultKinds(d.of("kinds"))
	if slices.Equal(kinds, []faultKind{rebalance}) { // slow handlers build the backlog that makes a handover worth testing
		p.load.Longest = 2 * time.Second
		p.load.Failures = pick(d.of("failures"), 0, 0, 0.2)
	}
	if len(kinds) > 0 {
		for i := range d.of("faults").between(len(kinds)+1, maxFaults) {
			p.faults = append(p.faults, p.drawFault(d.of("fault").at(i), kinds[i%len(kinds)], c))
		}
	}
	if c.source().group && c.Replicas > 1 && d.of("rebalances too").chance(0.5) {
		p.load.Longest = max(p.load.Longest, 500*time.Millisecond)
		for i := range 3 {
			p.faults = append(p.faults, p.drawFault(d.of("rebalance").at(i), rebalance, c))
		}
	}
	if c.Outbox && c.Replicas > 1 && len(kinds) > 0 && d.of("isolates").chance(0.4) {
		p.faults = append(p.faults, p.drawIsolation(d.of("isolation"), c)...)
	}
	if c.source().leased && slices.Contains(kinds, restart) {
		p.faults = append(p.faults, p.drawDeploy(d.of("deploy"), c)...)
	}
	switch {
	case d.of("is endless").chance(endlessShare):
		p.endless = p.drawEndless(d.of("endless"), c)
	case len(kinds) == 0 || d.of("long").chance(longShare):
		p.prolong(d.of("prolong"), c)
	}
	if c.Names > 0 {
		p.appScripts = p.drawAppScripts(d.of("errands"), c)
		if !p.hasOnly(rebalance, pause) {
			p.faults = append(p.faults, p.drawScheduleFault(d.of("errand fault"), c))
		}
	}
	p.addPowerCuts(d.of("power cuts"), c)
	if c.Moves > 0 {
		p.addMoves(d.of("moves"), c)
	}
	slices.SortFunc(p.faults, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return p
}

// drawIsolation cuts a replica off from the broker, and then from the journal until another replica takes over
// the outbox. The first replica's publishes in flight arrive late, unless it aborts them.
func (p *plan) drawIsolation(d dice, c config) []fault {
	cut := fault{kind: cutOff, at: p.busyMoment(d.of("at")), length: 18 * time.Second, replica: d.of("replica").between(0, c.Replicas-1)}
	delay := d.of("delay").duration(100*time.Millisecond, 4*time.Second)
	return []fault{cut, {kind: journalFails, at: cut.at + delay, length: cut.length - delay, replica: cut.replica, share: 1}}
}

// prolong makes one fault last long enough for a stall. If no fault is suitable, it prolongs a handler run or
// a retry delay.
func (p *plan) prolong(d dice, c config) {
	for i := range p.faults {
		f := &p.faults[i]
		if f.kind == outage || f.kind == pause || f.kind == journalFails || f.kind == journalHangs || f.queue != "" {
			f.length = d.of("length").duration(shortestLong, longestLong)
			if f.share > 0 {
				f.share = 1
			}
			return
		}
	}
	name := pick(d.of("message"), p.messages...).name()
	switch {
	case c.source().hasFixedAckTimeout():
	case c.Backoff > 0 && c.MaxAttempts != 1 && d.of("delay").chance(0.5):
		p.load.LongDelay = name
	default:
		p.load.LongRun = name
	}
}

// hasOnly reports whether every fault is of one of the kinds.
func (p *plan) hasOnly(kinds ...faultKind) bool {
	return !slices.ContainsFunc(p.faults, func(f fault) bool { return !slices.Contains(kinds, f.kind) })
}

// onlyWaits reports whether the faults only make messages wait. No process or connection fails.
func (p *plan) onlyWaits() bool {
	return p.hasOnly(missing, full, slow, leaderless, pause, hang, largeHang, dependency)
}

// breaks reports whether a fault affects a destination.
func (p *plan) breaks(queue string) bool {
	return queue != "" && (p.endless.Queue == queue || slices.ContainsFunc(p.faults, func(f fault) bool { return f.queue == queue }))
}

// busyMoment returns a time soon after a random message is published, when it is probably in flight.
func (p *plan) busyMoment(d dice) time.Duration {
	return pick(d.of("message"), p.messages...).at + d.of("delay").duration(200*time.Microsecond, time.Second)
}

// drawFaultKinds returns only a few kinds, so that faults of one kind often overlap. Some seeds have no
// faults, or only rebalances, pauses or broken destinations, because stronger guarantees apply then.
func (c config) drawFaultKinds(d dice) (kinds []faultKind) {
	switch {
	case d.of("faultless").chance(0.02):
		return nil
	case d.of("pauses").chance(0.02):
		return []faultKind{pause}
	case c.source().leased && d.of("gentle").chance(0.35):
		return pick(d.of("gentle kinds"), []faultKind{restart}, []faultKind{restart}, []faultKind{outage}, []faultKind{pause, hang})
	case c.source().group && c.Replicas > 1 && d.of("calm").chance(0.2):
		return []faultKind{rebalance}
	case len(c.destinations()) > 0 && d.of("destinations").chance(0.25):
		return []faultKind{pick(d.at(0), destinationFaults...), pick(d.at(1), missing, full, slow, leaderless, pause)}
	}
	for i := range d.between(1, 4) {
		kinds = append(kinds, pick(d.at(i), c.faultKinds()...))
	}
	return kinds
}

func (c config) faultKinds() []faultKind {
	kinds := []faultKind{kill, restart, freeze, cutOff, disconnect, killPlugin, outage, pause}
	if len(c.destinations()) > 0 {
		kinds = append(kinds, destinationFaults...)
	}
	if c.source().group && c.Replicas > 1 {
		kinds = append(kinds, rebalance, rebalance, rebalance, freeze, freeze, freeze, cutOff, cutOff)
	}
	if s := c.source(); s.Ack != core.AckNone && s.MaxHold == 0 { // an ack timeout would redeliver out of order
		kinds = append(kinds, lostAcks, lostAcks)
		if c.Inbox {
			kinds = append(kinds, slices.Repeat([]faultKind{lostAcks}, 8)...)
		}
	}
	switch s := c.source(); {
	case s.pulled:
		kinds = append(kinds, slices.Repeat([]faultKind{lostRequests, lostAnswers}, 6)...)
	case s.leased:
		kinds = slices.Concat(kinds, leaseFaults, leaseFaults, []faultKind{lostRequests, lostRequests, lostRequests, lostAnswers, restart, restart, hang})
	case !s.group:
		kinds = append(kinds, void, void)
	}
	if c.Journal != "none" {
		kinds = append(kinds, journalFaults...)
		kinds = append(kinds, journalFaults...)
	}
	if c.Outbox {
		kinds = append(kinds, outage, outage, outage)
	}
	return kinds
}

func (p *plan) drawFault(d dice, kind faultKind, c config) fault {
	f := fault{
		kind:    kind,
		at:      p.busyMoment(d.of("at")),
		length:  d.of("length").duration(300*time.Millisecond, 16*time.Second),
		replica: d.of("replica").between(0, c.Replicas-1),
	}
	// Some faults begin while the system reacts to the start or the end of an earlier fault.
	if len(p.faults) > 0 && d.of("follows").chance(0.3) {
		earlier := pick(d.of("earlier"), p.faults...)
		after := earlier.at + pick(d.of("edge"), 0, earlier.length)
		if after < 2*loadTime {
			f.at = after + d.of("delay").duration(time.Millisecond, 4*time.Second)
		}
	}
	if c.Journal != "none" && !slices.Contains(journalFaults, kind) && d.of("triggered").chance(0.5) {
		f.trigger = c.drawTrigger(d.of("trigger"))
	}
	if c.source().leased && !slices.Contains(journalFaults, kind) && d.of("in a handler").chance(0.3) {
		f.trigger = handlerCall
	}
	switch {
	case slices.Contains([]faultKind{rebalance, void, outage, lostAcks, dependency}, kind):
		f.replica = everyReplica
	case slices.Contains(destinationFaults, kind):
		f.replica, f.queue = everyReplica, pick(d.of("queue"), c.destinations()...)
		f.share = pick(d.of("share"), 0.3, 1, 1)
		if d.of("from the start").chance(0.2) {
			f.at, f.trigger = 0, ""
		}
	case c.source().leased && kind != restart && !slices.Contains(journalFaults, kind) && d.of("past the lease").chance(0.4):
		f.length = d.of("length").duration(c.source().MaxHold*2/3, 2*c.source().MaxHold)
	case (kind == freeze || kind == cutOff) && d.of("long").chance(0.6):
		f.length = d.of("length").duration(11*time.Second, 18*time.Second) // long enough for the replica's leases to expire
	case slices.Contains(journalFaults, kind):
		f.replica = pick(d.of("everywhere"), f.replica, everyReplica)
		f.share = pick(d.of("share"), 0.3, 0.6, 1)
		f.calls = pick(d.of("calls"), nil, nil, writeCalls, writeCalls, keyCalls, []memjournal.Call{memjournal.CallHeartbeat})
	}
	return f
}

func (c config) drawTrigger(d dice) memjournal.Call {
	calls := []memjournal.Call{memjournal.CallWriteLocal, memjournal.CallWriteLocal, memjournal.CallClaim}
	if c.Order != "keep" {
		calls = append(calls, memjournal.CallWrite)
	}
	if c.Inbox {
		calls = append(calls, memjournal.CallBeginInbox, memjournal.CallCommitInbox)
	}
	if c.Outbox {
		calls = append(calls, memjournal.CallSettleOutbox)
	}
	if c.SharedRate > 0 && c.Journal == "shared" {
		calls = append(calls, memjournal.CallTakeTokens)
	}
	return pick(d, calls...)
}

var (
	writeCalls = []memjournal.Call{memjournal.CallWrite, memjournal.CallWriteLocal, memjournal.CallWriteNamed, memjournal.CallCommitInbox, memjournal.CallSettleOutbox}
	keyCalls   = []memjournal.Call{memjournal.CallLookup, memjournal.CallHeldKeys, memjournal.CallClaim}
)
