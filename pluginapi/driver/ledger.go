// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// ledger tracks which deliveries the subscription still owns, and collects voids for the
// others. Its work per message is constant. The inbox's mutex guards it.
type ledger struct {
	cumulative bool
	hold       time.Duration // length of a new lease; 0 without leases
	onExpiry   func(*lease)  // runs on a timer's goroutine

	scopes     map[string]*scope   // those with open deliveries
	open       int                 // deliveries that are not settled at the broker
	leases     map[*lease]struct{} // the running ones
	identities map[string]*entry   // leased deliveries
	revokes    int                 // how many there have been
	voids      []pluginapi.Void
	expired    []any // entries to void, in one Void because each costs the SDK a scan
}

// scope is one period of owning a partition.
type scope struct {
	name     string
	put      int // deliveries so far
	finished int // those that are no longer open
	revoked  bool
}

// entry is an open delivery. It replaces the driver's handle on the way to the host.
type entry struct {
	handle        any
	scope         *scope
	number        int // position in the scope, from 1
	lease         *lease
	identity      string
	expired       bool
	revokesBefore int // ledger.revokes when it expired
}

// lease is the deadline of the deliveries of one Put, or of one extended delivery.
type lease struct {
	timer   *time.Timer
	entries []*entry // includes those that have left it
	open    int
}

func newLedger(caps core.Capabilities, onExpiry func(*lease)) ledger {
	l := ledger{cumulative: caps.Ack == core.AckCumulative, onExpiry: onExpiry, scopes: make(map[string]*scope)}
	if caps.Unsettled == core.UnsettledOnTimeout {
		l.hold, l.leases, l.identities = caps.MaxHold, make(map[*lease]struct{}), make(map[string]*entry)
	}
	return l
}

func (e *entry) void() bool { return e.expired || e.scope.revoked }

// accepts reports whether a verdict may go to the broker. A late ack still saves a redelivery,
// unless a revoke may have changed what its handle refers to.
func (l *ledger) accepts(e *entry, kind core.VerdictKind) bool {
	if e.expired {
		return kind == core.VerdictAck && e.revokesBefore == l.revokes
	}
	return !e.scope.revoked
}

// add records deliveries and replaces their handles.
func (l *ledger) add(deliveries []pluginapi.Delivery) {
	entries := make([]entry, len(deliveries))
	var s *scope
	for i := range deliveries {
		d := &deliveries[i]
		if s == nil || s.name != d.Scope {
			if s = l.scopes[d.Scope]; s == nil {
				s = &scope{name: d.Scope}
				l.scopes[d.Scope] = s
			}
		}
		s.put++
		entries[i] = entry{handle: d.Handle, scope: s, number: s.put}
		d.Handle = &entries[i]
	}
	l.open += len(deliveries)
	if l.hold == 0 {
		return
	}
	shared := l.newLease(l.hold)
	for i := range entries {
		l.join(&entries[i], shared)
		l.identify(&entries[i], string(deliveries[i].Identity))
	}
}

// identify voids an earlier delivery of the same message. The broker's clock can end a lease
// before ours does.
func (l *ledger) identify(e *entry, identity string) {
	if identity == "" {
		return
	}
	if earlier := l.identities[identity]; earlier != nil {
		l.expireEntry(earlier)
	}
	e.identity, l.identities[identity] = identity, e
}

// settle records the result of a verdict.
func (l *ledger) settle(v *pluginapi.Verdict, status pluginapi.ResultStatus) {
	e, done := v.Handle.(*entry), status == pluginapi.ResultDone
	switch {
	case e.scope.revoked:
	case status == pluginapi.ResultFailed: // it stays open until a new Read or its lease voids it
	case e.expired:
		if newer := l.identities[e.identity]; done && v.Kind == core.VerdictAck && newer != nil {
			l.finish(newer)
			newer.expired = true
			l.voids = append(l.voids, pluginapi.Void{Handles: []any{newer}}) // it will not come again
		}
	case v.Kind == core.VerdictExtend && status != pluginapi.ResultStale:
		if done && e.lease != nil {
			l.leave(e)
			l.join(e, l.newLease(v.Hold))
		}
	case l.cumulative:
		l.advance(e.scope, max(e.number-e.scope.finished, 0))
	default:
		l.finish(e)
	}
}

// finish removes an open delivery.
func (l *ledger) finish(e *entry) {
	if e.void() || e.number == 0 {
		return
	}
	if e.lease != nil {
		l.leave(e)
		delete(l.identities, e.identity)
	}
	e.number = 0
	l.advance(e.scope, 1)
}

// advance counts n deliveries of a scope as finished.
func (l *ledger) advance(s *scope, n int) {
	l.open -= n
	if s.finished += n; s.finished == s.put && l.scopes[s.name] == s {
		delete(l.scopes, s.name)
	}
}

func (l *ledger) revoke(name string) {
	l.revokes++
	if s := l.scopes[name]; s != nil {
		s.revoked = true
		l.advance(s, s.put-s.finished)
		l.voids = append(l.voids, pluginapi.Void{Scope: name, Returns: true})
	}
}

func (l *ledger) revokeAll(returns bool) {
	if l.revokes++; len(l.scopes) > 0 {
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
	l.open = 0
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

func (l *ledger) newLease(d time.Duration) *lease {
	lease := new(lease)
	lease.timer = time.AfterFunc(d, func() { l.onExpiry(lease) })
	l.leases[lease] = struct{}{}
	return lease
}

func (l *ledger) join(e *entry, lease *lease) {
	e.lease, lease.entries = lease, append(lease.entries, e)
	lease.open++
}

func (l *ledger) leave(e *entry) {
	if e.lease.open--; e.lease.open == 0 {
		e.lease.timer.Stop()
		delete(l.leases, e.lease)
	}
	e.lease = nil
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
	e.expired, e.revokesBefore, l.expired = true, l.revokes, append(l.expired, e)
}
