// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// ReuseBuffers lets the host reuse a [Message] and its bytes once the handler has
// returned. It also reuses the slice of a batch. This avoids copying and allocating for
// each message. To keep a message, the handler or middleware must then call
// [Message.Clone]. Otherwise its contents change without notice. Strings and decoded
// values may always be kept.
func ReuseBuffers() Rule {
	return Rule{"ReuseBuffers", caller(), func(s *ruleSet) *problem {
		s.reuseBuffers = true
		return nil
	}}
}

// receivedMessage holds the delivery data that stays readable after the handler has
// returned. Keep it small, because one is allocated for each message.
type receivedMessage struct {
	message   core.Message
	content   *content
	position  []byte
	published int64 // Unix nanoseconds; 0 if unknown
	attempt   uint64
	snoozes   uint32
	last      bool
}

// borrowFrom fills r from d without copying the bytes.
func (r *receivedMessage) borrowFrom(d *settlement.Delivery) {
	r.message, r.position, r.attempt, r.snoozes, r.last = d.Message, d.Position, d.Number, uint32(d.Snoozes), d.Last
	r.published = 0
	if !d.Published.IsZero() {
		r.published = d.Published.UnixNano()
	}
}

// copyBytes replaces the borrowed bytes with copies. Borrowed bytes point into a wire
// frame, so one retained message could keep hundreds of others in memory. Strings need
// no copy, because they never point into a frame.
func (r *receivedMessage) copyBytes() {
	m := &r.message
	m.Payload, m.Headers = slices.Clone(m.Payload), slices.Clone(m.Headers)
	size := len(r.position)
	for i := range m.Headers {
		size += len(m.Headers[i].Value)
	}
	block := make([]byte, 0, size)
	move := func(b *[]byte) {
		at := len(block)
		if *b != nil {
			block = append(block, *b...)
			*b = slices.Clip(block[at:])
		}
	}
	move(&r.position)
	for i := range m.Headers {
		move(&m.Headers[i].Value)
	}
}
