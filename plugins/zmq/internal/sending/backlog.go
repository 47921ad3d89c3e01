// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// Limits on the backlog, far above the host's publish window of 1024 messages and 8
// MiB. An empty backlog accepts a message of any size.
const (
	maxWaiting      = 4096
	maxWaitingBytes = 64 << 20
)

// pending is a message in the backlog.
type pending struct {
	message  core.Message
	unsent   *sendqueue.Unsent // a message taken back from a peer's queue; if set, the message field is unused
	ticket   sendqueue.Ticket
	size     int64
	queuedAt time.Time
}

// name returns the name that the message was published under.
func (p *pending) name() string {
	if p.unsent != nil {
		return p.unsent.Name()
	}
	return p.message.Name
}

// backlog is a FIFO of messages that are not in any peer's queue yet. While no peer is connected, they
// expire after the backlog's timeout. The owner's mutex guards all fields except onTimeout.
type backlog struct {
	timeout   time.Duration
	onTimeout func() // called when the first message expires

	list         []pending
	first        int
	bytes        int64
	lastPeerLeft time.Time
	timer        *time.Timer
	callbacks    sync.WaitGroup // lets Close wait for a running timer callback
}

func (b *backlog) len() int { return len(b.list) - b.first }

// fits reports whether the backlog has room for a message of the given size.
func (b *backlog) fits(size int64) bool {
	n := b.len()
	return n == 0 || n < maxWaiting && b.bytes+size <= maxWaitingBytes
}

// push appends a message. It reports false if the backlog is full.
func (b *backlog) push(m *core.Message, t sendqueue.Ticket) bool {
	size := int64(m.Size())
	if !b.fits(size) {
		return false
	}
	b.list = append(b.list, pending{message: *m, ticket: t, size: size, queuedAt: time.Now()})
	b.bytes += size
	return true
}

// pushFront puts messages that were taken back from a peer at the front of the backlog. It ignores the
// limits, because those messages were already accepted.
func (b *backlog) pushFront(unsent []sendqueue.Unsent) {
	if len(unsent) == 0 {
		return
	}
	list := make([]pending, 0, len(unsent)+b.len())
	for i := range unsent {
		u := &unsent[i]
		size := int64(u.Size())
		list = append(list, pending{unsent: u, ticket: u.Ticket(), size: size})
		b.bytes += size
	}
	b.list, b.first = append(list, b.list[b.first:]...), 0
}

// peek returns the first message.
func (b *backlog) peek() *pending { return &b.list[b.first] }

func (b *backlog) pop() {
	p := &b.list[b.first]
	b.bytes -= p.size
	*p = pending{}
	b.first++
	switch {
	case b.len() == 0:
		b.list, b.first = nil, 0
	case b.first >= maxWaiting && b.first >= len(b.list)/2:
		b.list, b.first = append([]pending(nil), b.list[b.first:]...), 0
	}
}

func (b *backlog) takeAll() []pending {
	all := b.list[b.first:]
	b.list, b.first, b.bytes = nil, 0, 0
	return all
}

// deadline returns when p expires. The timeout starts when p was queued or when the
// last peer left, whichever is later.
func (b *backlog) deadline(p *pending) time.Time {
	from := p.queuedAt
	if from.Before(b.lastPeerLeft) {
		from = b.lastPeerLeft
	}
	return from.Add(b.timeout)
}

// takeExpired removes and returns the expired messages.
func (b *backlog) takeExpired(now time.Time) []pending {
	n := b.first
	for n < len(b.list) && !b.deadline(&b.list[n]).After(now) {
		n++
	}
	taken := append([]pending(nil), b.list[b.first:n]...)
	for range taken {
		b.pop()
	}
	return taken
}

// arm schedules onTimeout for the first message's deadline.
func (b *backlog) arm() {
	if b.timer != nil || b.len() == 0 {
		return
	}
	b.callbacks.Add(1)
	b.timer = time.AfterFunc(time.Until(b.deadline(b.peek())), func() {
		defer b.callbacks.Done()
		b.onTimeout()
	})
}

// disarm stops the timer.
func (b *backlog) disarm() {
	if b.timer != nil && b.timer.Stop() {
		b.callbacks.Done()
	}
	b.timer = nil
}
