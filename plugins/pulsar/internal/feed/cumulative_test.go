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
		passes        bool // it completes a message, which goes to the lane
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

func TestConsumerSendsNoCumulativeAckAfterItsSeek(t *testing.T) {
	c := &consumer{} // a call of the library would panic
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
