// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/syserr"
)

// Backoff after a failed accept. The usual cause is a lack of file descriptors, so an
// immediate retry would fail too.
const (
	acceptRetryFirst = 5 * time.Millisecond
	acceptRetryMax   = time.Second
)

// evictAfter is the age at which an unfinished handshake may be evicted to make room
// for a new connection. Real peers need only a few round trips.
const evictAfter = time.Second

// errEvicted is the error of a handshake that was evicted for a new connection.
var errEvicted = errors.New("max_peers reached; closed a silent connection to accept a new one")

// accept accepts connections until the listener is closed. It never waits for a peer.
func (p *Peering) accept() {
	delays := backoff.Sequence{First: acceptRetryFirst, Limit: acceptRetryMax}
	for {
		nc, err := p.listener.Accept()
		switch {
		case p.acceptCtx.Err() != nil:
			if err == nil {
				_ = nc.Close()
			}
			return
		case err != nil:
			p.counters.acceptErrors.Add(1)
			p.logAcceptError(err)
			if !backoff.Sleep(p.acceptCtx, delays.Next()) {
				return
			}
		default:
			delays.Reset()
			p.admit(nc)
		}
	}
}

func (p *Peering) logAcceptError(err error) {
	p.logLimited(&p.limiters.accept, func(times int) {
		fix := "check the operating system's error"
		if syserr.Is(err, syscall.EMFILE, syscall.ENFILE) {
			fix = "raise the limit of open files, or lower max_peers"
		}
		p.log.Warn("cannot accept connections", "address", p.listener.address.String(), "reason", unwrapNetError(err).Error(), "fix", fix, "times", times)
	})
}

// admit starts a goroutine for an accepted connection, or closes the connection if no
// slot is free.
func (p *Peering) admit(nc net.Conn) {
	p.counters.accepted.Add(1)
	remote := p.remoteName(nc)
	s, ok := p.slots.acquire(p.acceptCtx)
	if !ok {
		_ = nc.Close()
		p.counters.tooMany.Add(1)
		p.logLimited(&p.limiters.tooMany, func(times int) {
			p.log.Warn("connection rejected: max_peers reached", "peer", remote, "max_peers", p.config.MaxPeers, "times", times)
		})
		return
	}
	p.goroutines.Go(func() {
		defer p.slots.release(s)
		peer, err := p.handshakeAccepted(s, nc, remote)
		if err != nil {
			p.logHandshakeFailure(remote, err)
			return
		}
		p.logDisconnect(peer, p.serve(peer))
	})
}

// handshakeAccepted performs the handshake of an accepted connection.
func (p *Peering) handshakeAccepted(s *slot, nc net.Conn, remote string) (*Peer, error) {
	ctx, cancel := context.WithTimeout(s.ctx, p.config.HandshakeTimeout)
	defer cancel()
	peer, err := p.handshake(ctx, nc, remote, -1)
	if err != nil {
		return nil, err
	}
	if !p.slots.establish(s) {
		p.remove(peer)
		p.closePeer(peer, errEvicted)
		return nil, errEvicted
	}
	return peer, nil
}

// slot is an accepted connection's entry in the slotPool.
type slot struct {
	ctx         context.Context // canceled to evict the handshake
	cancel      context.CancelCauseFunc
	acceptedAt  time.Time
	established bool // the handshake is complete
}

// slotPool enforces Config.MaxPeers on accepted connections.
type slotPool struct {
	limit int

	mu          sync.Mutex
	evictAfter  time.Duration // defaults to the constant evictAfter; tests override it
	used        int
	handshaking map[*slot]struct{}
}

// acquire takes a slot. If none is free, it evicts the oldest handshake that has run
// for at least evictAfter, so that silent connections cannot lock peers out.
func (p *slotPool) acquire(ctx context.Context) (*slot, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used >= p.limit {
		oldest := p.oldest()
		if oldest == nil || time.Since(oldest.acceptedAt) < p.evictAfter {
			return nil, false
		}
		delete(p.handshaking, oldest)
		p.used--
		oldest.cancel(errEvicted)
	}
	p.used++
	s := &slot{acceptedAt: time.Now()}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	p.handshaking[s] = struct{}{}
	return s, true
}

func (p *slotPool) oldest() *slot {
	var oldest *slot
	for s := range p.handshaking {
		if oldest == nil || s.acceptedAt.Before(oldest.acceptedAt) {
			oldest = s
		}
	}
	return oldest
}

// establish marks the handshake of s as complete. It reports false if s was evicted.
func (p *slotPool) establish(s *slot) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.handshaking[s]
	delete(p.handshaking, s)
	s.established = ok
	return ok
}

// release frees s.
func (p *slotPool) release(s *slot) {
	s.cancel(nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	_, handshaking := p.handshaking[s]
	delete(p.handshaking, s)
	if handshaking || s.established {
		p.used--
	}
}

// counts returns the number of used slots, and how many of them are still in the
// handshake.
func (p *slotPool) counts() (taken, handshaking int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used, len(p.handshaking)
}

// remoteName names the other end of an accepted connection for logs. An ipc peer has no
// address, so its process id is used if available.
func (p *Peering) remoteName(nc net.Conn) string {
	if u, ok := nc.(*net.UnixConn); ok {
		name := p.listener.address.String()
		if pid := peerPID(u); pid > 0 {
			name += fmt.Sprintf(" (process %d)", pid)
		}
		return name
	}
	return TCP + "://" + nc.RemoteAddr().String()
}
