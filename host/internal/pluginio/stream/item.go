// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Item is a delivery from its arrival until Recycle. The credit window bounds the
// number of items. Its owner may call the read-only methods without the lock.
type Item struct {
	ID       uint64
	Received time.Time
	// Caps are the delivery's capabilities. Items of one profile share the pointer.
	Caps *core.Capabilities
	// Watcher, if set, receives the item's events.
	Watcher Watcher
	// Origin says where the delivery comes from.
	Origin Origin
	// Local is the journal's side of a delivery whose Origin is not FromPlugin.
	Local *Local
	// Past describes the failed attempts of a local retry, stored or in place. It is nil
	// for other deliveries.
	Past *Past
	// OrderKey is empty unless the order of its key is kept.
	OrderKey string
	// Independent means that the message has no order to keep, or that the source holds back its key's later messages.
	Independent bool
	// Rescued means that the message is stored without running, because the source might lose messages otherwise.
	Rescued bool
	// Started means that a rescued message has been in a handler, which has not finished it.
	Started bool
	// Requeued means that this stream has requeued the message before.
	Requeued bool

	conn  *conn
	frame *frame.Deliveries // nil after DropFrame
	index int               // the delivery's index in the frame
	scope string
	key   publish.Fingerprint // identifies the message when it returns after a requeue
	void  atomic.Uint32       // a fate.Void

	redelivered bool // the source has counted an earlier delivery

	handover *handover // nil unless its scope is being handed over
	revoked  bool      // the item is void, and its key may have gone to another replica
	taken    bool      // the item is void, and the plugin reports that another consumer may have it
	settled  bool      // the item's verdict was sent

	awaited    bool // the plugin has not yet answered the item's verdict
	credited   bool // the item counts against the window
	waiting    bool // the item may stay unsettled for a long time; see MarkWaiting
	running    bool // a handler has the item; see SetRunning
	weight     uint64
	extendAt   time.Duration // when to extend the lease, relative to Received; 0 if it cannot be extended
	extensions int           // lease extensions that the plugin has not answered
	prev, next *Item
}

// Origin is where a delivery comes from.
type Origin uint8

// The origins of a delivery. A message that is retried in place keeps its origin.
const (
	FromPlugin      Origin = iota // the transport delivered it
	FromStoredRetry               // the message waited in the journal as a local retry
	FromDeadLetter                // the message is a stored dead letter that is being replayed
)

// Watcher receives an item's events, with the lock held.
type Watcher interface {
	// Voided reports that the delivery ended without a verdict.
	Voided()
	// Answered gives the result of Ask.
	Answered(r fate.Result, f *core.Fault)
	// AssumeSettled reports that the plugin died after it was sent the verdict of Ask.
	// If it returns false, Answered follows with a stale result.
	AssumeSettled() bool
}

// Delivery returns the item's data, which is valid until DropFrame or Recycle.
func (i *Item) Delivery() *frame.Delivery { return &i.frame.Items[i.index] }

// Generation returns the plugin generation that delivered the item.
func (i *Item) Generation() uint64 { return i.conn.Number }

// ByArrival compares two of a subscription's deliveries from its plugin.
func ByArrival(a, b *Item) int {
	return cmp.Or(cmp.Compare(a.Generation(), b.Generation()), cmp.Compare(a.ID, b.ID))
}

// AddTo adds the credit that the item uses to a total.
func (i *Item) AddTo(total *frame.Credit) {
	total.Messages++
	total.Bytes += i.weight
}

// Void says whether the delivery has ended without a verdict.
func (i *Item) Void() fate.Void { return fate.Void(i.void.Load()) }

// Taken reports whether another consumer may already be handling the message.
func (i *Item) Taken() bool { return i.taken && i.revoked }

// Returns reports whether the broker redelivers the message if it gets no verdict.
func (i *Item) Returns() bool {
	if v := i.Void(); v != fate.VoidLive {
		return v == fate.VoidReturns
	}
	return i.Caps.Unsettled != core.UnsettledLost
}

// String describes the delivery for logs and errors. It must not be called after DropFrame.
func (i *Item) String() string {
	d := i.Delivery()
	name := errtext.Truncate(d.Message.Name, errtext.Short)
	if len(d.Position) == 0 {
		return fmt.Sprintf("%s, delivery %d", name, d.ID)
	}
	return fmt.Sprintf("%s at %s", name, errtext.Printable(errtext.Truncate(string(d.Position), errtext.Short)))
}

// Settle sends a verdict without awaiting the answer. It returns false if it is too
// late because the broker is redelivering the message.
func (i *Item) Settle(v frame.VerdictRun) bool {
	switch i.Void() {
	case fate.VoidLive:
		if i.Origin != FromPlugin {
			i.Local.Verdict = v
			break
		}
		v.First, v.Count = i.ID, 1
		i.settled = i.settled || v.Kind != core.VerdictExtend
		if v.Kind == core.VerdictRequeue {
			i.conn.requeued(i, &v)
		}
		if i.ackCanWait(&v) {
			i.conn.delayAck(v)
			break
		}
		i.conn.queueVerdict(v)
		if c := i.Caps; v.Kind == core.VerdictRelease && c.Ack == core.AckSingle && c.Requeue == core.RequeueNone && c.Unsettled != core.UnsettledOnTimeout {
			i.conn.source.status.Unacked++
		}
	case fate.VoidReturns:
		i.conn.source.status.Failed++
		return false
	}
	return true
}

