// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// trial is one test run, which injects one fault into one cluster.
type trial struct {
	*testing.T
	cluster  *cluster
	topics   topics
	leader   int // the index of the node that was the leader before the fault
	plugin   host.Plugin
	reports  *os.File // the pipe that replicas write to
	replicas []*replica
	load     *load
	ledger   *ledger
	timeline timeline

	recoveries []recovery // one for each call of restore
}

// recovery holds how long the service and the native client took until all their replicas forwarded again.
type recovery map[team]time.Duration

func runTrial(t *testing.T, c *cluster, f fault) {
	r := result{cluster: c.String(), fault: f.title}
	defer func() {
		r.failed = t.Failed()
		results = append(results, r)
		c.restore(t) // clean up for the next trial, in case this one ended early
	}()
	tr := newTrial(t, c, topics(fmt.Sprint(f.name, len(results))))
	reports, stopListening := listen(t, tr.record)
	tr.reports = reports
	stopLoad := background(t, tr.load.run)
	tr.startPair()
	tr.startPair()
	tr.awaitAllReplicas()

	began := time.Now()
	tr.note("the fault begins")
	f.inject(tr)
	tr.restore()
	tr.checkPauses(&r, began, time.Now())
	tr.checkRecovery(&r)

	stopLoad()
	tr.drain(stopListening)
	tr.checkExits(&r)
	tr.checkMessages(&r, !f.graceful)
	if t.Failed() {
		for _, replica := range tr.replicas {
			t.Logf("%s forwarded in each second from the fault on: %v", replica.Name, tr.timeline.rates(replica.Name, began))
		}
	}
}

func newTrial(t *testing.T, c *cluster, names topics) *trial {
	tr := &trial{T: t, cluster: c, topics: names, ledger: newLedger()}
	tr.plugin = buildPlugin(t, c.broker)
	c.ask(t, "create the topics", func(ctx context.Context, urls []string) error { return c.create(ctx, urls, names) })
	tr.awaitAllNodes()
	c.ask(t, "find the leader", func(ctx context.Context, urls []string) (err error) {
		tr.leader, err = c.leader(ctx, urls, names)
		return err
	})
	tr.load = &load{broker: c.broker, urls: c.urls(tr.leader + 1), topics: names, ledger: tr.ledger}
	return tr
}

// note logs a step, and adds it to the history.
func (tr *trial) note(format string, args ...any) {
	tr.Helper()
	text := fmt.Sprintf(format, args...)
	tr.Log(time.Now().Format(time.TimeOnly), text)
	tr.ledger.note(text)
}

func (tr *trial) record(r report) {
	tr.timeline.add(r)
	if r.Handled != nil {
		tr.ledger.record(*r.Handled, history.Event{Kind: history.Finished, Process: r.Replica})
	}
}

// startPair starts a service replica and a native client. Both list the leader as their first address.
func (tr *trial) startPair() (pair []*replica) {
	for _, of := range teams {
		j := job{
			Name: fmt.Sprint(of, len(tr.replicas)/len(teams)), Team: of, Timed: *timed,
			Broker: slices.Index(brokers, tr.cluster.broker), URLs: tr.cluster.urls(tr.leader), Topics: tr.topics,
			Plugin: tr.plugin, Journal: filepath.Join(tr.TempDir(), "journal.db"),
		}
		r := startReplica(tr.T, j, tr.reports, exec.Command)
		pair = append(pair, r)
		tr.replicas = append(tr.replicas, r)
	}
	return pair
}

// running returns the replicas that have not exited, oldest first.
func (tr *trial) running() []*replica {
	return slices.DeleteFunc(slices.Clone(tr.replicas), func(r *replica) bool { return hasExited(r.Server) })
}

func (tr *trial) oldestPair() []*replica { return tr.running()[:len(teams)] }

// restore ends the faults of the cluster, and waits until its nodes and the replicas have recovered.
func (tr *trial) restore() {
	tr.Helper()
	tr.note("restoring the cluster")
	tr.cluster.restore(tr.T)
	tr.awaitAllNodes()
	tr.note("all nodes have caught up")
	tr.recoveries = append(tr.recoveries, tr.awaitAllReplicas())
	tr.note("all replicas work")
}

func (tr *trial) awaitAllNodes() {
	tr.Helper()
	tr.cluster.ask(tr.T, "wait for all nodes", func(ctx context.Context, urls []string) error {
		return tr.cluster.checkReplicas(ctx, urls, tr.topics)
	})
}

// awaitAllReplicas waits until every service replica and native client is forwarding. A timeout fails the test
// but does not end it, so that the messages are still checked.
func (tr *trial) awaitAllReplicas() recovery {
	tr.Helper()
	began, first := time.Now(), tr.load.nextID()
	took := recovery{}
	waittest.Within(waittest.Timeout, func() bool {
		for _, of := range teams {
			if _, done := took[of]; !done && tr.worksFully(of, first) {
				took[of] = time.Since(began)
			}
		}
		return len(took) == len(teams)
	})
	for _, of := range teams {
		if _, done := took[of]; !done {
			took[of] = waittest.Timeout
			tr.Errorf("a %s replica was idle or unready for %v", of, waittest.Timeout)
		}
	}
	return took
}

// worksFully reports whether a team (the service or the native client) has forwarded an ID >= first for
// every key. Each of the team's replicas must also be ready, and have forwarded such an ID.
func (tr *trial) worksFully(of team, first int) bool {
	for _, r := range tr.running() {
		ready := r.Team == bareTeam || tr.timeline.health(r.Name).Ready
		if r.Team == of && (!ready || !tr.timeline.replicaWorks(r.Name, first)) {
			return false
		}
	}
	return tr.timeline.teamWorks(of, first)
}

// drain reads the destination until all messages have arrived, and shuts the replicas down.
// Messages that never arrive are reported later, when the history is checked.
func (tr *trial) drain(stopListening func()) {
	stopReading := background(tr.T, func(ctx context.Context) {
		persist(ctx, func() error {
			return tr.cluster.read(ctx, tr.cluster.urls(0)[0], tr.topics, func(id int) {
				tr.ledger.record(id, history.Event{Kind: history.Forwarded})
			})
		})
	})
	defer stopReading()
	complete := waittest.Within(waittest.Timeout, tr.ledger.isComplete)
	stop(tr.T, tr.replicas)
	stopListening()
	if complete { // a message whose publish was unconfirmed may have been handled during the shutdown
		waittest.Within(waittest.Timeout, tr.ledger.isComplete)
	}
}
