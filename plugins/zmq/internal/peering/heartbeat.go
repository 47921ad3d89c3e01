// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/internal/sockpoll"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// maxMissedHeartbeats is how many heartbeats may go unanswered.
const maxMissedHeartbeats = 3

// Every probeInterval, the watcher asks the kernel whether the peer's machine still
// acknowledges TCP data. It closes the peer if data stays unacknowledged for
// ackTimeout. A short heartbeat lowers that timeout, but never below minAckTimeout,
// which leaves time for retransmissions.
const (
	probeInterval = 10 * time.Second
	ackTimeout    = 30 * time.Second
	minAckTimeout = 5 * time.Second
)

var (
	errHeartbeatsUnread = errors.New("the peer does not read heartbeats")
	errBadPing          = errors.New("the peer sent a malformed PING")
)

// HandlePing answers the PING with the given body and records its time to live. The
// watcher closes a peer that is silent for that long (RFC 37, "Connection
// Heartbeating"). After an error, the caller must close the connection.
func (p *Peer) HandlePing(body []byte) error {
	ttl, context, ok := zmtp.ParsePing(body)
	if !ok {
		return errBadPing
	}
	p.notePing()
	if p.ttl.Swap(int64(ttl)) != int64(ttl) && p.wakeWatcher != nil {
		monitor.Signal(p.wakeWatcher)
	}
	if !p.pushHeartbeat(zmtp.AppendPong(nil, context)) && !p.mayHaveBacklog() {
		return errHeartbeatsUnread
	}
	return nil
}

// pushHeartbeat queues a PING or PONG, and reports false if too many are queued. A peer that has closed its
// socket answers with a reset, so it is sent nothing if that would discard its unread messages.
func (p *Peer) pushHeartbeat(frame []byte) bool {
	if resetDiscardsInput {
		if hungUp, _ := poll(p.Conn.NetConn(), sockpoll.HungUp); hungUp {
			return true
		}
	}
	return p.Out.PushCommand(frame)
}

// HandlePong records the answer to one of our PINGs. The PONG echoes the PING's context
// field, in which we sent the number of message bytes written so far. The peer has
// therefore read that many.
func (p *Peer) HandlePong(context []byte) {
	if read, n := binary.Uvarint(context); n > 0 {
		p.readByPeer.Store(read)
	}
}

// mayHaveBacklog reports whether our PINGs may be stuck behind messages that the peer
// has not read. libzmq stops reading at its high-water mark, so such a peer can be
// silent and still alive. An empty send queue is not enough to rule this out, because
// the messages may be in the peer's socket buffer.
func (p *Peer) mayHaveBacklog() bool {
	queued, _ := p.Out.Depth()
	return queued > 0 || p.Out.Written() > p.readByPeer.Load()
}

// HungUp asks the kernel whether the connection is closed, half-closed or broken, even
// if data is still unread. It cannot detect a machine that has silently disappeared.
func (p *Peer) HungUp() bool {
	hungUp, err := poll(p.Conn.NetConn(), sockpoll.HungUp)
	return err != nil || hungUp
}

// watchState is the watcher's state for one peer.
type watchState struct {
	lastPing       time.Time
	lastSignOfLife time.Time // when unread bytes were last seen, or when this process last resumed from a pause
	lastProbe      time.Time
	stuckSince     time.Time // when sent data was first seen unacknowledged; zero if none is outstanding
}

// watch sends PINGs, closes silent peers and flushes deferred log lines. It wakes for
// the next deadline and for each new peer.
func (p *Peering) watch() {
	known := map[*Peer]*watchState{}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(p.check(known, time.Now()))
		select {
		case <-timer.C:
		case <-p.wake:
		case <-p.watchCtx.Done():
			for _, l := range p.limiters.all() {
				l.Flush()
			}
			return
		}
	}
}

