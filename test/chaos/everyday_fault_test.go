// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// slack allows for the delay between an event in a replica and its report to the test.
	slack = 3 * time.Second
	// probes is how many trial calls a default circuit breaker makes in outageTime, plus the one that succeeds.
	probes = 8
	// workTime is how long the replicas work before each step of a restart or a deploy.
	workTime = 5 * time.Second
	// beforeRestart is how long the replicas run before a broker restart. By then they have acked so many
	// messages that redelivering them all would fail the test.
	beforeRestart = 15 * time.Second
	// ackTime is how long a client or a broker may take to save an ack.
	ackTime = 5 * time.Second
	// groupChanges is the number of times that a replica joins or leaves the consumer group in a deploy.
	groupChanges = 5
	// downTime is how long a restarted broker stays down.
	downTime = 2 * time.Second
)

// times returns when the events of a kind happened.
func (l *flowLedger) times(kind history.Kind) (times []time.Duration) {
	for _, e := range l.all() {
		if e.Kind == kind {
			times = append(times, e.At)
		}
	}
	return times
}

// awaitHealed waits until each subscription has reported the end of n faults, each of which lasts the given time.
func (tr *everydayTrial) awaitHealed(n int, lasts time.Duration) {
	time.Sleep(time.Duration(n) * lasts)
	for f, l := range tr.ledgers {
		waittest.Until(tr, "the fault has ended in "+string(f), func() bool { return len(l.times(history.Healed)) == n })
	}
}

func (tr *everydayTrial) awaitStalls(n int) {
	tr.awaitHealed(n, stallTime)
	for f, l := range tr.ledgers {
		for _, end := range l.times(history.Healed) {
			during := func(at time.Duration) bool { return end-stallTime+slack < at && at < end }
			if slices.ContainsFunc(l.times(history.Finished), during) {
				tr.Errorf("%s: a handler finished during the fault", f)
			}
		}
		tr.checkBacklogAt(f, l.times(history.Healed)[n-1])
	}
}

func (tr *everydayTrial) awaitLimit() {
	tr.awaitHealed(1, limitedTime)
	for f, l := range tr.ledgers {
		tr.checkBacklogAt(f, l.times(history.Healed)[0]-slack)
	}
}

func (tr *everydayTrial) awaitOutage() {
	tr.awaitHealed(1, outageTime)
	for f, l := range tr.ledgers {
		// Expect up to two fewer probes: the successful one has not run yet, and a slow broker can delay another.
		if got := len(l.times(history.Probed)); got < probes-2 || got > probes {
			tr.Errorf("%s: the breaker made %d probes, want about %d", f, got, probes-1)
		}
	}
	tr.limits.Repeats = circuitResults/2 + orderedWorkers + probes
	tr.limits.Recovery += longestCircuitPause
}

func (tr *everydayTrial) restartBroker() {
	tr.work()
	time.Sleep(beforeRestart)
	ready := func() bool { return tr.timeline.health(tr.replicas[len(tr.replicas)-1].Name).Ready }
	began := time.Now()
	tr.addToAll(history.Event{Kind: history.Note, Text: "the broker shuts down"})
	tr.server.stop()
	waittest.Until(tr, "the replica is unready", func() bool { return !ready() })
	tr.checkBacklogs()
	time.Sleep(downTime)
	tr.server.start()
	tr.addToAll(history.Event{Kind: history.Healed})
	waittest.Until(tr, "the replica is ready again", ready)
	tr.publish(everydayKeys) // newer messages, which must not overtake those that run again
	tr.hurry()
	// Only messages that were in flight, or acked shortly before or during the restart, may run again.
	tr.limits.Repeats = orderedWorkers + int(backlog*(ackTime+time.Since(began))/crawlTime)
}

// deploy replaces each replica. The new one starts first, unless the broker allows only one.
func (tr *everydayTrial) deploy() {
	if !tr.broker.oneReplica {
		tr.startReplica()
	}
	for _, old := range slices.Clone(tr.replicas) {
		if old.stopped {
			continue
		}
		tr.work()
		if !tr.broker.oneReplica {
			tr.startReplica()
		}
		tr.addToAll(history.Event{Kind: history.Note, Process: old.Name, Text: "shuts down"})
		stop(tr.T, []*replica{old})
		if tr.broker.oneReplica {
			tr.startReplica()
		}
	}
	tr.checkBacklogs()
	tr.addToAll(history.Event{Kind: history.Healed})
	tr.hurry()
	if tr.broker.interrupts {
		tr.limits.Repeats = groupChanges * 2 * orderedWorkers // each change can interrupt the workers of both replicas
	}
}

// work waits until every subscription makes progress, and then lets the replicas run for workTime.
func (tr *everydayTrial) work() {
	for f, l := range tr.ledgers {
		before := l.unwritten()
		waittest.Until(tr, "work continues in "+string(f), func() bool { return l.unwritten() < before })
	}
	time.Sleep(workTime)
}

// hurry signals the replicas to stop slowing their handlers down.
func (tr *everydayTrial) hurry() {
	for _, r := range tr.replicas {
		r.Process.Signal(hurrySignal)
	}
}

func (tr *everydayTrial) checkBacklogs() {
	for f, l := range tr.ledgers {
		tr.checkBacklogAt(f, time.Since(l.began))
	}
}

// checkBacklogAt checks that f still had unhandled messages at the given time, so that the fault affected it.
func (tr *everydayTrial) checkBacklogAt(f flow, at time.Duration) {
	if runs, _ := slices.BinarySearch(tr.ledgers[f].times(history.Started), at); runs >= tr.sent {
		tr.Errorf("%s: the backlog did not outlast the fault", f)
	}
}
