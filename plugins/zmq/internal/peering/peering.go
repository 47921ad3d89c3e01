// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// ErrClosed is the cause for peers that were closed by [Peering.Close].
var ErrClosed = errors.New("the endpoint is closed")

// Peering owns an endpoint's listener or dial loops, and its peers. It is safe for
// concurrent use.
type Peering struct {
	config  Config
	log     *slog.Logger
	probing tcpProbing

	listener *listener    // nil when dialing
	links    *linkTracker // nil when listening
	slots    slotPool
	counters counters
	limiters logLimiters

	acceptCtx     context.Context // canceled by StopListening
	stopAccepting context.CancelFunc
	watchCtx      context.Context // canceled once all peers are closed
	stopWatching  context.CancelFunc
	lingerCtx     context.Context // canceled by CancelLinger
	cancelLinger  context.CancelFunc
	wake          chan struct{} // wakes the watcher
	goroutines    sync.WaitGroup

	mu        sync.Mutex
	peers     map[*Peer]struct{}
	closing   bool
	unflushed []string

	closeOnce sync.Once
	closed    chan struct{} // closed when all goroutines have exited
}

// Start listens or begins to dial, without waiting for a peer. ctx applies only to this
// call. Any error is a *core.Fault whose diagnostic points to the bind setting.
func Start(ctx context.Context, c Config) (*Peering, error) {
	return start(ctx, c, tcpProbing{interval: probeInterval, ackTimeout: ackTimeout})
}

// tcpProbing configures the check for unacknowledged TCP data. Tests shorten it.
type tcpProbing struct {
	interval   time.Duration // time between checks
	ackTimeout time.Duration // how long data may stay unacknowledged
}

func start(ctx context.Context, c Config, probing tcpProbing) (*Peering, error) {
	c = c.withDefaults()
	p := &Peering{
		config: c, log: c.Log, probing: probing,
		slots: slotPool{limit: c.MaxPeers, evictAfter: evictAfter, handshaking: map[*slot]struct{}{}},
		wake:  make(chan struct{}, 1), peers: map[*Peer]struct{}{}, closed: make(chan struct{}),
	}
	if c.Bind != nil {
		l, f := listen(ctx, *c.Bind, c.Resume, c.Log)
		if f != nil {
			return nil, f
		}
		p.listener = l
	}
	p.acceptCtx, p.stopAccepting = context.WithCancel(context.Background())
	p.watchCtx, p.stopWatching = context.WithCancel(context.Background())
	p.lingerCtx, p.cancelLinger = context.WithCancel(context.Background())
	p.goroutines.Go(p.watch)
	if p.listener != nil {
		p.goroutines.Go(p.accept)
		return p, nil
	}
	p.links = newLinkTracker(c)
	for i := range c.Connect {
		p.goroutines.Go(func() { p.dialLoop(i) })
	}
	return p, nil
}

// Addresses returns the listening address, with the actual port, or the addresses to
// dial.
func (p *Peering) Addresses() []string {
	if p.listener != nil {
		return []string{p.listener.address.String()}
	}
	var all []string
	for _, a := range p.config.Connect {
		all = append(all, a.String())
	}
	return all
}

// Resume returns the state that lets a later Peering listen on the same port. It is nil
// unless the system chose the port.
func (p *Peering) Resume() []byte {
	if p.listener == nil {
		return nil
	}
	return p.listener.resume()
}

// StopListening stops accepting and dialing, and cancels handshakes. It removes the ipc
// socket file, unless another process has replaced it.
func (p *Peering) StopListening() {
	p.stopAccepting()
	if p.listener != nil {
		p.listener.close(p.log)
	}
}

// Peers returns the connected peers.
func (p *Peering) Peers() []*Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]*Peer, 0, len(p.peers))
	for peer := range p.peers {
		all = append(all, peer)
	}
	return all
}

// add registers a peer. It reports false after Close.
func (p *Peering) add(peer *Peer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return false
	}
	p.peers[peer] = struct{}{}
	return true
}

func (p *Peering) remove(peer *Peer) {
	p.mu.Lock()
	delete(p.peers, peer)
	p.mu.Unlock()
}
