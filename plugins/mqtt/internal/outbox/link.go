// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const maxReceive = 1<<16 - 1

// Up starts a link and resends unconfirmed packets in their original order (section 4.4).
func (o *Outbox) Up(l Link, s Server) {
	if s.ReceiveMaximum <= 0 {
		s.ReceiveMaximum = maxReceive
	}
	o.mu.Lock()
	o.unlink(EndOther)
	o.link, o.broken, o.server = l, false, s
	o.quota = min(o.c.Window, s.ReceiveMaximum)
	o.stopTimer()
	switch {
	case !s.Present:
		o.ids.setStale(false)
		o.renew()
	case !o.begun:
		o.ids.setStale(true)
	}
	o.begun = true
	o.withdraw()
	o.inflight = 0
	for e := o.released.first; e != nil; e = e.next {
		e.recovered = true
		o.inflight++
		o.pubrel(e.id, packet.CodeSuccess)
	}
	o.next = o.queue.first
	o.birth = birth{due: o.c.Birth != nil}
	o.startIsolation()
	o.pump()
	o.unlock()
}

// renew prepares for a new session. QoS 2 messages that may have arrived are not
// resent, because that could duplicate them.
func (o *Outbox) renew() {
	for e := o.released.first; e != nil; e = o.released.first {
		o.finish(e, pluginapi.Unknown(sessionLost(e)))
	}
	for e := o.queue.first; e != nil; {
		following := e.next
		if e.sent && e.post.QoS == 2 {
			o.finish(e, pluginapi.Unknown(sessionLost(e)))
		}
		e.sent = false
		e = following
	}
}

// withdraw refuses the unsent retry copies whose originals the broker will redeliver.
func (o *Outbox) withdraw() {
	for e := o.queue.first; e != nil; {
		following := e.next
		if e.post.Carried && !e.maybe && o.c.Returns(&e.post.Carry) {
			o.finish(e, pluginapi.Refused(returning(e.post.Message.Name)))
		}
		e = following
	}
}

// Down ends a link. code is the reason code of the broker's DISCONNECT, or 0 if it sent none.
func (o *Outbox) Down(l Link, end End, code byte) {
	o.mu.Lock()
	if o.link != l {
		o.mu.Unlock()
		return
	}
	// HiveMQ refuses a forbidden message and then disconnects with the same code. That message has
	// its receipt, and the unconfirmed ones are not to blame.
	if slices.Contains(o.refusedWith, code) {
		end = EndOther
	}
	o.unlink(end)
	o.giveUp()
	if o.count > 0 {
		o.arm(o.since.Add(o.c.Wait))
	}
	o.unlock()
}

// unlink detaches the current link, and records which messages were fully written. A broker cannot
// have processed a partial packet.
func (o *Outbox) unlink(end End) {
	if o.link == nil {
		return
	}
	written := o.link.Written()
	o.confirmWritten(written)
	o.unwritten = nil
	o.refusedWith = nil
	o.endBirth(end)
	o.blame(written, end)
	o.suspect.endIsolation(o)
	for e := o.queue.first; e != nil && e != o.next; e = e.next {
		if e.given && e.mark <= written {
			e.sent, e.maybe = true, true
		}
		e.tried = e.tried || e.given
		e.given = false
	}
	for e := o.released.first; e != nil; e = e.next {
		e.given = false
	}
	o.link, o.unflushed, o.releasing, o.inflight, o.strays = nil, false, false, 0, 0
	o.next, o.since = o.queue.first, time.Now()
}
