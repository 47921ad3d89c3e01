// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// silentIntervals is how many heartbeats may go unanswered.
const silentIntervals = 3

// The watcher periodically asks the kernel whether the peer's machine still
// acknowledges data. TCP_USER_TIMEOUT would do the same, but it also drops live peers
// that are just not reading.
const (
	probeInterval = 10 * time.Second
	ackTimeout    = 30 * time.Second
	minAckTimeout = 5 * time.Second // lower bound with a short heartbeat; allows for retransmissions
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
		select {
		case p.wakeWatcher <- struct{}{}:
		default: // a wakeup is already pending
		}
	}
	if !p.Out.PushCommand(zmtp.AppendPong(nil, context)) && !p.backlogged() {
		return errHeartbeatsUnread
	}
	return nil
}

// HandlePong records the answer to one of our PINGs. Its context is the number of
// message bytes written before that PING.
func (p *Peer) HandlePong(context []byte) {
	if read, n := binary.Uvarint(context); n > 0 {
		p.readByPeer.Store(read)
	}
}

// backlogged reports whether unread messages may be ahead of our PINGs. libzmq stops
// reading at its high-water mark, so silence then does not mean that it is dead. An
// empty send queue proves nothing: the backlog may be in the peer's socket buffer.
func (p *Peer) backlogged() bool {
	queued, _ := p.Out.Depth()
	return queued > 0 || p.Out.Written() > p.readByPeer.Load()
}

// HungUp asks the kernel whether the connection is closed, half-closed or broken, even
// if data is still unread. It cannot detect a machine that has silently disappeared.
func (p *Peer) HungUp() bool {
	events, err := poll(p.Conn.NetConn(), pollHungUp)
	return err != nil || events&pollHungUp != 0
}

// watchState is the watcher's state for one peer.
type watchState struct {
	lastPing   time.Time
	lastUnread time.Time // when unread bytes were last seen, or this process resumed from a pause
	lastProbe  time.Time
	stuckSince time.Time // start of the current run of probes without a new acknowledgement, or zero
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
		case <-p.watching.Done():
			for _, l := range p.limiters.all() {
				l.flush(time.Now().Add(logInterval)) // force out any deferred line
			}
			return
		}
	}
}

func (p *Peering) wakeWatcher() {
	select {
	case p.wake <- struct{}{}:
	default: // a wakeup is already pending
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
		if due := l.flush(now); !due.IsZero() {
			next = earlier(next, due)
		}
	}
	return max(next.Sub(now), time.Millisecond)
}

// check runs the due checks for one peer. It returns the time of the next check, or an
// error if the peer must be closed.
func (w *watchState) check(peer *Peer, heartbeat time.Duration, probing tcpProbing, now time.Time) (time.Time, error) {
	if heartbeat > 0 { // only TCP can tell whether a backlogged peer is still there
		probing.interval = min(probing.interval, heartbeat)
		probing.ackTimeout = min(probing.ackTimeout, max(silentIntervals*heartbeat, minAckTimeout))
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
		if now.Sub(w.lastPing) >= 2*heartbeat { // this process was paused and sent no PING
			w.lastUnread = now
		}
		if now.Sub(w.lastPing) >= heartbeat {
			w.lastPing = now
			ping := zmtp.AppendPing(nil, silentIntervals*heartbeat, binary.AppendUvarint(nil, peer.Out.Written()))
			if !peer.Out.PushCommand(ping) && !peer.backlogged() {
				return next, errHeartbeatsUnread
			}
		}
		next = earlier(next, w.lastPing.Add(heartbeat))
		if peer.backlogged() {
			heartbeat = 0 // only the peer's own TTL applies
		}
	}
	limit := silenceTimeout(heartbeat, time.Duration(peer.ttl.Load()))
	if limit == 0 {
		return next, nil
	}
	seen := w.lastSeen(peer)
	if now.Sub(seen) >= limit {
		// Backpressure may have kept us from reading bytes that arrived in time.
		if events, err := poll(peer.Conn.NetConn(), pollReadable); err != nil || events == 0 {
			return next, fmt.Errorf("heartbeat timed out after %v", limit)
		}
		w.lastUnread, seen = now, now
	}
	return earlier(next, seen.Add(limit)), nil
}

// lastSeen returns when bytes from peer were last read or seen waiting.
func (w *watchState) lastSeen(peer *Peer) time.Time {
	seen := peer.connectedAt.Add(time.Duration(peer.lastRead.Load()))
	if w.lastUnread.After(seen) {
		return w.lastUnread
	}
	return seen
}

// isStuck records one probe and reports whether data has been unacknowledged for limit.
// age is the time since the last acknowledgement. A large age alone proves nothing,
// because the data may just have been sent after a long idle period.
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
	limit := silentIntervals * heartbeat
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
