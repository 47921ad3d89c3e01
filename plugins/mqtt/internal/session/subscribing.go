// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// Packet identifiers for SUBSCRIBE and UNSUBSCRIBE. The outbox uses the others.
const (
	firstID = 0xff00
	lastID  = 0xfffe
)

// Backoff after a refused resubscribe.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

type link interface {
	Subscribe(id uint16, s *paho.Subscribe) bool
	Unsubscribe(id uint16, filter string) bool
}

type route interface {
	Grant(qos byte)
	Fail(f *core.Fault)
}

type stage uint8

const (
	off     stage = iota // the filter is not needed, or the broker refused it
	wanted               // a SUBSCRIBE must be sent
	asked                // the SUBSCRIBE was sent and awaits its SUBACK
	granted              // SUBACK has arrived
)

// sub is the state of one filter.
type sub struct {
	filter  Filter
	route   route
	stage   stage
	level   byte // the QoS to request; it never rises after a grant
	id      uint16
	proven  bool      // the broker has granted the filter at least once
	rejoins bool      // this shared subscription is being renewed in a resumed session
	again   time.Time // the earliest time to retry a refused SUBSCRIBE
	retries int
	refusal *core.Fault   // the broker's refusal of a resubscribe, while that is being retried
	done    chan struct{} // closed when the broker first grants or refuses the filter
	fault   *core.Fault
}

// request is a SUBSCRIBE or UNSUBSCRIBE that the broker has not answered.
type request struct {
	sub          *sub    // nil for an UNSUBSCRIBE
	unsubscribed func()  // may be nil
	former       *former // set for the UNSUBSCRIBE of a former filter
}

// subscriptions keeps filters subscribed across lost sessions and transient refusals.
type subscriptions struct {
	log   *slog.Logger
	state func(up bool, reason string)

	mu     sync.Mutex
	link   link // the current link; nil while disconnected
	limits client.Limits
	subs   []*sub
	former []*former          // the filters that are still to be unsubscribed
	pruned chan struct{}      // closed when no former filter is left; nil unless Prune has work to do
	asks   map[uint16]request // by packet identifier
	next   uint16
	timer  *time.Timer
	timers sync.WaitGroup
	ended  *core.Fault
}

func newSubscriptions(log *slog.Logger, state func(up bool, reason string)) *subscriptions {
	return &subscriptions{log: log, state: state, asks: make(map[uint16]request), next: firstID}
}

// declare registers a filter, so that overlaps are found before subscribing.
func (s *subscriptions) declare(f Filter, r route) *sub {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := &sub{filter: f, route: r, level: f.QoS}
	s.subs = append(s.subs, u)
	return u
}

func (s *subscriptions) remove(u *sub) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.subs {
		if s.subs[i] == u {
			s.subs = append(s.subs[:i:i], s.subs[i+1:]...)
			return
		}
	}
}

// subscribe waits until the broker grants or refuses the filter.
func (s *subscriptions) subscribe(ctx context.Context, u *sub) *core.Fault {
	s.mu.Lock()
	if s.ended != nil {
		defer s.mu.Unlock()
		return s.ended
	}
	switch {
	case u.stage == granted || u.stage != off && u.proven:
		s.mu.Unlock()
		return nil
	case u.stage == off:
		u.stage, u.done, u.fault, u.again, u.retries = wanted, make(chan struct{}), nil, time.Time{}, 0
	}
	done := u.done
	s.ask()
	s.mu.Unlock()
	select {
	case <-done:
		s.mu.Lock()
		defer s.mu.Unlock()
		return u.fault
	case <-ctx.Done():
		return fault.Transient(core.FaultTimeout, "check the broker's log", "subscribe to %q: timed out waiting for the broker", u.filter.Wire())
	}
}

func (s *subscriptions) qos(u *sub) byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return u.level
}

