// SPDX-License-Identifier: Apache-2.0

package file

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// batcher converts records to deliveries. Their contents stay valid until the batch's
// memory is released, but the next call reuses the slice of deliveries.
type batcher struct {
	decoder  envelope.Decoder
	out      []pluginapi.Delivery
	perFrame int // estimated messages per frame, from the last batch; 0 = unknown
}

// frameBytes is the approximate capacity of a frame sent to the host. Batches of this
// size do not spill into a small extra frame.
const frameBytes = 120 << 10

// deliveryOverhead is the approximate framing cost of one delivery, in bytes.
const deliveryOverhead = 48

// batchMemory owns the buffers that the deliveries of one batch refer to.
type batchMemory struct {
	decoded   envelope.Memory
	positions []byte
	loan      reader.Loan // payloads that still point into the reader's chunks
}

var batchMemoryPool = sync.Pool{New: func() any { return new(batchMemory) }}

// Release recycles the buffers once the deliveries are no longer in use.
func (m *batchMemory) Release() {
	m.loan.Release()
	m.decoded.Invalidate()
	poison.Bytes(m.positions)
	batchMemoryPool.Put(m)
}

// fromCursor converts the records that c just returned to deliveries. It borrows the
// cursor's buffers if any delivery refers to them, and otherwise releases them.
func (b *batcher) fromCursor(c *reader.Cursor, records []reader.Record) ([]pluginapi.Delivery, pluginapi.Memory) {
	if len(records) == 0 {
		return b.out[:0], nil
	}
	ds, m, allCopied := b.deliveries(records)
	if allCopied {
		c.ReleaseBatch()
	} else {
		c.Lend(&m.loan)
	}
	return ds, m
}

// deliveries converts records to deliveries, leaving Handle and Attempt unset. m owns
// their memory. allCopied reports that no delivery shares its payload with its record.
func (b *batcher) deliveries(records []reader.Record) (ds []pluginapi.Delivery, m *batchMemory, allCopied bool) {
	size := 0
	for i := range records {
		size += len(records[i].Payload)
	}
	m, _ = batchMemoryPool.Get().(*batchMemory)
	b.decoder.Use(&m.decoded)
	b.decoder.Expect(len(records), size)
	positions := slices.Grow(m.positions[:0], len(records)*positionLen)
	if last := len(b.out); last > len(records) {
		clear(b.out[len(records):]) // the loop below overwrites the earlier elements
	}
	b.out = slices.Grow(b.out[:0], len(records))[:len(records)]
	frame := 0
	allCopied = true
	for i := range records {
		r, d := &records[i], &b.out[i]
		from := len(positions)
		positions = appendPosition(positions, r)
		d.Handle, d.Attempt = nil, 0
		d.Position, d.PublishedAt = positions[from:len(positions):len(positions)], time.UnixMilli(r.Time)
		d.Undecodable = b.decode(r, &d.Message)
		frame += d.Message.Size() + len(d.Message.Name) + positionLen + deliveryOverhead
		allCopied = allCopied && !sameMemory(d.Message.Payload, r.Payload)
	}
	if len(records) > 0 {
		b.perFrame = max(1, frameBytes*len(records)/frame)
	}
	m.positions = positions
	return b.out, m, allCopied
}

// limit caps the size of the next batch at maxBatch and at about one frame.
func (b *batcher) limit(messages int) int {
	messages = min(messages, maxBatch)
	if b.perFrame > 0 {
		messages = min(messages, b.perFrame)
	}
	return messages
}

// sameMemory reports whether two payloads start at the same address.
func sameMemory(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && &a[0] == &b[0] }

// decode unwraps a record into m. If the record exceeds a limit, it leaves m without a
// payload and returns a fault.
func (b *batcher) decode(r *reader.Record, m *core.Message) *core.Fault {
	m.Name = r.Key
	var err error
	m.Headers, m.Payload, err = b.decoder.DecodeWithSequence(r.Payload, r.Sequence)
	switch {
	case err != nil:
		b.stripPayload(r, m)
		return tooLarge(r, "%v", err)
	case len(r.Payload) <= MaxPublish:
		return nil // decoding adds only the sequence header, so m is within MaxMessage
	}
	if n := m.Size(); n > MaxMessage {
		b.stripPayload(r, m)
		return tooLarge(r, "payload and headers of %d bytes, the limit is %d", n, MaxMessage)
	}
	return nil
}

// stripPayload leaves m with only the sequence header of an oversized record.
func (b *batcher) stripPayload(r *reader.Record, m *core.Message) {
	m.Headers, _, _ = b.decoder.DecodeWithSequence(nil, r.Sequence) // an empty payload cannot exceed a limit
	m.Payload = nil
}

// tooLarge returns the fault for a record that exceeds a limit.
func tooLarge(r *reader.Record, format string, args ...any) *core.Fault {
	return &core.Fault{
		Code:    core.FaultTooLarge,
		Message: fmt.Sprintf("record %d of key %s: ", r.Sequence, r.Key) + fmt.Sprintf(format, args...),
	}
}
