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

// stallState keeps a peer from timing out while backpressure stops us from reading. Its
// PINGs are then stuck behind unread messages, and we cannot answer them. A peer that
// is known to send PINGs is therefore sent unprompted PONGs, which libzmq accepts as a
// sign of life.
//
// Other TCP peers must be sent nothing. A sender may have closed its socket with
// megabytes still in its own kernel, and any byte from us would make that kernel
// discard them. We cannot tell such a sender from one whose first PING has not reached
// us yet. The latter may time out, and we can only log a warning.
//
// An ipc sender has no such buffer, so it is always sent PONGs. The exception is a ZMTP
// 3.0 peer that has not sent a PING, because some of those reject heartbeats.
type stallState struct {
	mu                sync.Mutex
	firstPingAt       time.Time     // when the peer's first PING was seen; zero until then
	stalledBeforePing time.Duration // time not reading before the first PING; reset if the peer did not time out
	lastSearched      bufferState   // state of the socket buffer when it was last searched for a PING
}

// bufferState is a snapshot of a socket buffer, used to detect changes.
type bufferState struct {
	lastRead int64
	bytes    int
}

// AddStallTime records that we did not read from the peer for the duration d.
func (p *Peer) AddStallTime(d time.Duration) {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	if p.stall.firstPingAt.IsZero() {
		p.stall.stalledBeforePing += d
	}
}

// KeepAlive records that we did not read from the peer for the duration d, and sends a PONG if the peer may
// need one. The goroutine that reads from the peer calls it periodically while it cannot read. pingBuffered
// is true if the bytes that were read but not yet parsed contain a PING.
func (p *Peer) KeepAlive(d time.Duration, pingBuffered bool) {
	p.AddStallTime(d)
	_, ipc := p.Conn.NetConn().(*net.UnixConn)
	switch {
	case ipc && p.HungUp(): // a failed write would close our read side and lose unread messages
		return
	case pingBuffered || p.hasPinged() || p.socketHasPing():
		p.notePing()
	case !ipc || !p.Conn.AcceptsPongs():
		return
	}
	_ = p.pushHeartbeat(zmtp.AppendPong(nil, nil)) // if the command queue is full, it already holds PONGs
}

func (p *Peer) hasPinged() bool {
	p.stall.mu.Lock()
	defer p.stall.mu.Unlock()
	return !p.stall.firstPingAt.IsZero()
}

// socketHasPing reports whether the kernel's socket buffer appears to contain a PING.
// It reports false without searching if the buffer is unchanged since the last call.
func (p *Peer) socketHasPing() bool {
	now := bufferState{p.lastRead.Load(), unreadBytes(p.Conn.NetConn())}
	p.stall.mu.Lock()
	same := now == p.stall.lastSearched
	p.stall.lastSearched = now
	p.stall.mu.Unlock()
	return !same && now.bytes > 0 && zmtp.HasPing(peek(p.Conn.NetConn(), min(now.bytes, peekBytes)))
}

// notePing records that the peer sends PINGs and is about to get a PONG. A peer that has already timed out
// answers our first PONG with a TCP reset. So if the peer is still connected minPeerTimeout later, it did not
// time out, and notePing clears the recorded stall time.
func (p *Peer) notePing() {
	s := &p.stall
	s.mu.Lock()
	if s.firstPingAt.IsZero() {
		s.firstPingAt = time.Now()
	}
	due := s.stalledBeforePing > 0 && time.Since(s.firstPingAt) >= minPeerTimeout
	s.mu.Unlock()
	if due && !p.HungUp() {
		s.mu.Lock()
		s.stalledBeforePing = 0
		s.mu.Unlock()
	}
}

// warnIfTimedOut warns that a disconnected peer may have timed out and lost messages.
// That is possible if we stopped reading for at least minPeerTimeout before we saw its
// first PING.
func (p *Peering) warnIfTimedOut(peer *Peer) {
	s := &peer.stall
	s.mu.Lock()
	late := !s.firstPingAt.IsZero() && s.stalledBeforePing >= minPeerTimeout
	s.mu.Unlock()
	_, ipc := peer.Conn.NetConn().(*net.UnixConn)
	if !late || ipc || p.config.Heartbeat > 0 || p.acceptCtx.Err() != nil {
		return
	}
	remote := peer.Remote
	p.logLimited(&p.limiters.timedOut, func(times int) {
		p.log.Warn("messages may be lost: a peer disconnected after its heartbeat waited behind unread messages", "peer", remote,
			"fix", "raise the peer's ZMQ_HEARTBEAT_TIMEOUT, or set heartbeat below it if no sender closes its socket with messages unread",
			"times", times)
	})
}
