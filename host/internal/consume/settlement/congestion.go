// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"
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
//
// An entry waits in only one group. If a message goes to two endpoints that are both slow, a later message
// for only one of them can therefore overtake it.
type congestion struct {
	e         *Executor
	fullSince time.Time                    // when the source ran out of credit, if every check since has found it so
	detours   map[core.Destination]*detour // by the group in which their publishes wait
	// spans means that a delivery has published to several topics of one endpoint. To keep the order of each topic,
	// they must then all wait in the endpoint's group.
	spans bool
	// endpoint is the endpoint of a slow destination, or "". The subscription's lock guards it.
	endpoint string
}

// detour is a period in which the publishes to a destination go through the journal. It has three phases:
//
//  1. New publishes are stored while the destination is slow, or many stored ones are unsent.
//  2. Once few are left, the detour is closing. New publishes wait in memory, because with a steady
//     input the journal would never become empty.
//  3. When all stored publishes have gone to the publish window, the waiting ones follow, and the detour ends.
//
// A disconnect or a refusal ends it at once, so that new messages need not wait for an outage's backlog.
type detour struct {
	to      core.Destination // like localretry.Entry.Awaits
	since   time.Time        // when the destination began to delay the source
	slow    bool             // the latest check found an overdue publish
	used    bool             // a publish was stored, so new ones must follow it
	closing bool             // new publishes wait in memory
}

// update finds the slow destinations and reviews all detours.
func (c *congestion) update() {
	if !c.e.o.DropsOverflow || !c.e.rules.Journal {
		return
	}
	c.findSlow()
	for _, via := range c.detours {
		c.review(via)
	}
}

// withholds reports whether any publish waits in memory for a detour. The subscription's lock is held.
func (c *congestion) withholds() bool {
	return len(c.detours) > 0 && slices.ContainsFunc(c.e.active, func(s *Settlement) bool {
		d, ok := s.waiter.current.(*sends)
		return ok && d.behind.Load() != nil
	})
}

// findSlow starts a detour for each destination with an overdue publish.
func (c *congestion) findSlow() {
	e := c.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	c.endpoint = ""
	for _, via := range c.detours {
		via.slow = false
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

// noteSlow marks the destinations that an overdue delivery waits for as slow, unless an outage explains the wait.
func (c *congestion) noteSlow(d *sends, since time.Time) {
	if o := d.outage(); o.blame != fate.BlameDependency || o.to.Endpoint == "" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if one.answered {
			continue
		}
		via := c.find(one)
		if via == nil {
			via = &detour{to: c.groupOf(one), since: since}
			via.to.Name = strings.Clone(via.to.Name) // cloned, because its buffer is reused
			c.detours[via.to] = via
		}
		via.slow, c.endpoint = true, via.to.Endpoint
	}
}

// groupOf returns the group in which a publish would wait. All topics that messages choose share one.
func (c *congestion) groupOf(one *send) core.Destination {
	if one.Fixed && !c.spans {
		return one.to
	}
	return core.Destination{Endpoint: one.to.Endpoint}
}

// find returns the detour that a publish must follow, or nil.
func (c *congestion) find(one *send) *detour {
	if via := c.detours[one.to]; via != nil { // it may have begun before c.spans was set
		return via
	}
	return c.detours[c.groupOf(one)]
}

// detourOf returns the oldest detour that an unanswered publish of d must follow, or nil.
func (c *congestion) detourOf(d *sends) (oldest *detour) {
	if len(c.detours) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if !one.transferable {
			return nil
		}
		if via := c.find(one); via != nil && !one.answered && (oldest == nil || via.since.Before(oldest.since)) {
			oldest = via
		}
	}
	return oldest
}

// withhold marks the publishes of a new delivery that must follow stored ones. It returns their detour, or nil.
func (c *congestion) withhold(d *sends) *detour {
	c.spans = c.spans || len(d.all) > 1 && d.spansTopics()
	via := c.detourOf(d)
	for via != nil && !c.review(via) {
		via = c.detourOf(d)
	}
	if via != nil {
		for i := range d.all {
			d.all[i].withheld = c.find(&d.all[i]) != nil
		}
	}
	return via
}

// spansTopics reports whether the publishes go to several topics of one endpoint.
func (d *sends) spansTopics() bool {
	topics := make(map[string]string) // the latest topic of each endpoint
	for i := range d.all {
		to := d.all[i].to
		if name, ok := topics[to.Endpoint]; ok && name != to.Name {
			return true
		}
		topics[to.Endpoint] = to.Name
	}
	return false
}

// review moves a detour to its current phase. It returns false if the detour has ended.
func (c *congestion) review(via *detour) bool {
	o, unsent := c.e.outageOf(via.to, true), c.e.o.Local.Unsent(via.to)
	switch {
	case o.blame == fate.BlameDestination && o.silent: // its unconfirmed publishes return to the journal
		via.used, via.closing = true, false
	case o.blame != fate.BlameDependency, !via.slow && (!via.used || unsent == local.NoneUnsent):
		c.end(via)
		return false
	default:
		via.closing = !via.slow && unsent == local.FewUnsent && c.e.Phase() == Running
	}
	return true
}

// end forgets a detour, and sends the publishes that were withheld for it.
func (c *congestion) end(via *detour) {
	delete(c.detours, via.to)
	var waiting []*sends
	c.e.Lock.Lock()
	for _, s := range c.e.active {
		if d, ok := s.waiter.current.(*sends); ok && d.behind.CompareAndSwap(via, nil) {
			waiting = append(waiting, d)
		}
	}
	sortByArrival(waiting)
	c.e.Lock.Unlock()
	for _, d := range waiting {
		for i := range d.all {
			if one := &d.all[i]; one.withheld {
				one.window.Send(&one.Item)
			}
		}
	}
}
