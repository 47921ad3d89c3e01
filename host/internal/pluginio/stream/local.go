// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Local is a delivery that comes from the journal instead of a plugin: a local retry or a
// replayed dead letter. Plugin crashes and seeks do not affect it.
type Local struct {
	Delivery frame.Delivery
	// ID identifies the journal entry of a local retry.
	ID string
	// Past is nil for a dead letter. A failed attempt updates it.
	Past *Past
	// Line links the delivery to the other retries of its ordering key. It is nil unless key order is kept.
	Line *Line
	// Follower means that an earlier retry of its key was injected with it. A follower counts as received only
	// once a worker takes it, because it may go back to the journal many times before that.
	Follower bool
	// LeasedUntil, if set, returns when this replica must stop running the delivery. It returns zero once
	// another replica has taken over.
	LeasedUntil func() time.Time
	// Recovered means that the replica that last claimed the entry has crashed.
	Recovered bool
	// Backlog means that the entry was stored with Past.Backlog, and that it has not run since.
	Backlog bool
	// Spooled means that the entry was claimed from the spool; see stored.Spool.
	Spooled bool
	// JustAdded means that the entry was claimed as it was stored; see Past.Claim.
	JustAdded bool
	// Probe means that an earlier entry had to wait again for the same destination, and none has succeeded since.
	// It is false if the entry was claimed before a full quota had time to free.
	Probe bool
	// Unsent, if set, counts the delivery until MarkSent is called.
	Unsent *atomic.Int64
	// Identity is the identity of a dead letter's original delivery, if that was stored.
	Identity []byte
	// MessageID is the ID that a dead letter is stored under. Editing the letter does not change it.
	MessageID string
	// Done is called with the lock held when the delivery has ended. It must not block.
	Done func()

	Verdict frame.VerdictRun // zero if the delivery got no verdict
	// Letter is the dead letter that replaces a local retry. For a replayed dead letter it has
	// only the Error and Details of this attempt, if that failed.
	Letter *dlq.Letter
}

// MarkSent notes that the delivery's publishes have gone to their publish windows, or never will.
func (l *Local) MarkSent() {
	if l.Unsent != nil {
		l.Unsent.Add(-1)
		l.Unsent = nil
	}
}

// Past is the state that a local retry carries from its failed attempts to the next attempt.
type Past struct {
	Attempts     uint64
	FirstFailure time.Time // zero unless there is a time limit
	Span         string    // the traceparent of the last attempt
	History      []dlq.Attempt
	// Publishes, unless empty, means that the handler has succeeded. Only these messages are left to send.
	Publishes stored.Publishes
	// Due, if set, replaces the delay of the journal entry that is about to be written. Entries with
	// the same Due keep their order.
	Due time.Time
	// Awaits is the destination that the journal entry about to be written will wait for.
	Awaits core.Destination
	// Claim means that a new entry must be stored claimed, because Publishes have already had their turn in
	// the publish window.
	Claim bool
	// Backlog means that the delivery is about to be stored, and should run before newer ones. Either no worker
	// has time for it, or its handler could not wait for a destination to reconnect.
	Backlog bool
	// OverQuota means that a full quota has refused one of Publishes.
	OverQuota bool
}

// Handled reports whether the delivery comes from the journal after its handler has succeeded.
func (i *Item) Handled() bool { return i.Past != nil && !i.Past.Publishes.Empty() }

// Spooled reports whether the delivery has waited in the journal only for a worker, like a new message.
func (i *Item) Spooled() bool { return i.Local != nil && i.Local.Spooled }

// Line links local retries of one ordering key that were injected together.
type Line struct {
	Key string
	// Stopped means that one of the linked retries did not succeed, so the later ones must not run.
	Stopped bool
}

// Line returns the link to the other stored retries of the item's key, or nil.
func (i *Item) Line() *Line {
	if i.Origin != FromStoredRetry {
		return nil
	}
	return i.Local.Line
}

// Counted reports whether the item is in Status.Received.
func (i *Item) Counted() bool { return i.Origin != FromStoredRetry || !i.Local.Follower }

// Begin notes that a worker has taken the item.
func (i *Item) Begin() {
	if i.Caps.Ack == core.AckCumulative {
		i.conn.started.add(i)
	}
	if !i.Counted() {
		i.Local.Follower = false
		i.conn.source.status.Received++
	}
}

// CountDelivery counts a local delivery that has ended without being injected.
func (s *Source) CountDelivery() { s.status.Received++ }

// Injector adds local deliveries to a subscription. One goroutine uses it, without the lock.
type Injector struct {
	conn   *conn
	origin Origin
}

// NewInjector returns an injector. Its deliveries are settled like those of a broker that
// counts and delays retries itself, so no copy of them is ever published.
func (s *Source) NewInjector(origin Origin, sink Sink) *Injector {
	caps := core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
		Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect, Durable: true,
	}
	c := &conn{Attachment: Attachment{Profiles: []core.Capabilities{caps}}, source: s, mu: s.o.Lock, sink: sink}
	return &Injector{conn: c, origin: origin}
}

// Inject queues deliveries, in order.
func (in *Injector) Inject(locals ...*Local) {
	for chunk := range slices.Chunk(locals, frame.MaxItems) {
		in.injectFrame(chunk)
	}
}

func (in *Injector) injectFrame(locals []*Local) {
	c, f := in.conn, frame.DeliveriesOf(len(locals))
	defer f.Release()
	for i, l := range locals {
		l.Delivery.ID = c.lastID + 1 + uint64(i)
		f.Items = append(f.Items, l.Delivery)
	}
	f.Retain(len(locals))
	for prepared := false; !prepared; { // repeat the call if user code has called runtime.Goexit
		var call sync.WaitGroup
		call.Go(func() { c.sink.Prepare(f); prepared = true })
		call.Wait()
	}
	items, now := make([]*Item, len(locals)), time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, l := range locals {
		items[i] = c.admit(f, i, now)
		items[i].Origin, items[i].Local, items[i].Past = in.origin, l, l.Past
		if !l.Follower {
			c.source.status.Received++
		}
	}
	c.source.injected += len(items)
	c.sink.Enqueue(items)
}

// Withdraw ends the deliveries that no handler has started.
func (in *Injector) Withdraw() {
	in.conn.mu.Lock()
	defer in.conn.mu.Unlock()
	in.conn.sink.Sweep(func(i *Item) {
		if i.conn == in.conn {
			i.markVoid(true)
		}
	})
}
