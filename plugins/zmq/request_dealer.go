// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sending"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// headerCorrelation is the header that matches a reply to its request.
const headerCorrelation = "correlation-id"

// maxRequests limits pending requests. It equals the host's limit on requests in
// flight.
const maxRequests = 1024

// dealer sends requests to its peers round-robin and matches their replies to the
// pending requests.
type dealer struct {
	push     *sending.Push
	endpoint *endpoint
	address  func() string // the endpoint's address, for faults
	idPrefix string        // prefix of generated correlation ids

	budget *zmtp.Budget // limits the memory that all peers together use for large replies

	lastID  atomic.Uint64
	skipped atomic.Uint64 // the number of unmatched or unreadable replies

	unreadableLog loglimit.Limiter

	mu      sync.Mutex
	waiting map[string]*request // the pending requests, by correlation id
	peers   map[*peering.Peer]struct{}
	closed  bool
}

// request is a pending request.
type request struct {
	id           string
	reply        chan core.Message              // receives the reply; has capacity 1
	failure      chan *core.Fault               // receives a fault if no reply will come; has capacity 1
	peer         *peering.Peer                  // the peer that the request was sent to; nil until assign is called
	earlyReplies map[*peering.Peer]core.Message // replies that arrived before the request's peer was recorded
}

func newDealer(e *endpoint, address func() string, push *sending.Push) *dealer {
	return &dealer{
		push: push, endpoint: e, budget: zmtp.NewBudget(zmtp.DefaultBudget), address: address, idPrefix: fmt.Sprintf("req-%d-", os.Getpid()),
		waiting: make(map[string]*request), peers: make(map[*peering.Peer]struct{}),
	}
}

// serve reads replies from p until it disconnects, and then fails p's pending requests.
func (d *dealer) serve(p *peering.Peer) error {
	d.mu.Lock()
	d.peers[p] = struct{}{}
	d.mu.Unlock()
	d.push.Attach(p)
	p.Conn.Reader().SetBudget(zmtp.BudgetOptions{
		Budget: d.budget, Done: p.Context().Done(), Disconnect: p.Close,
		OnWait: func(waited time.Duration) { p.KeepAlive(waited, false) },
	})
	decoder := message.Decoder{Framing: d.endpoint.framing, Name: message.ReplyName}
	err := p.Read(func(f *zmtp.Frames) error {
		if f.Command == "" {
			d.handleReply(p, &decoder, f.List)
		}
		return nil
	}, func() {})
	d.push.Detach(p, err)
	d.removePeer(p)
	return err
}

// handleReply decodes a reply and passes it to its request. It skips a reply with an
// unknown or expired id, and one from a peer that the request was not sent to.
func (d *dealer) handleReply(p *peering.Peer, decoder *message.Decoder, frames [][]byte) {
	var m core.Message
	id, f := d.decode(p, decoder, frames, &m)
	if f != nil {
		d.skipped.Add(1)
		d.endpoint.lost.Add(1)
		if n := d.unreadableLog.Allow(); n > 0 {
			d.endpoint.log.Warn("discarded an unreadable reply", "peer", p.Remote, "reason", f.Error(), "times", n)
		}
		return
	}
	if !d.matchReply(p, string(id), &m) {
		d.logSkippedReply(p, string(id))
	}
}

func (d *dealer) logSkippedReply(p *peering.Peer, id string) {
	d.endpoint.log.Debug("reply skipped: no matching request", "peer", p.Remote, "correlation_id", id, "skipped", d.skipped.Add(1))
}

