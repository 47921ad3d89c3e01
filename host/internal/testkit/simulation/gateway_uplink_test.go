// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	keepAliveTimeout = 90 * time.Second
	reconnectDelay   = 500 * time.Millisecond
	// closePoll is short, so that Close does not use up the time that a shutdown has left.
	closePoll = 10 * time.Millisecond
	// stuckAfter is how long a link may give no receipts before the host counts it as stuck.
	stuckAfter = 10 * time.Second
)

// The limits of a plugin that queues publishes while disconnected. They follow plugins/mqtt/internal/outbox.
const (
	holdTime = 20 * time.Second // how long an unsent publish waits for a connection
	// After a message has broken maxBreaks connections, the plugin refuses it for blockTime.
	maxBreaks = 8
	blockTime = time.Minute
)

var (
	errOffline   = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "no connection"}
	errForbidden = &core.Fault{Code: core.FaultDenied, Transient: true, Message: "not authorized"}
	errBreaking  = &core.Fault{Code: core.FaultInvalid, Message: "the broker disconnects whenever it receives this message"}
)

// uplink models the publishing plugin, the network and the remote broker. One goroutine runs all
// its unexported methods, apart from do, with g.mu held.
type uplink struct {
	g     *gateway
	p     *gatewayProcess
	steps chan func()
	open  context.Context // done once the plugin is closed or killed
	close context.CancelFunc

	report    func(pluginapi.LinkState)
	callbacks []func() // calls to the host, made after g.mu is released

	socket       *socket // nil without a connection
	lostAt       time.Duration
	silentSince  time.Duration // the time of the last receipt, or of the first publish after an idle period
	queued       []*post
	blockedUntil map[*reading]time.Duration
}

// socket is one connection to the remote broker.
type socket struct {
	inFlight  []*post
	busyUntil time.Duration // when the link will have transferred everything sent so far
	cutAt     time.Duration // the time from which the connection carries no data in either direction
	closed    bool          // the broker has closed the connection
	confirmed bool          // the broker has confirmed a publish on this connection
	refused   bool          // the broker has closed the connection because of a publish that it refused
}

// post is one publish in the plugin.
type post struct {
	*reading
	done        func(pluginapi.Receipt)
	fromJournal bool
	queuedAt    time.Duration // when the publish reached the plugin
	sent        bool          // the publish was sent at least once
	accepted    bool          // the publish reached the broker on the current connection
	receiptAt   time.Duration // when its receipt is due on the current connection
	breaks      int

	// These are set by excuseStuck.
	abandoned bool // a shutdown may have left the message to the source
	released  bool // another replica may have claimed its entry
}

// nextCut returns the uplink's current outage, or else its next one.
func (g *gateway) nextCut() cut {
	for _, c := range g.Cuts {
		if g.now() < c.end() {
			return c
		}
	}
	return cut{At: forever}
}

// linkTime returns when the uplink will have worked for d, counting from start. Stalls do not count.
func (g *gateway) linkTime(start, d time.Duration) time.Duration {
	end := start + d
	for _, s := range g.Stalls {
		if start < s.end() && s.At < end {
			end += s.end() - max(start, s.At)
		}
	}
	return end
}

func (p *gatewayProcess) connectUplink() (pluginapi.Conn, error) {
	if p.g.nextCut().At <= p.g.now() {
		return nil, errOffline
	}
	u := &uplink{g: p.g, p: p, steps: make(chan func()), blockedUntil: map[*reading]time.Duration{}}
	u.open, u.close = context.WithCancel(p.life)
	p.g.locked(func() { p.replica.uplink = u })
	go func() {
		for u.open.Err() == nil {
			select {
			case step := <-u.steps:
				u.g.locked(func() {
					u.excuseStuck()
					step()
				})
			case <-u.open.Done():
			}
			for _, f := range u.callbacks {
				f()
			}
			u.callbacks = nil
		}
		u.g.locked(u.exit)
	}()
	return u, nil
}

// isRunning reports whether the plugin exists, and its host has not begun to shut down.
func (u *uplink) isRunning() bool { return u != nil && u.p.running.Err() == nil }

// do passes a step to the uplink's goroutine.
func (u *uplink) do(step func()) {
	select {
	case u.steps <- step:
	case <-u.open.Done():
	}
}

func (u *uplink) after(d time.Duration, step func()) { time.AfterFunc(d, func() { u.do(step) }) }

// carry runs a step at the given time, if the current connection still works then.
func (u *uplink) carry(at time.Duration, step func()) {
	s := u.socket
	u.after(at-u.g.now(), func() {
		if u.socket == s && u.g.now() < s.cutAt {
			step()
		}
	})
}