// check runs the due checks for all peers and returns the delay until the next one.
func (p *Peering) check(known map[*Peer]*watchState, now time.Time) time.Duration {
	next := now.Add(time.Hour)
	peers := p.Peers()
	connected := make(map[*Peer]bool, len(peers))
	for _, peer := range peers {
		connected[peer] = true
		w := known[peer]
		if w == nil {
			w = &watchState{lastPing: now, lastProbe: now}
			known[peer] = w
		}
		due, cause := w.check(peer, p.config.Heartbeat, p.probing, now)
		if cause != nil {
			peer.Close(cause)
			continue
		}
		next = earlier(next, due)
	}
	for peer := range known {
		if !connected[peer] {
			delete(known, peer)
		}
	}
	for _, l := range p.limiters.all() {
		if due, held := l.Due(); held && due.After(now) {
			next = earlier(next, due)
		} else if held {
			l.Flush()
		}
	}
	return max(next.Sub(now), time.Millisecond)
}

// check runs the due checks for one peer. It returns the time of the next check, or an
// error if the peer must be closed.
func (w *watchState) check(peer *Peer, heartbeat time.Duration, probing tcpProbing, now time.Time) (time.Time, error) {
	// A peer with a backlog cannot answer PINGs, so only the TCP check can detect that it has died. Make
	// that check as quick as the heartbeat.
	if heartbeat > 0 {
		probing.interval = min(probing.interval, heartbeat)
		probing.ackTimeout = min(probing.ackTimeout, max(maxMissedHeartbeats*heartbeat, minAckTimeout))
	}
	next := w.lastProbe.Add(probing.interval)
	if !now.Before(next) {
		w.lastProbe, next = now, now.Add(probing.interval)
		age, outstanding := lastAckAge(peer.Conn.NetConn())
		if w.isStuck(age, outstanding, probing.ackTimeout, now) {
			return next, fmt.Errorf("no TCP acknowledgement from the peer for %v", probing.ackTimeout)
		}
	}
	if heartbeat > 0 {
		if now.Sub(w.lastPing) >= 2*heartbeat { // this process was paused and skipped a PING, so excuse the peer's silence
			w.lastSignOfLife = now
		}
		if now.Sub(w.lastPing) >= heartbeat {
			w.lastPing = now
			ping := zmtp.AppendPing(nil, maxMissedHeartbeats*heartbeat, binary.AppendUvarint(nil, peer.Out.Written()))
			if !peer.pushHeartbeat(ping) && !peer.mayHaveBacklog() {
				return next, errHeartbeatsUnread
			}
		}
		next = earlier(next, w.lastPing.Add(heartbeat))
		if peer.mayHaveBacklog() {
			heartbeat = 0 // skip our heartbeat timeout, but still enforce the time to live from the peer's PINGs
		}
	}
	limit := silenceTimeout(heartbeat, time.Duration(peer.ttl.Load()))
	if limit == 0 {
		return next, nil
	}
	seen := w.lastSeen(peer)
	if now.Sub(seen) >= limit {
		// Backpressure may have kept us from reading bytes that arrived in time.
		if readable, err := poll(peer.Conn.NetConn(), sockpoll.Readable); err != nil || !readable {
			return next, fmt.Errorf("heartbeat timed out after %v", limit)
		}
		w.lastSignOfLife, seen = now, now
	}
	return earlier(next, seen.Add(limit)), nil
}

// lastSeen returns when bytes from peer were last read or seen waiting.
func (w *watchState) lastSeen(peer *Peer) time.Time {
	seen := peer.connectedAt.Add(time.Duration(peer.lastRead.Load()))
	if w.lastSignOfLife.After(seen) {
		return w.lastSignOfLife
	}
	return seen
}

// isStuck records one TCP probe, and reports whether data has been unacknowledged for the given limit.
// The age argument is the time since the last TCP ack. A large age alone proves nothing, because the data
// may just have been sent after a long idle period.
func (w *watchState) isStuck(age time.Duration, outstanding bool, limit time.Duration, now time.Time) bool {
	switch {
	case !outstanding:
		w.stuckSince = time.Time{}
	case w.stuckSince.IsZero() || age < now.Sub(w.stuckSince):
		w.stuckSince = now
	}
	return !w.stuckSince.IsZero() && now.Sub(w.stuckSince) >= limit
}

// silenceTimeout returns how long a peer may stay silent, or 0 for no limit.
func silenceTimeout(heartbeat, ttl time.Duration) time.Duration {
	limit := maxMissedHeartbeats * heartbeat
	if limit == 0 || ttl > 0 && ttl < limit {
		return ttl
	}
	return limit
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
