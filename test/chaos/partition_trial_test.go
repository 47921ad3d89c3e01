// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/netns"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// resumeLimit is the timeout for a takeover during a network cut, and for the recovery after it.
	resumeLimit = time.Minute
	// quietAfter is the time from the start of the network cut until the load switches to new keys.
	quietAfter = 3 * time.Second
	// stragglerTime is the wait for late duplicates. It outlasts NATS's ack wait and the next TCP retransmission.
	stragglerTime = 35 * time.Second
	// backlogTries limits the attempts to send slow updates to the victim, since the other replica may get them.
	backlogTries = 10
)

// relayName queries the name of the replica that relays the outbox. The name ends in its process ID.
const relayName = "SELECT convert_from(member, 'UTF8')::json->>'name' FROM longshore.relays JOIN longshore.replicas ON id = owner"

// partitionTrial tests one kind of network partition on one broker.
type partitionTrial struct {
	*testing.T
	partition              partition
	broker                 broker
	brokerURL, databaseURL string
	result                 *partitionResult

	load            *keyedLoad
	timeline        timeline
	victim, healthy *replica
}

func (tr *partitionTrial) run(servers *netns.Host) {
	tr.load = newKeyedLoad(tr.T, tr.broker.dialOrdered(tr.T, tr.brokerURL), topics(tr.partition.name), tr.databaseURL)
	reports, stopListening := listen(tr.T, tr.record)
	victimHost := servers.Attach(tr)

	// The victim, which will be cut off, starts alone so that it becomes the outbox relay and the active consumer.
	tr.victim = tr.start("victim", consumerRole, victimHost, reports)
	tr.await("the victim works", tr.caughtUp(flows))
	tr.healthy = tr.start("healthy", tr.broker.layout().secondRole, servers, reports)
	tr.await("both replicas are ready", tr.checkReady)
	if tr.broker.layout().shards > 1 {
		tr.await("the group has rebalanced", func() error { return tr.checkStarted(tr.healthy, 0) })
	}
	tr.occupyVictim()

	tr.cut(victimHost)
	tr.result.recovery = tr.expect("recovery", time.Now(), resumeLimit, tr.caughtUp(flows), tr.checkReady)
	tr.load.changeKeys()
	tr.load.run(time.Now().Add(stragglerTime))
	tr.drain()

	// Leave only the victim running, to check that it has recovered too.
	tr.note("the healthy replica shuts down")
	stop(tr.T, []*replica{tr.healthy})
	tr.expect("the victim's return", time.Now(), resumeLimit, tr.caughtUp(flows))
	tr.drain()
	stop(tr.T, []*replica{tr.victim})
	stopListening()
	tr.audit()
}

func (tr *partitionTrial) start(name string, r role, on *netns.Host, reports *os.File) *replica {
	return startReplica(tr.T, job{
		Name: name, Team: serviceTeam, Role: r, Journal: tr.databaseURL, Plugin: buildPlugin(tr.T, tr.broker),
		Broker: slices.Index(brokers, tr.broker), URLs: []string{tr.brokerURL}, Topics: tr.load.topics,
	}, reports, on.Command)
}

func (tr *partitionTrial) record(r report) {
	if s := r.Step; s != nil {
		tr.load.ledgers[s.Flow].record(s.Update, history.Event{Kind: s.Kind, Outcome: s.Outcome, Process: r.Replica})
	} else {
		tr.timeline.add(r)
	}
}

// note logs a step, and adds it to the histories.
func (tr *partitionTrial) note(text string) {
	tr.Helper()
	tr.Log(time.Now().Format(time.TimeOnly), text)
	tr.addToAll(history.Event{Kind: history.Note, Text: text})
}

func (tr *partitionTrial) addToAll(e history.Event) {
	for _, l := range tr.load.ledgers {
		l.add(e)
	}
}

// occupyVictim ensures that, at the cut, the victim has running handlers, prefetched messages and
// an open inbox transaction, and is the outbox relay.
func (tr *partitionTrial) occupyVictim() {
	for tries := 1; !tr.sendBacklog(); tries++ {
		if tries == backlogTries {
			tr.Fatalf("the victim got no slow key in %d tries", tries)
		}
	}
	var relay string
	check(tr.T, tr.load.pool.QueryRow(tr.Context(), relayName).Scan(&relay))
	if pid := tr.victim.Process.PID(); !strings.HasSuffix(relay, fmt.Sprint(":", pid)) {
		tr.Fatalf("the relay is %s, want the victim with process ID %d", relay, pid)
	}
}

// sendBacklog sends slow updates, and reports whether the victim's handlers have received them.
func (tr *partitionTrial) sendBacklog() bool {
	tr.load.changeKeys() // the old keys may be blocked by retries
	before, layout := tr.load.version, tr.broker.layout()
	tr.load.sendBacklog(layout.shards)
	last := tr.load.version
	if layout.keysMove { // the victim may get only a key's first update, so wait until it starts a later update
		before += layout.shards
	}
	tr.await("the victim is busy", func() error { return tr.checkStarted(tr.victim, before) })
	pastBacklog := func(f flow) bool { return tr.load.ledgers[f].hasStartedAfter(tr.victim.Name, last) }
	return !layout.keysMove || !slices.ContainsFunc(consumedFlows, pastBacklog)
}

