// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// A power cut is a kill that also undoes the journal's unsynced writes. It applies only to the journal of a
// single host, which models a SQLite file. The broker runs on another machine, and forgets nothing.

// powerCutShare is the share of a single host's kills that are power cuts.
const powerCutShare = 0.75

// addPowerCuts adds two kills, if a single host keeps order and other faults disrupt it anyway. One comes during
// the load. The other comes after it, when no failing message causes another sync.
func (p *plan) addPowerCuts(d dice, c config) {
	if c.Journal != "alone" || c.Order != "keep" || !slices.ContainsFunc(p.faults, fault.disrupts) {
		return
	}
	for i, at := range []time.Duration{p.busyMoment(d.of("busy")), d.of("late").duration(loadTime, 2*loadTime)} {
		downtime := d.of("downtime").at(i).duration(300*time.Millisecond, time.Second)
		p.faults = append(p.faults, fault{kind: kill, at: at, length: downtime})
	}
}

// mayCutPower turns some kills into power cuts. The process must have been killed just now.
func (p *process) mayCutPower() {
	if w := p.w; w.Journal == "alone" && p.dice.of("power cut").chance(powerCutShare) {
		w.lockAndRecord(history.Event{Kind: history.Note, Process: p.name, Text: "loses power, and the journal its unsynced writes"})
		w.db.CutPower()
	}
}
