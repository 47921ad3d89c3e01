// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

var (
	firstSeed   = flag.Int("seed", 1, "the first seed, or 0 for a random one")
	seeds       = flag.Int("seeds", quickSeeds, "the number of seeds")
	showHistory = flag.Bool("history", false, "print the whole history of a failed seed, with the hosts' logs")
)

const (
	// maxDraws is how many random configurations a seed may try until the host accepts one.
	maxDraws = 10
	// maxReports is how many failures of one seed are printed.
	maxReports = 2
)

// runKind is one of the runs that a seed can make. Each has dice of its own, so a new kind changes no other.
type runKind struct {
	name     string
	isDrawn  func(dice) bool
	simulate func(*testing.T, int) result
}

var (
	mainRun    = &runKind{"seed", func(dice) bool { return true }, simulate}
	movesRun   = &runKind{"moves", hasMoves, simulateMoves}
	partialRun = &runKind{"partial", hasPartialFault, simulatePartialFault}
	publishRun = &runKind{"publish", hasPublishingGateway, simulatePublishingGateway}
)

// economize tunes the runtime for a test. On one thread, runs are more reproducible and take less CPU time.
func economize(t *testing.T) {
	threads := runtime.GOMAXPROCS(1)
	percent := debug.SetGCPercent(800) // the live heap is a few megabytes
	t.Cleanup(func() {
		runtime.GOMAXPROCS(threads)
		debug.SetGCPercent(percent)
	})
}

func TestSimulation(t *testing.T) {
	economize(t)
	t.Setenv("GODEBUG", "tracebacklabels=1")
	first := cmp.Or(*firstSeed, 1+rand.IntN(1e9))
	fmt.Printf("running %d seeds from SEED=%d\n", *seeds, first)
	var applied shares
	run := func(kind *runKind, seed int) {
		t.Run(fmt.Sprint(kind.name, "=", seed), func(t *testing.T) {
			// The label names the seed in the stack trace of a panic.
			pprof.Do(t.Context(), pprof.Labels("seed", fmt.Sprint(seed)), func(context.Context) {
				synctest.Test(t, func(t *testing.T) {
					r := kind.simulate(t, seed)
					applied.add(r.messages, r.applied)
					if len(r.failures) > 0 {
						t.Error(headline(seed, len(r.failures)) + r.report())
					}
				})
			})
		})
	}
	// The default tier leaves the known seeds to TestKnownSeeds. A seed that is asked for shows its open failure.
	isDefaultTier := *firstSeed == 1 && *seeds == quickSeeds
	for seed := first; seed < first+*seeds; seed++ {
		for _, kind := range []*runKind{mainRun, movesRun, partialRun, publishRun} {
			if kind.isDrawn(dice(0).at(seed)) && (!isDefaultTier || !isKnown(kind, seed)) {
				run(kind, seed)
			}
		}
	}
	fmt.Print(&applied)
}

// result is the outcome of one run.
type result struct {
	messages int
	applied  tally
	failures []string
	scenario string // the configuration and the faults
	events   []history.Event
}

func (r *result) report() string {
	return r.scenario + strings.Join(r.failures[:min(len(r.failures), maxReports)], "\n") + "\n" + wholeHistory(r.events)
}

func simulate(t *testing.T, seed int) result {
	d := dice(0).at(seed)
	if isGateway(d) {
		return runGateway(drawGateway(d)).result()
	}
	return simulateWorld(t, d, drawConfig)
}

func simulateMoves(t *testing.T, seed int) result {
	return simulateWorld(t, dice(0).at(seed).of("moves"), drawMovingConfig)
}

func simulatePartialFault(t *testing.T, seed int) result {
	return simulateWorld(t, dice(0).at(seed).of("partial"), drawPartialConfig)
}

func simulatePublishingGateway(_ *testing.T, seed int) result {
	return runGateway(drawPublishingGateway(dice(0).at(seed).of("publish"))).result()
}

func simulateWorld(t *testing.T, d dice, draw func(dice) config) result {
	c, table := acceptedConfig(t, d, draw)
	w := newWorld(d, c)
	w.guarantees = table.Profiles[0].Guarantees
	w.checkExplained(&table)
	w.followPolicy(&table)
	w.run()
	time.Sleep(time.Hour) // let the timers of killed hosts expire, so that any remaining goroutine is a leak

	events, excuses, violations := w.checkHistory()
	violations = append(violations, excuses.checkCosts(events)...)
	w.checkRefunds(excuses)
	w.checkDeliveryLimit(excuses)
	w.owners.checkHandovers(excuses)
	w.checkTimers(excuses)
	if c.Moves > 0 {
		w.checkMovedRuns(excuses)
	}
	w.tallyHistory(events, excuses)
	failures := w.problems
	for _, v := range violations {
		failures = append(failures, v.String())
	}
	return result{len(w.messages), w.tally, failures, w.scenario(), events}
}

func headline(seed, failures int) string {
	return fmt.Sprintf("seed %d has %d failures. To repeat it: make simulate SEED=%d SEEDS=1 REPEAT=20 HISTORY=true\n", seed, failures, seed)
}

func (w *world) scenario() string {
	var report strings.Builder
	fmt.Fprintf(&report, "configuration: %+v\nload: %+v\nendless fault: %+v\n", w.config, w.load, w.endless)
	for i, m := range w.moves {
		fmt.Fprintf(&report, "move %d: %+v\n", i, m)
	}
	for _, f := range w.faults {
		fmt.Fprintf(&report, "at %v: %v\n", f.at.Round(time.Microsecond), f)
	}
	return report.String()
}

// wholeHistory returns all events if -history is set.
func wholeHistory(events []history.Event) string {
	var report strings.Builder
	if *showHistory {
		fmt.Fprintln(&report, "the whole history:")
		for i, e := range events {
			fmt.Fprintf(&report, "%7d %v\n", i, e)
		}
	}
	return report.String()
}

// acceptedConfig returns a random configuration that the host accepts, and the table from Host.Explain.
func acceptedConfig(t *testing.T, d dice, draw func(dice) config) (config, core.Table) {
	var refusals []error
	for i := range maxDraws {
		c := draw(d.of("config").at(i)).withLossRules(d.of("loss"))
		w := newWorld(d, c)
		tables, err := w.newProcess(0, 0).host.Explain(t.Context())
		if err == nil {
			return c, tables[0]
		}
		refusals = append(refusals, err)
	}
	t.Fatalf("the host refused every configuration: %v", refusals)
	return config{}, core.Table{}
}