// Ask sends a verdict whose answer goes to the Watcher. If the item is void or local
// it sends nothing and returns the result.
func (i *Item) Ask(v frame.VerdictRun) (r fate.Result, sent bool) {
	if i.Void() != fate.VoidLive {
		return i.staleResult(), false
	}
	if i.Origin != FromPlugin {
		i.Settle(v)
		return fate.ResultDone, false
	}
	i.awaited, v.WantResult = true, true
	i.conn.answers.awaited[i.ID] = i
	i.conn.window.refund(i)
	i.Settle(v)
	return 0, true
}

// GiveBack releases a message that the broker will redeliver, and ignores any later
// verdict for it. It does nothing to other messages.
func (i *Item) GiveBack() {
	if i.Void() == fate.VoidLive && i.Returns() && !i.awaited {
		i.Settle(frame.VerdictRun{Kind: core.VerdictRelease})
		i.markGivenBack()
	}
}

func (i *Item) markGivenBack() {
	i.void.Store(uint32(fate.VoidReturns))
	i.revoked = true
	i.conn.window.refund(i) // the plugin does not wait for the item to be recycled
}

// PinFrame keeps the frame's memory from ever being reused, for when an in-process
// transport may still be reading it. The garbage collector frees it.
func (i *Item) PinFrame() { i.frame.Retain(1) }

// DropFrame releases the item's share of its frame.
func (i *Item) DropFrame() {
	if i.frame != nil {
		i.frame.Release()
		i.frame = nil
	}
}

// Isolate moves the delivery to a frame of its own, so that keeping it for long does
// not keep the memory of its neighbours.
func (i *Item) Isolate() {
	if len(i.frame.Items) == 1 {
		return
	}
	d := *i.Delivery()
	d.Message, d.Scope = d.Message.Clone(), strings.Clone(d.Scope)
	d.Identity, d.Position, d.Carry = bytes.Clone(d.Identity), bytes.Clone(d.Position), bytes.Clone(d.Carry)
	d.Undecodable = errtext.SanitizeFault(d.Undecodable)
	i.DropFrame()
	i.frame, i.index, i.scope = frame.DeliveriesOf(1), 0, d.Scope
	i.frame.Items = append(i.frame.Items, d)
}

// Redeliver counts the item as a new delivery, for a retry in place.
func (i *Item) Redeliver() {
	i.Watcher = nil
	i.conn.source.status.Received++
}

// Replace voids an item whose handler is still running, and returns a new item for its message. The caller
// must keep that message, because the original now counts as redelivered.
func (i *Item) Replace() *Item {
	c := i.conn
	next := &Item{ID: i.ID, Received: i.Received, Caps: i.Caps, OrderKey: i.OrderKey, Started: true, conn: c, frame: i.frame, index: i.index}
	next.void.Store(uint32(fate.VoidGone))
	i.frame.Retain(1)
	i.Settle(frame.VerdictRun{Kind: core.VerdictRelease})
	i.markGivenBack()
	c.window.add(next)
	c.window.refund(next)
	c.source.status.Received++
	return next
}

// Recycle ends the item's life. The caller must not use it again.
func (i *Item) Recycle() {
	c := i.conn
	if c.source.intake == intakeDraining && i.Origin == FromPlugin && !i.settled {
		i.GiveBack() // the plugin needs the credit to finish
	}
	i.DropFrame()
	if i.Leaving() {
		i.endHandover()
	}
	if i.Origin != FromPlugin {
		i.Local.Done()
		i.Origin, i.Local = FromPlugin, nil
		c.source.injected--
	}
	c.window.remove(i)
	c.source.onRecycle()
	if i.awaited || i.extensions > 0 {
		c.answers.forget(i)
	}
	c.closeIfDone()
	if i.Void() != fate.VoidLive {
		i.void.Store(uint32(fate.VoidLive))
	}
	i.conn, i.Watcher, i.Past, i.OrderKey, i.scope, i.extendAt = nil, nil, nil, "", "", 0
	i.Rescued, i.Started, i.Requeued = false, false, false
	i.revoked, i.taken, i.settled, i.running = false, false, false, false
	c.source.free = append(c.source.free, i)
}

func (i *Item) markVoid(returns bool) {
	if i.Void() != fate.VoidLive {
		return
	}
	state := fate.VoidGone
	if returns {
		state = fate.VoidReturns
	}
	i.void.Store(uint32(state))
	i.revoked = returns && i.conn.seek == nil // a seek does not reassign keys, and must not cancel a handler that waits for the seek
	i.conn.window.refund(i)
	if i.Watcher != nil {
		i.Watcher.Voided()
	}
}

func (i *Item) staleResult() fate.Result {
	if i.Returns() {
		return fate.ResultStaleReturns
	}
	return fate.ResultStaleGone
}
