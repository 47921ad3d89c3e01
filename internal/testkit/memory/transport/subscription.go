// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

// subscription is an open subscription. It survives reconnects.
type subscription struct {
	link          *link
	id            uint32
	name          string
	profiles      []core.Capabilities
	wantsIdentity bool
	member        *member // nil unless the subscription has a group

	mu            sync.Mutex
	wake          chan struct{} // wakes Receive
	disconnects   int           // number of disconnects
	queue         []*delivery   // deliveries that have arrived but have not been passed to the host
	unsettled     map[*delivery]struct{}
	voids         []pluginapi.Void
	reports       []pluginapi.Report
	caughtUp      bool
	ended         bool
	endErr        *core.Fault
	closed        bool
	renewing      bool          // a lease renewal is scheduled
	voidsReported chan struct{} // closed once Receive has reported the deliveries that a disconnect invalidated

	// Totals for the current connection.
	handedOff, handedOffBytes int64
	reportedHandoff           int64
	sentCredit                [2]int64 // the last message and byte limits sent to the broker
}

// delivery is the handle of one delivery.
type delivery struct {
	id           uint64
	bytes        int64
	hostDelivery pluginapi.Delivery
}

func newSubscription(l *link, name string, profiles []core.Capabilities, identities bool) *subscription {
	return &subscription{
		link: l, name: name, profiles: profiles, wantsIdentity: identities,
		wake: make(chan struct{}, 1), unsettled: map[*delivery]struct{}{}, sentCredit: [2]int64{-1, -1},
	}
}

// statsFunc implements pluginapi.StatsReporter.
type statsFunc func() pluginapi.Stats

func (f statsFunc) Stats() pluginapi.Stats { return f() }

type countingSubscription struct {
	*subscription
	statsFunc
}

type countingMember struct {
	*member
	statsFunc
}

// wrap adds the pluginapi wrapper that the settings ask for.
func (s *subscription) wrap(src settings.Source) pluginapi.Subscription {
	var sub pluginapi.Subscription = s
	switch stats := s.link.transport.stats; {
	case s.member != nil && stats != nil:
		sub = countingMember{s.member, stats}
	case s.member != nil:
		sub = s.member
	case stats != nil:
		sub = countingSubscription{s, stats}
	}
	switch {
	case src.Held:
		return pluginapi.Held(sub, src.MaxHeld)
	case s.profiles[0].Ack == core.AckCumulative && !src.Raw:
		return pluginapi.Cumulative(sub)
	case src.LateAcks && s.member == nil:
		return lateAckSubscription{s}
	}
	return sub
}

func (s *subscription) subscribeFrame() *wire.Frame {
	f := &wire.Frame{Kind: wire.Subscribe, Sub: s.id, Name: s.name, Profiles: s.profiles, Flag: s.wantsIdentity}
	if s.member != nil {
		f.Num = int64(s.member.sessionTimeout)
	}
	return f
}

// Profiles returns the profiles from the settings.
func (s *subscription) Profiles() []core.Capabilities { return s.profiles }

// Receive returns the queued deliveries. If it has none, it grants the broker as much
// credit as room allows and waits.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	s.reportHandoff(false) // the host now has the previous batch
	for {
		s.link.panicIfRequested(memory.PanicReceive)
		s.mu.Lock()
		b, ok := s.takeBatch(room)
		var err error
		if !ok && s.ended && len(s.queue) == 0 {
			err = io.EOF
			if s.endErr != nil {
				err = s.endErr
			}
		}
		if ok || err != nil {
			s.mu.Unlock()
			return b, err
		}
		credit := s.creditFrame(room)
		s.mu.Unlock()
		if credit != nil {
			// A failed send needs no handling: after reconnecting, Receive sends the
			// credit again.
			_ = s.link.send(credit)
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return pluginapi.Batch{}, context.Cause(ctx)
		}
	}
}

// StopIntake tells the broker that no more deliveries will reach the host.
func (s *subscription) StopIntake() { s.reportHandoff(true) }

