// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"errors"
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
)

// firstEntryTimeout limits how long checkNothingSkipped may delay a partition's messages.
const firstEntryTimeout = 10 * time.Second

// tally finds the messages at which a cumulative ack is safe. The library never returns corrupt entries or
// the chunks of incomplete messages, and the resulting gaps look like those of compaction. The tally
// therefore compares the number of entries that the broker has sent with the number passed on for delivery.
type tally struct {
	mu       sync.Mutex
	latestID lib.MessageID
	latest   receivedEntry
	queued   map[lib.MessageID]receivedEntry // the entry of each message in the library's queue
	passed   int64                           // the number of entries passed on for delivery

	first   lib.MessageID // the first received entry, until it is verified
	doubted bool          // true if the broker may have skipped entries before the first received one

	chunked []lib.MessageID // chunked messages that wait for a cumulative ack; see freeChunked
}

type receivedEntry struct {
	number int64 // the entry's number in arrival order, from 1; restarts when the broker rewinds
	chunks int64 // the number of chunks in the entry's message; 1 if it is not chunked
}

// receive counts an entry before the library reads it.
func (t *tally) receive(id lib.MessageID, chunks int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !follows(id, t.latestID) { // the broker has rewound
		t.reset()
	}
	if t.latestID == nil {
		t.first = id
	}
	t.latestID = id
	t.latest = receivedEntry{number: t.latest.number + 1, chunks: chunks}
}

// queue records a message that the library has read from the latest entry.
func (t *tally) queue(id lib.MessageID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !sameEntry(id, t.latestID) {
		return
	}
	if t.queued == nil {
		t.queued = map[lib.MessageID]receivedEntry{}
	}
	t.queued[id] = t.latest
}

// take records that a message has left the library's queue. The argument passes is true if its whole entry goes on
// to delivery. take reports whether all entries up to this one have done so, which makes a cumulative ack safe.
func (t *tally) take(id lib.MessageID, passes bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	entry, found := t.queued[id]
	delete(t.queued, id)
	if !found || !passes {
		return false
	}
	t.passed += entry.chunks
	safe := t.passed == entry.number && !t.doubted
	if safe && entry.chunks > 1 {
		t.chunked = append(t.chunked, id)
	}
	return safe
}

// takeChunked removes and returns the chunked messages up to the entry of id.
func (t *tally) takeChunked(id lib.MessageID) []lib.MessageID {
	t.mu.Lock()
	defer t.mu.Unlock()
	var taken, later []lib.MessageID
	for _, chunked := range t.chunked {
		if follows(chunked, id) {
			later = append(later, chunked)
		} else {
			taken = append(taken, chunked)
		}
	}
	t.chunked = later
	return taken
}

// unverified returns the first entry since the broker last rewound, or nil once it has been checked.
func (t *tally) unverified() lib.MessageID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.first
}

// resolve records whether the first entry was verified. It reports false if the broker has rewound since.
func (t *tally) resolve(first lib.MessageID, verified bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first != first {
		return false
	}
	t.first, t.doubted = nil, !verified
	return true
}

// clear forgets all entries, because the broker rewinds to the first unacked one.
func (t *tally) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset()
}

func (t *tally) reset() {
	t.latestID, t.latest = nil, receivedEntry{}
	t.queued, t.passed = nil, 0
	t.first, t.doubted = nil, false
}

// verifyFirstEntry allows cumulative acks only if a failover consumer has started at the oldest unacked
// entry. verifyStart is too lenient for this, because it accepts any rewind, and any first message seen twice.
func (c *consumer) verifyFirstEntry() {
	if !c.partition.feed.config.Intake.Cumulative || !c.activation.isActive() {
		return
	}
	first := c.tally.unverified()
	if first == nil {
		return
	}
	err := c.checkNothingSkipped(first)
	current := c.tally.resolve(first, err == nil)
	if current && err != nil && c.ctx.Err() == nil {
		c.partition.log.Warn("Pulsar consumer acks individually, so a restart can leave a key on an old value",
			"error", err, "fix", "seek the subscription to the beginning")
	}
}

// checkNothingSkipped returns nil if the compacted view has no unacked entry before the given one. It checks
// with a Pulsar reader, because a reader has its own cursor, which a failover does not move.
func (c *consumer) checkNothingSkipped(first lib.MessageID) error {
	p := c.partition
	acked := p.client.MarkDeletePosition(c.lastMessageID)
	if acked == nil {
		return errors.New("the broker has not reported the subscription's position")
	}
	if !follows(previousEntry(first), acked) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, firstEntryTimeout)
	defer cancel()
	oldest, err := p.client.NextCompactedEntry(ctx, p.Scope, p.feed.config.Options.Subscription, acked)
	if err != nil {
		return client.Explain("read the oldest unacked message", err)
	}
	if follows(first, oldest) {
		return errGap
	}
	return nil
}

// cumulativeAck returns a function that acks all entries up to id, or nil if that is not safe.
func (c *consumer) cumulativeAck(id lib.MessageID, complete bool) func() error {
	if !c.partition.feed.config.Intake.Cumulative {
		return nil
	}
	readable := c.arrivals.unreadable.Load() == 0 // a batch may be only partly readable
	if !c.tally.take(id, complete && readable) {
		return nil
	}
	return func() error { return c.ackThrough(lib.NewMessageID(id.LedgerID(), id.EntryID(), -1, 0)) }
}

// ackThrough acks an entry and all earlier ones. It fails once c has ended, because a seek may have moved
// the subscription since.
func (c *consumer) ackThrough(id lib.MessageID) error {
	err := client.Do(c.ctx, func() error {
		c.cursor.Lock()
		defer c.cursor.Unlock()
		if err := c.ctx.Err(); err != nil {
			return err
		}
		if !follows(id, c.ackedThrough) {
			return nil
		}
		if err := c.AckIDCumulative(id); err != nil {
			return err
		}
		c.ackedThrough = id
		return c.freeChunked(id)
	})
	if err != nil {
		c.onAckFailure(err)
	}
	return err
}

// freeChunked individually acks the chunked messages that a cumulative ack has covered, because the library
// keeps their chunks' positions in memory until then. A single request for all could exceed the frame size.
func (c *consumer) freeChunked(ackedThrough lib.MessageID) error {
	for _, id := range c.tally.takeChunked(ackedThrough) {
		if err := c.AckIDList([]lib.MessageID{id}); err != nil {
			return err
		}
	}
	return nil
}
