// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// generatedIdentityLen is the length of the random identity for a peer that has none.
const generatedIdentityLen = 16

// Router sends each reply to the peer with a given identity (RFC 28, ROUTER). An
// identity belongs to at most one peer at a time. Router is safe for concurrent use.
type Router struct {
	config Config

	mu         sync.Mutex
	peers      map[string]*peering.Peer
	identities map[*peering.Peer]string
	absences   map[string]*absence
	// Until reconnectedBy, the requesters of an earlier run may still be reconnecting. seen holds those that have.
	reconnectedBy time.Time
	seen          map[string]bool
	closed        bool
	lost          uint64 // replies that were queued but not fully written
	unlogged      uint64 // lost replies that have not been logged yet
	lastLog       time.Time
}

// NewRouter returns a Router without peers.
func NewRouter(c Config) *Router {
	c = c.withDefaults()
	return &Router{
		config: c, peers: make(map[string]*peering.Peer), identities: make(map[*peering.Peer]string),
		reconnectedBy: time.Now().Add(c.PeerWait), seen: make(map[string]bool), absences: make(map[string]*absence),
	}
}

// delimiter is the empty frame that REQ peers expect before a reply (RFC 28).
var delimiter = zmtp.AppendHead(nil, 0, true)

// IdentityError reports a peer that was rejected because its identity is in use.
type IdentityError struct {
	Identity []byte
	Peer     string // the rejected peer
	Holder   string // the peer that has the identity
}

// Error names both peers.
func (e *IdentityError) Error() string {
	return fmt.Sprintf("peer %s claims identity %x, which peer %s is using; give each peer a unique identity", e.Peer, e.Identity, e.Holder)
}

// Attach registers a peer and returns its identity: the one that it announced, or 16
// random bytes. If another connected peer has that identity, Attach returns an
// *IdentityError. If the other peer has already hung up, it is closed and replaced.
//
// A REQ peer would take a late reply from its previous connection for the reply to its
// current request. Its identity therefore gets a random suffix for each connection.
func (r *Router) Attach(p *peering.Peer) (identity []byte, err error) {
	identity = bytes.Clone(p.Conn.PeerIdentity())
	r.mu.Lock()
	if !hasFixedIdentity(p) {
		identity = append(identity[:min(len(identity), zmtp.MaxIdentity-generatedIdentityLen)], r.newIdentity()...)
	}
	former := r.peers[string(identity)]
	if former != nil && !former.HungUp() {
		r.mu.Unlock()
		return nil, &IdentityError{Identity: identity, Peer: p.Remote, Holder: former.Remote}
	}
	r.peers[string(identity)], r.identities[p] = p, string(identity)
	if time.Now().Before(r.reconnectedBy) {
		r.seen[string(identity)] = true
	}
	lost := r.resume(string(identity), p)
	r.mu.Unlock()
	r.recordLost(p.Remote, lost, peering.ErrDisconnected)
	if former != nil {
		former.Close(errReplaced)
	}
	return identity, nil
}

var errReplaced = fmt.Errorf("the peer reconnected: %w", peering.ErrDisconnected)

// newIdentity returns an unused random identity. r.mu must be held.
func (r *Router) newIdentity() []byte {
	id := make([]byte, generatedIdentityLen)
	for {
		_, _ = rand.Read(id) // it never fails
		if _, taken := r.peers[string(id)]; !taken {
			return id
		}
	}
}

// Detach removes a peer and aborts its queue with cause. Its unsent replies are counted
// as lost, because no other peer can use them.
func (r *Router) Detach(p *peering.Peer, cause error) {
	cause = causeOf(p, cause)
	r.mu.Lock()
	identity, attached := r.identities[p]
	delete(r.identities, p)
	if attached && r.peers[identity] == p {
		r.remove(identity, cause)
	}
	r.mu.Unlock()
	p.Out.Abort(cause) // the queued replies were confirmed when queued, so there is nothing to refuse
	r.recordLost(p.Remote, uint64(p.Out.Lost()), cause)
}

// recordLost counts unsent replies and logs them, at most once per lossLogInterval.
func (r *Router) recordLost(remote string, lost uint64, cause error) {
	if lost == 0 {
		return
	}
	r.mu.Lock()
	r.config.Lost.Add(int(lost))
	r.lost += lost
	r.unlogged += lost
	unlogged, total, due := r.unlogged, r.lost, time.Since(r.lastLog) >= lossLogInterval
	if due {
		r.unlogged, r.lastLog = 0, time.Now()
	}
	r.mu.Unlock()
	if due {
		r.config.Log.Warn("replies were not sent: the requester disconnected",
			"address", r.config.Address(), "peer", remote, "lost", unlogged, "total", total, "cause", cause)
	}
}

// Lost returns the number of replies that were confirmed, but not sent because their peer
// disconnected.
func (r *Router) Lost() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// Publish sends the encoded envelope and the reply m to the peer with the given
// identity. It never blocks and does not retain m.
//
// The ticket is confirmed as soon as the reply is queued, so that a requester that does
// not read cannot block the responder. For Config.PeerWait after a peer with a fixed identity
// disconnects, its replies are confirmed too, and kept until it reconnects.
//
// The ticket is refused with FaultNotFound if the peer is gone, or with a transient FaultExhausted if
// the queue is full. For Config.PeerWait after the Router is created, an unknown peer gets a
// transient FaultUnavailable. All faults name m.Name, the reply address.
func (r *Router) Publish(identity, envelope []byte, m *core.Message, t sendqueue.Ticket) {
	if f := r.queue(identity, envelope, m); f != nil {
		refuse(t, f)
		return
	}
	complete(t, queuedReceipt(true))
}

// queue queues or keeps a reply, or returns why it cannot.
func (r *Router) queue(identity, envelope []byte, m *core.Message) *core.Fault {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return closedFault(m.Name)
	}
	if p := r.peers[string(identity)]; p != nil {
		if p.Out.HasRoom() && r.push(p, envelope, m) {
			return nil
		}
		cause := p.Out.Err()
		if cause == nil {
			n, size := p.Out.Depth()
			return queueFullFault(m.Name, p.Remote, n, size)
		}
		r.remove(string(identity), cause) // Detach comes only after the peer's remaining requests are read
	}
	if a := r.absences[string(identity)]; a != nil {
		return r.keep(a, envelope, m)
	}
	if !r.seen[string(identity)] && time.Now().Before(r.reconnectedBy) {
		return peerAwayFault(m.Name, r.config.Address())
	}
	return peerGoneFault(m.Name, r.config.Address())
}

// push encodes and queues a reply. It reports false if the queue does not accept it.
func (r *Router) push(p *peering.Peer, envelope []byte, m *core.Message) bool {
	if len(envelope) == 0 && p.Conn.PeerType() == zmq4.Req {
		envelope = delimiter
	}
	reply := r.encode(envelope, m)
	defer reply.Release()
	return p.Out.PushShared(reply, sendqueue.Ticket{})
}

// encode returns the frames of a reply. The caller must release them.
func (r *Router) encode(envelope []byte, m *core.Message) *sendqueue.Shared {
	return r.config.Memory.NewShared(r.config.Framing.Size(m, message.ReplyName)+len(envelope), func(dst []byte) []byte {
		return r.config.Framing.Append(append(dst, envelope...), m, message.ReplyName)
	})
}

// Close stops accepting replies, and counts those for disconnected peers as lost. It does not wait.
func (r *Router) Close(context.Context) {
	r.mu.Lock()
	r.closed = true
	absences := maps.Clone(r.absences)
	r.mu.Unlock()
	for identity, a := range absences {
		r.giveUp(identity, a)
	}
}
