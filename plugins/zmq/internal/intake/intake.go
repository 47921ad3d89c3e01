// SPDX-License-Identifier: Apache-2.0

// Package intake is the receiving half of a ZeroMQ socket. An [Intake] merges the
// messages from all peers into batches for one subscription.
//
// [Intake.Serve] runs on each peer's goroutine. It reads once, puts the peer's feed on
// the ready list and waits. [Intake.Receive] decodes messages from the ready feeds in
// turn, and lets a feed read again once its buffer has no complete message. A slow
// subscription therefore pushes back on its senders.
//
// Messages that the endpoint publishes to its own subscription, such as retry copies,
// go through an in-memory loopback queue.
package intake

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Source selects the behaviour that depends on the socket type.
type Source struct {
	// ReplyTo adds a reply-to header before the others, built from the peer's identity
	// and the request's envelope. It replaces any that the peer sent, so that a peer
	// cannot redirect replies. Peers stay connected after Stop, so that replies can
	// still be sent.
	ReplyTo bool
	// Subscribe sends a subscription for Prefix to each peer. Messages are also
	// filtered locally, because not every publisher filters.
	Subscribe bool
	Prefix    string
}

// Options configures an Intake.
type Options struct {
	Source Source
	// Name is the subscription's name, for faults and for messages without a name.
	Name    string
	Framing message.Framing
	// OnMisframed, if set, is called for each message that does not fit the default
	// framing.
	OnMisframed func(p *peering.Peer, frames int)
	// MaxMessage limits the bytes of payload and headers, unless it is 0. A larger
	// message is delivered as undecodable, with only its name.
	MaxMessage int64
}

// Intake is the input of one subscription: its peers and its loopback queue. After Stop
// it delivers nothing, and only counts incoming messages. Only one goroutine at a time
// may call Receive. The other methods are safe for concurrent use.
type Intake struct {
	opts      Options
	peerCount atomic.Int32 // len(feeds), readable without the lock
	budget    *zmtp.Budget // limits the memory that all peers together use for large messages

	// Used only by Receive.
	batch batch

	mu             sync.Mutex
	feeds          map[*feed]struct{}
	ready          readyList
	loopback       loopback
	loopbackStreak int           // the number of loopback messages delivered in a row ahead of the peers' messages
	patience       time.Duration // how long a peer may stay silent after Drain; 0 before Drain
	stopped        bool
	undelivered    Undelivered
	draining       chan struct{} // closed by Drain
	stopping       chan struct{}
	wake           chan struct{} // wakes Receive

	counters counters
}

// Limits on the size of one read. When the peer count exceeds manyPeers, each read is limited to
// turnBytes. The read buffers thus total 16 MiB with either 64 or 1024 peers.
const (
	manyPeers        = 64
	maxRead          = 256 << 10
	maxReadManyPeers = turnBytes
)

// New returns an intake without peers.
func New(o Options) *Intake {
	in := &Intake{
		opts: o, feeds: make(map[*feed]struct{}), budget: zmtp.NewBudget(zmtp.DefaultBudget),
		draining: make(chan struct{}), stopping: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	in.loopback.feed = &feed{in: in, isLoopback: true}
	in.batch.in = in
	in.batch.decoder = message.Decoder{Framing: o.Framing, Name: o.Name}
	return in
}

// Counters are totals since New.
type Counters struct {
	Messages    uint64 // messages delivered from peers
	Loopback    uint64 // messages delivered from the loopback queue
	Undecodable uint64 // messages from peers that could not be decoded; also counted in Messages
	Filtered    uint64 // messages dropped by the prefix filter
}

type counters struct{ messages, loopback, undecodable, filtered atomic.Uint64 }

// Counters returns the totals.
func (in *Intake) Counters() Counters {
	c := &in.counters
	return Counters{
		Messages: c.messages.Load(), Loopback: c.loopback.Load(),
		Undecodable: c.undecodable.Load(), Filtered: c.filtered.Load(),
	}
}

// Serve reads from p until it disconnects, and must be its only reader. identity is
// needed only with Source.ReplyTo. Serve does not return until the messages that it has
// read are delivered or Stop is called, so call Stop before closing the Peering.
//
// It returns io.EOF or a connection error after a disconnect, or a *zmtp.ProtocolError,
// as [peering.Config.Serve] expects. Without ReplyTo, a disconnect after Stop returns
// nil.
func (in *Intake) Serve(p *peering.Peer, identity []byte) error {
	f := newFeed(in, p, identity)
	defer f.reader.Close()
	if in.addFeed(f) {
		err := f.serve()
		in.removeFeed(f)
		if err != nil {
			return err
		}
	}
	return f.discardRest()
}

// addFeed registers f. It reports false after Stop.
func (in *Intake) addFeed(f *feed) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped {
		return false
	}
	in.feeds[f] = struct{}{}
	if in.patience > 0 {
		f.askToStop()
	}
	in.peerCount.Add(1)
	return true
}

// markReady queues f, which has buffered input, for Receive. It reports false after Stop.
func (in *Intake) markReady(f *feed) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped {
		return false
	}
	in.ready.push(f)
	monitor.Signal(in.wake)
	return true
}
