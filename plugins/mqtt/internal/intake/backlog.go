// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const (
	// maxExcess limits the bytes of queued messages that arrived beyond the receive maximum. Messages
	// spilled to disk count as if they were in memory.
	maxExcess = 64 << 20
	// itemOverhead is the memory of a queued message beyond its packet size.
	itemOverhead = 1 << 10
)

// backlog holds the QoS 1 and 2 messages of one link that arrive once maxExcess is
// reached. Mosquitto 2.0.11 sends a session's whole queue after a few acks. We cannot
// stop reading, because the answers to our own packets come after that queue.
//
// The backlog acts as an extension of the socket's buffer: its messages are not tracked in Intake.ids
// yet, and they are dropped when their link ends.
type backlog struct {
	// full is true while new messages go to the spool file. Setting it requires both mu and Intake.mu.
	full atomic.Bool

	// mu keeps arrivals in order. It is locked before Intake.mu.
	mu    sync.Mutex
	link  Link
	spool spool
}

// Message queues a PUBLISH for its subscriptions. An error means that l must end.
func (in *Intake) Message(l Link, p *packets.Publish, identifiers []uint32) error {
	a := newArrival(p, identifiers)
	if p.QoS == 0 {
		return in.accept(l, a)
	}
	b := &in.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.full.Load() {
		return in.accept(l, a)
	}
	if live, _ := in.hasRoom(l); !live {
		return nil
	}
	b.link = l
	if err := b.spool.push(a); err != nil {
		return backlogError(err)
	}
	return nil
}

// refill moves messages from the backlog to their queues while there is room. The
// mutex must not be held.
func (in *Intake) refill() {
	b := &in.backlog
	if !b.full.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.spool.count > 0 {
		if live, room := in.hasRoom(b.link); !live || !room {
			return
		}
		a, err := b.spool.pop()
		if err != nil {
			err = backlogError(err)
		} else {
			err = in.accept(b.link, a)
		}
		if err != nil {
			in.Down(b.link) // stop accepting, so that later messages do not overtake the failed one
			b.link.Abort(err)
			return
		}
	}
	b.spool.reset()
	_, room := in.hasRoom(b.link)
	b.full.Store(!room)
}

func (in *Intake) hasRoom(l Link) (live, room bool) {
	in.mu.Lock()
	defer in.unlock()
	return in.live == l && !in.closed, in.excess < maxExcess
}

// dropBacklog forgets the backlog of a link that has ended, and returns the number of
// its messages. The mutex must not be held.
func (in *Intake) dropBacklog() uint64 {
	b := &in.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.spool.count
	b.spool.reset()
	b.full.Store(false)
	return n
}

func backlogError(err error) error {
	return &packet.ProtocolError{
		Code: packet.CodeReceiveMaximum, Type: packets.PUBLISH,
		Reason: fmt.Sprintf("cannot keep the messages beyond receive_maximum in a temporary file: %v; check %s, or upgrade the broker", err, osfile.TempDirVariable),
	}
}
