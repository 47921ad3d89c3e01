// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"slices"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

func TestCumulativeAckPassesOnlyEntriesThatReachedTheLane(t *testing.T) {
	type sent struct {
		entry, chunks int64
		passes        bool // this entry completes a message, which is passed on for delivery
	}
	for name, c := range map[string]struct {
		sent []sent
		want []int64 // the entries at which a cumulative ack is safe
	}{
		"gaps of compaction":     {[]sent{{3, 1, true}, {8, 1, true}}, []int64{3, 8}},
		"corrupt entry":          {[]sent{{0, 1, true}, {1, 1, false}, {2, 1, true}}, []int64{0}},
		"message between chunks": {[]sent{{0, 2, false}, {1, 1, true}, {2, 2, true}}, []int64{2}},
		"interleaved chunks":     {[]sent{{0, 2, false}, {1, 2, false}, {2, 2, true}, {3, 2, true}}, []int64{3}},
		"intact after a rewind":  {[]sent{{0, 1, false}, {1, 1, true}, {0, 1, true}, {1, 1, true}}, []int64{0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			var entries tally
			var got []int64
			for _, s := range c.sent {
				id := lib.NewMessageID(7, s.entry, -1, 0)
				entries.receive(id, s.chunks)
				if !s.passes {
					continue
				}
				entries.queue(id)
				if entries.take(id, true) {
					got = append(got, s.entry)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestCumulativeAckDoesNotPassAMessageThatThePluginCannotRead(t *testing.T) {
	var entries tally
	for entry, readable := range []bool{false, true} {
		id := lib.NewMessageID(7, int64(entry), -1, 0)
		entries.receive(id, 1)
		entries.queue(id)
		if entries.take(id, readable) {
			t.Errorf("entry %d allows a cumulative ack", entry)
		}
	}
}

func TestConsumerSendsNoCumulativeAckAfterItsSeek(t *testing.T) {
	c := &consumer{} // there is no library consumer, so any attempt to send the ack panics
	c.ctx, c.cancel = context.WithCancelCause(t.Context())
	c.cancel(errSeek)
	if err := c.ackThrough(lib.NewMessageID(7, 0, -1, 0)); err == nil {
		t.Error("the ack succeeded")
	}
}

func TestFirstEntryIsVerifiedAgainAfterARewind(t *testing.T) {
	var entries tally
	arrive := func(entry int64) lib.MessageID {
		id := lib.NewMessageID(7, entry, -1, 0)
		entries.receive(id, 1)
		entries.queue(id)
		return id
	}
	stale := arrive(8)
	rewound := arrive(5)
	if entries.resolve(stale, true) || entries.unverified() != rewound {
		t.Error("a check from before the rewind has verified the new start")
	}
	entries.resolve(rewound, false)
	if entries.take(rewound, true) || entries.take(arrive(6), true) {
		t.Error("acks are cumulative after a doubted start")
	}
	oldest := arrive(1)
	entries.resolve(oldest, true)
	if !entries.take(oldest, true) {
		t.Error("acks are individual after a verified start")
	}
}

// ackRecorder is a library consumer that records its individual acks.
type ackRecorder struct {
	lib.Consumer
	acked []lib.MessageID
}

func (*ackRecorder) AckIDCumulative(lib.MessageID) error { return nil }

func (r *ackRecorder) AckIDList(ids []lib.MessageID) error {
	r.acked = append(r.acked, ids...)
	return nil
}

// The library keeps a chunked message's chunk IDs in memory until that message is acked individually.
func TestCumulativeAckFreesTheChunkedMessagesThatItPasses(t *testing.T) {
	library := &ackRecorder{}
	c := &consumer{Consumer: library, ctx: t.Context(), partition: &partition{feed: &Feed{}}}
	c.partition.feed.config.Intake.Cumulative = true
	var entry int64
	arrive := func(chunks int64) (id lib.MessageID, ack func() error) {
		for range chunks {
			entry++
			id = lib.NewMessageID(7, entry, -1, 0)
			c.tally.receive(id, chunks)
		}
		c.tally.queue(id)
		return id, c.cumulativeAck(id, true)
	}
	first, _ := arrive(2)
	_, ackPlain := arrive(1)
	last, ackLast := arrive(3)

	if err := ackPlain(); err != nil || !slices.Equal(library.acked, []lib.MessageID{first}) {
		t.Errorf("got acks %v and error %v, want only %v", library.acked, err, first)
	}
	if err := ackLast(); err != nil || !slices.Equal(library.acked, []lib.MessageID{first, last}) {
		t.Errorf("got acks %v and error %v, want %v and %v", library.acked, err, first, last)
	}
}
