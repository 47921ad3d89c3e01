// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// defaultPartition is the partition of messages that have no scope.
const defaultPartition = "default"

// GroupChange records one step of moving a partition between group members.
type GroupChange struct {
	Step      GroupStep
	Partition string
	Member    string // the session of the partition's owner
}

// GroupStep is the kind of a [GroupChange].
type GroupStep string

// The steps. Each of the last three leaves the partition without an owner.
const (
	Assigned   GroupStep = "assigned"
	Revoked    GroupStep = "revoked" // the owner was asked to hand the partition over
	HandedOver GroupStep = "handed over"
	Left       GroupStep = "left"
	Expired    GroupStep = "expired"
)

// group is a consumer group: the subscriptions that share a name and have a session timeout. Each
// scope is a partition, which one member owns at a time. Broker.mu guards its fields.
type group struct {
	members    []*consumer  // the members, in order of joining; a disconnected member stays until it expires
	partitions []*partition // the partitions, in order of their first messages
	rotation   int          // the number of Rebalance calls
}

type partition struct {
	name    string
	owner   *consumer
	revoked bool // the owner was asked to hand the partition over, and gets no more deliveries
}

// membership is a consumer's place in its group.
type membership struct {
	group    *group
	timeout  time.Duration
	expiry   *alarm // ends the session on a timeout; nil while the consumer is not a member
	sessions int64  // the number of joins, which identifies the current session
}

// WatchGroups calls f for each change of a partition's owner. The broker is locked during the
// call. Call WatchGroups before a plugin connects.
func (b *Broker) WatchGroups(f func(GroupChange)) { b.groupWatcher = f }

// Rebalance moves each partition of a subscription's group to the next member.
func (b *Broker) Rebalance(subscription string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.group(subscription)
	g.rotation++
	b.balance(g)
	b.dispatch()
}

func (b *Broker) group(name string) *group {
	if b.groups[name] == nil {
		b.groups[name] = &group{}
	}
	return b.groups[name]
}

func partitionOf(r *record) string { return cmp.Or(r.msg.Scope, defaultPartition) }

// mayRead reports whether c may receive from r's partition, which is always true outside a group. It
// creates the partition on first use.
func (b *Broker) mayRead(c *consumer, r *record) bool {
	if c.membership == nil {
		return true
	}
	g, name := c.membership.group, partitionOf(r)
	i := slices.IndexFunc(g.partitions, func(p *partition) bool { return p.name == name })
	if i < 0 {
		i = len(g.partitions)
		g.partitions = append(g.partitions, &partition{name: name})
		b.balance(g)
	}
	return g.partitions[i].owner == c && !g.partitions[i].revoked
}

// balance assigns the unowned partitions, and revokes those that should move to another member.
func (b *Broker) balance(g *group) {
	for _, c := range g.members {
		var revoked []wire.Item
		for i, p := range g.partitions {
			switch wanted := g.members[(i+g.rotation)%len(g.members)]; {
			case p.owner == nil && wanted == c:
				p.owner = c
				b.reportStep(p, Assigned)
			case p.owner == c && wanted != c && !p.revoked:
				p.revoked = true
				revoked = append(revoked, wire.Item{Scope: p.name})
				b.reportStep(p, Revoked)
			}
		}
		if len(revoked) > 0 {
			c.peer.send(&wire.Frame{Kind: wire.Revoke, Sub: c.subID, Num: c.membership.sessions, Items: revoked})
		}
	}
}

// join makes c a member of its group.
func (b *Broker) join(c *consumer) {
	g := c.membership.group
	g.members = append(g.members, c)
	c.membership.sessions++
	b.renewSession(c)
	b.balance(g)
}

func (b *Broker) renewSession(c *consumer) {
	m := c.membership
	if m.expiry != nil {
		m.expiry.Stop()
	}
	m.expiry = b.after(m.timeout, func() { b.leave(c, Expired) })
}

// leave removes c from its group, if it has one. The plugin is not notified until its next heartbeat.
func (b *Broker) leave(c *consumer, step GroupStep) {
	m := c.membership
	if m == nil || m.expiry == nil {
		return
	}
	m.expiry.Stop()
	m.expiry = nil
	m.group.members = without(m.group.members, c)
	b.takeBack(c, step, func(*partition) bool { return true })
}

// takeBack removes the matching partitions from c, requeues their unsettled deliveries, and
// reassigns the partitions.
func (b *Broker) takeBack(c *consumer, step GroupStep, match func(*partition) bool) {
	g := c.membership.group
	for _, p := range g.partitions {
		if p.owner != c || !match(p) {
			continue
		}
		b.reportStep(p, step)
		p.owner, p.revoked = nil, false
		for _, r := range c.outstanding() {
			if partitionOf(r) == p.name {
				b.requeue(r, core.OrderPerScope, 0)
			}
		}
	}
	b.balance(g)
}

// handleGroupFrame processes a frame that only the members of a group send.
func (b *Broker) handleGroupFrame(p *peer, f *wire.Frame) {
	c := b.consumer(p, f.Sub)
	if c == nil || c.membership == nil {
		p.send(reply(f.Req, newFault(core.FaultNotFound, true, "the subscription is not in a group")))
		return
	}
	switch m := c.membership; {
	case f.Kind == wire.Heartbeat && m.expiry != nil:
		b.renewSession(c)
		p.send(reply(f.Req, nil))
	case f.Kind == wire.Heartbeat:
		p.send(&wire.Frame{Kind: wire.Expired, Sub: c.subID})
		p.send(reply(f.Req, newFault(core.FaultUnavailable, true, "the session has expired")))
		b.join(c)
	case f.Num == m.sessions:
		b.takeBack(c, HandedOver, func(p *partition) bool {
			return slices.ContainsFunc(f.Items, func(it wire.Item) bool { return it.Scope == p.name })
		})
	}
}

func (b *Broker) reportStep(p *partition, step GroupStep) {
	if b.groupWatcher != nil {
		b.groupWatcher(GroupChange{Step: step, Partition: p.name, Member: p.owner.peer.session})
	}
}
