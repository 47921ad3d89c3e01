// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const (
	// backlog is the number of messages per subscription. The first warmUp messages run at full speed
	// before a hang, a pause or a rate limit, so that the prefetch window grows.
	backlog = 896
	warmUp  = 400
	// stallTime is the length of a hang or a pause. It outlasts a default lease and its next extension.
	stallTime = 45 * time.Second
	// outageTime is how long the handlers fail. The outage ends just before a default breaker's eighth probe.
	outageTime = 310 * time.Second
	// circuitResults and longestCircuitPause are the defaults of [host.Circuit].
	circuitResults      = 20
	longestCircuitPause = time.Minute
	// fewAttempts is low enough that repeated probes with one message would dead-letter it within outageTime.
	fewAttempts = 3
	// limitedTime is how long the rate limit takes to let a backlog through.
	limitedTime = time.Minute
)

// everydayFault is a routine disruption, such as a deploy, that hits each subscription mid-backlog.
type everydayFault struct {
	name  string
	rules []host.Rule
	// handle is called by the replica's handler. Its argument is the number of the handler call, starting at 1.
	handle func(h *faultyHandler, run int) error
	// run runs in the test process. It waits for the fault to end, and checks that the fault had an effect.
	run func(*everydayTrial)

	long     bool // takes minutes, so it runs concurrently with the other faults
	restarts bool // restarts the broker, so it runs alone
	deploys  bool
	forwards bool // the service forwards to an uplink broker
}

func (f everydayFault) String() string { return f.name }

// everydayFaults lists the faults in the order in which they start.
var everydayFaults = []everydayFault{
	{name: "breaker", rules: breakerRules, handle: (*faultyHandler).fail, run: (*everydayTrial).awaitOutage, long: true},
	{name: "hang", handle: (*faultyHandler).hang, run: func(tr *everydayTrial) { tr.awaitStalls(2) }},
	{name: "rate-limit", rules: limitRules, handle: (*faultyHandler).timeLimit, run: (*everydayTrial).awaitLimit},
	{name: "pause", handle: (*faultyHandler).pause, run: func(tr *everydayTrial) { tr.awaitStalls(1) }},
	{name: "uplink-cut", handle: (*faultyHandler).crawl, run: (*everydayTrial).cutUplink, forwards: true},
	{name: "rolling-deploy", handle: (*faultyHandler).crawl, run: (*everydayTrial).deploy, deploys: true},
	{name: "broker-restart", handle: (*faultyHandler).crawl, run: (*everydayTrial).restartBroker, restarts: true},
}

var (
	breakerRules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.MaxAttempts(fewAttempts)}
	limitRules   = []host.Rule{host.RateLimit((backlog-warmUp)/limitedTime.Seconds(), warmUp)}
)

// The trials mostly wait, so the brokers run side by side regardless of the flag -parallel.
func TestGuaranteesHoldThroughEverydayFaults(t *testing.T) {
	chosen := chooseFaults(t).everyday
	if len(chosen) == 0 {
		t.Skip("no everyday fault is chosen: run make chaos FAULTS=everyday")
	}
	chosenBrokers := choose(t, *clusterNames, everydayBrokers)
	journals := postgres.New(t, "fsync=off", "max_connections=500")
	for _, b := range chosenBrokers {
		buildPlugin(t, b)
	}
	trials := make([][]*everydayTrial, len(chosenBrokers))
	var running sync.WaitGroup
	var starting sync.Mutex // servers start one at a time, because startup is CPU-heavy
	for i, b := range chosenBrokers {
		start := func(t *testing.T) server {
			starting.Lock()
			defer starting.Unlock()
			return b.start(t)
		}
		running.Go(func() {
			t.Run(b.name, func(t *testing.T) { trials[i] = runEverydayTrials(t, chosen, b, start(t), journals) })
		})
	}
	running.Wait()
	printEverydayResults(os.Stdout, slices.Concat(trials...))
}

func runEverydayTrials(t *testing.T, chosen []everydayFault, b everydayBroker, s server, journals *postgres.Server) (trials []*everydayTrial) {
	var long sync.WaitGroup
	defer long.Wait()
	for _, f := range chosen {
		tr := &everydayTrial{fault: f, broker: b, server: s}
		trials = append(trials, tr)
		run := func() { tr.passed = t.Run(f.name, func(t *testing.T) { tr.run(t, journals) }) }
		switch {
		case f.long:
			long.Go(run)
		case f.restarts:
			long.Wait()
			run()
		default:
			run()
		}
	}
	return trials
}

// printEverydayResults writes a Markdown table.
func printEverydayResults(w io.Writer, trials []*everydayTrial) {
	fmt.Fprintln(w, "\n| Broker | Everyday fault | Messages | Violations | Repeats | Recovery | Result |")
	fmt.Fprintln(w, "|---|---|--:|--:|--:|--:|---|")
	for _, tr := range trials {
		fmt.Fprintf(w, "| %v | %v | %d | %d | %d | %.0f s | %s |\n",
			tr.broker, tr.fault, tr.sent*len(tr.ledgers), tr.violations, tr.worst.Repeats, tr.worst.Recovery.Seconds(), verdict(!tr.passed))
	}
	fmt.Fprintln(w)
}
