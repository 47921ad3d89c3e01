// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// ledger tracks which deliveries can still be settled, and collects voids for those
// that cannot. Its work per message is constant. The mutex of the receiveBuffer guards
// it.
type ledger struct {
	cumulative bool
	ordered    bool          // the subscription sorts redeliveries; see Subscription.OnUnacked
	ordersKeys bool          // the source locks a key while its messages are leased
	locksKeys  bool          // the host relies on the source's key locks; see keyedStream
	refunds    bool          // the source can requeue a delivery without counting it
	leaseTime  time.Duration // length of a new lease; 0 without leases
	onExpiry   func(*lease)  // called on a timer's goroutine when a lease expires
	onOrphan   func(*entry)  // called for a void delivery that is still leased at the broker

	scopes     map[string]*scope   // scopes that have unsettled deliveries, by name
	unsettled  int                 // deliveries that are not yet settled at the broker
	leases     map[*lease]struct{} // leases that have not ended
	identities map[string]*entry   // unsettled leased deliveries, by Delivery.Identity
	newest     map[string]*entry   // the last unsettled delivery of each key; used only if ordersKeys is set
	revokes    int                 // number of calls to revoke and revokeAll
	added      uint64              // number of deliveries added so far
	acks       lostAcks
	voids      []pluginapi.Void
	expired    []any // expired entries, reported in one Void because each Void makes the SDK scan its window
	// lapsed has the handles of the deliveries that have expired since the last Put, if the source has refunds.
	// It omits those whose key the source locks, because they keep their order without a refund.
	lapsed []any
}

// scope tracks the deliveries of one partition. If the partition is revoked and
// assigned again, it gets a new scope.
type scope struct {
	name     string
	total    int // number of deliveries in this scope so far
	finished int // number of those that are settled or void
	revoked  bool
}

// entry is the record of one delivery. The SDK gets the entry as the delivery's handle, in place of the
// handle that was passed to Put.
type entry struct {
	handle        any
	scope         *scope
	number        int // position in the scope, from 1; 0 once the entry is finished
	lease         *lease
	identity      string
	key           string // the partition key; set only if the source orders keys
	nextOfKey     *entry
	serial        uint64 // position among all deliveries
	taken         bool   // Receive has returned the delivery
	released      bool   // the host released it without a verdict; it can be handed back while leased
	extended      bool   // its latest verdict was an extension; see refundUnkept
	acking        bool   // its ack is queued, so its lease is still tracked; only if the source orders keys
	rewound       bool   // the message must run again, because an earlier message's lease expired
	expired       bool
	revokesBefore int // the value of ledger.revokes when the entry expired
}

// lease is an ack deadline. The deliveries of one Put share a lease, and an extended
// delivery gets its own.
type lease struct {
	timer     *time.Timer
	sureUntil time.Time // the lease is certainly valid at the broker until this time; the timer may fire later
	entries   []*entry  // the lease's deliveries, including those since settled or extended
	unsettled int
}

func newLedger(caps core.Capabilities, onExpiry func(*lease), onOrphan func(*entry)) ledger {
	l := ledger{cumulative: caps.Ack == core.AckCumulative, onExpiry: onExpiry, onOrphan: onOrphan, scopes: make(map[string]*scope)}
	if caps.Unsettled == core.UnsettledOnTimeout {
		l.leaseTime, l.leases, l.identities = caps.MaxHold, make(map[*lease]struct{}), make(map[string]*entry)
		l.ordersKeys, l.newest = caps.OrdersKeys, make(map[string]*entry)
		l.refunds = caps.Refunds
	}
	return l
}

func (e *entry) void() bool { return e.expired || e.scope.revoked }

// inWork reports whether the host may still start or settle this leased delivery.
func (e *entry) inWork() bool { return !e.released && !e.acking }