// cut drops the victim's packets until the other replica has taken over, and for at least partition.lasts.
func (tr *partitionTrial) cut(victimHost *netns.Host) {
	p := tr.partition
	var heals []func()
	if p.broker {
		heals = append(heals, victimHost.Drop(tr, p.traffic, portOf(tr.T, tr.brokerURL)))
	}
	if p.database {
		heals = append(heals, victimHost.Drop(tr, p.traffic, portOf(tr.T, tr.databaseURL)))
	}
	if p.freezes {
		thaw := tr.victim.freeze(tr.T, &tr.timeline)
		tr.addToAll(history.Event{Kind: history.Frozen, Process: tr.victim.Name})
		heals = append(heals, func() { tr.addToAll(history.Event{Kind: history.Thawed, Process: tr.victim.Name}) }, thaw)
	}
	began := time.Now()
	tr.note("the cut begins")
	tr.load.run(began.Add(quietAfter))
	tr.load.changeKeys()
	if p.lasts > shortCut {
		tr.result.takeover = tr.expect("takeover", began, resumeLimit+grace(tr.broker), tr.caughtUp(tr.movingFlows()))
	}
	tr.load.run(began.Add(p.lasts))
	tr.load.changeKeys()
	for _, heal := range heals {
		heal()
	}
	tr.note("the cut has healed")
}

// movingFlows returns the flows that the healthy replica must take over while the victim is cut off.
func (tr *partitionTrial) movingFlows() []flow {
	noOtherConsumer := tr.healthy.Role == relayRole && tr.partition.traffic != netns.Existing
	if noOtherConsumer || tr.partition.healsEarly && tr.broker == (pulsarBroker{}) {
		return []flow{outboxFlow}
	}
	return flows
}

// A condition returns nil once it is met, and otherwise an error that says what is missing.
type condition func() error

// await keeps the load running until a condition is met. It ends the trial after a timeout.
func (tr *partitionTrial) await(what string, c condition) {
	tr.Helper()
	if !tr.load.runUntil(time.Now().Add(waittest.Timeout), func() bool { return c() == nil }) {
		tr.Fatalf("timed out waiting until %s: %v", what, c())
	}
}

// expect keeps the load running until the conditions are met, and returns how long that took.
// If a condition is not met in time, the test fails but continues, so that the messages are still checked.
func (tr *partitionTrial) expect(what string, since time.Time, limit time.Duration, conditions ...condition) time.Duration {
	tr.Helper()
	for _, c := range conditions {
		if !tr.load.runUntil(since.Add(limit), func() bool { return c() == nil }) {
			tr.Errorf("%s took over %v: %v", what, limit, c())
		}
	}
	return time.Since(since)
}

// caughtUp sends an update for each key, and returns a condition that all updates so far have completed.
func (tr *partitionTrial) caughtUp(of []flow) condition {
	last := tr.load.sendRound()
	return func() error {
		for _, f := range of {
			if waiting := tr.load.ledgers[f].waitingUpTo(last); len(waiting) > 0 {
				return fmt.Errorf("%s: %d updates are waiting, from version %d on", f, len(waiting), waiting[0])
			}
		}
		return nil
	}
}

func (tr *partitionTrial) checkReady() error {
	for _, r := range []*replica{tr.victim, tr.healthy} {
		if !tr.timeline.health(r.Name).Ready {
			return fmt.Errorf("replica %q is not ready", r.Name)
		}
	}
	return nil
}

func (tr *partitionTrial) checkStarted(r *replica, after int) error {
	for _, f := range consumedFlows {
		if !tr.load.ledgers[f].hasStartedAfter(r.Name, after) {
			return fmt.Errorf("%s: replica %q has started no update after version %d", f, r.Name, after)
		}
	}
	return nil
}

// drain waits, without load, until all updates have completed. The audit reports any that never do.
func (tr *partitionTrial) drain() {
	done := tr.caughtUp(flows)
	waittest.Within(resumeLimit, func() bool {
		tr.load.readEffects()
		return done() == nil
	})
}

func (tr *partitionTrial) audit() {
	for _, r := range []*replica{tr.victim, tr.healthy} {
		if r.hasFailed() {
			tr.Errorf("replica %q exited with status %d", r.Name, r.Process.ExitCode())
		}
	}
	tr.load.readEffects()
	for _, f := range flows {
		tr.load.ledgers[f].audit(tr.T, tr.result)
	}
}

// portOf returns the port of a URL, or of an address without a scheme.
func portOf(t *testing.T, server string) int {
	if !strings.Contains(server, "//") {
		server = "//" + server
	}
	u, err := url.Parse(server)
	check(t, err)
	port, err := strconv.Atoi(u.Port())
	check(t, err)
	return port
}
