// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
)

// sentBeforeShutdown starts the Reason of a row whose copy waits at the broker; the copy's token follows.
// The next run expects that copy instead of publishing a duplicate.
const sentBeforeShutdown = "published before the last shutdown, with the token "

// Ticket links a published copy that will return to this host with its journal row. The row stays until
// the copy is settled. The copy carries the ticket's token in core.JournalHeader.
//
// Anyone can send that header, so tokens are random and valid only at the destination they
// were sent to. Other hosts that receive the copy do not know the token and ignore it.
type Ticket struct {
	token  string
	record *Record
	lane   *lane // the pacer's queue for the copy, or nil

	// Guarded by the pacer's lock.
	sent     bool
	received bool
	entered  time.Time // when the copy entered the pacer's window; zero if it is not in the window
	absence  absence
}

// Row returns the ID of the copy's journal row.
func (t *Ticket) Row() string { return t.record.ID }

// Redelivers reports whether a broker keeps the copy while it is unacked, across restarts.
func (t *Ticket) Redelivers() bool { return t.record.Retains == core.RetainTransport }

// watched reports whether a broker has the copy, and could drop it.
func (t *Ticket) watched() bool { return t.lane != nil && t.lane.reader != nil }

// Redeem returns the ticket of a token that a subscription received at the given
// destination, or nil if this scheduler did not send it there.
func (s *Scheduler) Redeem(token []byte, at core.Destination, subscription string) *Ticket {
	p := &s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tickets[string(token)]
	if t == nil || t.record.Destination() != at || t.watched() && t.lane.key.reader != subscription {
		return nil
	}
	t.received, t.absence.idle = true, 0
	if !t.entered.IsZero() {
		t.lane.adapt(time.Since(t.entered))
		p.leaveWindow(t)
	}
	return t
}

// Return ends the delivery of a ticket's copy. Its row is removed only if the delivery
// was settled.
func (s *Scheduler) Return(t *Ticket, settled bool) {
	p := &s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.tickets[t.token] != t:
	case settled:
		p.close(t)
		p.mu.After(func() { s.remove(t.record, func() {}) })
	case t.watched():
		t.received = false // the broker will redeliver the copy, or findMissing will resend it
	default:
		p.close(t)
		if !p.stopped {
			p.mu.After(func() { s.o.Store.Park(t.record, "the handler left the message unsettled", func(error) {}) })
		}
	}
}

// Restarted reports that an endpoint's plugin was replaced. The copies in its own queue, or in
// a session that is not persistent, are gone.
func (s *Scheduler) Restarted(endpoint string) {
	p := &s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tickets {
		if t.record.Endpoint == endpoint && t.sent && !t.received && !t.Redelivers() {
			p.close(t)
			p.mu.After(func() { s.o.Store.Release(t.record) })
		}
	}
}

// track adds a token to the task's message.
func (p *pacer) track(r *Record, task *publish.Task) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := r.ticket
	if t == nil {
		t = p.issue(r, nil, rand.Text())
	}
	m, done := &task.Message.Message, task.Done
	m.Headers = append(slices.Clip(m.Headers), core.Header{Name: core.JournalHeader, Value: []byte(t.token)})
	task.Done = func(o publish.Outcome) {
		p.mu.Lock()
		t.sent = (Outcome{Outcome: o}).Published() && !o.Unrouted
		if !t.sent {
			p.close(t)
		}
		p.mu.Unlock()
		done(o)
	}
}

// markSent stores the token in the Reason of each record whose copy stays at the broker after shutdown.
func (p *pacer) markSent() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tickets {
		if t.sent && t.Redelivers() {
			t.record.Reason = sentBeforeShutdown + t.token
		}
	}
}

// The remaining methods need the lock.

func (p *pacer) issue(r *Record, l *lane, token string) *Ticket {
	t := &Ticket{token: token, record: r, lane: l}
	p.tickets[token] = t
	if l != nil {
		r.ticket = t
		l.tickets++
	}
	return t
}

// close makes a ticket's token invalid.
func (p *pacer) close(t *Ticket) {
	if p.tickets[t.token] != t {
		return
	}
	delete(p.tickets, t.token)
	if t.lane != nil {
		t.lane.tickets--
		p.leaveWindow(t)
	}
}

func (p *pacer) leaveWindow(t *Ticket) {
	if !t.entered.IsZero() {
		t.entered = time.Time{}
		t.lane.inWindow--
	}
	p.wake()
}
