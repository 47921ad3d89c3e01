// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// everydayKeys is the number of message keys. With this many, some keys have not failed yet when a circuit opens.
	everydayKeys = 32
	// keyBurst is how many consecutive updates share a key, so that even a small prefetch window holds several.
	keyBurst = 4
	// recoveryLimit is the time allowed for recovery. It is half a default lease, so waiting for a lease to expire fails.
	recoveryLimit = 15 * time.Second
)

// everydayTrial tests one routine disruption, such as a deploy, on one broker.
type everydayTrial struct {
	*testing.T
	fault  everydayFault
	broker everydayBroker
	server server
	uplink *proxy.Proxy  // nil unless the service forwards to an uplink
	limits history.Costs // the repeats and recovery time allowed per subscription; some faults raise them

	job      job
	reports  *os.File
	replicas []*replica
	timeline timeline
	ledgers  map[flow]*flowLedger
	sent     int // messages sent to each subscription

	worst      history.Costs // the most repeats and the longest recovery of any subscription
	violations int
	passed     bool
}

func (tr *everydayTrial) run(t *testing.T, journals *postgres.Server) {
	tr.T = t
	tr.prepare(journals.Database(t))
	var stopListening func()
	tr.reports, stopListening = listen(t, tr.record)
	if tr.broker.needsSession {
		tr.startReplica()
		stop(t, tr.replicas)
	}
	tr.publish(backlog)
	tr.startReplica()

	tr.limits = history.Costs{Recovery: recoveryLimit}
	tr.fault.run(tr)
	tr.drain()
	// Publish new messages, because handling prefetched ones does not prove that a subscription still receives.
	tr.publish(everydayKeys)
	time.Sleep(stragglerTime)
	tr.drain()
	stop(t, tr.replicas)
	stopListening()

	for _, r := range tr.replicas {
		if r.hasFailed() {
			t.Errorf("%s exited with status %d", r.Name, r.Process.ExitCode())
		}
	}
	tr.recordDeadLetters()
	for _, f := range everydayFlows {
		tr.audit(f)
	}
	tr.auditUplink()
}

// prepare creates the topics and the replicas' job.
func (tr *everydayTrial) prepare(journalURL string) {
	sources := map[flow]source{}
	tr.ledgers = map[flow]*flowLedger{}
	for _, f := range everydayFlows {
		sources[f] = tr.server.create(tr.T, topics(tr.fault.name).of(f))
		tr.ledgers[f] = newFlowLedger(f)
	}
	tr.job = job{
		Team: serviceTeam, Journal: journalURL, Plugin: buildPlugin(tr.T, tr.broker),
		Everyday: &everydayJob{Fault: tr.fault.name, Settings: tr.server.settings(), Sources: sources, Budget: *budget},
	}
	if tr.fault.forwards {
		tr.job.Everyday.Uplink = tr.startUplink()
	}
}

// keys returns the number of keys. A broker restart uses fewer keys than workers, so that it
// happens while prefetched messages are waiting for their key.
func (tr *everydayTrial) keys() int {
	if tr.fault.restarts {
		return orderedWorkers - 2
	}
	return everydayKeys
}

// publish sends n updates to each subscription's topic, and waits for their confirmations.
func (tr *everydayTrial) publish(n int) {
	h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)))
	e := h.Endpoint(endpointName, tr.job.Plugin, tr.server.settings())
	publishers := map[flow]*host.Publisher[update]{}
	for f, s := range tr.job.Everyday.Sources {
		publishers[f] = host.To[update](h, e.To(s.Topic))
	}
	stopHost := background(tr.T, func(ctx context.Context) {
		if err := h.Run(ctx); err != nil {
			tr.Errorf("run the publisher: %v", err)
		}
	})
	defer stopHost()
	check(tr.T, h.WaitReady(tr.Context()))

	var unconfirmed []*host.Pending
	for range n {
		tr.sent++
		u := update{Key: fmt.Sprint("k", tr.sent/keyBurst%tr.keys()), Version: tr.sent}
		for f, p := range publishers {
			tr.ledgers[f].record(u, history.Event{Kind: history.Published})
			pending, err := p.PublishAsync(tr.Context(), u, host.WithKey(u.Key))
			check(tr.T, err)
			unconfirmed = append(unconfirmed, pending)
		}
	}
	for _, pending := range unconfirmed {
		_, err := pending.Receipt(tr.Context())
		check(tr.T, err)
	}
}