// decode reads a reply into m and returns the id of its request.
func (d *dealer) decode(p *peering.Peer, decoder *message.Decoder, frames [][]byte, m *core.Message) (id []byte, f *core.Fault) {
	if decoder.Framing.Plain() {
		if len(frames) < 3 || len(frames[1]) > 0 {
			return nil, &core.Fault{Message: "it has no envelope; the responder must echo the request's frames up to and including the empty one"}
		}
		return frames[0], decoder.Decode(frames[2:], m)
	}
	if p.Conn.PeerType() == zmq4.Rep && len(frames) > 1 && len(frames[0]) == 0 {
		frames = frames[1:] // skip the empty delimiter frame
	}
	f = decoder.Decode(frames, m)
	if f != nil || !decoder.Framing.Fits(len(frames)) {
		d.endpoint.warnMisframed(p, len(frames))
	}
	id, _ = m.Headers.Get(headerCorrelation)
	if f == nil && len(id) == 0 {
		f = &core.Fault{Message: "it has no " + headerCorrelation + " header; the responder must copy it from the request"}
	}
	return id, f
}

// matchReply passes m to the pending request with the given id. It reports false if
// none expects a reply from p.
func (d *dealer) matchReply(p *peering.Peer, id string, m *core.Message) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.waiting[id]
	switch {
	case r == nil || r.peer != nil && r.peer != p:
		return false
	case r.peer == p:
		d.complete(r, m.Clone()) // clone the reply, because the read buffer is reused
	case r.earlyReplies == nil:
		r.earlyReplies = map[*peering.Peer]core.Message{p: m.Clone()}
	default:
		if _, duplicate := r.earlyReplies[p]; duplicate {
			return false
		}
		r.earlyReplies[p] = m.Clone()
	}
	return true
}

// complete delivers the reply to r. d.mu must be held.
func (d *dealer) complete(r *request, m core.Message) {
	delete(d.waiting, r.id)
	r.reply <- m
}

// removePeer unregisters a disconnected peer and fails its pending requests.
func (d *dealer) removePeer(p *peering.Peer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.peers, p)
	for _, r := range d.waiting {
		if r.peer == p {
			r.fail(peerLostFault(p))
		}
	}
}

// peerLostFault returns the fault for a request whose peer disconnected before
// replying.
func peerLostFault(p *peering.Peer) *core.Fault {
	return fault.Transient(core.FaultUnavailable, "retry if the request is safe to handle twice",
		"the connection to %s was lost before the reply; the request may have been handled", p.Remote)
}

// fail records why no reply will come. Only the first fault is kept.
func (r *request) fail(f *core.Fault) {
	monitor.TrySend(r.failure, f)
}

// register adds a pending request with the given correlation id.
func (d *dealer) register(id string) (*request, *core.Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.closed:
		return nil, fault.Closed("request")
	case d.waiting[id] != nil:
		return nil, fault.Permanent(core.FaultConflict, "another request with the correlation id %s is pending; use a unique id", displayName(id))
	case len(d.waiting) >= maxRequests:
		return nil, fault.Transient(core.FaultExhausted, "send fewer requests at a time",
			"%d requests are pending, which is the limit", maxRequests)
	}
	r := &request{id: id, reply: make(chan core.Message, 1), failure: make(chan *core.Fault, 1)}
	d.waiting[id] = r
	return r, nil
}

// unregister removes r if it is still pending.
func (d *dealer) unregister(id string, r *request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting[id] == r {
		delete(d.waiting, id)
	}
}

// assign records that r was queued for p. It handles a reply or disconnect that
// happened before this call.
func (d *dealer) assign(r *request, p *peering.Peer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.peer = p
	m, answered := r.earlyReplies[p]
	for other := range r.earlyReplies {
		if other != p {
			d.logSkippedReply(other, r.id)
		}
	}
	r.earlyReplies = nil
	if answered {
		d.complete(r, m)
		return
	}
	if _, connected := d.peers[p]; !connected {
		r.fail(peerLostFault(p))
	}
}

// unassign prepares r to be sent again, after its peer disconnected before r was fully
// written.
func (d *dealer) unassign(r *request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.peer = nil
	if !d.closed {
		r.failure = make(chan *core.Fault, 1)
	}
}

// close flushes the backlog until linger expires or ctx ends, and fails all pending
// requests.
func (d *dealer) close(ctx context.Context) {
	d.push.Close(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for _, r := range d.waiting {
		r.fail(fault.Closed("request"))
	}
}