// unsubscribe implements Route.Unsubscribe.
func (s *subscriptions) unsubscribe(u *sub, done func()) {
	if asked := s.sendUnsubscribe(u, done); !asked && done != nil {
		done()
	}
}

// sendUnsubscribe reports whether it has asked the broker.
func (s *subscriptions) sendUnsubscribe(u *sub, done func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.stage == off {
		return false
	}
	u.proven, u.rejoins = false, false
	was := u.stage
	s.answer(u, off, fault.Permanent(core.FaultCanceled, "subscribe to %q: canceled", u.filter.Wire()))
	if s.link == nil || was == wanted {
		return false
	}
	id := s.free()
	if id == 0 {
		return false
	}
	s.asks[id] = request{unsubscribed: done}
	return s.link.Unsubscribe(id, u.filter.Wire())
}

// abandon stops requesting a filter that was never granted, because that filter may be what makes
// the broker disconnect.
func (s *subscriptions) abandon(u *sub) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !u.proven {
		s.answer(u, off, fault.Permanent(core.FaultCanceled, "subscribe to %q: canceled", u.filter.Wire()))
	}
}

// up resubscribes as needed on a new connection.
func (s *subscriptions) up(l link, present bool, limits client.Limits) {
	s.mu.Lock()
	s.link, s.limits = l, limits
	clear(s.asks)
	for _, u := range s.subs {
		// After a restart, Mosquitto 2.0.11 resumes a session without its shared subscriptions.
		u.rejoins = present && u.proven && u.filter.Group != ""
		switch {
		case u.stage == asked, u.stage == granted && (!present || u.rejoins):
			u.stage, u.again, u.retries = wanted, time.Time{}, 0
		case u.stage == wanted:
			u.again, u.retries = time.Time{}, 0
		}
	}
	for _, f := range s.former {
		f.asked = false
	}
	s.ask()
	s.askFormer()
	s.report()
	s.mu.Unlock()
}

// report passes the state of a live connection to s.state. s.mu must be held, so that this state cannot
// be reported after a later disconnect.
func (s *subscriptions) report() {
	if s.link == nil {
		return
	}
	for _, u := range s.subs {
		if u.refusal != nil {
			s.state(false, u.refusal.Error())
			return
		}
	}
	s.state(true, "")
}

func (s *subscriptions) down() {
	s.mu.Lock()
	s.link = nil
	s.mu.Unlock()
}

// end fails all pending and future requests.
func (s *subscriptions) end(why *core.Fault) {
	s.mu.Lock()
	s.link, s.ended = nil, why
	if s.timer != nil && s.timer.Stop() {
		s.timers.Done()
	}
	s.timer = nil
	for _, u := range s.subs {
		s.answer(u, off, why)
	}
	s.askFormer()
	s.mu.Unlock()
	s.timers.Wait()
}

// answer moves u to the given stage and wakes the subscribe calls that wait for it. s.mu must be held.
func (s *subscriptions) answer(u *sub, to stage, why *core.Fault) {
	u.stage = to
	if u.refusal != nil {
		u.refusal = nil
		s.report()
	}
	if u.done != nil {
		u.fault = why
		close(u.done)
		u.done = nil
	}
}

// ask sends the SUBSCRIBE packets that are due, one per filter, because a packet has
// only one subscription identifier. s.mu must be held.
func (s *subscriptions) ask() {
	if s.link == nil {
		return
	}
	now := time.Now()
	var next time.Time
	for _, u := range s.subs {
		switch {
		case u.stage != wanted:
			continue
		case u.again.After(now):
			if next.IsZero() || u.again.Before(next) {
				next = u.again
			}
			continue
		}
		if f := s.refuses(u); f != nil {
			s.refused(u, f)
			continue
		}
		id := s.free()
		if id == 0 {
			break
		}
		filter := u.filter
		if u.rejoins { // skip retained messages, which Mosquitto would otherwise send again
			filter.RetainHandling = RetainNever
		}
		if !s.link.Subscribe(id, filter.request(min(u.level, s.limits.MaximumQoS), s.limits.Identifiers)) {
			break
		}
		u.stage, u.id, s.asks[id] = asked, id, request{sub: u}
	}
	s.arm(next)
}