func (u *uplink) ReportLink(report func(pluginapi.LinkState)) {
	u.do(func() {
		u.report = report
		u.g.movedAt = u.g.now() // a host that started during a cut retries its first connection with a backoff
		u.connect()
	})
}

func (*uplink) Subscribe(context.Context, pluginapi.Registration) (pluginapi.Subscription, error) {
	panic("a gateway reads only its local broker")
}

func (u *uplink) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		p := &post{reading: u.g.readingIn(msgs[i].Message.Payload), done: func(r pluginapi.Receipt) { done(i, r) }}
		u.do(func() { u.accept(p) })
	}
}

// Close waits until every publish has its receipt, even across a reconnect.
func (u *uplink) Close(ctx context.Context) ([]byte, error) {
	defer u.close()
	for {
		var pending int
		u.g.locked(func() { pending = len(u.pending()) })
		if pending == 0 || u.open.Err() != nil || !sleep(ctx, closePoll) {
			return nil, ctx.Err()
		}
	}
}

// pending returns the publishes that have no receipt.
func (u *uplink) pending() []*post {
	if u.socket == nil {
		return u.queued
	}
	return slices.Concat(u.socket.inFlight, u.queued)
}

func (u *uplink) accept(p *post) {
	u.p.note(p.reading, "reaches the plugin")
	u.g.checkBackoff(p.reading)
	p.posts++
	if len(u.queued) == 0 && u.socket != nil && len(u.socket.inFlight) == 0 {
		u.silentSince = u.g.now()
	}
	p.fromJournal, p.queuedAt = p.wasClaimed && p.awaits, u.g.now()
	switch {
	case u.g.now() < u.blockedUntil[p.reading]:
		u.answer(p, pluginapi.Refused(errBreaking))
	case u.socket == nil:
		u.holdOrFail(p)
	default:
		u.queued = append(u.queued, p)
		u.send()
	}
}

func (u *uplink) answer(p *post, r pluginapi.Receipt) {
	if r.Fault != nil {
		u.p.note(p.reading, "fails in the plugin: "+r.Fault.Message)
	} else {
		u.p.note(p.reading, "is confirmed")
		p.confirmedAt = u.g.now()
		u.g.movedAt = u.g.now()
		if u.missesShutdown(p) {
			p.resends++
		}
	}
	u.callbacks = append(u.callbacks, func() { p.done(r) })
}

// holdOrFail queues or fails a publish while there is no connection.
func (u *uplink) holdOrFail(p *post) {
	switch {
	case !u.g.Holds && p.sent:
		u.answer(p, pluginapi.Unknown(errOffline))
	case !u.g.Holds:
		u.answer(p, pluginapi.Refused(errOffline))
	case p.breaks == maxBreaks:
		u.blockedUntil[p.reading] = u.g.now() + blockTime
		u.answer(p, pluginapi.Unknown(errBreaking))
	default:
		u.queued = append(u.queued, p)
		u.after(holdTime, func() { u.expire(p) })
	}
}

// expire refuses a queued publish that was never sent, once the uplink has been down for holdTime.
func (u *uplink) expire(p *post) {
	i := slices.Index(u.queued, p)
	if i >= 0 && !p.sent && u.socket == nil && u.g.now()-u.lostAt >= holdTime {
		u.queued = slices.Delete(u.queued, i, i+1)
		u.answer(p, pluginapi.Refused(errOffline))
	}
}

func (u *uplink) send() {
	g, s := u.g, u.socket
	for len(u.queued) > 0 && len(s.inFlight) < g.Window {
		p := u.queued[0]
		u.queued = u.queued[1:]
		p.sent, p.accepted = true, false
		s.inFlight = append(s.inFlight, p)
		s.busyUntil = g.linkTime(max(s.busyUntil, g.now()), g.transferTime())
		p.receiptAt = g.linkTime(s.busyUntil, 2*g.Latency)
		u.carry(g.linkTime(s.busyUntil, g.Latency), func() { u.arrive(p) })
	}
}

