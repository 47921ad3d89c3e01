// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Push sends each message to one peer, round-robin, skipping full queues (RFC 30,
// PUSH). It is safe for concurrent use.
//
// If all queues are full, messages wait for room. If no peer is connected, they wait
// for Config.PeerWait and are then refused. When a peer disconnects, its unsent
// messages go to the other peers, in order and ahead of the backlog.
type Push struct {
	config Config

	mu        sync.Mutex
	members   []*member
	next      int // index in members of the next peer to try
	backlog   backlog
	stall     stallTimer
	detaching int // the number of running Detach calls; sending pauses meanwhile, to keep the order
	closing   bool
	closed    bool
	drained   chan struct{} // signaled during Close when the backlog is empty
	changed   chan struct{} // closed to wake blocked Send calls; nil while none is blocked
}

// member is a peer in the round-robin rotation.
type member struct {
	peer *peering.Peer
	full bool // the queue rejected a message, so the peer is skipped until it has room

	written   uint64    // Queue.Written at the last stall check
	writtenAt time.Time // when Queue.Written last changed
}

// NewPush returns a Push without peers.
func NewPush(c Config) *Push {
	p := &Push{config: c.withDefaults(), drained: make(chan struct{}, 1)}
	p.backlog.timeout, p.backlog.onTimeout = p.config.PeerWait, p.expire
	p.stall.after, p.stall.check = reassignAfter, p.reassignStalled
	return p
}

// Serve attaches a peer, reads from it until it disconnects, and detaches it. It
// ignores all input except heartbeats.
func (p *Push) Serve(peer *peering.Peer) error {
	p.Attach(peer)
	err := peer.Read(func(*zmtp.Frames) error { return nil }, func() {})
	p.Detach(peer, causeOf(peer, err))
	return err
}

// Attach adds a peer to the rotation.
func (p *Push) Attach(peer *peering.Peer) {
	m := &member{peer: peer}
	peer.Out.OnRoom(func() { p.onRoom(m) })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members = append(p.members, m)
	p.backlog.disarm()
	p.flush()
}

// Detach removes a peer, aborts its queue with cause, and gives its unsent messages to
// the other peers.
func (p *Push) Detach(peer *peering.Peer, cause error) {
	p.mu.Lock()
	if !p.remove(peer) {
		p.mu.Unlock()
		return
	}
	p.detaching++
	p.mu.Unlock()
	// Call Abort without p.mu. Abort waits for the writer goroutine, which may need that lock in onRoom.
	unsent := peer.Out.Abort(cause)
	p.mu.Lock()
	p.detaching--
	p.backlog.pushFront(unsent)
	if len(p.members) == 0 {
		p.backlog.lastPeerLeft = time.Now()
		p.backlog.disarm()
	}
	p.flush()
	leftover := p.takeIfClosed()
	p.mu.Unlock()
	refuseClosed(leftover)
}

// remove removes peer from the rotation and reports whether it was in it. p.mu must be
// held.
func (p *Push) remove(peer *peering.Peer) bool {
	for i, m := range p.members {
		if m.peer != peer {
			continue
		}
		p.members = slices.Delete(p.members, i, i+1)
		if i < p.next {
			p.next--
		}
		return true
	}
	return false
}

// Publish sends m to one peer, now or when one has room. It never blocks. The ticket is
// confirmed once the operating system has the whole message, or refused if no peer can
// take it. m's bytes must not change until then.
func (p *Push) Publish(m *core.Message, t sendqueue.Ticket) {
	if f := p.publish(m, t); f != nil {
		refuse(t, f)
	}
}

func (p *Push) publish(m *core.Message, t sendqueue.Ticket) *core.Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closing:
		return closedFault(m.Name)
	case p.detaching == 0 && p.backlog.len() == 0 && p.dispatch(m, nil, t) != nil:
		return nil
	case !p.backlog.push(m, t):
		return backlogFullFault(m.Name, p.backlog.len(), p.backlog.bytes)
	}
	p.armPeerTimeout()
	return nil
}

