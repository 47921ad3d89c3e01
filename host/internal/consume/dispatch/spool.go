// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// On a source that drops its overflow, messages that cannot start soon wait in the journal, in the spool. When a
// quarter of the window waits unstarted, and the oldest has waited for spoolAge, up to half of the window is rescued
// as one pile. Under KeepOrder, a message with a key joins that key's entries instead.

// spoolAge keeps a service out of the journal while its handlers are quick, however full its window is. Such a
// service is slower with the journal than without, so it could never empty the spool again.
const spoolAge = 100 * time.Millisecond

// maxSpoolWindow replaces the larger window of many workers or large batches, which a broker would not fill.
const maxSpoolWindow = 1024

// spool is the dispatcher's state for the spool.
type spool struct {
	journalWorks bool
	// silence is how long new messages have waited without an answer from the journal. It counts polls instead
	// of reading the clock, so that a freeze of this process does not look like a silent journal.
	silence time.Duration
	poll    clock.Alarm

	watching bool // the alarm pile is set
	pile     clock.Alarm
}

// Spools reports whether messages that cannot start soon go to the journal now. The window is then fully open,
// because only messages that the host has received can be stored.
func (d *Dispatcher) Spools() bool {
	return d.spool.journalWorks && d.executor.Spools() && d.auto.Max > 0 && d.breaker.state == CircuitClosed
}

// Spooled returns how many messages that were claimed from the spool wait for a worker.
func (d *Dispatcher) Spooled() int { return d.queue.spooled.len() }

// JournalAnswered reports that the journal's latest writes and claims have ended, and whether they worked.
func (d *Dispatcher) JournalAnswered(works bool) {
	d.spool.silence = 0
	d.setJournalWorks(works)
	d.watchPile()
}

func (d *Dispatcher) setJournalWorks(works bool) {
	spooled := d.Spools()
	d.spool.journalWorks = works
	d.updateSpoolWait()
	if d.Spools() != spooled && !d.closed() {
		d.UpdateCredit()
	}
}

func (d *Dispatcher) pollSpool() { d.executor.Clock.Set(&d.spool.poll, time.Now().Add(spoolAge)) }

// checkSpool notices a silent journal while new messages wait for the spool.
func (d *Dispatcher) checkSpool() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.queue.followsSpool {
		return
	}
	d.spool.silence += spoolAge
	if d.spool.silence >= journalPatience {
		d.setJournalWorks(false)
		return
	}
	d.pollSpool()
	d.Wake() // see queue.hasRetry
}

// mayStorePile reports whether a pile may be stored now. There is one at a time, so that a journal that hangs
// leaves half of the window to new messages.
func (d *Dispatcher) mayStorePile() bool {
	return d.Spools() && d.running() && !d.moving && !d.rescuer.busy && !d.executor.Rescuing()
}

// watchPile schedules checkPile if a quarter of the window may be waiting.
func (d *Dispatcher) watchPile() {
	if d.spool.watching || !d.mayStorePile() {
		return
	}
	queued := d.queue.arrived.len() + d.queue.backlog
	atMost := frame.Credit{Messages: uint64(queued), Bytes: d.executor.Source.UsedBytes()}
	if queued > 0 && d.isPile(atMost) {
		d.checkPileAt(time.Now())
	}
}

func (d *Dispatcher) checkPileAt(due time.Time) {
	d.spool.watching = true
	d.executor.Clock.Set(&d.spool.pile, due)
}

// checkPile stores a pile if there is one.
func (d *Dispatcher) checkPile() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spool.watching = false
	if !d.mayStorePile() {
		return
	}
	var waiting []*stream.Item
	var size frame.Credit
	d.queue.each(func(j job) {
		if j.isNew() {
			waiting = append(waiting, j.item)
			j.item.AddTo(&size)
		}
	})
	now := time.Now()
	switch {
	case len(waiting) == 0:
	case !d.isPile(size):
		d.checkPileAt(now.Add(spoolAge))
	default:
		slices.SortFunc(waiting, stream.ByArrival)
		if due := waiting[0].Received.Add(spoolAge); now.Before(due) {
			d.checkPileAt(due)
		} else {
			d.storePile(waiting)
		}
	}
}

// storePile rescues the first items, up to half of the window.
func (d *Dispatcher) storePile(waiting []*stream.Item) {
	if d.gathering != nil { // its members are older, so a shutdown must not leave them to the source
		for _, m := range d.gathering.members {
			m.job.item.Rescued = m.job.item.Rescued || m.job.isNew()
		}
	}
	var size frame.Credit
	for _, item := range waiting {
		if 2*size.Messages >= d.spoolWindow() || 2*size.Bytes >= d.auto.Bytes {
			break
		}
		item.Rescued = true
		item.AddTo(&size)
	}
	if !d.c.KeepOrder {
		d.queue.recallNew()
	}
	d.startRescues()
}

// recallNew moves the new jobs that wait for their keys back to the head of q.arrived, where they follow the spool.
func (q *queue) recallNew() {
	var recalled []job
	q.removeFromBacklogs(func(j job) bool {
		if j.isNew() {
			recalled = append(recalled, j)
		}
		return j.isNew()
	})
	slices.SortFunc(recalled, func(a, b job) int { return stream.ByArrival(a.item, b.item) })
	q.arrived.pushFirst(recalled...)
}

func (d *Dispatcher) spoolWindow() uint64 { return uint64(min(d.auto.Max, maxSpoolWindow)) }

// isPile reports whether size is a quarter of the window. A broker's limit may apply to all of an endpoint's
// subscriptions together, so what they keep waiting must not add up to more than half of a window.
func (d *Dispatcher) isPile(size frame.Credit) bool {
	part := max(4, 2*uint64(d.c.EndpointSubscriptions))
	return part*size.Messages >= d.spoolWindow() || 4*size.Bytes >= d.auto.Bytes
}

// isNew reports whether the job comes from the plugin, and has neither started nor been rescued.
func (j job) isNew() bool {
	return j.item.Origin == stream.FromPlugin && !j.item.Rescued && !j.ownsKey && !j.wasSeen()
}

// isSpooled reports whether the job comes from the spool, and has not run since.
func (j job) isSpooled() bool { return j.item.Spooled() && !j.wasSeen() }
