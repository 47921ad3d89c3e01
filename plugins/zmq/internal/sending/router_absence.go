// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// maxAbsences bounds the memory that peers use by connecting with new identities. It is the highest max_peers.
const maxAbsences = 65_536

// absence keeps the replies for a disconnected peer that can reconnect with the same identity.
//
// The replies are confirmed, like queued ones. If they were refused, their handlers would run again. If
// their receipts waited, they would fill the host's window and delay other requesters.
type absence struct {
	remote  string
	cause   error            // why the peer disconnected
	limits  sendqueue.Limits // those of the peer's send queue, so that the replies fit into its next one
	expiry  *time.Timer
	replies []*sendqueue.Shared
	bytes   int64
}

// hasFixedIdentity reports whether p gets the same identity when it reconnects.
func hasFixedIdentity(p *peering.Peer) bool {
	return len(p.Conn.PeerIdentity()) > 0 && p.Conn.PeerType() != zmq4.Req
}

// remove takes an identity from its disconnected peer, and begins an absence if the peer can return.
// r.mu must be held.
func (r *Router) remove(identity string, cause error) {
	p := r.peers[identity]
	delete(r.peers, identity)
	if !hasFixedIdentity(p) || r.closed || len(r.absences) == maxAbsences {
		return
	}
	a := &absence{remote: p.Remote, cause: cause, limits: p.Out.Limits()}
	a.expiry = time.AfterFunc(r.config.PeerWait, func() { r.giveUp(identity, a) })
	r.absences[identity] = a
}

// keep adds a reply to an absence, or returns why it does not fit. r.mu must be held.
func (r *Router) keep(a *absence, envelope []byte, m *core.Message) *core.Fault {
	reply := r.encode(envelope, m)
	size := int64(reply.Size())
	if !a.limits.Allow(len(a.replies), a.bytes, size) || r.config.Memory.Used() > r.config.TotalBytes {
		reply.Release()
		return queueFullFault(m.Name, a.remote, len(a.replies), a.bytes)
	}
	a.replies = append(a.replies, reply)
	a.bytes += size
	return nil
}

// resume ends the absence of an identity, if it has one, and queues its replies for p. It returns how
// many of them p's queue refused, which happens if p has disconnected again. r.mu must be held.
func (r *Router) resume(identity string, p *peering.Peer) (lost uint64) {
	a := r.absences[identity]
	if a == nil {
		return 0
	}
	delete(r.absences, identity)
	a.expiry.Stop()
	for _, reply := range a.replies {
		if !p.Out.PushShared(reply, sendqueue.Ticket{}) {
			lost++
		}
		reply.Release()
	}
	return lost
}

// giveUp ends an absence and counts its replies as lost, unless the peer has returned.
func (r *Router) giveUp(identity string, a *absence) {
	r.mu.Lock()
	if r.absences[identity] != a {
		r.mu.Unlock()
		return
	}
	delete(r.absences, identity)
	r.mu.Unlock()
	a.expiry.Stop()
	for _, reply := range a.replies {
		reply.Release()
	}
	r.recordLost(a.remote, uint64(len(a.replies)), a.cause)
}
