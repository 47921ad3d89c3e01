// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Item is one message on its way through a Window. It may be overwritten and
// sent again once it has its receipt or was cancelled.
type Item struct {
	Out      frame.Outgoing   // the window sets ID
	Caps     *core.Publishing // the destination's capabilities; if nil, the Delayer is not used
	Receiver Receiver
	Token    uint64 // passed to Receiver
	// Tries is set for a message from the journal. After Send, read it with Window.Tries.
	Tries stored.Tries

	// The one-byte fields are adjacent to avoid padding, because each PublishAsync allocates an Item.

	Kind Kind
	More bool // more publishes follow, so this one may wait briefly to share their frame
	// Waits makes the publish wait instead of failing while the plugin is down or disconnected.
	// ResendUnknown extends that to a publish that may already have been sent.
	Waits, ResendUnknown bool
	// Fixed means that the destination does not depend on the message. With Waits, the publish also waits
	// while that destination is failing.
	Fixed bool

	stage      stage
	checked    bool
	abandoned  bool          // Cancel was called after the publish was sent
	dropped    bool          // the publish is a reply whose requester has left
	resent     bool          // an earlier try may have been sent
	connected  bool          // the plugin has had a connection during the latest try
	advanced   time.Duration // the value of Window.answeredAt when an earlier publish last got a receipt
	receipt    frame.Receipt // the receipt, kept because Leave can be called before the Receiver gets it
	window     *usage        // the window that counts this publish while it is in flight
	seq        uint64        // a sequence number that keeps waiting publishes in order
	size       int64
	queuedAt   time.Duration // when it was queued, relative to the window's creation; set only for Options.Answered
	written    chan struct{} // closed when the writer is done with Out; nil unless awaited
	list       *queue
	next, prev *Item
}

// Kind says who publishes.
type Kind uint8

// The kinds of publishes.
const (
	KindApplication Kind = iota // a publish from outside a handler
	KindHandler                 // a publish that a handler's result depends on
	KindCopy                    // a retry or dead letter: may fill the window, and waits for a plugin restart
)

// Receiver gets the receipt of an Item exactly once, on any goroutine, with no
// lock held. It must not block.
type Receiver interface {
	Receive(token uint64, r frame.Receipt)
}

type stage uint8

const (
	stageNew     stage = iota
	stageQueued        // waiting for room in the window
	stageReady         // waiting for the writer
	stageSending       // the writer is reading it
	stageEarly         // the writer is reading it, and its receipt has arrived
	stageSent          // waiting for its receipt
	stageJoined        // waiting for the receipt of an earlier try, made before the message was stored
	stageStoring       // with the Delayer
	stageDone          // answered or cancelled
)

// Check returns why the protocol cannot carry the message, or nil.
func (p *Item) Check() *core.Fault {
	if p.checked {
		return nil
	}
	f := p.Out.Check()
	p.checked = f == nil
	return f
}

// Resent reports whether an earlier try may have been sent. It is valid after the receipt or Cancel.
func (p *Item) Resent() bool { return p.resent }

func (p *Item) isReply() bool { return p.Out.Purpose == uint8(transportpb.Purpose_PURPOSE_REPLY) }

// usage counts the publishes in flight in one window.
type usage struct {
	messages int
	bytes    int64
}

func (u *usage) add(p *Item) {
	p.window = u
	u.messages++
	u.bytes += p.size
}

func (u *usage) remove(p *Item) {
	p.window = nil
	u.messages--
	u.bytes -= p.size
}

func (u *usage) below(limit usage) bool { return u.messages < limit.messages && u.bytes < limit.bytes }

// Counts tallies publishes by receipt. Cancelled publishes are not counted.
type Counts struct {
	Confirmed uint64
	Refused   uint64 // refused by the transport, or because the endpoint was down
	Unknown   uint64 // may have been sent
	Missing   uint64 // a gauge: queued or awaiting a receipt
}

func (c *Counts) add(s frame.ReceiptStatus) {
	switch s {
	case frame.ReceiptConfirmed:
		c.Confirmed++
	case frame.ReceiptRefused:
		c.Refused++
	default:
		c.Unknown++
	}
}

// queue is an intrusive doubly linked list, so queueing does not allocate.
type queue struct{ first, last *Item }

func (q *queue) push(p *Item) {
	p.list, p.prev, p.next = q, q.last, nil
	if q.last == nil {
		q.first = p
	} else {
		q.last.next = p
	}
	q.last = p
}

func (q *queue) unshift(p *Item) {
	p.list, p.prev, p.next = q, nil, q.first
	if q.first == nil {
		q.last = p
	} else {
		q.first.prev = p
	}
	q.first = p
}

// insert adds p to a queue that is in the order of Send.
func (q *queue) insert(p *Item) {
	if q.first != nil && p.seq < q.first.seq {
		q.unshift(p)
		return
	}
	prev := q.last
	for prev != nil && p.seq < prev.seq {
		prev = prev.prev
	}
	if prev == q.last {
		q.push(p)
		return
	}
	p.list, p.prev, p.next = q, prev, prev.next
	p.prev.next, p.next.prev = p, p
}

// merge moves all of other into q. Both are in the order of Send.
func (q *queue) merge(other *queue) {
	for p := other.last; p != nil; p = other.last {
		other.remove(p)
		q.insert(p)
	}
}

func (q *queue) len() (n int) {
	for p := q.first; p != nil; p = p.next {
		n++
	}
	return n
}

func (q *queue) remove(p *Item) {
	if p.prev == nil {
		q.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		q.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.list, p.prev, p.next = nil, nil, nil
}