// arrive simulates the remote broker receiving a publish.
func (u *uplink) arrive(p *post) {
	g, s := u.g, u.socket
	switch {
	case s.closed:
	case p.breaking:
		u.p.note(p.reading, "breaks the connection")
		s.closed = true
		p.breaks++
		u.carry(p.receiptAt, u.disconnect)
	case p.forbidden:
		s.closed = g.HangsUp
		u.carry(p.receiptAt, func() { u.refuse(p) })
	default:
		u.p.note(p.reading, "arrives")
		p.accepted = true
		g.checkOvertaking(p.reading)
		p.arrived = true
		g.arrivals = append(g.arrivals, arrival{p.reading, s, p.fromJournal, p.queuedAt})
		u.carry(p.receiptAt, func() { u.receive(pluginapi.Confirmed()) })
	}
}

// refuse gives a forbidden publish its receipt. A broker that hangs up then ends the connection.
func (u *uplink) refuse(p *post) {
	u.receive(pluginapi.Refused(errForbidden))
	u.g.countRefusal(p, u.isRunning())
	u.g.disturb()
	if u.g.HangsUp {
		u.g.checkMoving()
		u.socket.refused = true
		u.disconnect()
	}
}

// receive gives the receipt r to the oldest publish in flight.
func (u *uplink) receive(r pluginapi.Receipt) {
	s := u.socket
	p := s.inFlight[0]
	s.inFlight = s.inFlight[1:]
	s.confirmed = s.confirmed || r.Fault == nil
	u.silentSince = u.g.now()
	if p.entries > 0 {
		u.g.drainedAt = u.g.now()
	}
	u.answer(p, r)
	u.send()
}

func (u *uplink) connect() {
	g, next := u.g, u.g.nextCut()
	if next.At <= g.now() {
		u.after(next.end()+reconnectDelay-g.now(), u.connect)
		return
	}
	s := &socket{cutAt: next.At}
	u.socket = s
	noticed := next.At
	if next.Silent {
		noticed += min(next.Length, keepAliveTimeout)
	}
	u.after(noticed-g.now(), func() {
		if u.socket == s {
			u.disconnect()
		}
	})
	u.p.note(nil, "the uplink is connected")
	g.goOnline(u.p.replica)
	u.callbacks = append(u.callbacks, func() { u.report(pluginapi.LinkState{Up: true}) })
	u.send()
	if g.callsPublish() { // stored messages need a worker, and not only the link
		u.p.beginCatchUp(g.now() - u.lostAt)
	} else {
		u.watchDrain()
	}
}

func (u *uplink) disconnect() {
	u.p.note(nil, "the uplink is disconnected")
	u.g.goOffline(u.p.replica)
	u.g.disturb()
	if !u.socket.refused {
		u.g.movedAt = u.g.now()
	}
	u.callbacks = append(u.callbacks, func() { u.report(pluginapi.LinkState{Reason: errOffline.Message}) })
	pending := u.pending()
	u.dropSocket()
	u.queued = nil
	for _, p := range pending {
		u.holdOrFail(p)
	}
	u.after(reconnectDelay, u.connect)
}

// dropSocket ends the connection. The publishes in flight may then be duplicated, or suspected of causing it.
func (u *uplink) dropSocket() {
	for _, p := range u.socket.inFlight {
		if p.accepted {
			p.resends++
		}
		switch {
		case u.socket.refused:
		case u.socket.confirmed:
			p.suspicion++
		default:
			p.suspicion += strongLoss
		}
	}
	u.socket, u.lostAt = nil, u.g.now()
}

// exit ends the plugin. A publish in flight may be duplicated only if waiting would not have brought its receipt.
func (u *uplink) exit() {
	u.excuseStuck()
	if s := u.socket; s != nil {
		for _, p := range s.inFlight {
			if p.accepted && (p.receiptAt >= s.cutAt || u.missesShutdown(p)) {
				p.resends++
			}
		}
	}
	u.socket = nil
	u.queued = nil
}

// missesShutdown reports whether p's receipt comes after its host may have stopped waiting for it.
func (u *uplink) missesShutdown(p *post) bool {
	return p.receiptAt >= u.p.deadline || p.abandoned && !p.acked && p.entries == 0
}

// isStuck reports whether the plugin is disconnected, or has waited for stuckAfter without any receipt. A
// reconnect does not end that wait.
func (u *uplink) isStuck() bool {
	s := u.socket
	return s == nil || len(s.inFlight) > 0 && u.g.now()-u.silentSince >= stuckAfter
}

// excuseStuck marks the pending publishes that the host may give up because the link is stuck.
func (u *uplink) excuseStuck() {
	if !u.isStuck() {
		return
	}
	for _, p := range u.pending() {
		if p.entries == 0 && !p.acked && !u.isRunning() {
			p.abandoned = true
		}
		if u.g.Replicas > 1 && !p.released {
			p.released = true
			p.releases++
		}
	}
}
