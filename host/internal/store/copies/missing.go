// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	watchInterval = 500 * time.Millisecond

	// A copy counts as missing once its reader has been idle for maxIdle, or maxPassed messages have overtaken it.
	// maxPassed exceeds the queues of a default MQTT broker and the plugin together. That limit doubles each time
	// the copy is resent, in case the broker's queue is longer.
	maxIdle   = 5 * time.Second
	maxPassed = 4096

	// maxPublishes is how often a copy is published if it does not reach an idle reader. No queue is
	// full then, so the copy has expired or the broker filters it.
	maxPublishes = 4
)

// Reader is a subscription of this host that receives every copy sent to a destination. Its
// methods are called with no lock held.
type Reader interface {
	// Name returns the subscription's name.
	Name() string
	// Poll reports whether a copy at the broker would be delivered at once, and how many
	// messages that could have been ahead of it have arrived since the previous call.
	Poll() (idle bool, passed uint64)
	// RedeemQueued reports to the scheduler the copies that have arrived and wait for a handler.
	RedeemQueued()
}

// absence is the evidence that a broker has dropped a copy. Elapsed time alone proves nothing,
// because the copy may wait behind a slow or paused handler.
type absence struct {
	polled bool // the copy's reader has been polled since the publish was confirmed
	idle   time.Duration
	passed uint64
	resent int
}

func (a *absence) overtaken() bool { return a.passed>>a.resent >= maxPassed }

// findMissing polls the readers, and resends the copies that should have arrived by now.
func (p *pacer) findMissing() {
	p.mu.Lock()
	defer p.mu.Unlock()
	var lanes []*lane
	for _, l := range p.lanes {
		if l.reader != nil {
			lanes = append(lanes, l)
		}
	}
	p.watching = len(lanes) > 0 && !p.stopped
	if !p.watching {
		return
	}
	p.s.o.Clock.Set(&p.watch, time.Now().Add(watchInterval))
	for _, l := range lanes {
		p.mu.After(func() {
			if overtaken := p.observe(l); overtaken {
				l.reader.RedeemQueued() // the copy may have arrived, and only be waiting for its ordering key
			}
			p.resend(l)
		})
	}
}

// observe polls the subscription that reads l's copies, and records any evidence that the broker dropped them.
func (p *pacer) observe(l *lane) (overtaken bool) {
	idle, passed := l.reader.Poll()
	p.mu.Lock()
	defer p.mu.Unlock()
	before := l.inWindow
	for _, t := range p.tickets {
		if t.lane != l || !t.sent {
			continue
		}
		a := &t.absence
		if !a.polled {
			a.polled = true
			continue
		}
		if idle {
			a.idle += watchInterval
			p.leaveWindow(t) // the reader is idle, so the copy is not in the broker's queue
		}
		a.passed += passed
		overtaken = overtaken || !t.received && a.overtaken()
	}
	if l.inWindow < before {
		l.window = min(2*l.window, maxWindow) // widen the window, so that a backlog of expired copies clears quickly
	}
	return overtaken
}

// resend puts the missing copies at the front of their queue. They keep their tokens, so a copy that
// arrives late is still recognized.
func (p *pacer) resend(l *lane) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var again []*Record
	for _, t := range p.tickets {
		a, r := t.absence, t.record
		switch {
		case p.stopped, t.lane != l, !t.sent, a.idle < maxIdle && (t.received || !a.overtaken()):
		case a.idle >= maxIdle && a.resent+1 >= maxPublishes:
			p.close(t)
			p.mu.After(func() {
				r.logFailure(slog.LevelWarn, fate.LogUnrouted, "copy is lost: the broker does not deliver it", &core.Fault{
					Code: core.FaultNotFound, Message: fmt.Sprintf("published %d times; it has expired, or the broker filters it", a.resent+1),
				})
				p.s.remove(r, func() {})
			})
		default:
			t.sent, t.received, t.absence = false, false, absence{resent: a.resent + 1}
			p.leaveWindow(t)
			again = append(again, r)
		}
	}
	p.paced.Add(int64(len(again)))
	l.waiting = slices.Insert(l.waiting, 0, again...)
}
