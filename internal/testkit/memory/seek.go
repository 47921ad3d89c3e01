// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// PositionKind selects the target of a seek. The values match pluginapi's.
type PositionKind uint8

// The kinds of positions.
const (
	_                 PositionKind = iota
	PositionBeginning              // the first message of the log
	PositionEnd                    // after the last message
	PositionTime                   // the first message published after Time
	PositionExact                  // the message with the given ID
)

// Position is a place in a queue's log.
type Position struct {
	Kind PositionKind
	Time time.Time
	ID   uint64
}

func (b *Broker) handleSeek(p *peer, f *wire.Frame) *core.Fault {
	c := b.consumer(p, f.Sub)
	if c == nil {
		return newFault(core.FaultNotFound, false, "seek: the subscription is not open")
	}
	to := Position{Kind: PositionKind(f.Num), Time: time.Unix(0, f.Num2)}
	if to.Kind == PositionExact {
		if len(f.Data) != 8 {
			return newFault(core.FaultInvalid, false, "seek: invalid position for this broker")
		}
		to.ID = positionID(f.Data)
	}
	for _, q := range b.queuesOf(c) {
		b.seek(q, to)
	}
	return nil
}

func (b *Broker) seek(q *queue, to Position) {
	var redelivered, skipped []*record
	for _, r := range q.records {
		if r.state == Outstanding {
			if to.includes(r) {
				redelivered = append(redelivered, r)
			} else {
				skipped = append(skipped, r)
			}
		}
	}
	b.void(redelivered, true, "")
	b.void(skipped, false, "")
	for _, r := range q.records {
		switch {
		case !to.includes(r):
			if r.state == Queued || r.state == Lost && slices.Contains(skipped, r) {
				b.finish(r, Acked, "skipped by a seek")
			}
		case r.state == Acked || r.state == Sent:
			r.sortKey = int64(r.msg.ID)
			b.requeue(r, core.OrderTotal, 0)
		}
	}
}

func (p Position) includes(r *record) bool {
	switch p.Kind {
	case PositionBeginning:
		return true
	case PositionTime:
		return r.msg.PublishedAt.After(p.Time)
	case PositionExact:
		return r.msg.ID >= p.ID
	default:
		return false
	}
}

func positionID(b []byte) uint64 { return binary.BigEndian.Uint64(b) }
