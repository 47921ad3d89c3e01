// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

// ReuseBuffers lets the host reuse a [Message] and its bytes once the handler has
// returned, and likewise the slice of a batch. That saves a copy and the allocations
// for each message. The handler and its middleware must then call [Message.Clone] to
// keep one, or its contents change without notice. Strings and decoded values may
// always be kept.
func ReuseBuffers() Rule {
	return Rule{"ReuseBuffers", caller(), func(s *ruleSet) *problem {
		s.reuse = true
		return nil
	}}
}

// received is the part of a delivery that a Message still shows after its handler
// has returned. It is small, because one is allocated for each message.
type received struct {
	message   core.Message
	position  []byte
	published int64 // Unix nanoseconds; 0 if unknown
	attempt   uint64
	snoozes   uint32
	last      bool
}

// set makes r describe d, whose bytes it borrows.
func (r *received) set(d *settlement.Delivery) {
	r.message, r.position, r.attempt, r.snoozes, r.last = d.Message, d.Position, d.Number, uint32(d.Snoozes), d.Last
	if r.published = 0; !d.Published.IsZero() {
		r.published = d.Published.UnixNano()
	}
}

// copyBytes replaces the borrowed bytes with copies. Retaining the wire frame instead
// would let one small message keep hundreds of others in memory. Strings never point
// into a frame.
func (r *received) copyBytes() {
	m := &r.message
	m.Payload, m.Headers = slices.Clone(m.Payload), slices.Clone(m.Headers)
	size := len(r.position)
	for i := range m.Headers {
		size += len(m.Headers[i].Value)
	}
	block := make([]byte, 0, size)
	move := func(b *[]byte) {
		if at := len(block); *b != nil {
			block = append(block, *b...)
			*b = slices.Clip(block[at:])
		}
	}
	move(&r.position)
	for i := range m.Headers {
		move(&m.Headers[i].Value)
	}
}
