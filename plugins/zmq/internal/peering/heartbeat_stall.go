// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"sync"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// minPeerTimeout is the shortest heartbeat timeout that peers are expected to use.
const minPeerTimeout = time.Second

// peekBytes bounds the search of a socket buffer for a PING.
const peekBytes = 1 << 20

// stallState tracks a peer's heartbeats while we are not reading, so that its PINGs are
// stuck behind unread messages. A peer that has pinged is sent unprompted PONGs, which
// libzmq accepts as traffic.
//
// Other TCP peers must be sent nothing. A sender may have closed its socket with
// megabytes still in its own kernel, and any byte from us would discard them. We cannot
// tell that sender from one whose first PING is still in its kernel. The latter may
// time out, and we can only log it.
//
// An ipc sender has no such buffer, so it is always sent PONGs. The exception is a ZMTP
// 3.0 peer that has not pinged, because some of those reject heartbeats.
type stallState struct {
	mu         sync.Mutex
	firstPing  time.Time     // zero until a PING is seen
	beforePing time.Duration // time stalled before firstPing; reset once the peer has clearly survived it
	searched   bufferState   // the socket buffer at the last search
}

// bufferState detects whether a socket buffer has changed.
type bufferState struct {
	lastRead int64
	bytes    int
}

// AddStallTime records that the peer was not read for d.
func (p *Peer) AddStallTime(d time.Duration) {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	if p.stall.firstPing.IsZero() {
		p.stall.beforePing += d
	}
}

// KeepAlive calls AddStallTime, and sends a PONG if the peer may need one. The peer's
// reader calls it periodically while it cannot read. pingBuffered is true if its
// unparsed bytes contain a PING.
func (p *Peer) KeepAlive(d time.Duration, pingBuffered bool) {
	p.AddStallTime(d)
	_, ipc := p.Conn.NetConn().(*net.UnixConn)
	switch {
	case ipc && p.HungUp(): // a failed write would end the reads too
		return
	case pingBuffered || p.hasPinged() || p.pingUnread():
		p.notePing()
	case !ipc || !p.Conn.AcceptsPongs():
		return
	}
	_ = p.Out.PushCommand(zmtp.AppendPong(nil, nil)) // a full queue holds PONGs already
}

func (p *Peer) hasPinged() bool {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	return !p.stall.firstPing.IsZero()
}

// pingUnread searches the socket buffer for a PING, unless the buffer is unchanged.
func (p *Peer) pingUnread() bool {
	now := bufferState{p.lastRead.Load(), unreadBytes(p.Conn.NetConn())}
	p.stall.mu.Lock()
	same := now == p.stall.searched
	p.stall.searched = now
	p.stall.mu.Unlock()
	return !same && now.bytes > 0 && zmtp.HasPing(peek(p.Conn.NetConn(), min(now.bytes, peekBytes)))
}

// notePing records that the peer is about to be sent a PONG. A peer that has already
// timed out answers the first PONG with a reset, so one that is still connected later
// did not time out.
func (p *Peer) notePing() {
	s := &p.stall
	s.mu.Lock()
	if s.firstPing.IsZero() {
		s.firstPing = time.Now()
	}
	due := s.beforePing > 0 && time.Since(s.firstPing) >= minPeerTimeout
	s.mu.Unlock()
	if due && !p.HungUp() {
		s.mu.Lock()
		s.beforePing = 0
		s.mu.Unlock()
	}
}

// warnIfTimedOut logs a peer that ended after its first PING had waited behind its messages.
func (p *Peering) warnIfTimedOut(peer *Peer) {
	s := &peer.stall
	s.mu.Lock()
	late := !s.firstPing.IsZero() && s.beforePing >= minPeerTimeout
	s.mu.Unlock()
	_, ipc := peer.Conn.NetConn().(*net.UnixConn)
	if !late || ipc || p.config.Heartbeat > 0 || p.accepting.Err() != nil {
		return
	}
	remote := peer.Remote
	p.logLimited(&p.limiters.timedOut, func(times int) {
		p.log.Warn("messages may be lost: a peer disconnected after its heartbeat waited behind unread messages", "peer", remote,
			"fix", "raise the peer's ZMQ_HEARTBEAT_TIMEOUT, or set heartbeat below it if no sender closes its socket with messages unread",
			"times", times)
	})
}
