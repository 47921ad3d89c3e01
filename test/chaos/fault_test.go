// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// holdLimit is the longest wait for the native client to resume during a fault. It may never resume,
// for example if its own node has failed.
const holdLimit = 40 * time.Second

// fault is one way to disturb the service. The trial restores the cluster after inject returns.
type fault struct {
	name, title string
	inject      func(*trial)
	only        []broker // the brokers that it applies to; nil means all
	graceful    bool     // the fault must cause no duplicates
}

func (f fault) String() string { return f.name }

func (f fault) appliesTo(b broker) bool { return f.only == nil || slices.Contains(f.only, b) }

// replicating lists the brokers whose nodes copy messages to each other, and elect leaders.
// Pulsar's brokers share their storage instead, and the test promotes PostgreSQL's standby.
var replicating = []broker{natsBroker{}, kafkaBroker{}, rabbitBroker{}}

var faults = []fault{
	{name: "restart", title: "Rolling restart", inject: restartNodes},
	{name: "kill", title: "Leader killed", inject: killLeader},
	{name: "freeze", title: "Leader frozen", inject: freezeLeader},
	{name: "cut", title: "Leader cut off", inject: cutLeaderOff, only: replicating},
	{name: "quorum", title: "Quorum lost", inject: loseQuorum, only: replicating},
	{name: "outage", title: "All brokers killed", inject: killAllNodes, only: []broker{pulsarBroker{}, postgresBroker{}}},
	{name: "unload", title: "Topics unloaded", inject: unloadTopics, only: []broker{pulsarBroker{}}},
	{name: "replica", title: "Replica frozen", inject: freezeReplica},
	{name: "election", title: "Start in an election", inject: startInElection, only: append([]broker{postgresBroker{}}, replicating...)},
	{name: "deploy", title: "Rolling deploy", inject: deploy, only: []broker{kafkaBroker{}, postgresBroker{}}, graceful: true},
}

// hold keeps a fault in place until the service and the native client forward again, or the wait times out.
func (tr *trial) hold() {
	tr.Helper()
	first := tr.load.nextID()
	bare := waittest.Within(holdLimit+grace(tr.cluster.broker), func() bool { return tr.timeline.teamWorks(bareTeam, first) })
	serviceWorks := func() bool { return tr.timeline.teamWorks(serviceTeam, first) }
	if bare {
		waittest.Within(tolerance+time.Second, serviceWorks)
	}
	tr.note("work has resumed during the fault: bare client %t, service %t", bare, serviceWorks())
}

func restartNodes(tr *trial) {
	for i := range tr.cluster.urls(0) {
		tr.note("shutting down node %d", i)
		tr.cluster.nodes.shutDown(tr.T, i)
		tr.restore()
	}
}

func killLeader(tr *trial) {
	tr.cluster.nodes.kill(tr.T, tr.leader)
	tr.hold()
}

func freezeLeader(tr *trial) {
	tr.cluster.nodes.freeze(tr.T, tr.leader)
	tr.hold()
}

// cutLeaderOff separates the leader from the other nodes. Its clients still reach it.
func cutLeaderOff(tr *trial) {
	tr.cluster.network.isolate(tr.leader, tr.cluster.nodes.(daemons)[tr.leader].Process)
	tr.hold()
}

// loseQuorum kills every node except the leader, which may keep responding as if it had a quorum.
func loseQuorum(tr *trial) {
	for i := range tr.cluster.urls(0) {
		if i != tr.leader {
			tr.cluster.nodes.kill(tr.T, i)
		}
	}
	tr.awaitStalls()
}

func killAllNodes(tr *trial) {
	for i := range tr.cluster.urls(0) {
		tr.cluster.nodes.kill(tr.T, i)
	}
	tr.awaitStalls()
}

// awaitStalls keeps a fault in place until every replica reports a stall, which takes over a minute.
func (tr *trial) awaitStalls() {
	deadline := time.Now().Add(waittest.Timeout)
	want := health{HasReason: true, Stalled: true} // Ready and HasBacklog must be false
	for _, r := range tr.running() {
		if r.Team == serviceTeam && !waittest.Within(time.Until(deadline), func() bool { return tr.timeline.health(r.Name) == want }) {
			tr.Errorf("%s in an outage: got %+v, want %+v", r.Name, tr.timeline.health(r.Name), want)
		}
	}
}

// unloadTopics makes Pulsar close each topic in turn, as it does to balance its load.
func unloadTopics(tr *trial) {
	for _, topic := range pulsarTopics(tr.topics) {
		tr.note("unloading %s", topic)
		tr.cluster.ask(tr.T, "unload a topic", func(ctx context.Context, urls []string) error { return unloadPulsar(ctx, urls[0], topic) })
		tr.hold()
	}
}

// freezeReplica suspends a service replica and a native client, until the broker has redelivered their messages.
func freezeReplica(tr *trial) {
	for _, r := range tr.oldestPair() {
		thaw := r.freeze(tr.T, &tr.timeline)
		defer thaw()
	}
	tr.hold()
	first := tr.load.nextID()
	waittest.Until(tr, "the other replica has handled the frozen one's messages", func() bool { return tr.ledger.hasHandledBelow(first) })
}

// startInElection stops all replicas, kills the leader, and starts new replicas during the election.
func startInElection(tr *trial) {
	stop(tr.T, tr.running())
	tr.cluster.nodes.kill(tr.T, tr.leader)
	tr.startPair()
	tr.startPair()
	tr.hold()
}

// deploy does two rolling deploys. The first starts each new replica before it stops an old one, and the
// second does the reverse.
func deploy(tr *trial) {
	for range 2 {
		tr.startPair()
		tr.awaitAllReplicas()
		stop(tr.T, tr.oldestPair())
		tr.awaitAllReplicas()
	}
	for range 2 {
		stop(tr.T, tr.oldestPair())
		tr.startPair()
		tr.awaitAllReplicas()
	}
}