// refuses returns a fault if this broker cannot serve u. s.mu must be held.
func (s *subscriptions) refuses(u *sub) *core.Fault {
	if f := unsupported(&u.filter, &s.limits); f != nil || s.limits.Identifiers {
		return f
	}
	for _, o := range s.subs {
		if o != u && topic.Overlap(o.filter.Name, u.filter.Name) {
			return overlapFault(&u.filter, &o.filter)
		}
	}
	return nil
}

// free returns an unused packet identifier, or 0. s.mu must be held.
func (s *subscriptions) free() uint16 {
	for range lastID - firstID + 1 {
		id := s.next
		s.next++
		if s.next > lastID {
			s.next = firstID
		}
		if _, taken := s.asks[id]; !taken {
			return id
		}
	}
	return 0
}

// acked handles a SUBACK or UNSUBACK.
func (s *subscriptions) acked(typ byte, a *packet.Suback) error {
	s.mu.Lock()
	r, known := s.asks[a.ID]
	u := r.sub
	if !known || (u == nil) != (typ == packets.UNSUBACK) || len(a.Codes) != 1 {
		s.mu.Unlock()
		return &packet.ProtocolError{Code: packet.CodeProtocolError, Type: typ, Reason: "it matches no request"}
	}
	delete(s.asks, a.ID)
	switch {
	case r.former != nil:
		s.formerAnswered(r.former, a.Codes[0])
	case u == nil || u.stage != asked || u.id != a.ID: // the filter was unsubscribed while the SUBACK was pending
	case a.Codes[0] >= packet.CodeError:
		s.refused(u, refusal(&u.filter, a.Codes[0], a.Reason))
	default:
		s.granted(u, a.Codes[0])
	}
	s.ask()
	s.askFormer()
	s.mu.Unlock()
	if r.unsubscribed != nil {
		r.unsubscribed()
	}
	return nil
}

func (s *subscriptions) granted(u *sub, qos byte) {
	if qos < u.level {
		s.log.Warn("the broker granted a lower QoS than requested", "filter", u.filter.Wire(), "asked", u.level, "granted", qos)
	}
	u.level, u.proven = min(qos, u.level), true
	u.route.Grant(u.level)
	s.answer(u, granted, nil)
}

// refused handles the broker's refusal of a filter. A first subscribe fails. A resubscribe is retried,
// because the broker's authorization backend may just be down, unless the broker cannot serve the filter
// at all. s.mu must be held.
func (s *subscriptions) refused(u *sub, f *core.Fault) {
	switch {
	case !u.proven:
		s.answer(u, off, f)
	case f.Code != core.FaultUnsupported && f.Code != core.FaultInvalid:
		if u.retries == 0 {
			s.log.Warn("the broker refused to resubscribe; retrying", "filter", u.filter.Wire(), "error", f.Error())
		}
		delay := backoff.Jitter(backoff.Delay(firstPause, lastPause, u.retries), 0.5)
		u.retries++
		u.stage, u.again, u.refusal = wanted, time.Now().Add(delay), f
		s.report()
	default:
		s.log.Error("the broker refused to resubscribe", "filter", u.filter.Wire(), "error", f.Error())
		u.proven = false
		s.answer(u, off, nil)
		u.route.Fail(f)
	}
}

// arm schedules a retry, unless one is scheduled. s.mu must be held.
func (s *subscriptions) arm(at time.Time) {
	if at.IsZero() || s.timer != nil || s.ended != nil {
		return
	}
	s.timers.Add(1)
	s.timer = time.AfterFunc(time.Until(at), func() {
		defer s.timers.Done()
		s.mu.Lock()
		if s.timer != nil {
			s.timer = nil
			s.ask()
		}
		s.mu.Unlock()
	})
}
