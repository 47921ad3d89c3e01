// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"sync"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// shortestTimeout is the shortest heartbeat timeout that peers are expected to use.
const shortestTimeout = time.Second

// peekBytes bounds the search of a socket buffer for a PING.
const peekBytes = 1 << 20

// stall tracks a peer's heartbeats while its messages wait unread, with its PINGs behind
// them. A peer that has pinged is sent PONGs unprompted, which libzmq accepts as traffic.
//
// Other TCP peers must be sent nothing. A sender may have closed its socket with megabytes
// still in its own kernel, which any byte from us would discard. We cannot tell that sender
// from one whose first PING is in the same place, so the latter may time out, and all we
// can do is log it. An ipc sender has no such buffer, so there only ZMTP 3.0 peers are
// left alone, because some of them reject heartbeats.
type stall struct {
	mu        sync.Mutex
	firstPing time.Time     // zero until a PING is seen
	unheard   time.Duration // stalled before firstPing; reset once the peer has outlived that
	searched  backlog       // the socket buffer at the last search
}

// backlog identifies the content of a socket buffer.
type backlog struct {
	lastRead int64
	bytes    int
}

// Stalled records that the peer was not read for d.
func (p *Peer) Stalled(d time.Duration) {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	if p.stall.firstPing.IsZero() {
		p.stall.unheard += d
	}
}

// KeepAlive is Stalled, and sends a PONG if the peer may need one. The peer's reader
// calls it periodically while it cannot read. pingBuffered reports a PING among the bytes
// that it has read but not parsed.
func (p *Peer) KeepAlive(d time.Duration, pingBuffered bool) {
	p.Stalled(d)
	_, ipc := p.Conn.NetConn().(*net.UnixConn)
	switch {
	case ipc && p.HungUp(): // a failed write would end the reads too
		return
	case pingBuffered || p.hasPinged() || p.pingUnread():
		p.notePing()
	case !ipc || !p.Conn.AcceptsPongs():
		return
	}
	_ = p.Out.Control(zmtp.AppendPong(nil, nil)) // a full queue holds PONGs already
}

func (p *Peer) hasPinged() bool {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	return !p.stall.firstPing.IsZero()
}

// pingUnread searches the socket buffer for a PING, unless the buffer is unchanged.
func (p *Peer) pingUnread() bool {
	now := backlog{p.seen.Load(), unread(p.Conn.NetConn())}
	p.stall.mu.Lock()
	same := now == p.stall.searched
	p.stall.searched = now
	p.stall.mu.Unlock()
	return !same && now.bytes > 0 && zmtp.HasPing(peek(p.Conn.NetConn(), min(now.bytes, peekBytes)))
}

// notePing records that the peer is about to be sent a PONG. One that had timed out
// answers the first with a reset, so a peer that is still there later did not time out.
func (p *Peer) notePing() {
	s := &p.stall
	s.mu.Lock()
	if s.firstPing.IsZero() {
		s.firstPing = time.Now()
	}
	due := s.unheard > 0 && time.Since(s.firstPing) >= shortestTimeout
	s.mu.Unlock()
	if due && !p.HungUp() {
		s.mu.Lock()
		s.unheard = 0
		s.mu.Unlock()
	}
}

// warnIfTimedOut logs a peer that ended after its first PING had waited behind its messages.
func (p *Peering) warnIfTimedOut(peer *Peer) {
	s := &peer.stall
	s.mu.Lock()
	late := !s.firstPing.IsZero() && s.unheard >= shortestTimeout
	s.mu.Unlock()
	_, ipc := peer.Conn.NetConn().(*net.UnixConn)
	if !late || ipc || p.config.Heartbeat > 0 || p.taking.Err() != nil {
		return
	}
	remote := peer.Remote
	p.say(&p.notices.timedOut, func(times int) {
		p.log.Warn("messages may be lost: a peer disconnected after its heartbeat waited behind unread messages", "peer", remote,
			"fix", "raise the peer's ZMQ_HEARTBEAT_TIMEOUT, or set heartbeat below it if no sender closes its socket with messages unread",
			"times", times)
	})
}
