// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"sync"

	"github.com/longshore-go/longshore/core"
)

// Cumulative wraps a subscription whose source has cumulative acks, so that
// deliveries can be acked in any order. Each ack is accepted immediately. The
// source is acked up to the last delivery in the scope that has no unacked delivery
// before it.
//
// A released delivery stops that position from advancing: neither it nor any later
// delivery in its scope is acked, and the source's Unsettled capability decides how
// they are redelivered. This lasts until the scope is voided or the subscription
// seeks.
//
// # Caveats
//
// Handles must be comparable, and Receive must return the deliveries of a scope in
// source order.
func Cumulative(sub Subscription) Subscription {
	return &cumulative{source: sub, sourceFeatures: featuresOf(sub), scopes: make(map[string]*ackList), unsettled: make(map[any]*ackNode)}
}

// cumulative is the Subscription that Cumulative returns. It keeps one ackList per
// scope.
type cumulative struct {
	source         Subscription
	sourceFeatures features

	mu        sync.Mutex
	scopes    map[string]*ackList
	unsettled map[any]*ackNode // the node of each unsettled delivery, by handle
}

// ackList holds one scope's deliveries, oldest first, starting at the first unacked
// one. Adjacent acked deliveries share one node, so the list is at most twice as long
// as the window.
type ackList struct {
	scope      string
	head, tail *ackNode
	blocked    bool // the tail delivery will never be acked, so later deliveries are not added to the list
}

// ackNode is one delivery, or the last of several adjacent acked deliveries.
type ackNode struct {
	list       *ackList
	handle     any
	acked      bool
	prev, next *ackNode
}

// ReportProblem forwards to the source, so that a transport's tests can observe problems without a host.
func (c *cumulative) ReportProblem(report func(error)) { c.sourceFeatures.reportProblem(report) }

func (c *cumulative) features() features {
	f := c.sourceFeatures.passedThrough()
	f.releaser, f.finisher, f.checkWrapped = c, c.sourceFeatures.finisher, c.sourceFeatures.checkWrapped
	if c.sourceFeatures.seeker != nil {
		f.seeker = c
	}
	return f
}

// Profiles returns the source's profiles.
func (c *cumulative) Profiles() []core.Capabilities { return c.source.Profiles() }

// Receive calls the source, tracks its deliveries and stops tracking voided ones.
func (c *cumulative) Receive(ctx context.Context, room Room) (Batch, error) {
	b, err := c.source.Receive(ctx, room)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range b.Voids {
		c.removeVoided(&b.Voids[i])
	}
	c.track(b.Deliveries)
	return b, err
}

// track appends deliveries to their scopes' lists. The caller holds c.mu.
func (c *cumulative) track(deliveries []Delivery) {
	nodes := make([]ackNode, len(deliveries))
	var list *ackList
	for i := range deliveries {
		d, n := &deliveries[i], &nodes[i]
		if list == nil || list.scope != d.Scope {
			list = c.scopes[d.Scope]
			if list == nil {
				list = &ackList{scope: d.Scope}
				c.scopes[d.Scope] = list
			}
		}
		n.list, n.handle, c.unsettled[d.Handle] = list, d.Handle, n
		if !list.blocked { // in a blocked scope, Settle accepts the delivery's ack but does not forward it
			list.push(n)
		}
	}
}

// removeVoided stops tracking voided deliveries, so that they no longer delay the
// cumulative ack. Voiding a whole scope resets its list. If a single delivery is voided
// and will be redelivered, it blocks its scope instead. Otherwise a later cumulative
// ack would also ack it. The caller holds c.mu.
func (c *cumulative) removeVoided(v *Void) {
	match, fault := voidMatcher("cumulative subscription", v)
	if fault != nil {
		return // ignore the invalid Void; the SDK also checks it, and ends the subscription
	}
	byHandle := !v.All && len(v.Handles) > 0
	for handle, n := range c.unsettled {
		if !match(handle, n.list.scope) {
			continue
		}
		delete(c.unsettled, handle)
		switch {
		case !byHandle:
		case v.Returns:
			c.blockAt(n)
		default:
			n.list.remove(n)
		}
	}
	if byHandle {
		return
	}
	for scope := range c.scopes {
		if v.All || scope == v.Scope {
			delete(c.scopes, scope)
		}
	}
}