// accepts reports whether a verdict may be sent to the broker. An ack is sent even after the lease has
// expired, to prevent a redelivery, unless key order needs that redelivery. Nothing is sent after a
// revoke, because the handle could now refer to another message.
func (l *ledger) accepts(e *entry, kind core.VerdictKind) bool {
	return !l.revoked(e) && (!e.expired || kind == core.VerdictAck && !e.rewound && !l.ordersKeys)
}

func (l *ledger) revoked(e *entry) bool {
	if e.expired { // an expired entry's scope may be forgotten already, so assume that any later revoke affected it
		return e.revokesBefore != l.revokes
	}
	return e.scope.revoked
}

// add records deliveries and replaces their handles.
func (l *ledger) add(deliveries []pluginapi.Delivery) {
	entries := make([]entry, len(deliveries))
	var s *scope
	for i := range deliveries {
		d := &deliveries[i]
		if s == nil || s.name != d.Scope {
			s = l.scopes[d.Scope]
			if s == nil {
				s = &scope{name: d.Scope}
				l.scopes[d.Scope] = s
			}
		}
		s.total++
		l.added++
		entries[i] = entry{handle: d.Handle, scope: s, number: s.total, serial: l.added}
		d.Handle = &entries[i]
	}
	l.unsettled += len(deliveries)
	if l.leaseTime == 0 {
		return
	}
	shared := l.newLease(l.leaseTime, time.Now().Add(l.sureTime()))
	for i := range entries {
		l.join(&entries[i], shared)
		l.identify(&entries[i], string(deliveries[i].Identity))
	}
	if l.ordersKeys { // call identify first, so that a redelivery is not linked to the delivery that it replaces
		l.linkKeys(deliveries)
	}
	l.lapsed = nil
}

// identify records the identity of e, and voids an earlier delivery of the same
// message. The broker can redeliver a message before our timer ends its lease.
func (l *ledger) identify(e *entry, identity string) {
	if identity == "" {
		return
	}
	if earlier := l.identities[identity]; earlier != nil {
		l.expireEntry(earlier)
	}
	e.identity, l.identities[identity] = identity, e
}

// settle records the result of a verdict, which was sent no earlier than sentAt.
func (l *ledger) settle(v *pluginapi.Verdict, status pluginapi.ResultStatus, sentAt time.Time) {
	e, done := v.Handle.(*entry), status == pluginapi.ResultDone
	e.extended = v.Kind == core.VerdictExtend
	if l.ordered && done && isFinal(v.Kind) && !l.revoked(e) {
		l.acks.remember(e.identity, *v) // remember even a successful ack: a dead connection or failover can lose it silently
	}
	switch {
	case e.scope.revoked, e.acking:
	case l.ordersKeys && isFinal(v.Kind) && !done && e.lease != nil:
		l.expireEntry(e) // the ack failed, so this message and the later ones of its key must run again
	case status == pluginapi.ResultFailed: // the delivery stays unsettled until Read restarts or its lease expires
	case e.expired:
		if newer := l.identities[e.identity]; done && isFinal(v.Kind) && newer != nil {
			l.finish(newer)
			newer.expired = true
			l.voids = append(l.voids, pluginapi.Void{Handles: []any{newer}}) // the late ack removed the message, so it will not be redelivered
		}
	case v.Kind == core.VerdictExtend && l.locksKeys && e.lease != nil && (!done || time.Now().After(e.lease.sureUntil)):
		l.expireEntry(e) // the lease may have lapsed, so another consumer may have owned the key
	case v.Kind == core.VerdictExtend && status != pluginapi.ResultStale:
		if done && e.lease != nil {
			l.leave(e)
			l.join(e, l.newLease(v.Hold, sentAt.Add(v.Hold)))
		}
	case l.cumulative:
		l.advance(e.scope, max(e.number-e.scope.finished, 0))
	default:
		l.finish(e)
	}
	if v.Kind == core.VerdictExtend && done && e.expired {
		l.onOrphan(e)
	}
}