// reportHandoff tells the broker how many deliveries have reached the host, if
// ReportHandoffs is set.
func (s *subscription) reportHandoff(intakeStopped bool) {
	if !s.link.transport.reportsHandoffs {
		return
	}
	s.mu.Lock()
	handedOff := s.handedOff
	unchanged := s.reportedHandoff == handedOff && !intakeStopped
	s.reportedHandoff = handedOff
	s.mu.Unlock()
	if !unchanged {
		// Ignore a failed send, because the count does not matter after a disconnect.
		_ = s.link.send(&wire.Frame{Kind: wire.Handoff, Sub: s.id, Num: handedOff, Flag: intakeStopped})
	}
}

// takeBatch returns the pending voids and reports, and the deliveries that fit in room.
// The caller holds s.mu.
func (s *subscription) takeBatch(room pluginapi.Room) (b pluginapi.Batch, ok bool) {
	b.Voids, b.Reports = s.voids, s.reports
	s.voids, s.reports = nil, nil
	if s.voidsReported != nil {
		close(s.voidsReported)
		s.voidsReported = nil
	}
	n, bytes := 0, int64(0)
	for n < len(s.queue) && n < room.Messages && bytes < room.Bytes {
		d := s.queue[n]
		bytes += d.bytes
		n++
		b.Deliveries = append(b.Deliveries, d.hostDelivery)
		s.unsettled[d] = struct{}{}
	}
	s.queue = s.queue[n:]
	s.handedOff += int64(n)
	s.handedOffBytes += bytes
	if s.caughtUp && len(s.queue) == 0 {
		b.CaughtUp, s.caughtUp = true, false
	}
	return b, len(b.Voids)+len(b.Reports)+len(b.Deliveries) > 0 || b.CaughtUp
}

// creditFrame returns a Credit frame that lets the broker fill the host's free room. It
// returns nil if the limits have not changed. The caller holds s.mu.
func (s *subscription) creditFrame(room pluginapi.Room) *wire.Frame {
	limits := [2]int64{s.handedOff + int64(room.Messages), s.handedOffBytes + room.Bytes}
	if limits == s.sentCredit {
		return nil
	}
	s.sentCredit = limits
	return &wire.Frame{Kind: wire.Credit, Sub: s.id, Num: s.handedOff, Num2: limits[0], Num3: limits[1]}
}

func (s *subscription) handle(f *wire.Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer monitor.Signal(s.wake)
	switch f.Kind {
	case wire.Deliver:
		for i := range f.Items {
			s.queue = append(s.queue, s.newDelivery(&f.Items[i]))
		}
		s.scheduleRenewal()
	case wire.Voided:
		s.void(f)
	case wire.Revoke:
		s.member.revoke(f)
	case wire.Expired:
		s.member.expire()
	case wire.Report:
		s.reports = append(s.reports, pluginapi.Report{Fault: f.Fault, Position: f.Text})
	case wire.CaughtUp:
		s.caughtUp = true
	case wire.End:
		s.ended, s.endErr = true, f.Fault
	default: // ignore unknown kinds
	}
}

func (s *subscription) newDelivery(it *wire.Item) *delivery {
	d := &delivery{id: it.ID, bytes: int64(len(it.Payload))}
	for _, h := range it.Headers {
		d.bytes += int64(len(h.Name) + len(h.Value))
	}
	d.hostDelivery = pluginapi.Delivery{
		Handle:  d,
		Message: core.Message{Name: it.Name, Headers: it.Headers, Payload: it.Payload},
		Attempt: it.Attempt, Profile: it.Profile, Scope: it.Scope, Identity: it.Identity,
		Position: it.Position, Carry: it.Carry, Undecodable: it.Fault,
	}
	if it.Time != 0 {
		d.hostDelivery.PublishedAt = time.Unix(0, it.Time)
	}
	return d
}

// void discards the deliveries that the broker has voided, and queues a Void for those
// that the host already has.
func (s *subscription) void(f *wire.Frame) {
	voided := map[uint64]bool{}
	for i := range f.Items {
		voided[f.Items[i].ID] = true
	}
	s.dropQueued(func(d *delivery) bool { return voided[d.id] })
	v := pluginapi.Void{Returns: f.Flag2}
	for d := range s.unsettled {
		if voided[d.id] {
			v.Handles = append(v.Handles, d)
			delete(s.unsettled, d)
		}
	}
	if len(v.Handles) == 0 {
		return
	}
	// Flag means that the broker has no unsettled delivery left. s.unsettled may still list deliveries
	// whose acks are in flight.
	if v.Returns && f.Flag && s.hasCumulativeAcks() {
		clear(s.unsettled)
		v = voidAll()
	}
	s.voids = append(s.voids, v)
}