// blockAt ensures that no cumulative ack in n's scope covers n or any later delivery.
// The caller holds c.mu.
func (c *cumulative) blockAt(n *ackNode) {
	list := n.list
	if n.prev == nil && n.next == nil && list.head != n {
		return // do nothing: an earlier delivery already blocks the scope
	}
	list.blocked = true
	for later := n.next; later != nil; {
		next := later.next
		list.remove(later)
		later = next
	}
}

// Settle records acks and forwards one cumulative ack for each scope whose position
// advanced. Other verdicts are forwarded unchanged.
func (c *cumulative) Settle(ctx context.Context, vs []Verdict) []Result {
	out := make([]Result, len(vs))
	forward, resultIndex := c.recordAcks(vs, out)
	if len(forward) == 0 {
		return out
	}
	rs := c.source.Settle(ctx, forward)
	for i, at := range resultIndex {
		if at >= 0 {
			out[i] = Result{Status: ResultFailed}
			if at < len(rs) {
				out[i] = rs[at]
			}
		}
	}
	return out
}

// recordAcks records the acks in vs and returns the verdicts to forward to the source.
// For each vs[i], resultIndex[i] is the index of the forwarded verdict that determines
// its result. It is -1 if out[i] already holds the result.
func (c *cumulative) recordAcks(vs []Verdict, out []Result) (forward []Verdict, resultIndex []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resultIndex = make([]int, len(vs))
	ackIndex := make(map[*ackList]int) // index in forward of each scope's ack
	for i, v := range vs {
		resultIndex[i] = -1
		n := c.unsettled[v.Handle]
		switch {
		case n == nil:
			out[i] = Result{Status: ResultStale}
			continue
		case v.Kind != core.VerdictAck:
			resultIndex[i] = len(forward)
			forward = append(forward, v)
			continue
		}
		delete(c.unsettled, v.Handle)
		out[i] = Result{Status: ResultDone}
		last, moved := n.list.ack(n)
		if !moved {
			continue
		}
		v.Handle = last
		if at, ok := ackIndex[n.list]; ok {
			forward[at] = v
		} else {
			ackIndex[n.list] = len(forward)
			forward = append(forward, v)
		}
		resultIndex[i] = ackIndex[n.list]
	}
	return forward, resultIndex
}

// Release keeps cumulative acks from covering the released deliveries, and notifies the source.
func (c *cumulative) Release(handles []any) {
	c.blockAll(handles)
	if c.sourceFeatures.releaser != nil {
		c.sourceFeatures.releaser.Release(handles)
	}
}

func (c *cumulative) blockAll(handles []any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range handles {
		if n := c.unsettled[h]; n != nil {
			delete(c.unsettled, h)
			c.blockAt(n)
		}
	}
}

// Seek seeks the source and resets all scopes.
func (c *cumulative) Seek(ctx context.Context, to Position) error {
	if err := c.sourceFeatures.seeker.Seek(ctx, to); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.scopes)
	clear(c.unsettled)
	return nil
}

// Close closes the source.
func (c *cumulative) Close(ctx context.Context) error { return c.source.Close(ctx) }

func (l *ackList) push(n *ackNode) {
	n.prev = l.tail
	if l.tail != nil {
		l.tail.next = n
	} else {
		l.head = n
	}
	l.tail = n
}

func (l *ackList) remove(n *ackNode) {
	if n.prev == nil && l.head != n {
		return
	}
	if n.prev != nil {
		n.prev.next = n.next
	} else {
		l.head = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	} else {
		l.tail = n.prev
	}
	n.prev, n.next = nil, nil
}

// ack marks n as acked. If that advances the ack position, it returns the handle of the
// last delivery before the first unacked one.
func (l *ackList) ack(n *ackNode) (last any, moved bool) {
	if n.prev == nil && l.head != n {
		return nil, false // forward nothing: an earlier delivery blocks the scope
	}
	n.acked = true
	if n.prev != nil && n.prev.acked {
		l.remove(n.prev)
	}
	if n.next != nil && n.next.acked {
		next := n.next
		l.remove(n)
		n = next
	}
	if l.head != n {
		return nil, false
	}
	l.remove(n)
	return n.handle, true
}