// dispatch queues a message for the next peer that has room, and returns that peer or nil.
// If the argument unsent is not nil, that message is queued instead of m. p.mu must be held.
func (p *Push) dispatch(m *core.Message, unsent *sendqueue.Unsent, t sendqueue.Ticket) *peering.Peer {
	for range p.members {
		if p.next >= len(p.members) {
			p.next = 0
		}
		candidate := p.members[p.next]
		p.next++
		if candidate.full {
			continue
		}
		if unsent != nil && candidate.peer.Out.PushUnsent(unsent) || unsent == nil && candidate.peer.Out.Push(m, m.Name, p.requestPrefix(candidate.peer), t) {
			p.stall.arm(len(p.members))
			return candidate.peer
		}
		candidate.full = true
	}
	return nil
}

// requestPrefix returns the frames to send before the message. A REP peer expects an
// empty delimiter frame (RFC 28). In a framing without headers, the dealer has already
// added the delimiter.
func (p *Push) requestPrefix(peer *peering.Peer) [][]byte {
	if peer.Conn.PeerType() == zmq4.Rep && !p.config.Framing.Plain() {
		return emptyFrame
	}
	return nil
}

var emptyFrame = [][]byte{{}}

// onRoom is called when m's queue has room again.
func (p *Push) onRoom(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.full = false
	p.flush()
}

// flush moves messages from the backlog to peers that have room. It sends nothing after
// Close has finished waiting. p.mu must be held.
func (p *Push) flush() {
	for p.detaching == 0 && p.backlog.len() > 0 && !p.closed {
		next := p.backlog.peek()
		if p.dispatch(&next.message, next.unsent, next.ticket) == nil {
			break
		}
		p.backlog.pop()
	}
	p.armPeerTimeout()
	p.wakeSenders()
	if p.closing && p.detaching == 0 && p.backlog.len() == 0 {
		monitor.Signal(p.drained)
	}
}

// armPeerTimeout starts the backlog's timer if no peer is connected. p.mu must be held.
func (p *Push) armPeerTimeout() {
	if len(p.members) == 0 && p.detaching == 0 && !p.closed {
		p.backlog.arm()
	}
}

// expire refuses the messages that have timed out waiting for a peer.
func (p *Push) expire() {
	p.mu.Lock()
	p.backlog.timer = nil
	var expired []pending
	if len(p.members) == 0 && p.detaching == 0 && !p.closed {
		expired = p.backlog.takeExpired(time.Now())
		p.flush()
	}
	p.mu.Unlock()
	for i := range expired {
		refuse(expired[i].ticket, noPeerFault("peer", p.config.Address(), expired[i].name(), p.config.PeerWait))
	}
}

// Close stops accepting messages. It waits up to Config.Linger, or until ctx ends, for
// the backlog to empty, and refuses the rest. It does not drain the peers' queues.
func (p *Push) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.config.Linger)
	defer cancel()
	p.mu.Lock()
	p.closing = true
	p.flush()
	p.mu.Unlock()
	select {
	case <-p.drained:
	case <-ctx.Done():
	}
	p.mu.Lock()
	p.closed = true
	p.backlog.disarm()
	p.stall.disarm()
	unsent := p.takeIfClosed()
	p.mu.Unlock()
	p.backlog.callbacks.Wait()
	p.stall.callbacks.Wait()
	refuseClosed(unsent)
}

// takeIfClosed empties and returns the backlog if p is closed. p.mu must be held.
func (p *Push) takeIfClosed() []pending {
	if !p.closed {
		return nil
	}
	return p.backlog.takeAll()
}

// refuseClosed refuses messages that were not sent before shutdown.
func refuseClosed(unsent []pending) {
	for i := range unsent {
		refuse(unsent[i].ticket, closedFault(unsent[i].name()))
	}
}
