// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
)

// knownSeed is a seed that has failed a check.
type knownSeed struct {
	seed int
	run  func(*testing.T, int) result
	// open matches the failure that is not fixed yet, or is empty. The seed may fail only in that way. It need not
	// fail, because Go orders simultaneous events at random.
	open string
}

// knownSeeds are the seeds that have failed, with the scenario of each. No open failure loses or reorders a message.
var knownSeeds = []knownSeed{
	// A replica freezes while its workers look up crash marks. It wakes after a move has drained.
	{seed: 316046295, run: simulateLossyMoves},
	// The broker confirms acks for two minutes, and loses them. No host can know that.
	{seed: 7016694, run: simulate},
	// A partition moves while its handler hangs in an inbox transaction. The new owner's only worker waits for the lock.
	{seed: 984999717, run: simulateLossy},
	// A partition moves under a tiny memory budget, and the new owner's inbox skips duplicates one by one.
	{seed: 984997434, run: simulateLossyMoves},
	// A gateway replica has no claimed entry when its link breaks, so no result lowers its limit on claims.
	{seed: 1102304, run: simulate},
	// One gateway replica keeps emptying the journal while the other is offline.
	{seed: 904838605, run: simulate},
	// On a very slow link, two gateway replicas' probes wait behind their own duplicates.
	{seed: 5300662, run: simulate},
	// A restart stores the messages of a source without acks, and newer ones overtake them.
	{seed: 329895, run: simulate},
	// Under a tiny memory budget, the next message of a hung handler's key arrives late, and takes the budget again.
	{seed: 614362639, run: simulate},
	// A message that always fails shares every batch with two others, under a Timeout.
	{seed: 515275589, run: simulate},
	// Under a tiny memory budget and without a journal, a full queue refuses the dead letters.
	{seed: 821992820, run: simulate},
	// A paused replica without a journal keeps a local retry, while another replica idles.
	{seed: 727350496, run: simulate},

	// After a long freeze, a message reaches the host with little of its lease left. The lease can end before the
	// host extends it, and the key then waits for one more lease.
	{seed: 4006369, run: simulateLossy, open: `^waited: `},
	// One gateway replica is disconnected while another's link is silent. They disagree on what an entry waits
	// for, and rewrite it about twice a second.
	{seed: 7119, run: simulate, open: `^problem: "` + string(checkQuiet)},
	// Without a journal, a message whose dead letter is refused can go to another replica each minute. Each reports
	// a problem, but a stall for only 15 seconds.
	{seed: 500363, run: simulateLossy, open: `^problem: nothing has progressed .* no host reports a stall`},
	// No new message arrives while a circuit is open, so the due retries probe in turn. One uses its last attempt,
	// although a message that a move has stored has never run.
	{seed: 821998593, run: simulateMoves, open: `^probed last: `},
	// A subscription fails during a broker outage, and waits out its reopening delay after the reconnect. For those
	// 30 seconds at most, the host reports a critical problem, but no stall.
	{seed: 563106756, run: simulate, open: `^waited: |^problem: nothing has progressed .* no host reports a stall`},
	// A replica's retry copies time out while it is cut off, and reach the old broker after a move has drained it.
	// The journal kept both messages and they run, but the move finishes with their duplicates on the old broker.
	{seed: 843934850, run: simulateMoves, open: `^(stranded: |problem: the move has finished, and left |problem: nothing has progressed .* while )(d1|b2) `},
}

func TestKnownSeeds(t *testing.T) {
	economize(t)
	for _, known := range knownSeeds {
		t.Run(fmt.Sprint(known.seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := known.run(t, known.seed)
				if known.open != "" {
					r.failures = slices.DeleteFunc(r.failures, regexp.MustCompile(known.open).MatchString)
				}
				if len(r.failures) > 0 {
					t.Error(r.report())
				}
			})
		})
	}
}

// simulateLossy is simulate for a seed that was found with host.Lossy, whether or not it draws that rule now.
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
