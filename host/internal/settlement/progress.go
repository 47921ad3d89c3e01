// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/publish"
)

// Awaited is what a settlement can wait for, other than a delay.
type Awaited uint8

// The values of Awaited.
const (
	AwaitsPublish    Awaited = iota // the receipt of a handler's publish
	AwaitsCopy                      // the publish of a retry copy
	AwaitsDeadLetter                // the publish of a dead letter
	AwaitsAnswer                    // the answer to a verdict
	AwaitsJournal                   // a journal write
)

// Pending is one thing that a settlement waits for.
type Pending struct {
	ID    WaitID
	For   Awaited
	To    core.Destination // of a publish
	Fault *core.Fault      // of the latest try, if that is known
}

// WaitID identifies one wait of one settlement.
type WaitID struct {
	s     *Settlement
	token uint64
}

// Pending lists what the settlements wait for. The caller does not hold the lock.
func (e *Executor) Pending() []Pending {
	var all []Pending
	e.Lock.Lock()
	for _, s := range e.active {
		s.listPending(func(p Pending) { all = append(all, p) })
	}
	e.Lock.Unlock()
	return all
}

// listPending calls add for each thing that s waits for. The lock is held. Tasks and sends have
// locks of their own, so their part is done once it is released.
func (s *Settlement) listPending(add func(Pending)) {
	p := Pending{ID: WaitID{s, s.wait.token}}
	switch w := &s.wait; w.kind {
	case waitNone:
	case waitAnswer:
		p.For = AwaitsAnswer
		add(p)
	case waitJournal, waitLocal:
		p.For = AwaitsJournal
		add(p)
	case waitSends:
		for i := range w.sends.all {
			s.listSend(p, i, add)
		}
	case waitCopy:
		s.listCopy(p, w.task, add)
	case waitHold:
		if s.run.copy != nil && s.run.fault != nil && s.decision.route() == &s.decision.Dead {
			s.listCopy(p, nil, add) // the delay before the next try of a dead letter
		}
	}
}

func (s *Settlement) listSend(p Pending, i int, add func(Pending)) {
	d, to := s.wait.sends, s.run.result.Publishes[i].To
	p.For, p.To = AwaitsPublish, core.Destination{Endpoint: to.Endpoint, Name: strings.Clone(to.Name)} // it may point into the frame
	s.e.Lock.After(func() {
		d.mu.Lock()
		answered := d.all[i].answered
		d.mu.Unlock()
		if !answered {
			add(p)
		}
	})
}

// listCopy adds the wait for a copy or dead letter. task may be nil.
func (s *Settlement) listCopy(p Pending, task *publish.Task, add func(Pending)) {
	route := s.decision.route()
	p.For, p.To, p.Fault = AwaitsCopy, route.To, s.run.fault
	if route == &s.decision.Dead {
		p.For = AwaitsDeadLetter
	}
	s.e.Lock.After(func() {
		if task != nil {
			p.Fault = cmp.Or(task.Fault(), p.Fault)
		}
		add(p)
	})
}

// Identify returns a function that computes the ID of the message that a handler is running, and
// that needs no lock. It returns nil if the handler has returned. The caller holds the lock.
func (s *Settlement) Identify() func() string {
	if s.item == nil || s.detached {
		return nil
	}
	var stored string
	if s.replayed() {
		stored = s.item.Local.MessageID
	}
	m := s.item.Delivery().Message
	s.item.PinFrame()
	return func() string { return cmp.Or(stored, m.ID()) }
}
