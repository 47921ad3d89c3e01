// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

const (
	// schedulingShare is the share of seeds that schedule messages, among those with a journal.
	schedulingShare = 0.3
	// longHold is how long a slow transaction stays open. Other calls for its schedule name time out meanwhile.
	longHold = 32 * time.Second
)

// scheduling configures the scheduled messages of a run. Its fields are printed after a failure.
type scheduling struct {
	Names       int // the number of schedule names, kept small so that calls collide; 0 if nothing is scheduled
	InHandlers  bool
	BrokerDelay time.Duration // unnamed messages with a delay below this limit are delayed by the broker
}

// script is a sequence of schedule and cancel calls. They all use one schedule name, so two transactions
// never deadlock.
type script struct {
	dice  dice
	name  string          // empty for unnamed messages
	calls []time.Duration // for each call, the delay of the scheduled message, or the constant cancel
}

// cancel is the value in script.calls that means a cancel instead of a delay.
const cancel = forever

// appScript is a script that the application runs outside a handler.
type appScript struct {
	script
	at        time.Duration
	inTx      bool
	hold      time.Duration // how long the transaction stays open after its last call
	rollsBack bool
}

func (c config) drawScheduling(d dice) scheduling {
	if c.Journal == "none" || !d.chance(schedulingShare) {
		return scheduling{}
	}
	return scheduling{
		Names:       d.of("names").between(1, 3),
		InHandlers:  d.of("handlers").chance(0.5) || c.Inbox,
		BrokerDelay: pick(d.of("broker delay"), 0, 0, time.Second),
	}
}

func (c config) drawScript(d dice) script {
	delay := func(i int) time.Duration {
		if d.of("is due").at(i).chance(0.1) {
			return 0
		}
		return d.of("delay").at(i).duration(20*time.Millisecond, 5*time.Second)
	}
	s := script{dice: d, calls: []time.Duration{delay(0)}}
	if d.of("unnamed").chance(0.2) {
		return s
	}
	s.name = fmt.Sprint("name", d.of("name").between(1, c.Names))
	if d.of("several").chance(0.5) {
		s.calls = pick(d.of("calls"), [][]time.Duration{
			{cancel}, {cancel}, {cancel, cancel}, {cancel, delay(0)}, {delay(0), cancel}, {delay(0), delay(1)},
		}...)
	}
	return s
}

// handlerScript returns the schedule and cancel calls, if any, that the handler makes on each run of a message.
func (w *world) handlerScript(message string) script {
	d, c := w.dice.of("script").of(message), w.config
	if !c.InHandlers || !d.chance(0.3) {
		return script{}
	}
	if c.Batch > 0 { // the messages of a batch share a transaction
		c.Names = 1
	}
	return c.drawScript(d)
}

// drawAppScripts returns random scripts. Most named messages are cancelled or replaced near their due time.
func (p *plan) drawAppScripts(d dice, c config) (scripts []appScript) {
	for i := range d.of("number").between(6, 12) {
		first := c.drawAppScript(d.at(i))
		first.at = p.busyMoment(d.at(i).of("at"))
		scripts = append(scripts, first)
		d := d.of("rival").at(i)
		if delay := first.calls[len(first.calls)-1]; first.name != "" && delay != cancel && d.chance(0.7) {
			rival := c.drawAppScript(d)
			rival.name = first.name
			rival.calls = pick(d.of("cancels"), []time.Duration{cancel}, []time.Duration{cancel}, rival.calls)
			distance := d.of("distance").duration(100*time.Microsecond, time.Second)
			rival.at = first.at + delay + pick(d.of("side"), -distance, -distance, 0, distance, distance)
			scripts = append(scripts, rival)
		}
	}
	if !c.InHandlers && d.of("long hold").chance(0.1) {
		scripts[0].hold = longHold
	}
	return scripts
}

func (c config) drawAppScript(d dice) appScript {
	e := appScript{script: c.drawScript(d), inTx: c.Journal == "shared" && d.of("transaction").chance(0.5)}
	e.rollsBack = d.of("rolls back").chance(0.3)
	if d.of("stays open").chance(0.6) {
		e.hold = d.of("hold").duration(time.Millisecond, 3*time.Second)
	}
	return e
}

// drawScheduleFault returns a fault that begins while a scheduled message is being stored, or is about to be sent.
func (p *plan) drawScheduleFault(d dice, c config) fault {
	f := fault{
		kind:    pick(d.of("kind"), kill, restart, freeze, outage, journalNoAnswer, pick(d.of("destination"), destinationFaults...)),
		at:      max(pick(d.of("errand"), p.appScripts...).at-time.Millisecond, 0),
		length:  d.of("length").duration(300*time.Millisecond, 16*time.Second),
		replica: everyReplica,
	}
	switch f.kind {
	case kill, restart, freeze:
		f.replica = d.of("replica").between(0, c.Replicas-1)
		f.trigger = pick(d.of("trigger"), memjournal.CallWriteNamed, memjournal.CallClaim)
	case outage:
	case journalNoAnswer:
		f.share, f.calls = 0.6, []memjournal.Call{memjournal.CallWriteNamed, memjournal.CallClaim}
	default:
		f.share, f.queue = 1, timerQueue
	}
	return f
}