// dropQueued discards the matching deliveries that the host does not have yet. The caller
// holds s.mu.
func (s *subscription) dropQueued(match func(*delivery) bool) {
	kept := s.queue[:0]
	for _, d := range s.queue {
		if !match(d) {
			kept = append(kept, d)
			continue
		}
		// The broker counted this delivery against the credit. Count it here too, so
		// that both sides' totals stay equal.
		s.handedOff++
		s.handedOffBytes += d.bytes
	}
	s.queue = kept
}

// hasCumulativeAcks reports whether acks are cumulative. If all deliveries of such a
// subscription will be redelivered, it reports a Void with All set. That resets ack
// tracking, so acks for the redeliveries do not wait for the old deliveries.
func (s *subscription) hasCumulativeAcks() bool { return s.profiles[0].Ack == core.AckCumulative }

func voidAll() pluginapi.Void { return pluginapi.Void{All: true, Returns: true} }

// voidAfterDisconnect voids all deliveries after a disconnect.
func (s *subscription) voidAfterDisconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnects++
	s.queue, s.caughtUp = nil, false
	s.handedOff, s.handedOffBytes, s.reportedHandoff, s.sentCredit = 0, 0, 0, [2]int64{-1, -1}
	var lost, redelivered pluginapi.Void
	redelivered.Returns = true
	for d := range s.unsettled {
		if s.profiles[d.hostDelivery.Profile].Unsettled == core.UnsettledLost {
			lost.Handles = append(lost.Handles, d)
		} else {
			redelivered.Handles = append(redelivered.Handles, d)
		}
	}
	clear(s.unsettled)
	if s.hasCumulativeAcks() {
		redelivered = voidAll()
	}
	for _, v := range []pluginapi.Void{lost, redelivered} {
		if v.All || len(v.Handles) > 0 {
			s.voids = append(s.voids, v)
		}
	}
	if len(s.voids) > 0 && s.voidsReported == nil {
		s.voidsReported = make(chan struct{})
	}
	monitor.Signal(s.wake)
}

func (s *subscription) reopen() {
	err := s.link.callAsync(s.subscribeFrame(), func(r *wire.Frame) {
		if r == nil || r.Fault == nil {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended, s.endErr = true, r.Fault
		monitor.Signal(s.wake)
	})
	if err != nil {
		return // disconnected again
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sentCredit = [2]int64{-1, -1}
	monitor.Signal(s.wake) // a blocked Receive must send its credit again
}

// Close unsubscribes. The broker requeues the deliveries that never reached the host.
func (s *subscription) Close(ctx context.Context) error {
	err := s.link.reachPoint(ctx, memory.AtEnd, s.name)
	s.mu.Lock()
	s.closed = true
	f := &wire.Frame{Kind: wire.Unsubscribe, Sub: s.id}
	for _, d := range s.queue {
		f.Items = append(f.Items, wire.Item{ID: d.id})
	}
	s.queue = nil
	if s.voidsReported != nil {
		close(s.voidsReported)
		s.voidsReported = nil
	}
	s.mu.Unlock()
	s.link.mu.Lock()
	delete(s.link.subs, s.id)
	s.link.mu.Unlock()
	// Without a connection, the broker has already dropped the subscription.
	_, _ = s.link.call(ctx, f)
	return err
}

// Seek moves the subscription to another position in its queues.
func (s *subscription) Seek(ctx context.Context, to pluginapi.Position) error {
	f := &wire.Frame{Kind: wire.Seek, Sub: s.id, Num: int64(to.Kind), Data: to.Value}
	if to.Kind == pluginapi.PositionTime {
		f.Num2 = to.Time.UnixNano()
	}
	if _, err := s.link.call(ctx, f); err != nil {
		return asFault(err)
	}
	return nil
}
