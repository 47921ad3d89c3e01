// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
)

// Shutdown stores the backlog of a source that redelivers nothing. After the restart, a subscription with one worker
// catches up: new messages wait until that backlog has started, so that old values do not overwrite newer ones.
// They would have waited as long without the restart, so the source's buffers have room for them.
//
// Several workers do not catch up, because the backlog of one key would keep the others idle.

const (
	// catchUpPatience is how long new messages wait while no message of the backlog arrives. Older retries may
	// be ahead of it, or the journal may be down.
	catchUpPatience = 2 * time.Second
	catchUpPoll     = 20 * time.Millisecond
)

// catchUp is the state of that wait. It lasts while queue.catchingUp is set.
type catchUp struct {
	hasDue   func() bool
	found    bool      // the due entries include a backlog
	progress time.Time // when a message of the backlog was last seen
	alarm    clock.Alarm
}

// CatchUp begins the wait. hasDue reports whether the journal has unclaimed entries that are due.
func (d *Dispatcher) CatchUp(hasDue func() bool) {
	if d.c.Workers > 1 || d.c.KeepOrder || !hasDue() { // KeepOrder stores new messages behind the backlog instead
		return
	}
	c := &d.catchUp
	c.hasDue, c.progress, c.alarm.Fire = hasDue, time.Now(), d.checkCatchUp
	d.queue.catchingUp = true
	d.executor.Clock.Set(&c.alarm, c.progress.Add(catchUpPoll))
}

// CatchingUp reports whether new messages would overtake the backlog of an earlier shutdown.
func (d *Dispatcher) CatchingUp() bool { return d.queue.catchingUp && d.catchUp.found }

func (d *Dispatcher) checkCatchUp() {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, now := &d.catchUp, time.Now()
	waits := d.paused && !d.moving // a pause returns the backlog to the journal, and delays new messages anyway
	d.queue.each(func(j job) { waits = waits || j.isBacklog() })
	if waits {
		c.progress = now
	}
	mayContinue := d.running() && d.breaker.state == CircuitClosed // an open circuit needs new messages as probes
	if mayContinue && (waits || c.hasDue()) && now.Sub(c.progress) < catchUpPatience {
		d.executor.Clock.Set(&c.alarm, now.Add(catchUpPoll))
		return
	}
	d.queue.catchingUp = false
	d.Wake()
}

// isBacklog reports whether a shutdown stored the job, and it has not run since.
func (j job) isBacklog() bool { return j.item.Local != nil && j.item.Local.Backlog && !j.wasSeen() }
