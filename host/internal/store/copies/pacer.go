// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// The window limits the copies that are published and have not yet reached a handler. It stays
	// well below the 1,000 messages that MQTT brokers queue by default.
	minWindow = 8
	maxWindow = 256
	// windowDelay is how long a copy should take to reach its handler. A new message that
	// queues behind a full window waits about as long.
	windowDelay = 200 * time.Millisecond

	// Copies that a broker can drop unnoticed go out at 500 a second, after a burst of 50.
	rateInterval = 2 * time.Millisecond
	rateBurst    = 50 * rateInterval
)

// pacer keeps a backlog of due copies from flooding their destination. It holds the records
// that the store has claimed from disk, so the limit on claims bounds its memory.
//
// Its lock may be taken under a subscription's, so it calls the scheduler only from alarms.
type pacer struct {
	s       *Scheduler
	advance clock.Alarm
	watch   clock.Alarm
	paced   atomic.Int64 // records that are queued here, or on their way to the scheduler

	mu       monitor.Monitor
	stopped  bool
	watching bool
	tickets  map[string]*Ticket
	lanes    map[laneKey]*lane
}

// laneKey identifies a queue of due copies. For copies that do not return to this host, only the endpoint is set.
type laneKey struct {
	core.Destination
	reader string
}

// lane is a queue of due copies. If they return to this host, it publishes one window of them at a
// time. Otherwise it limits their rate, and the window counts the publishes that await a receipt.
type lane struct {
	key      laneKey
	reader   Reader // the subscription that receives the copies; nil unless they return through a broker
	waiting  []*Record
	window   int
	inWindow int
	tickets  int
	next     time.Time // when the rate allows another copy
}

func (l *lane) returns() bool { return l.key.Name != "" }

// adapt sizes the window by the time that a copy took to reach its handler.
func (l *lane) adapt(took time.Duration) {
	if took > windowDelay {
		l.window = max(l.window-1, minWindow)
	} else if len(l.waiting) > 0 {
		l.window = min(l.window+1, maxWindow)
	}
}

func (p *pacer) init(s *Scheduler) {
	p.s, p.tickets, p.lanes = s, make(map[string]*Ticket), make(map[laneKey]*lane)
	p.advance.Fire, p.watch.Fire = p.scheduleNext, p.findMissing
}

// add takes a due record, or returns false if its destination needs no pacing.
func (p *pacer) add(r *Record, route *fate.Route) bool {
	token, sent := strings.CutPrefix(r.Reason, sentBeforeShutdown)
	if sent {
		r.Reason = ""
	}
	key, window := laneKey{Destination: r.Destination()}, minWindow
	var reader Reader
	switch {
	case route.Returns:
		reader = p.s.o.Reader(r)
		key.reader = reader.Name()
	case r.Loopback():
	case route.Drops && r.Out.Purpose != uint8(transportpb.Purpose_PURPOSE_APPLICATION):
		key.Name, window = "", maxWindow
	default:
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[key]
	if l == nil {
		l = &lane{key: key, reader: reader, window: window}
		p.lanes[key] = l
	}
	if sent && reader != nil {
		t := p.issue(r, l, token)
		t.sent, t.entered = true, time.Now()
		l.inWindow++
	} else {
		r.claimed = time.Now()
		l.waiting = append(l.waiting, r)
		p.paced.Add(1)
	}
	if reader != nil && !p.watching {
		p.watching = true
		p.s.o.Clock.Set(&p.watch, time.Now().Add(watchInterval))
	}
	p.wake()
	return true
}

// scheduleNext schedules as many waiting records as each destination's window has room for.
func (p *pacer) scheduleNext() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for key, l := range p.lanes {
		for !p.stopped && len(l.waiting) > 0 && l.inWindow < l.window {
			r := l.waiting[0]
			l.waiting[0], l.waiting = nil, l.waiting[1:]
			enters := p.enterWindow(l, r, now)
			p.mu.After(func() {
				if enters {
					p.s.Schedule(r, 0, 0)
				}
				p.paced.Add(-1)
			})
		}
		if len(l.waiting)+l.inWindow+l.tickets == 0 && !l.next.After(now) {
			delete(p.lanes, key)
		}
	}
}

// releaseWaiting gives the store back the records that wait for a slow or paused handler. They go to the
// back of the store's queue.
func (p *pacer) releaseWaiting(endpoint string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for key, l := range p.lanes {
		if key.Endpoint != endpoint {
			continue
		}
		l.waiting = slices.DeleteFunc(l.waiting, func(r *Record) bool {
			if r.ticket != nil || now.Sub(r.claimed) < crowdedWait {
				return false
			}
			r.Due = now
			p.paced.Add(-1)
			p.mu.After(func() { p.s.o.Store.Release(r) })
			return true
		})
	}
}

// stop leaves the waiting records to the store, which releases its claims at shutdown.
func (p *pacer) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
}

// The remaining methods need the lock.

func (p *pacer) wake() { p.s.o.Clock.Set(&p.advance, time.Now()) }

// enterWindow counts r as in flight. It returns false if r was to be resent, but its copy has arrived after all.
func (p *pacer) enterWindow(l *lane, r *Record, now time.Time) bool {
	switch t := r.ticket; {
	case !l.returns():
		if l.next.Before(now) {
			l.next = now
		}
		l.next = l.next.Add(rateInterval)
		if l.next.Sub(now) > rateBurst {
			r.Due = l.next.Add(-rateBurst)
		}
		r.Done = func(Outcome) {
			p.mu.Lock()
			defer p.mu.Unlock()
			l.inWindow--
			p.wake()
		}
	case t == nil:
		p.issue(r, l, rand.Text()).entered = now
	case p.tickets[t.token] != t:
		return false
	case t.received:
		t.sent = true
		return false
	default:
		t.entered = now
	}
	l.inWindow++
	return true
}
