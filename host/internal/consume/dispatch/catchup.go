// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
)

// Shutdown stores the backlog of a source that redelivers nothing. After the restart, a subscription catches up: new
// messages wait until that backlog has started, so that old values do not overwrite newer ones. They wait
// in the buffers that held the backlog before.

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

// CatchUp begins the wait, if the subscription has an order to keep. hasDue reports whether the journal has
// unclaimed entries that are due.
func (d *Dispatcher) CatchUp(hasDue func() bool) {
	hasOrder := d.c.Workers == 1 || d.c.Key != nil || d.c.KeyHeader != ""
	if !hasOrder || d.c.KeepOrder || !hasDue() { // KeepOrder stores new messages behind the backlog instead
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
	c, due, now := &d.catchUp, &d.queue.due, time.Now()
	queued := slices.ContainsFunc(due.items[due.head:], job.isBacklog)
	if queued || d.Held().Has(Credit) { // a pause delays the backlog and new messages alike
		c.progress = now
	}
	if d.running() && (queued || c.hasDue()) && now.Sub(c.progress) < catchUpPatience {
		d.executor.Clock.Set(&c.alarm, now.Add(catchUpPoll))
		return
	}
	d.queue.catchingUp = false
	d.Wake()
}

// isBacklog reports whether a shutdown stored the job, and it has not run since.
func (j job) isBacklog() bool { return j.item.Local != nil && j.item.Local.Backlog }
