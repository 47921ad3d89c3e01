// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
)

// A backlog is a run of messages that went to the journal although they had not failed. A shutdown leaves one if the
// source redelivers nothing. So does an outage, if it makes the handlers' own publishes fail.
//
// After the restart or the reconnect, the subscription catches up: new messages wait until the backlog has started, or
// is queued under its keys. Otherwise old values would overwrite newer ones. KeepOrder needs none of this, because
// it stores new messages behind those of their key.

const (
	// catchUpPatience is how long new messages wait while no message of the backlog arrives. Older retries may
	// be ahead of it, or the journal may be down.
	catchUpPatience = 2 * time.Second
	catchUpPoll     = 20 * time.Millisecond
	// maxOutageBacklog is the longest backlog of an outage that new messages wait for. Handlers that keep up finish it
	// before as many new ones have arrived, and an MQTT session with default limits has room for those.
	// A shutdown's backlog has no limit, because new messages would have waited for it without the restart too.
	maxOutageBacklog = 2000
)

// catchUp is the state of that wait. It lasts while queue.followsBacklog is set.
type catchUp struct {
	hasMore  func() bool // reports whether the journal may have more of the backlog
	found    bool        // a message of the backlog has arrived
	progress time.Time   // when a message of the backlog was last seen
	alarm    clock.Alarm
}

// CatchUp begins the wait at startup. hasDue reports whether the journal has unclaimed entries that are due.
func (d *Dispatcher) CatchUp(hasDue func() bool) {
	if !d.c.KeepOrder && hasDue() {
		d.beginCatchUp(hasDue, func(j job) bool { return !j.item.Returns() })
	}
}

// catchUpAfterOutage begins the wait if a destination with a backlog has reconnected.
func (d *Dispatcher) catchUpAfterOutage() {
	if d.c.KeepOrder || d.queue.catchingUp() {
		return
	}
	if reconnected := d.executor.TakeReconnected(); len(reconnected) > 0 && d.mayCatchUp() {
		hasMore := func() bool { return slices.ContainsFunc(reconnected, d.executor.HasReruns) }
		d.beginCatchUp(hasMore, func(job) bool { return true })
	}
}

// mayCatchUp reports whether new messages can wait. They cannot if an open circuit needs them as probes.
func (d *Dispatcher) mayCatchUp() bool {
	return d.running() && d.breaker.state == CircuitClosed && d.executor.Recovering() <= maxOutageBacklog
}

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

// HasBacklog reports whether new messages would overtake a backlog if the stored retries went back to the journal.
func (d *Dispatcher) HasBacklog() bool {
	has := d.queue.catchingUp() && d.catchUp.found
	d.queue.each(func(j job) { has = has || j.isBacklog() })
	return has
}

func (d *Dispatcher) checkCatchUp() {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, now, due := &d.catchUp, time.Now(), &d.queue.due
	paused := d.paused && !d.moving // a pause returns the backlog to the journal, and delays new messages anyway
	waits := paused || slices.ContainsFunc(due.items[due.head:], job.isBacklog)
	if waits {
		c.progress = now
	}
	if d.mayCatchUp() && (waits || c.hasMore()) && now.Sub(c.progress) < catchUpPatience {
		d.executor.Clock.Set(&c.alarm, now.Add(catchUpPoll))
		return
	}
	d.queue.followsBacklog = nil
	d.Wake()
}

// isBacklog reports whether the job was stored as part of a backlog, and has not run since.
func (j job) isBacklog() bool { return j.item.Local != nil && j.item.Local.Backlog && !j.wasSeen() }
