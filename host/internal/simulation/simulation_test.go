// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

var (
	firstSeed   = flag.Int("seed", 1, "the first seed")
	seeds       = flag.Int("seeds", quickSeeds, "the number of seeds")
	showHistory = flag.Bool("history", false, "print the whole history of a failed seed, with the hosts' logs")
)

const (
	// maxDraws is how many configurations a seed may draw until the host accepts one.
	maxDraws = 10
	// maxReports is how many failures of one seed are printed.
	maxReports = 2
)

func TestSimulation(t *testing.T) {
	// On one thread a seed repeats more often, and takes less CPU time.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the live heap is a few megabytes
	t.Setenv("GODEBUG", "tracebacklabels=1")
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			// The label names the seed in the stack trace of a panic.
			pprof.Do(t.Context(), pprof.Labels("seed", fmt.Sprint(seed)), func(context.Context) {
				synctest.Test(t, func(t *testing.T) { simulate(t, seed) })
			})
		})
	}
}

func simulate(t *testing.T, seed int) {
	d := dice(0).at(seed)
	c, table := acceptedConfig(t, d)
	w := newWorld(d, c)
	w.followPolicy(&table)
	w.run()
	time.Sleep(time.Hour) // lets the timers of killed hosts expire, so that only a leak remains

	events := w.checkedEvents()
	failures := w.problems
	for _, v := range history.Check(events, w.promises(table.Profiles[0].Guarantees)) {
		failures = append(failures, v.String())
	}
	if len(failures) == 0 {
		return
	}
	var report strings.Builder
	fmt.Fprintf(&report, "seed %d has %d failures. To repeat it: make simulate SEED=%d SEEDS=1 REPEAT=20 HISTORY=true\n", seed, len(failures), seed)
	fmt.Fprintf(&report, "configuration: %+v\nload: %+v\n", w.config, w.load)
	for _, f := range w.faults {
		fmt.Fprintf(&report, "at %v: %v\n", f.at.Round(time.Microsecond), f)
	}
	fmt.Fprintln(&report, strings.Join(failures[:min(len(failures), maxReports)], "\n"))
	if *showHistory {
		fmt.Fprintln(&report, "the whole history:")
		for i, e := range events {
			fmt.Fprintf(&report, "%7d %v\n", i, e)
		}
	}
	t.Error(report.String())
}

// acceptedConfig draws a configuration that the host accepts, and returns it with its explanation.
func acceptedConfig(t *testing.T, d dice) (config, core.Table) {
	var refusals []error
	for i := range maxDraws {
		c := drawConfig(d.of("config").at(i))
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

// followPolicy adapts the handlers to a policy that cannot retry. It either drops a failed message,
// or leaves it unacked until a reconnect. The second would stall the run, so no handler fails then.
func (w *world) followPolicy(table *core.Table) {
	w.discards = slices.ContainsFunc(table.Profiles[0].Rows, func(r core.Row) bool { return r.Outcome == "error" && r.Ends == core.EndingLost })
	neverRetries := slices.ContainsFunc(table.Findings, func(f core.Finding) bool { return strings.HasPrefix(f.Message, "failed messages are not retried") })
	if neverRetries && !w.discards {
		w.load.Failures = 0
	}
}

// promises applies the guarantees to the faults of a run. The broker never loses what it has
// stored, so each fault that is no mere wait counts as a crash of the host or its plugin.
func (w *world) promises(guarantees []core.Guarantee) history.Promises {
	var mayLose []core.Stage
	for _, g := range guarantees {
		if g.MayLose && g.Crash != core.PartySourceBroker && g.Crash != core.PartyTargetBroker && !w.isCalm() && !w.onlyWaits() {
			mayLose = append(mayLose, g.Stage)
		}
	}
	return history.Promises{
		MayLose: func(name string) bool {
			return w.mayLoseToDestination(name) || slices.Contains(mayLose, core.StageInFlight) || len(mayLose) > 0 && w.runs[name] > 0
		},
		MayDuplicate: func(string) bool { return w.owners.mayDuplicate() },
		KeyOrder:     w.keepsOrder(),
		Inbox:        w.Inbox,
		Healthy:      w.isHealthy,
		Forwards:     w.Output != "none",
	}
}

// keepsOrder reports whether the host promises key order. That needs a source that delivers a key
// in order, to one replica at a time, and replicas that share their stored retries.
func (w *world) keepsOrder() bool {
	s := w.source()
	return w.Order == "keep" && s.Order != core.OrderNone && (s.group || w.Replicas == 1) && !w.mayTimeOut()
}

// mayTimeOut reports whether a fixed ack timeout may expire. With a journal, a broken destination
// must not cause that.
func (w *world) mayTimeOut() bool {
	quick := w.load.Slow == 0 && w.load.Snoozes == 0 && w.load.Longest < 100*time.Millisecond
	return w.source().hasFixedAckTimeout() && (w.Journal == "none" || !quick || !w.hasOnly(destinationFaults...))
}

// cannotWait reports whether a broken destination costs attempts, because the source drops its
// overflow and there is no journal to wait in.
func (w *world) cannotWait() bool {
	return w.source().drops && w.Journal == "none" && w.breaks(outputQueue)
}

// mayLoseToDestination reports whether a broken destination may lose a message that has neither a
// journal nor its source to wait in. A refused dead letter is lost then, and a publish with an
// inconclusive receipt counts as sent.
func (w *world) mayLoseToDestination(name string) bool {
	if w.Journal != "none" || w.source().Ack != core.AckNone || w.runs[name] == 0 {
		return false
	}
	inconclusive := slices.ContainsFunc(w.faults, func(f fault) bool { return f.kind == leaderless && f.queue == outputQueue })
	return inconclusive || w.failed[name] && w.breaks(deadQueue)
}

// isHealthy reports whether a message has done nothing to earn a dead letter. Without a journal,
// a source's count also includes deliveries that a crash or a lost connection has interrupted.
func (w *world) isHealthy(name string) bool {
	if w.source().Counts == core.CountNative && w.Journal == "none" && !w.onlyWaits() {
		for _, m := range w.broker.All(inputQueue) {
			if string(m.Payload) == name && int(m.Deliveries) > w.MaxAttempts {
				return false
			}
		}
	}
	return !w.failed[name] && !w.cannotWait()
}

// checkedEvents returns the history, in which the messages that may be overtaken have no key.
func (w *world) checkedEvents() []history.Event {
	// Without identities, the inbox cannot recognise the redelivery of a message that gave up.
	gaveUp := make(map[string]bool)
	for _, e := range w.events {
		if e.Outcome == history.GaveUp || e.Outcome == history.Dropped {
			gaveUp[e.Message] = true
		}
		if e.Kind == history.Effect && gaveUp[e.Message] && !w.Identities {
			w.excused[e.Message] = true
		}
	}
	for i := range w.events {
		if e := &w.events[i]; w.excused[e.Message] {
			e.Key = ""
		}
	}
	return w.events
}
