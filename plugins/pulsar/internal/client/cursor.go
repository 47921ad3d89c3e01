// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MarkDeletePosition returns an entry up to which a subscription has acked everything, or nil if that
// is unknown. askLast must ask one of its consumers for the last message ID, and return nil on failure.
//
// The broker's response to that request includes the mark-delete position, but the library only logs it.
func (c *Client) MarkDeletePosition(askLast func() lib.MessageID) lib.MessageID {
	q := &cursorQuery{acked: map[position]position{}}
	c.events.cursorQueries.Store(q, nil)
	defer c.events.cursorQueries.Delete(q)
	last := askLast()
	if last == nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	acked, found := q.acked[position{last.LedgerID(), last.EntryID()}]
	if !found {
		return nil
	}
	return lib.NewMessageID(acked.ledger, acked.entry, -1, 0)
}

// cursorQuery collects the broker's responses during one call of MarkDeletePosition.
type cursorQuery struct {
	mu    sync.Mutex
	acked map[position]position // mark-delete positions by last entry; that entry's ledger identifies the partition
}

// add records a response. Responses do not name their subscription, so it keeps the lowest position for safety.
func (q *cursorQuery) add(last, acked position) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if other, found := q.acked[last]; !found || acked.precedes(other) {
		q.acked[last] = acked
	}
}

func (o *observer) onLastMessageID(answer proto.Message) {
	last, acked := positionIn(answer, "last_message_id"), positionIn(answer, "consumer_mark_delete_position")
	for q := range o.cursorQueries.Range {
		q.(*cursorQuery).add(last, acked)
	}
}

type position struct{ ledger, entry int64 }

func (p position) precedes(other position) bool {
	return cmp.Or(cmp.Compare(p.ledger, other.ledger), cmp.Compare(p.entry, other.entry)) < 0
}

// entryID is the protocol's message ID.
type entryID interface {
	proto.Message
	GetLedgerId() uint64
	GetEntryId() uint64
}

// positionIn reads a position field of a response. If it is missing, the result precedes all entries.
func positionIn(answer proto.Message, field protoreflect.Name) position {
	id, ok := subcommand(answer, field).(entryID)
	if !ok {
		return position{-1, -1}
	}
	return position{int64(id.GetLedgerId()), int64(id.GetEntryId())}
}
