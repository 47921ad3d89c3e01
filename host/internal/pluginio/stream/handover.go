// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxShutdownCatchUp is how long a shutdown keeps starting messages to complete a handover. Half of
// the drain limit applies if that is less.
const maxShutdownCatchUp = 10 * time.Second

// CancelLead returns how long before the end of a timeout handlers are cancelled, so that they
// can return in time.
func CancelLead(timeout time.Duration) time.Duration { return min(timeout/10, time.Second) }

// handover is a scope, such as a partition, that the source is about to give to another consumer.
// The plugin releases the scope once each of its items has a verdict.
type handover struct {
	conn *conn
	// last is the highest item ID that may still start.
	last uint64
	// overdue means that the time is almost up, so handlers are cancelled and nothing is stored.
	overdue  bool
	deadline time.Time // zero if the handover was begun by shutdown, not by the plugin
	items    int       // the number of the scope's items that are not yet recycled
	alarm    clock.Alarm
}

// Leaving reports whether the item's scope is being handed over.
func (i *Item) Leaving() bool { return i.handover != nil }

// Overdue reports whether a handover can wait no longer for the item.
func (i *Item) Overdue() bool { return i.handover != nil && i.handover.overdue }

// LeftToNextOwner reports whether a handover forbids starting the item.
func (i *Item) LeftToNextOwner() bool { return i.handover != nil && i.ID > i.handover.last }

// LeaveToNextOwner makes LeftToNextOwner true for a leaving item, and for the later ones of its
// scope, which must not overtake it. It does nothing to other items.
func (i *Item) LeaveToNextOwner() {
	if h := i.handover; h != nil {
		h.last = min(h.last, i.ID-1)
	}
}

func (c *conn) onHandover(m *transportpb.Handover) {
	c.source.FlushAcks() // the plugin releases a scope only once it has the scope's verdicts
	timeout := time.Duration(m.GetTimeout())
	// In a handover caused by a pause, no other consumer is waiting, so DrainLimit does not apply.
	forPause := c.source.withheld && !slices.ContainsFunc(c.Profiles, func(c core.Capabilities) bool {
		return c.Unsettled != core.UnsettledOnDisconnect
	})
	if limit := c.source.o.DrainLimit; limit > 0 && !forPause {
		timeout = min(timeout, limit)
	}
	deadline := time.Now().Add(timeout)
	for _, h := range c.beginHandovers(func(i *Item) bool { return slices.Contains(m.GetScopes(), i.scope) }) {
		if h.deadline.IsZero() {
			h.deadline = deadline
			c.source.o.Clock.Set(&h.alarm, deadline.Add(-CancelLead(timeout)))
		}
	}
	c.sink.Sweep(nil)
	c.sink.Wake()
}

// HandOverAll begins a handover of all partitions of a consumer group, for a shutdown. For a limited time,
// messages older than the newest started one still run. Otherwise they would leave a gap in the cumulative
// acks, and the next owner would repeat the finished messages after it.
func (s *Source) HandOverAll() {
	c := s.conn
	if c == nil {
		return
	}
	wait := maxShutdownCatchUp
	if s.o.DrainLimit > 0 {
		wait = min(wait, s.o.DrainLimit/2)
	}
	handovers := c.beginHandovers(func(i *Item) bool {
		return i.Caps.Unsettled == core.UnsettledOnRebalance && i.Caps.Ack == core.AckCumulative
	})
	for _, h := range handovers {
		if h.deadline.IsZero() {
			s.o.Clock.Set(&h.alarm, time.Now().Add(wait))
		}
	}
}

// beginHandovers marks the matching items as leaving, and returns their handovers by scope.
func (c *conn) beginHandovers(match func(*Item) bool) map[string]*handover {
	handovers := make(map[string]*handover)
	for i := c.window.first; i != nil; i = i.next {
		if i.Void() != fate.VoidLive || !i.Returns() || !match(i) {
			continue
		}
		if i.Outlasts() && !time.Now().Before(i.handover.deadline) { // its earlier handover is over
			i.leaveHandover()
		}
		if i.Leaving() {
			handovers[i.scope] = i.handover
			continue
		}
		h := handovers[i.scope]
		if h == nil {
			h = &handover{conn: c, last: c.started.highest(i.scope)}
			h.alarm.Fire = h.onAlarm
			handovers[i.scope] = h
		}
		i.handover = h
		h.items++
	}
	return handovers
}

