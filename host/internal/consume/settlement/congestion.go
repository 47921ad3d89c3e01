// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"maps"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/fate"
)

// If the window is full and a receipt takes slowReceipt or longer, the destination counts as the bottleneck.
// Storing publishes in the journal would hardly help with a faster one.
const slowReceipt = 50 * time.Millisecond

// congestion finds the destinations that work, but are too slow for a source that drops messages when it is
// full. It keeps their publishes in order while they go through the journal. outageWatch.ordering guards it.
type congestion struct {
	e         *Executor
	fullSince time.Time // when the source ran out of credit, if every check since has found it so
	// lines has the line of each congested destination. Other destinations of its messages share that line,
	// because those publishes are stored too.
	lines map[core.Destination]*line
	// endpoint is the endpoint of a slow destination, or "". The subscription's lock guards it.
	endpoint string
}

// line is the sequence of publishes to a congested destination. It has three phases:
//
//  1. New publishes go to the journal while the destination is slow, or many stored ones are unsent.
//  2. Once few are left, the line is closing. New publishes wait in memory, because with a steady
//     input the journal would never become empty.
//  3. When all stored publishes have gone to the publish window, the waiting ones follow, and the line ends.
//
// A disconnect or a refusal ends a line at once, so that new messages need not wait for an outage's backlog.
type line struct {
	to      core.Destination // like localretry.Entry.Awaits
	since   time.Time        // when the destination began to delay the source
	slow    bool             // the latest check found an overdue publish
	used    bool             // a publish was stored, so new ones must follow it
	closing bool
}

// update finds the slow destinations and reviews all lines. It reports whether any line remains, and
// whether any is closing.
func (c *congestion) update() (congested, closing bool) {
	if !c.e.o.DropsOverflow || !c.e.rules.Journal {
		return false, false
	}
	c.findSlow()
	for to, l := range c.lines {
		if to == l.to && c.review(l) {
			congested, closing = true, closing || l.closing
		}
	}
	return congested, closing
}

// findSlow starts a line for each destination with an overdue publish.
func (c *congestion) findSlow() {
	e := c.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	c.endpoint = ""
	for _, l := range c.lines {
		l.slow = false
	}
	now, full := time.Now(), false
	for _, s := range e.active {
		d, ok := s.waiter.current.(*sends)
		if !ok || !d.queued.Load() {
			continue
		}
		since := d.began
		if s.fromPlugin() && s.OwnsKey { // the message may also have waited for earlier messages of its key
			since = s.Delivery.Received
		}
		// With a small window, most of the queue is in the source, where the host cannot see its age.
		if s.fromPlugin() && now.Sub(since) >= slowReceipt && e.Source.Full(0) {
			since, full = clock.Earliest(since, c.fullSince), true
		}
		if now.Sub(since) >= fate.OverflowPatience {
			c.noteSlow(d, since)
		}
	}
	if full {
		c.fullSince = clock.Earliest(c.fullSince, now)
	} else {
		c.fullSince = time.Time{}
	}
}

// noteSlow marks the line of an overdue delivery as slow, unless an outage explains the wait.
func (c *congestion) noteSlow(d *sends, since time.Time) {
	o := d.outage()
	if o.blame != fate.BlameDependency || o.to.Endpoint == "" {
		return
	}
	l := c.lineOf(d)
	if l == nil {
		l = &line{to: o.to, since: since}
		l.to.Name = strings.Clone(l.to.Name) // cloned, because its buffer is reused
		c.extend(l, d)
	}
	l.slow, c.endpoint = true, l.to.Endpoint
}

// extend makes later publishes to all the destinations of d follow l.
func (c *congestion) extend(l *line, d *sends) {
	for i := range d.all {
		if to := d.all[i].awaits(); c.lines[to] == nil {
			c.lines[to] = l
		}
	}
}

// lineOf returns the line that a delivery's publishes must follow, or nil.
func (c *congestion) lineOf(d *sends) (l *line) {
	if len(c.lines) == 0 {
		return nil
	}
	for i := range d.all {
		one := &d.all[i]
		if !one.transferable {
			return nil
		}
		if l == nil {
			l = c.lines[one.awaits()]
		}
	}
	return l
}

// reviewFor reviews the line of a new delivery. It returns that line if it is closing, and otherwise nil.
func (c *congestion) reviewFor(d *sends) *line {
	if l := c.lineOf(d); l != nil && c.review(l) && l.closing {
		return l
	}
	return nil
}

// review moves a line to its current phase. It returns false if the line has ended.
func (c *congestion) review(l *line) bool {
	o, unsent := c.e.outageOf(l.to, true), c.e.o.Local.Unsent(l.to)
	switch {
	case o.blame == fate.BlameDestination && o.silent: // its unconfirmed publishes return to the journal
		l.used, l.closing = true, false
		// The destination may never answer, so its messages' other destinations must not wait for it.
		maps.DeleteFunc(c.lines, func(to core.Destination, other *line) bool { return other == l && to != l.to })
	case o.blame != fate.BlameDependency, !l.slow && (!l.used || unsent == local.NoneUnsent):
		c.end(l)
		return false
	default:
		l.closing = !l.slow && unsent == local.FewUnsent && c.e.Phase() == Running
	}
	return true
}

// end forgets a line, and sends the publishes that wait for it in memory.
func (c *congestion) end(l *line) {
	maps.DeleteFunc(c.lines, func(_ core.Destination, other *line) bool { return other == l })
	var waiting []*sends
	c.e.Lock.Lock()
	for _, s := range c.e.active {
		if d, ok := s.waiter.current.(*sends); ok && d.behind.CompareAndSwap(l, nil) {
			waiting = append(waiting, d)
		}
	}
	sortByArrival(waiting)
	c.e.Lock.Unlock()
	for _, d := range waiting {
		d.send(false)
	}
}

// awaits returns the group in which the publish would wait. All topics that messages choose share one.
func (one *send) awaits() core.Destination {
	if one.Fixed {
		return one.to
	}
	return core.Destination{Endpoint: one.to.Endpoint}
}