// startReplica returns once the new replica is ready.
func (tr *everydayTrial) startReplica() {
	j := tr.job
	j.Name = fmt.Sprint("replica-", len(tr.replicas)+1)
	tr.replicas = append(tr.replicas, startReplica(tr.T, j, tr.reports, exec.Command))
	waittest.Until(tr, j.Name+" is ready", func() bool { return tr.timeline.health(j.Name).Ready })
}

func (tr *everydayTrial) record(r report) {
	switch s := r.Step; {
	case s == nil:
		tr.timeline.add(r)
	case s.Kind == history.Healed:
		tr.ledgers[s.Flow].add(history.Event{Kind: s.Kind})
	default:
		tr.ledgers[s.Flow].record(s.Update, history.Event{Kind: s.Kind, Outcome: s.Outcome, Process: r.Replica})
	}
}

func (tr *everydayTrial) addToAll(e history.Event) {
	for _, l := range tr.ledgers {
		l.add(e)
	}
}

// drain waits until all messages are handled, or the recovery limit passes. The audit reports unhandled messages.
func (tr *everydayTrial) drain() {
	waittest.Within(tr.limits.Recovery, func() bool {
		return !slices.ContainsFunc(everydayFlows, func(f flow) bool { return tr.ledgers[f].unwritten() > 0 })
	})
}

func (tr *everydayTrial) recordDeadLetters() {
	j, err := pgjournal.Open(tr.Context(), postgres.Pool(tr, tr.job.Journal), serviceName)
	check(tr.T, err)
	defer j.Close(tr.Context())
	for f, s := range tr.job.Everyday.Sources {
		letters, err := j.Admin().DeadLetters(tr.Context(), journal.DeadLetterFilter{Subscription: s.Topic}, journal.Page{Limit: tr.sent})
		check(tr.T, err)
		for _, l := range letters {
			var u update
			check(tr.T, json.Unmarshal(l.Message.Payload, &u))
			tr.ledgers[f].record(u, history.Event{Kind: history.DeadLettered})
		}
	}
}

// promises returns the documented guarantees for a subscription under this trial's fault.
func (tr *everydayTrial) promises(f flow) history.Promises {
	always := func(string) bool { return true }
	redelivers := tr.fault.restarts || tr.fault.deploys
	sharesKeys := tr.fault.deploys && !tr.broker.oneReplica
	// A restart has one replica and no failing handler, so keys end on their newest value even without KeepOrder.
	// The exception is a broker that sends newer messages while lost deliveries wait for their ack timeout.
	redeliversInOrder := tr.fault.restarts && tr.broker.ackWait == 0
	return history.Promises{
		Healthy:       always,
		MayDuplicate:  func(string) bool { return redelivers },
		FirstRunOrder: !redelivers,
		KeyOrder:      f == keepOrderFlow || f == keyFuncFlow && !sharesKeys || redeliversInOrder,
		Forwards:      tr.fault.forwards,
	}
}

// limitsOf returns the repeats and recovery time allowed for f, including the transport's documented extras.
func (tr *everydayTrial) limitsOf(f flow) history.Costs {
	limits := tr.limits
	// With KeepOrder, a replica returns its unacked messages at shutdown, so there is no ack wait.
	if tr.fault.restarts || tr.fault.deploys && !tr.promises(f).KeyOrder {
		limits.Recovery += tr.broker.ackWait
	}
	return limits
}

func (tr *everydayTrial) audit(f flow) {
	events := slices.Clone(tr.ledgers[f].all())
	if f == oneWorkerFlow && !tr.broker.partitioned {
		for i, e := range events {
			if e.Kind == history.Published {
				events[i].Key = "all" // one key for all messages, because the whole topic must stay in order
			}
		}
	}
	costs, violations := history.CheckCosts(events, tr.promises(f), tr.limitsOf(f))
	violations = append(violations, history.Check(events, tr.promises(f))...)
	if tr.fault.restarts && tr.broker.forgetsAcks {
		violations = slices.DeleteFunc(violations, func(v history.Violation) bool {
			return v.Rule == history.Rewound || v.Rule == history.StaleKey
		})
	}
	byRule := map[history.Rule]int{}
	for _, v := range violations {
		byRule[v.Rule]++
	}
	tr.Logf("%s: %d repeats, recovery in %.1f s, violations: %v", f, costs.Repeats, costs.Recovery.Seconds(), byRule)
	reportViolations(tr.T, string(f), violations)
	tr.violations += len(violations)
	tr.worst.Repeats = max(tr.worst.Repeats, costs.Repeats)
	tr.worst.Recovery = max(tr.worst.Recovery, costs.Recovery)
}
