// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// This file decides whether a stored message or a new one goes first. Messages that have not failed start in the
// order of their arrival, wherever they have waited. Otherwise old values would overwrite newer ones. From the
// oldest to the newest, they are:
//
//  1. A backlog. An outage leaves one if it makes the handlers' own publishes fail, and so does a shutdown if the
//     source redelivers nothing. After the reconnect or the restart, the subscription catches up: later messages
//     wait until the backlog has started, or is queued under its keys.
//  2. The spool; see spool.go.
//  3. The messages in memory.
//
// Retries have no place in that order, and take turns with it. KeepOrder needs no catch-up, because it stores new
// messages behind those of their key.

const (
	// journalPatience is how long new messages wait for a journal that returns none of the older ones.
	journalPatience = 2 * time.Second
	catchUpPoll     = 20 * time.Millisecond
	// newPerStored is how many new messages may go before a stored retry, if queue.newFirst is set.
	// The retries then get about 3% of the handlers' time, and shrink even in an overload.
	newPerStored = 32
)

// arrivals returns the list that has the next new job.
func (q *queue) arrivals() *fifo[job] {
	if q.spooled.len() == 0 || q.arrived.len() > 0 && q.arrived.first().wasSeen() {
		return &q.arrived
	}
	return &q.spooled
}

// hasArrival reports whether the next new job may start.
func (q *queue) hasArrival() bool {
	from := q.arrivals()
	if from.len() == 0 {
		return false
	}
	j := from.first()
	if q.followsSpool && from == &q.arrived && !j.wasSeen() {
		return false
	}
	return j.lookup.Done() && (!q.catchingUp() || !q.followsBacklog(*j))
}

// hasRetry reports whether the first due retry may start. A worker that waits for a claim from the spool must not
// spend the turn of the new messages on a slow retry.
func (q *queue) hasRetry() bool {
	return q.due.len() > 0 && (!q.followsSpool || q.catchingUp() || !time.Now().Before(q.newUntil))
}

func (q *queue) catchingUp() bool { return q.followsBacklog != nil }

// dueIsNext reports whether the first due retry goes before the next arrival. A retry in memory normally
// lets only one arrival go first, because it uses credit that a new message could use.
func (q *queue) dueIsNext() bool {
	if q.yields != nil && q.yields(*q.due.first()) {
		return false
	}
	if q.newFirst && q.due.first().item.Origin != stream.FromPlugin {
		return q.newTurns >= newPerStored && !time.Now().Before(q.newUntil)
	}
	return q.newTurns > 0
}

// next takes the next arrival or due retry. There must be one that may start.
func (q *queue) next() job {
	if q.due.len() == 0 || !q.dueIsNext() && q.hasArrival() {
		q.newTurns = min(q.newTurns+1, newPerStored)
		return q.arrivals().pop()
	}
	j := q.due.pop()
	q.newTurns = 0
	q.countDue(j, -1)
	return j
}

// updateSpoolWait makes the messages in memory wait while the spool has older ones. Nothing is claimed during
// a shutdown or a move, or from a journal that does not work.
func (d *Dispatcher) updateSpoolWait() {
	q := &d.queue
	follows := d.running() && !d.moving && d.spool.journalWorks && d.executor.HasSpool()
	if follows == q.followsSpool {
		return
	}
	q.followsSpool = follows
	if follows {
		d.spool.silence = 0
		d.pollSpool()
		return
	}
	if !q.catchingUp() && q.hasDueBacklog() { // a journal that ignores Awaits returns the spool among its retries
		d.beginCatchUp(d.executor.HasDueRetries, func(job) bool { return true })
	}
	d.Wake()
}

// catchUp is the state of the wait for a backlog. It lasts while queue.followsBacklog is set.
type catchUp struct {
	hasMore  func() bool // reports whether the journal may have more of the backlog
	found    bool        // a message of the backlog has arrived
	progress time.Time   // when a message of the backlog was last seen
	alarm    clock.Alarm
}

// CatchUp makes new messages wait for those that an earlier process has stored. Call it before the first delivery.
func (d *Dispatcher) CatchUp() {
	d.JournalAnswered(d.executor.CanStore())
	if !d.c.KeepOrder && d.executor.HasDueRetries() {
		d.beginCatchUp(d.executor.HasDueRetries, func(j job) bool { return !j.item.Returns() || j.isSpooled() })
	}
}

// catchUpAfterOutage begins the wait if a destination with a backlog has reconnected.
func (d *Dispatcher) catchUpAfterOutage() {
	if d.c.KeepOrder || d.queue.catchingUp() {
		return
	}
	if reconnected := d.executor.TakeReconnected(); len(reconnected) > 0 && d.mayCatchUp() && !d.dropsWhileWaiting() {
		hasMore := func() bool { return slices.ContainsFunc(reconnected, d.executor.HasReruns) }
		d.beginCatchUp(hasMore, func(job) bool { return true })
	}
}

// mayCatchUp reports whether new messages can wait. They cannot if an open circuit needs them as probes.
func (d *Dispatcher) mayCatchUp() bool { return d.running() && d.breaker.state == CircuitClosed }

// dropsWhileWaiting reports whether the source would drop new messages during a long wait.
func (d *Dispatcher) dropsWhileWaiting() bool { return d.executor.Spools() && !d.Spools() }

func (d *Dispatcher) beginCatchUp(hasMore func() bool, follows func(job) bool) {
	c := &d.catchUp
	c.hasMore, c.found, c.progress = hasMore, false, time.Now()
	d.queue.followsBacklog = follows
	d.executor.Clock.Set(&c.alarm, c.progress.Add(catchUpPoll))
}

// noteBacklog records that a message of a backlog was queued.
func (d *Dispatcher) noteBacklog() {
	c := &d.catchUp
	if d.queue.catchingUp() && !c.found {
		d.mu.After(func() { d.executor.Sender.Log.Info("new messages wait until the journal's backlog has run") })
	}
	c.found, c.progress = true, time.Now()
}

// HasOlderStored reports whether new messages would overtake older ones if all claimed entries went back to the journal.
func (d *Dispatcher) HasOlderStored() bool {
	has := d.queue.followsSpool || d.queue.catchingUp() && d.catchUp.found
	d.queue.each(func(j job) { has = has || j.isBacklog() || j.isSpooled() })
	return has
}

func (d *Dispatcher) checkCatchUp() {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, now := &d.catchUp, time.Now()
	paused := d.paused && !d.moving // a pause returns the backlog to the journal, and delays new messages anyway
	waits := paused || d.queue.hasDueBacklog()
	if waits {
		c.progress = now
	}
	if d.mayCatchUp() && (waits || c.hasMore()) && now.Sub(c.progress) < journalPatience {
		d.executor.Clock.Set(&c.alarm, now.Add(catchUpPoll))
		return
	}
	d.queue.followsBacklog = nil
	d.Wake()
}

func (q *queue) hasDueBacklog() bool {
	return slices.ContainsFunc(q.due.items[q.due.head:], job.isBacklog)
}

// isBacklog reports whether the job was stored as part of a backlog, and has not run since.
func (j job) isBacklog() bool {
	return j.item.Local != nil && j.item.Local.Backlog && !j.item.Local.Spooled && !j.wasSeen()
}
