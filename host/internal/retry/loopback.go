// SPDX-License-Identifier: Apache-2.0

package retry

import (
	"crypto/rand"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/outbox"
)

// loopback tracks saved copies on their way through a queue that dies with this
// process. Such a copy carries a token in core.JournalHeader, and its row stays until
// the copy is itself settled.
//
// Anyone can send that header, so tokens are random, known only to this run, and valid
// only at the destination they were sent to. The transport's queue bounds their number.
type loopback struct {
	mu     sync.Mutex
	copies map[string]*Ticket
}

// Ticket links the delivery of a loopback copy to its row.
type Ticket struct {
	token    string
	record   *Record
	sent     bool
	received bool
}

// Row returns the ID of the row.
func (t *Ticket) Row() string { return t.record.ID }

// track adds a token to the task's message.
func (l *loopback) track(r *Record, task *outbox.Task) {
	t := &Ticket{token: rand.Text(), record: r}
	m, done := &task.Message.Message, task.Done
	m.Headers = append(slices.Clip(m.Headers), core.Header{Name: core.JournalHeader, Value: []byte(t.token)})
	task.Done = func(o outbox.Outcome) {
		l.mu.Lock()
		if t.sent = (Outcome{Outcome: o}).Published() && !o.Unrouted; !t.sent {
			delete(l.copies, t.token)
		}
		l.mu.Unlock()
		done(o)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.copies == nil {
		l.copies = make(map[string]*Ticket)
	}
	l.copies[t.token] = t
}

// Redeem returns the ticket of a token that was delivered at the given destination, or
// nil if this scheduler did not send it there.
func (s *Scheduler) Redeem(token []byte, at core.Destination) *Ticket {
	s.loopback.mu.Lock()
	defer s.loopback.mu.Unlock()
	t := s.loopback.copies[string(token)]
	if t == nil || t.record.Destination() != at {
		return nil
	}
	t.received = true
	return t
}

// Return ends the delivery of a loopback copy. Its row is removed only if the delivery
// was settled.
func (s *Scheduler) Return(t *Ticket, settled bool) {
	s.loopback.mu.Lock()
	_, open := s.loopback.copies[t.token]
	delete(s.loopback.copies, t.token)
	s.loopback.mu.Unlock()
	s.mu.Lock()
	running := s.phase == phaseRunning
	s.mu.Unlock()
	switch {
	case open && settled:
		s.remove(t.record, func() {})
	case open && running && s.Offloads():
		s.o.Store.Park(t.record, "the handler left the message unsettled", func(error) {})
	}
}

// Restarted reports that an endpoint's plugin was replaced, and its queue with it.
func (s *Scheduler) Restarted(endpoint string) {
	s.loopback.mu.Lock()
	defer s.loopback.mu.Unlock()
	for token, t := range s.loopback.copies {
		if t.record.Endpoint == endpoint && t.sent && !t.received {
			delete(s.loopback.copies, token)
			s.o.Store.Release(t.record)
		}
	}
}
