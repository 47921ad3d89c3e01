// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
)

// tally finds the messages at which a cumulative ack is safe. Corrupt entries and the chunks of
// incomplete messages never leave the library, so their gaps look like those of compaction. The
// tally therefore compares the number of entries that the broker has sent with those the lane has had.
type tally struct {
	mu       sync.Mutex
	latestID lib.MessageID
	latest   receivedEntry
	queued   map[lib.MessageID]receivedEntry // by message in the library's queue
	passed   int64                           // entries that have reached the lane
}

type receivedEntry struct {
	number int64 // from 1, since the broker last started over
	chunks int64 // of its message; 1 if that is not chunked
}

// receive counts an entry before the library reads it.
func (t *tally) receive(id lib.MessageID, chunks int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !follows(id, t.latestID) { // the broker has rewound
		t.reset()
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

// take records that a message has left the queue. passes means that its whole entry now goes to the
// lane. take reports whether the lane then has had every entry up to this one.
func (t *tally) take(id lib.MessageID, passes bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	entry, found := t.queued[id]
	delete(t.queued, id)
	if !found || !passes {
		return false
	}
	t.passed += entry.chunks
	return t.passed == entry.number
}

// clear forgets all entries, because the broker starts over at the first unacked one.
func (t *tally) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset()
}

func (t *tally) reset() {
	t.latestID, t.latest = nil, receivedEntry{}
	t.queued, t.passed = nil, 0
}

// cumulativeAck calls [tally.take], and returns the message's AckThrough for the lane.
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

// ackThrough acks an entry and all earlier ones. It fails once c has ended, because the subscription
// may have sought since.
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
		return nil
	})
	if err != nil {
		c.onAckFailure(err)
	}
	return err
}
