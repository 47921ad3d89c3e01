// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/pluginapi"
)

// entry is a published message that has no receipt yet.
type entry struct {
	post   Post
	packet *packets.Publish
	size   int
	since  time.Time // when the message was queued; set only if there was no connection then

	id   uint16 // the packet identifier; 0 until assigned
	mark uint64 // the offset at which the packet ends in the link's output

	given     bool // the packet was passed to the current link
	sent      bool // the packet was fully written in this session, so a resend sets DUP
	maybe     bool // the packet was fully written in some session, so the broker may have it
	rel       bool // PUBREC has arrived
	recovered bool // PUBREL was resent on a later link
	tried     bool // the packet was passed to an earlier link
	unrouted  bool // the broker reported no subscribers

	in         *list
	prev, next *entry
}

type list struct{ first, last *entry }

func (l *list) push(e *entry) {
	e.in, e.prev, e.next = l, l.last, nil
	if l.last == nil {
		l.first = e
	} else {
		l.last.next = e
	}
	l.last = e
}

func (l *list) remove(e *entry) {
	if e.prev == nil {
		l.first = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		l.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	e.in, e.prev, e.next = nil, nil, nil
}

// answer is a receipt that has not been passed to its Done callback yet.
type answer struct {
	done    func(int, pluginapi.Receipt)
	i       int
	receipt pluginapi.Receipt
}

func (a *answer) give() { a.done(a.i, a.receipt) }

// finish removes e and queues its receipt.
func (o *Outbox) finish(e *entry, r pluginapi.Receipt) {
	o.detach(e)
	o.suspect.answered(e)
	if e.id != 0 {
		if e.given || e.rel {
			o.inflight--
		}
		o.ids.put(e.id)
	}
	o.count--
	o.bytes -= int64(e.size)
	o.answers = append(o.answers, answer{done: e.post.Done, i: e.post.I, receipt: r})
	*e = entry{}
	if o.count == 0 {
		o.stopTimer()
	}
}

func (o *Outbox) detach(e *entry) {
	if o.next == e {
		o.next = e.next
	}
	e.in.remove(e)
}

// ids allocates packet identifiers, least recently used first.
type ids struct {
	base    int
	entries []*entry // the message that uses each identifier, indexed by identifier minus base
	stale   []bool   // true for each identifier whose QoS 2 exchange an earlier process may have left open
	ring    []uint16 // the free identifiers
	first   int
	n       int
}

func (s *ids) init(n, first int) {
	s.base = first - 1
	s.entries, s.stale = make([]*entry, n+1), make([]bool, n+1)
	s.ring, s.n = make([]uint16, n), n
	for i := range s.ring {
		s.ring[i] = uint16(first + i)
	}
}

// get assigns an identifier. One is free whenever the window has room.
func (s *ids) get(e *entry) {
	e.id = s.ring[s.first]
	s.entries[int(e.id)-s.base] = e
	s.first = (s.first + 1) % len(s.ring)
	s.n--
}

func (s *ids) put(id uint16) {
	s.entries[int(id)-s.base] = nil
	s.ring[(s.first+s.n)%len(s.ring)] = id
	s.n++
}

func (s *ids) of(id uint16) *entry {
	if i := int(id) - s.base; i > 0 && i < len(s.entries) {
		return s.entries[i]
	}
	return nil
}

func (s *ids) nextIsStale() bool { return s.stale[int(s.ring[s.first])-s.base] }

// clearStale clears the stale mark of id, and reports whether it was set.
func (s *ids) clearStale(id uint16) bool {
	i := int(id) - s.base
	if i <= 0 || i >= len(s.stale) || !s.stale[i] {
		return false
	}
	s.stale[i] = false
	return true
}

func (s *ids) setStale(stale bool) {
	for i := range s.stale[1:] {
		s.stale[i+1] = stale
	}
}
