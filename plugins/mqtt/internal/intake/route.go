// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"cmp"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// maxUnopened is how many QoS 0 messages a route keeps before its first Open.
	maxUnopened = 1024
	// maxLag is how many more messages a receiver may have queued than the idlest one before it is skipped.
	maxLag = 64
)

// Filter is a subscription at the broker.
type Filter struct {
	Wire       string // the filter as sent in SUBSCRIBE, including any $share prefix
	Filter     string // the filter without the $share prefix
	Identifier uint32
	QoS        byte
}

// Route distributes one filter's messages among its receivers, round-robin. While the route has no
// receivers, QoS 1 and 2 messages wait in it unacked.
type Route struct {
	in      *Intake
	filter  Filter
	qos     byte // the QoS that the broker granted
	members []*Receiver
	turn    int
	box     inbox // messages that wait for a receiver
	opened  bool
	fault   *core.Fault
	removed bool

	repeatedOn uint64 // the number of the latest link on which a resent message was delivered
}

// Route returns the route for f, creating it if necessary. Create the routes of a
// persistent session before Up, because unmatched messages are acked and dropped.
func (in *Intake) Route(f Filter) *Route {
	in.mu.Lock()
	defer in.unlock()
	if rt := in.routes[f.Wire]; rt != nil {
		return rt
	}
	rt := &Route{in: in, filter: f, qos: f.QoS}
	in.routes[f.Wire], in.byID[f.Identifier] = rt, rt
	in.byTopic.Add(f.Filter, rt)
	return rt
}

// Grant sets the QoS for receivers that are opened later.
func (rt *Route) Grant(qos byte) {
	rt.in.mu.Lock()
	defer rt.in.unlock()
	rt.qos = qos
}

// Open adds a receiver.
func (rt *Route) Open() *Receiver {
	in := rt.in
	in.mu.Lock()
	defer in.unlock()
	rc := &Receiver{in: in, route: rt, acks: rt.qos > 0, fault: cmp.Or(in.fault, rt.fault), wake: make(chan struct{}, 1)}
	if !rt.removed {
		rt.opened = true
		rt.members = append(rt.members, rc)
		rt.box.moveTo(&rc.box, rc)
	}
	return rc
}

func (rt *Route) leave(rc *Receiver) {
	rt.members = slices.DeleteFunc(rt.members, func(other *Receiver) bool { return other == rc })
}

// Fail makes the receivers return f once their queues are empty.
func (rt *Route) Fail(f *core.Fault) {
	rt.in.mu.Lock()
	defer rt.in.unlock()
	rt.fault = f
	for _, rc := range rt.members {
		rc.fault = f
		monitor.Signal(rc.wake)
	}
}

// Remove deletes a route whose receivers are closed, and acks its queued messages.
func (rt *Route) Remove() {
	in := rt.in
	defer in.refill()
	in.mu.Lock()
	defer in.unlock()
	if rt.removed {
		return
	}
	rt.removed = true
	delete(in.routes, rt.filter.Wire)
	if in.byID[rt.filter.Identifier] == rt {
		delete(in.byID, rt.filter.Identifier)
	}
	in.byTopic.Remove(rt.filter.Filter, func(other *Route) bool { return other == rt })
	for _, it := range rt.box.drain() {
		if it.handle.queued() {
			in.settle(it.handle)
		}
		in.discard(&it)
		in.warnings.events[unmatched].total++
	}
}

// next returns the receiver for the next message, or nil.
func (rt *Route) next() *Receiver {
	if len(rt.members) == 0 {
		return nil
	}
	rt.turn++
	rc := rt.members[rt.turn%len(rt.members)]
	lag := func(a, b *Receiver) int { return len(a.box.items) - len(b.box.items) }
	if idlest := slices.MinFunc(rt.members, lag); lag(rc, idlest) > maxLag {
		return idlest
	}
	return rc
}

// match finds a message's routes by subscription identifier. A message that came through a former filter has an
// unknown identifier, and goes to every route that matches its topic, as one of them may replace that filter.
func (in *Intake) match(name string, identifiers []uint32) []*Route {
	routes := in.matched[:0]
	isFormer := false
	for _, id := range identifiers {
		switch rt := in.byID[id]; {
		case rt == nil:
			isFormer = true
		case !slices.Contains(routes, rt):
			routes = append(routes, rt)
		}
	}
	if identified := len(routes); isFormer || identified == 0 {
		routes = in.byTopic.Match(routes[:0], []byte(name))
		if isFormer && len(routes) > identified {
			in.warnings.count(stray, name)
		}
	}
	in.matched = routes
	return routes
}
