// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Pub sends each message to every peer that has subscribed to a prefix of its name (RFC
// 29, PUB). It is safe for concurrent use.
//
// Pub paces itself to the fastest subscriber. Messages wait, in order, while all
// matching queues are more than half full and at least one subscriber is reading.
// Slower subscribers cause at most a short delay. If a subscriber's queue is full, the
// message is dropped for that subscriber only, and counted.
// Without pacing, even the fastest subscriber would miss most of a burst.
//
// If the endpoint dials, messages wait up to Config.PeerWait for the first
// subscription.
type Pub struct {
	config Config

	mu              sync.Mutex
	subscribers     []*subscriber
	backlog         backlog
	subscribedAddrs map[int]bool  // the indexes of the dialed addresses that have sent a subscription
	ready           chan struct{} // closed once every dialed address has subscribed
	drained         chan struct{} // signaled during Close when the backlog is empty
	closing         bool
	losses          losses
	sequence        int // the number of the latest message, used as its Ticket.Index

	pumping         bool
	wake            chan struct{}  // wakes the pump, the goroutine that sends the backlog
	running         sync.WaitGroup // tracks the pump goroutine
	pacing          pacing
	fullSubscribers []*subscriber // matching subscribers whose queue is full; refilled by each canSend call
}

// subscriber is a peer and its subscriptions.
type subscriber struct {
	peer          *peering.Peer
	filter        filter
	subscribed    bool // the peer has sent at least one subscription
	dropped       uint64
	unloggedDrops uint64 // the number of dropped messages that have not been logged yet
	progress      subscriberProgress
	memoryStall   struct { // tracks how long this subscriber's queue has made no progress
		progress  int64
		checkedAt time.Time
		stuckFor  time.Duration
	}
}

// NewPub returns a Pub without peers.
func NewPub(c Config) *Pub {
	p := &Pub{
		config: c.withDefaults(), subscribedAddrs: make(map[int]bool),
		ready: make(chan struct{}), drained: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		pacing: pacing{stallTimeout: stallTimeout, maxAge: maxBlockingAge},
	}
	p.backlog.timeout, p.losses.counter = p.config.PeerWait, c.Lost
	return p
}

// Serve attaches a peer, applies its subscriptions until it disconnects, and detaches
// it.
func (p *Pub) Serve(peer *peering.Peer) error {
	s := &subscriber{peer: peer}
	peer.Out.OnRoom(func() { monitor.Signal(p.wake) })
	p.mu.Lock()
	p.subscribers = append(p.subscribers, s)
	p.mu.Unlock()
	err := peer.Read(func(f *zmtp.Frames) error { return p.subscribe(s, f) }, func() { p.markSubscribed(s) })
	p.detach(s, causeOf(peer, err))
	return err
}

// subscribe applies f if it is a subscribe or unsubscribe request.
func (p *Pub) subscribe(s *subscriber, f *zmtp.Frames) error {
	prefix, on, ok := zmtp.ParseSubscription(f)
	if !ok {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.filter.set(prefix, on)
}

// markSubscribed marks a peer as subscribed once it has sent a subscription, and lets
// the backlog be sent. It runs only after all frames from one read are handled, so that
// subscriptions sent together take effect together.
func (p *Pub) markSubscribed(s *subscriber) {
	p.mu.Lock()
	if s.subscribed || len(s.filter.counts) == 0 {
		p.mu.Unlock()
		return
	}
	s.subscribed = true
	if dialed := s.peer.DialIndex; dialed >= 0 && !p.subscribedAddrs[dialed] {
		p.subscribedAddrs[dialed] = true
		if len(p.subscribedAddrs) == p.config.Dials {
			close(p.ready)
		}
	}
	p.mu.Unlock()
	monitor.Signal(p.wake)
}

// detach removes a disconnected subscriber and aborts its queue.
func (p *Pub) detach(s *subscriber, cause error) {
	p.mu.Lock()
	i := slices.Index(p.subscribers, s)
	p.subscribers = slices.Delete(p.subscribers, i, i+1)
	p.fullSubscribers = nil // the old list may still refer to s
	if !p.hasAudience() {
		p.backlog.lastPeerLeft = time.Now()
	}
	p.mu.Unlock()
	monitor.Signal(p.wake)
	s.peer.Out.Abort(cause) // the queued messages were confirmed when queued, so there is nothing to refuse
	p.mu.Lock()
	line := p.losses.recordDisconnect(s, s.peer.Out.Lost(), cause)
	p.mu.Unlock()
	line.log(p.config)
}

// hasAudience reports whether messages may be sent: either the endpoint binds, or a peer has subscribed.
// Until then, messages wait in the backlog. p.mu must be held.
func (p *Pub) hasAudience() bool {
	if p.config.Dials == 0 {
		return true
	}
	for _, s := range p.subscribers {
		if s.subscribed {
			return true
		}
	}
	return false
}

// Publish sends m to all matching subscribers. It never blocks, and may complete the
// ticket later. m's bytes must not change until then.
//
// The ticket is confirmed once m is queued or dropped for each subscriber. The receipt
// has Unrouted set if no subscriber matched.
func (p *Pub) Publish(m *core.Message, t sendqueue.Ticket) {
	p.mu.Lock()
	var f *core.Fault
	switch {
	case p.closing:
		f = closedFault(m.Name)
	case p.backlog.len() == 0 && p.hasAudience() && p.canSend(m):
		routed := p.fanOut(m)
		line := p.losses.takeLine()
		p.mu.Unlock()
		complete(t, queuedReceipt(routed))
		line.log(p.config)
		return
	case !p.backlog.push(m, t):
		f = backlogFullFault(m.Name, p.backlog.len(), p.backlog.bytes)
	default:
		p.startPump()
	}
	p.mu.Unlock()
	if f != nil {
		refuse(t, f)
	}
}

// fanOut queues m for all matching subscribers and reports whether there were any. It
// encodes m once, and only if some queue has room. p.mu must be held.
func (p *Pub) fanOut(m *core.Message) bool {
	var shared *sendqueue.Shared
	routed := false
	size, topic := p.config.Framing.Size(m, m.Name), p.config.Framing.FirstFrame(m)
	overLimit := !p.makeRoom(size)
	p.sequence++
	for _, s := range p.subscribers {
		if !s.filter.matches(topic) {
			continue
		}
		routed = true
		if overLimit && s.hasQueued() {
			p.losses.recordDrop(s, 1, msgTotalFull)
			continue
		}
		if shared == nil && (s.underHalf(size) || s.peer.Out.HasRoom()) {
			shared = p.config.Memory.NewShared(size, func(dst []byte) []byte { return p.config.Framing.Append(dst, m, m.Name) })
		}
		if shared == nil || !s.peer.Out.PushShared(shared, sendqueue.Ticket{Index: p.sequence}) {
			p.losses.recordDrop(s, 1, msgQueueFull)
			continue
		}
		s.progress.recordPush(size)
	}
	if shared != nil {
		shared.Release()
	}
	return routed
}

// queuedReceipt returns the confirmation for a published message. Pass false if no subscriber matched it.
func queuedReceipt(routed bool) pluginapi.Receipt {
	return pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: !routed}
}
