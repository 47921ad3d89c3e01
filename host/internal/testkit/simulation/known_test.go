// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// knownSeed is a seed that has failed a check.
type knownSeed struct {
	seed int
	run  *runKind
	// open matches the failure that is not fixed yet, or is empty. The seed may fail only in that way. It need not
	// fail, because Go orders simultaneous events at random.
	open string
}

// knownSeeds are the seeds that have failed, with the scenario of each.
var knownSeeds = []knownSeed{
	// A replica freezes while its workers look up crash marks. It wakes after a move has drained.
	{seed: 316046295, run: lossyMovesRun},
	// The broker confirms acks for two minutes, and loses them. No host can know that.
	{seed: 7016694, run: mainRun},
	// A partition moves while its handler hangs in an inbox transaction. The new owner's only worker waits for the lock.
	{seed: 984999717, run: lossyRun},
	// A partition moves under a tiny memory budget, and the new owner's inbox skips duplicates one by one.
	{seed: 984997434, run: lossyMovesRun},
	// A gateway replica has no claimed entry when its link breaks, so no result lowers its limit on claims.
	{seed: 1102304, run: mainRun},
	// One gateway replica keeps emptying the journal while the other is offline.
	{seed: 904838605, run: mainRun},
	// On a very slow link, two gateway replicas' probes wait behind their own duplicates.
	{seed: 5300662, run: mainRun},
	// Under a tiny memory budget, the next message of a hung handler's key arrives late, and takes the budget again.
	{seed: 614362639, run: mainRun},
	// A message that always fails shares every batch with two others, under a Timeout.
	{seed: 515275589, run: mainRun},
	// Under a tiny memory budget and without a journal, a full queue refuses the dead letters.
	{seed: 821992820, run: mainRun},
	// A paused replica without a journal keeps a local retry, while another replica idles.
	{seed: 727350496, run: mainRun},
	// A shutdown stores a backlog while the only worker has a message of one of its keys.
	{seed: 329895, run: mainRun},
	// The uplink is cut silently, so every worker waits in Publish.
	{seed: 14, run: publishRun},
	{seed: 38, run: publishRun},
	// After the reconnect, new messages wait for a backlog of slow calls.
	{seed: 19, run: publishRun},
	{seed: 30, run: publishRun},
	{seed: 334, run: publishRun},
	{seed: 388, run: publishRun},
	// The destination counts as failing during a silent cut, before the plugin disconnects.
	{seed: 489331624, run: publishRun},

	// After a silent cut, the rest of a backlog is sometimes claimed only after one slow call. The catch-up has by then
	// waited its two seconds for the journal, so new messages overtake it.
	{seed: 649297821, run: publishRun, open: `^problem: "` + string(checkCatchUp)},
	// After a long freeze, a message reaches the host with little of its lease left. The lease can end before the
	// host extends it, and the key then waits for one more lease.
	{seed: 4006369, run: lossyRun, open: `^waited: `},
	// One gateway replica is disconnected while another's link is silent. They disagree on what an entry waits
	// for, and rewrite it about twice a second.
	{seed: 7119, run: mainRun, open: `^problem: "` + string(checkQuiet)},
	// Without a journal, a message whose dead letter is refused can go to another replica each minute. Each reports
	// a problem, but a stall for only 15 seconds.
	{seed: 500363, run: lossyRun, open: `^problem: nothing has progressed .* no host reports a stall`},
	// No new message arrives while a circuit is open, so the due retries probe in turn. One uses its last attempt,
	// although a message that a move has stored has never run.
	{seed: 821998593, run: movesRun, open: `^probed last: `},
	// A subscription fails during a broker outage, and waits out its reopening delay after the reconnect. For those
	// 30 seconds at most, the host reports a critical problem, but no stall.
	{seed: 563106756, run: mainRun, open: `^waited: |^problem: nothing has progressed .* no host reports a stall`},
	// A replica's retry copies time out while it is cut off, and reach the old broker after a move has drained it.
	// The journal kept both messages and they run, but the move finishes with their duplicates on the old broker.
	{seed: 843934850, run: movesRun, open: `^(stranded: |problem: the move has finished, and left |problem: nothing has progressed .* while )(d1|b2) `},
}

func TestKnownSeeds(t *testing.T) {
	economize(t)
	for _, known := range knownSeeds {
		t.Run(fmt.Sprint(known.run.name, "=", known.seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := known.run.simulate(t, known.seed)
				r.check(t, known.open)
			})
		})
	}
}

func isKnown(kind *runKind, seed int) bool {
	return slices.ContainsFunc(knownSeeds, func(known knownSeed) bool { return known.run == kind && known.seed == seed })
}

// check fails the test if the run has a failure that does not match the pattern open. It logs those that do.
func (r *result) check(t *testing.T, open string) {
	t.Helper()
	var others []string
	for _, failure := range r.failures {
		if open != "" && regexp.MustCompile(open).MatchString(failure) {
			firstLine, _, _ := strings.Cut(failure, "\n")
			t.Log("open: " + firstLine)
		} else {
			others = append(others, failure)
		}
	}
	r.failures = others
	if len(others) > 0 {
		t.Error(r.report())
	}
}

// These kinds are for the seeds that were found with host.Lossy, whether or not they draw that rule now.
var (
	lossyRun      = &runKind{name: "lossy", simulate: simulateLossy}
	lossyMovesRun = &runKind{name: "lossy-moves", simulate: simulateLossyMoves}
)

func simulateLossy(t *testing.T, seed int) result {
	return simulateWorld(t, dice(0).at(seed), lossy(drawConfig))
}

func simulateLossyMoves(t *testing.T, seed int) result {
	return simulateWorld(t, dice(0).at(seed).of("moves"), lossy(drawMovingConfig))
}

func lossy(draw func(dice) config) func(dice) config {
	return func(d dice) config {
		c := draw(d)
		c.Lossy = true
		return c
	}
}
