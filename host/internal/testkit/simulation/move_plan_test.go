// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	// moveShare is the share of seeds that also make a run with moves.
	moveShare = 0.08
	// moveTime is about how long a move takes. Each move prolongs the load by that much.
	moveTime = 20 * time.Second
)

// The range of message and retry delays in a run with moves. A short delay ends while the old broker is
// drained, and a long one after the move.
const (
	shortestMovedDelay = 8 * time.Second
	longestMovedDelay  = 50 * time.Second
)

// ending is how a move ends.
type ending string

const (
	finished     ending = "finished"
	aborted      ending = "aborted"
	abortedEarly ending = "aborted during the drain"
	rolledBack   ending = "aborted after a deploy and a rollback"
)

// stage is a step of a move between brokers, such as draining or deploying.
type stage string

const (
	beginning stage = "begin"
	draining  stage = "drain"
	deploying stage = "deploy"
	resuming  stage = "end"
)

// move is a planned move between brokers. Its fields are printed after a failure.
type move struct {
	At     time.Duration // the start time; the move also waits for the previous one to end
	To     int           // the target broker, as an index into world.sites
	Ending ending
	Limit  int   // how many messages the move may store in the journal, until the operator raises the limit
	Late   stage // if set, an old replica is cut off from the journal from this stage until after the move
}

// moveStage identifies a stage of one move. A fault can be timed to begin there.
type moveStage struct {
	move  int
	stage stage
}

func hasMoves(d dice) bool { return d.of("has moves").chance(moveShare) }

// drawMovingConfig returns a configuration that a move accepts.
func drawMovingConfig(d dice) config {
	source := pick(d.of("source"), "postgres", "postgres", "postgres", "kafka", "kafka", pick(d.of("other"), "keyed-queue", "sqs", "pulled", "nats", "queue"))
	publishes := d.of("publishes").chance(0.7)
	keepsOrder := d.of("keeps order").chance(0.5) // otherwise retries can wait at the broker
	for i := 0; ; i++ {
		c := drawShortDurations(d.at(i))
		if c.Source == source && c.Journal == "shared" && keepsOrder == (c.Order == "keep") && (!publishes || c.Outbox && c.Names > 0) {
			c.Moves, c.Budget = pick(d.of("moves"), 1, 1, 2, 2, 3), drawBudget(d)
			if c.source().group && !keepsOrder && d.of("copies").chance(0.5) {
				c.Route = "copies"
			}
			return c
		}
	}
}

// delaysMessages reports whether messages can be published with a delay.
func (c config) delaysMessages() bool {
	return c.Moves > 0 && c.source().Requeue == core.RequeueDelayed && !c.source().group
}

// isMoveNear reports whether a move is planned for about now. Handlers then ask for long retry delays,
// which the move must preserve.
func (w *world) isMoveNear() bool {
	return slices.ContainsFunc(w.moves, func(m move) bool { return (m.At - w.now()).Abs() < 4*time.Second })
}

// addMoves adds the moves to a plan, and faults that are timed to their stages.
func (p *plan) addMoves(d dice, c config) {
	p.endless = endless{} // an endless fault could block the drain
	p.load.Failures = max(p.load.Failures, 0.1)
	for i := range p.appScripts {
		p.appScripts[i].inTx = true // use the outbox, because a move cannot pause direct publishes
	}
	calm := d.of("calm").chance(0.3) // without faults, any duplicate is a failure
	if calm {
		p.faults = nil
	}
	current := 0
	for i := range c.Moves {
		d := d.at(i)
		m := move{
			At:     pick(d.of("message"), p.messages[:(i+1)*len(p.messages)/(c.Moves+1)]...).at + d.of("delay").duration(time.Millisecond, 3*time.Second) - time.Second,
			To:     (current + d.of("to").between(1, 2)) % 3,
			Ending: pick(d.of("ending"), finished, finished, finished, finished, aborted, abortedEarly, rolledBack),
			Limit:  pick(d.of("limit"), 0, 0, 3),
		}
		// A move needs a replica that reaches the journal. So a sole replica is cut off only if the move will not finish.
		if (c.Replicas > 1 || m.Ending != finished) && d.of("has late").chance(0.4) {
			m.Late = pick(d.of("late"), beginning, draining, deploying, deploying)
		}
		if m.Ending == finished {
			current = m.To
		}
		p.moves = append(p.moves, m)
		if !calm {
			p.faults = append(p.faults, p.drawMoveFault(d.of("fault"), c, i))
		}
	}
}

func (p *plan) drawMoveFault(d dice, c config, move int) fault {
	f := p.drawFault(d, pick(d.of("kind"), kill, kill, restart, freeze, cutOff, disconnect, outage), c)
	f.during = moveStage{move, pick(d.of("stage"), draining, draining, deploying, resuming)}
	f.at = d.of("after").duration(100*time.Millisecond, 3*time.Second)
	return f
}
