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
	decoder     envelope.Decoder
	deliveryBuf []pluginapi.Delivery
	// messagesPerFrame estimates how many messages fit in frameBytes, judging by the
	// last batch. It is 0 before the first batch.
	messagesPerFrame int
}

// frameBytes is the approximate capacity of one frame, a gRPC message that carries
// deliveries to the host. Limiting a batch to this size avoids sending a second, nearly
// empty frame.
const frameBytes = 120 << 10

// deliveryOverhead is the approximate framing cost of one delivery, in bytes.
const deliveryOverhead = 48

// batchMemory owns the buffers that the deliveries of one batch refer to.
type batchMemory struct {
	decoded   envelope.Memory
	positions []byte
	loan      reader.Loan // keeps the reader's buffers valid while payloads point into them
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
		return b.deliveryBuf[:0], nil
	}
	ds, m, allCopied := b.deliveries(records)
	if allCopied {
		c.ReleaseBatch()
	} else {
		c.Lend(&m.loan)
	}
	return ds, m
}

// deliveries converts records to deliveries, leaving Handle and Attempt unset. The
// result m owns the deliveries' memory. allCopied is true if every payload was copied,
// so that the records' buffers are no longer needed.
func (b *batcher) deliveries(records []reader.Record) (ds []pluginapi.Delivery, m *batchMemory, allCopied bool) {
	size := 0
	for i := range records {
		size += len(records[i].Payload)
	}
	m, _ = batchMemoryPool.Get().(*batchMemory)
	b.decoder.Use(&m.decoded)
	b.decoder.Expect(len(records), size)
	positions := slices.Grow(m.positions[:0], len(records)*positionLen)
	if last := len(b.deliveryBuf); last > len(records) {
		clear(b.deliveryBuf[len(records):]) // the loop below overwrites the earlier elements
	}
	b.deliveryBuf = slices.Grow(b.deliveryBuf[:0], len(records))[:len(records)]
	frameSize := 0
	allCopied = true
	for i := range records {
		r, d := &records[i], &b.deliveryBuf[i]
		from := len(positions)
		positions = appendPosition(positions, r)
		d.Handle, d.Attempt = nil, 0
		d.Position, d.PublishedAt = positions[from:len(positions):len(positions)], time.UnixMilli(r.Time)
		d.Undecodable = b.decode(r, &d.Message)
		frameSize += d.Message.Size() + len(d.Message.Name) + positionLen + deliveryOverhead
		allCopied = allCopied && !sameMemory(d.Message.Payload, r.Payload)
	}
	if len(records) > 0 {
		b.messagesPerFrame = max(1, frameBytes*len(records)/frameSize)
	}
	m.positions = positions
	return b.deliveryBuf, m, allCopied
}

// capBatchSize limits the number of messages in the next batch to maxBatch, and to the
// number that fits in about one frame.
func (b *batcher) capBatchSize(messages int) int {
	messages = min(messages, maxBatch)
	if b.messagesPerFrame > 0 {
		messages = min(messages, b.messagesPerFrame)
	}
	return messages
}

// sameMemory reports whether two payloads start at the same address.
func sameMemory(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && &a[0] == &b[0] }

// decode fills m with the record's key, headers and payload. If the record exceeds the
// limit on size or header count, decode leaves m without a payload and returns a fault.
func (b *batcher) decode(r *reader.Record, m *core.Message) *core.Fault {
	m.Name = r.Key
	var err error
	m.Headers, m.Payload, err = b.decoder.DecodeWithSequence(r.Payload, r.Sequence)
	switch {
	case err != nil:
		b.stripPayload(r, m)
		return tooLargeFault(r, "%v", err)
	case len(r.Payload) <= MaxPublish:
		return nil // decoding adds only the sequence header, so m is within MaxMessage
	}
	if n := m.Size(); n > MaxMessage {
		b.stripPayload(r, m)
		return tooLargeFault(r, "payload and headers of %d bytes, the limit is %d", n, MaxMessage)
	}
	return nil
}

// stripPayload removes the payload and headers of an oversized message. It keeps only
// the header that holds the record's sequence number.
func (b *batcher) stripPayload(r *reader.Record, m *core.Message) {
	m.Headers, _, _ = b.decoder.DecodeWithSequence(nil, r.Sequence) // an empty payload cannot exceed a limit
	m.Payload = nil
}

// tooLargeFault returns the fault for a record that exceeds a limit.
func tooLargeFault(r *reader.Record, format string, args ...any) *core.Fault {
	return &core.Fault{
		Code:    core.FaultTooLarge,
		Message: fmt.Sprintf("record %d of key %s: ", r.Sequence, r.Key) + fmt.Sprintf(format, args...),
	}
}