// finish stops tracking a delivery, unless that has already happened.
func (l *ledger) finish(e *entry) {
	if e.void() || e.number == 0 {
		return
	}
	if e.lease != nil {
		l.leave(e)
		delete(l.identities, e.identity)
	}
	if e.key != "" && l.newest[e.key] == e {
		delete(l.newest, e.key)
	}
	e.number = 0
	l.advance(e.scope, 1)
}

// advance counts n more deliveries of a scope as finished, and forgets the scope if
// none is left.
func (l *ledger) advance(s *scope, n int) {
	l.unsettled -= n
	s.finished += n
	if s.finished == s.total && l.scopes[s.name] == s {
		delete(l.scopes, s.name)
	}
}

func (l *ledger) revoke(name string) {
	l.revokes++
	if s := l.scopes[name]; s != nil {
		s.revoked = true
		l.advance(s, s.total-s.finished)
		l.voids = append(l.voids, pluginapi.Void{Scope: name, Returns: true})
	}
}

func (l *ledger) revokeAll(returns bool) {
	l.revokes++
	if len(l.scopes) > 0 {
		l.voids = append(l.voids, pluginapi.Void{All: true, Returns: returns})
	}
	for _, s := range l.scopes {
		s.revoked = true
	}
	for lease := range l.leases {
		lease.timer.Stop()
	}
	clear(l.scopes)
	clear(l.leases)
	clear(l.identities)
	clear(l.newest)
	l.lapsed = nil
	l.unsettled, l.acks = 0, lostAcks{forgetful: l.acks.forgetful}
}

func (l *ledger) hasVoids() bool { return len(l.voids)+len(l.expired) > 0 }

func (l *ledger) takeVoids() []pluginapi.Void {
	voids := l.voids
	if len(l.expired) > 0 {
		voids = append(voids, pluginapi.Void{Handles: l.expired, Returns: true})
	}
	l.voids, l.expired = nil, nil
	return voids
}

func (l *ledger) newLease(d time.Duration, sureUntil time.Time) *lease {
	lease := &lease{sureUntil: sureUntil}
	lease.timer = time.AfterFunc(d, func() { l.onExpiry(lease) })
	l.leases[lease] = struct{}{}
	return lease
}

func (l *ledger) join(e *entry, lease *lease) {
	e.lease, lease.entries = lease, append(lease.entries, e)
	lease.unsettled++
}

func (l *ledger) leave(e *entry) {
	e.lease.unsettled--
	if e.lease.unsettled == 0 {
		e.lease.timer.Stop()
		delete(l.leases, e.lease)
	}
	e.lease = nil
}

// leased returns the unsettled deliveries that are on a lease, oldest first.
func (l *ledger) leased() (entries []*entry) {
	for lease := range l.leases {
		for _, e := range lease.entries {
			if e.lease == lease && !e.void() {
				entries = append(entries, e)
			}
		}
	}
	slices.SortFunc(entries, func(a, b *entry) int { return cmp.Compare(a.serial, b.serial) })
	return entries
}

// expire voids the deliveries that are still on a lease.
func (l *ledger) expire(lease *lease) {
	for _, e := range lease.entries {
		if e.lease == lease {
			l.expireEntry(e)
		}
	}
	delete(l.leases, lease)
}

func (l *ledger) expireEntry(e *entry) {
	if e.scope.revoked {
		if l.identities[e.identity] == e {
			delete(l.identities, e.identity)
		}
		return
	}
	l.finish(e)
	if l.refunds && e.key == "" {
		l.lapsed = append(l.lapsed, e.handle)
	}
	if e.released {
		return
	}
	e.expired, e.revokesBefore = true, l.revokes
	if !e.acking { // if the ack is queued, the host has already settled the delivery and needs no void
		l.expired = append(l.expired, e)
	}
	l.expireFollowers(e)
}