// onAlarm first cancels the remaining handlers. At the deadline, it releases their messages, unless they outlast it.
func (h *handover) onAlarm() {
	c := h.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case h.items == 0:
		return
	case h.deadline.IsZero(): // shutdown cancels the handlers itself
		h.last = 0
	case !h.overdue:
		h.overdue, h.last = true, 0
		c.source.o.Clock.Set(&h.alarm, h.deadline)
		h.keepRunning()
	default:
		for i := c.window.first; i != nil; i = i.next {
			if i.handover == h && !i.Outlasts() {
				i.GiveBack()
			}
		}
	}
	c.sink.Sweep(nil)
}

// keepRunning extends the leases of the items that stay with their handlers, which tells the plugin not to
// refund them. Independent items also leave the handover, so that their handlers are not cancelled.
func (h *handover) keepRunning() {
	for i := h.conn.window.first; i != nil; i = i.next {
		independent := i.Independent && i.mayStay()
		if i.handover != h || !independent && !i.Outlasts() {
			continue
		}
		if independent {
			i.leaveHandover()
		}
		i.extendAt = time.Since(i.Received)
		h.conn.source.extendBy(time.Now())
	}
}

// mayStay reports whether a handover can end without the item. A source with refunds hands over messages without
// a scope only to deliver them again in order. A named scope goes to another consumer, so none of its items stays.
func (i *Item) mayStay() bool { return i.scope == "" && i.Caps.Refunds && extends(i.Caps) }

// Outlasts reports whether an overdue item keeps its lease until its cancelled handler returns, so that no other
// replica runs it meanwhile. Call RefundOutlasting then.
func (i *Item) Outlasts() bool {
	return i.Overdue() && i.running && i.mayStay() && i.Origin == FromPlugin && i.Void() == fate.VoidLive
}

// RefundOutlasting returns an item that Outlasts to its source, and ignores any later verdict for it.
func (i *Item) RefundOutlasting() {
	i.Refund()
	i.markGivenBack()
}

// endHandover releases a leaving item that has no verdict yet, because the plugin is waiting for one.
func (i *Item) endHandover() {
	if !i.settled {
		i.GiveBack()
	}
	i.leaveHandover()
}

func (i *Item) leaveHandover() {
	h := i.handover
	i.handover = nil
	h.items--
	if h.items == 0 {
		i.conn.source.o.Clock.Unset(&h.alarm)
	}
}

// startedIDs has the ID of the newest started item of each scope with cumulative acks. A
// handover finishes the items before it, or the next owner would repeat finished work.
type startedIDs struct {
	scope  string // the scope of the item that started last; its entry in the map below may be stale
	id     uint64
	others map[string]uint64
}

func (s *startedIDs) highest(scope string) uint64 {
	if scope == s.scope {
		return s.id
	}
	return s.others[scope]
}

func (s *startedIDs) add(i *Item) {
	if i.scope != s.scope {
		if s.others == nil {
			s.others = make(map[string]uint64)
		}
		s.others[s.scope] = s.id
		s.scope, s.id = i.scope, s.others[i.scope]
		if w := &i.conn.window; uint64(len(s.others)) > 2*w.limit.Messages {
			s.keepScopesOf(w)
		}
	}
	s.id = max(s.id, i.ID)
}

// keepScopesOf forgets the scopes that have no item.
func (s *startedIDs) keepScopesOf(w *window) {
	inUse := make(map[string]bool)
	for i := w.first; i != nil; i = i.next {
		inUse[i.scope] = true
	}
	maps.DeleteFunc(s.others, func(scope string, _ uint64) bool { return !inUse[scope] })
}
