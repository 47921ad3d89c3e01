// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/poison"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Limits on one batch, regardless of the host's credit. A batch should fit in one RPC
// message to the host, because a slightly larger batch would need a second, nearly
// empty one.
const (
	maxBatch        = 256
	maxBatchBytes   = 120 << 10
	messageOverhead = 48 // estimated bytes of RPC encoding per message
)

// turnBytes is how much one peer may add to a batch before the next peer gets a turn.
const turnBytes = 16 << 10

// maxCopyBytes decides whether a batch copies a peer's messages or borrows the read
// buffer. It copies if at most this many bytes are buffered, because borrowing would
// keep the whole buffer in use for a few small messages.
const maxCopyBytes = 4 << 10

// batch builds the deliveries for one Receive call. Their contents stay valid until the
// batch's memory is released, but the next batch reuses the slice of deliveries.
type batch struct {
	in      *Intake
	decoder message.Decoder
	frames  zmtp.Frames

	out        []pluginapi.Delivery
	prevLen    int // number of deliveries in the previous batch
	room       pluginapi.Room
	bytes      int64 // total size of payloads and headers
	wireBytes  int   // estimated size of the batch in an RPC message
	lastSize   int   // estimated size of the last message
	memory     *batchMemory
	memoryUsed bool // a delivery points into b.memory, which must stay valid until the batch is released
}

// batchMemory owns the memory that one batch's deliveries point into.
type batchMemory struct {
	decoded   message.Memory
	copied    []byte // the current buffer for copied frames
	loans     []*zmtp.Loan
	loansUsed int
}

var memoryPool = sync.Pool{New: func() any { return new(batchMemory) }}

// Release frees the memory after the batch has been sent to the host.
func (m *batchMemory) Release() {
	for _, l := range m.loans[:m.loansUsed] {
		l.Release()
	}
	m.loansUsed = 0
	m.decoded.Invalidate()
	poison.Bytes(m.copied)
	m.copied = m.copied[:0]
	memoryPool.Put(m)
}

// nextLoan returns an empty loan.
func (m *batchMemory) nextLoan() *zmtp.Loan {
	if m.loansUsed == len(m.loans) {
		m.loans = append(m.loans, new(zmtp.Loan))
	}
	m.loansUsed++
	return m.loans[m.loansUsed-1]
}

const minCopyBuffer = 1 << 10

// reserve makes room for n bytes to be copied.
func (m *batchMemory) reserve(n int) {
	if cap(m.copied)-len(m.copied) < n {
		m.copied = make([]byte, 0, max(n, 2*cap(m.copied), minCopyBuffer))
	}
}

// copy returns a copy of b. The caller must reserve the space first.
func (m *batchMemory) copy(b []byte) []byte {
	from := len(m.copied)
	m.copied = append(m.copied, b...)
	return m.copied[from:len(m.copied):len(m.copied)]
}

func (b *batch) begin(room pluginapi.Room) {
	b.room = pluginapi.Room{Messages: min(room.Messages, maxBatch), Bytes: room.Bytes}
	b.out, b.bytes, b.wireBytes, b.lastSize = b.out[:0], 0, 0, 0
	if b.memory == nil {
		b.memory, _ = memoryPool.Get().(*batchMemory)
		b.decoder.Use(&b.memory.decoded)
	}
}

// full reports whether the batch has used up its credit, or has no room for another message as large as
// the last one.
func (b *batch) full() bool {
	return len(b.out) >= b.room.Messages || b.bytes >= b.room.Bytes || b.wireBytes > 0 && b.wireBytes+b.lastSize > maxBatchBytes
}

// end returns the finished batch and reports whether it has any deliveries.
func (b *batch) end() (pluginapi.Batch, bool) {
	if b.prevLen > len(b.out) {
		clear(b.out[len(b.out):b.prevLen]) // drop references left from the previous batch
	}
	b.prevLen = len(b.out)
	ds := pluginapi.Batch{Deliveries: b.out}
	if b.memoryUsed {
		ds.Memory, b.memory, b.memoryUsed = b.memory, nil, false
	}
	return ds, len(b.out) > 0
}

func (b *batch) addLoopback(m core.Message) {
	b.out = append(b.out, pluginapi.Delivery{Message: m})
	b.in.counters.loopback.Add(1)
	b.addSize(&m)
}

func (b *batch) addSize(m *core.Message) {
	n := m.Size()
	b.bytes += int64(n)
	b.lastSize = n + len(m.Name) + messageOverhead
	b.wireBytes += b.lastSize
}

// addFrom adds about targetBytes of messages from f, and at least one if any is
// complete. It reports whether f may have more messages buffered.
func (b *batch) addFrom(f *feed, targetBytes int) (more bool) {
	if f.isLoopback {
		b.in.takePublished(b, targetBytes)
		return false
	}
	f.parseMu.Lock()
	defer f.parseMu.Unlock()
	copyFrames := f.reader.Buffered() <= maxCopyBytes
	if copyFrames {
		b.memory.reserve(f.reader.Buffered())
	}
	before := len(b.out)
	until := b.wireBytes + targetBytes
	for {
		if more, f.err = f.reader.Next(&b.frames); !more || f.err != nil {
			break
		}
		if b.frames.Command != "" {
			if f.err = f.handleCommand(&b.frames); f.err != nil {
				more = false
				break
			}
			continue
		}
		b.add(f, copyFrames)
		if b.full() || b.wireBytes >= until {
			break
		}
	}
	added := len(b.out) - before
	if added > 0 {
		b.memoryUsed = true
		b.in.counters.messages.Add(uint64(added))
		b.in.mu.Lock()
		b.in.loopbackStreak = 0
		b.in.mu.Unlock()
	}
	if added > 0 && !copyFrames {
		f.reader.Lend(b.memory.nextLoan())
	} else {
		f.reader.Release()
	}
	return more && f.reader.Buffered() > 0
}

// add adds the message in b.frames, unless the prefix filter rejects it.
func (b *batch) add(f *feed, copyFrames bool) {
	o, frames := &b.in.opts, b.frames.List
	if !b.in.wants(frames[0]) {
		b.in.counters.filtered.Add(1)
		return
	}
	if copyFrames {
		for i := range frames {
			frames[i] = b.memory.copy(frames[i])
		}
	}
	b.out = slices.Grow(b.out, 1)[:len(b.out)+1]
	d := &b.out[len(b.out)-1]
	*d = pluginapi.Delivery{}
	if o.Source.ReplyTo {
		var replyTo core.Header
		replyTo, frames = f.splitRequest(frames)
		d.Undecodable = b.decoder.DecodeWith(replyTo, frames, &d.Message)
	} else {
		d.Undecodable = b.decoder.Decode(frames, &d.Message)
	}
	if (d.Undecodable != nil || !o.Framing.Fits(len(frames))) && !o.Framing.Plain() && o.OnMisframed != nil {
		o.OnMisframed(f.peer, len(frames))
	}
	if o.MaxMessage > 0 && int64(max(b.frames.Bytes, len(d.Message.Payload))) > o.MaxMessage {
		f.rejectOversize(d, o.MaxMessage)
	}
	if d.Undecodable != nil {
		b.in.counters.undecodable.Add(1)
	}
	b.addSize(&d.Message)
}

// rejectOversize marks d as undecodable, and drops its payload and headers, if together they exceed the
// given limit. The reply-to header that we added is kept and not counted.
func (f *feed) rejectOversize(d *pluginapi.Delivery, limit int64) {
	m, added := &d.Message, 0
	if f.in.opts.Source.ReplyTo {
		added = min(1, len(m.Headers))
	}
	size := int64(m.Size() - m.Headers[:added].Size())
	if size <= limit {
		return
	}
	d.Undecodable = &core.Fault{
		Code:    core.FaultTooLarge,
		Message: fmt.Sprintf("read a message named %.200q: payload and headers have %d bytes; the limit (max_message) is %d", m.Name, size, limit),
	}
	m.Payload, m.Headers = []byte{}, m.Headers[:added]
}

// splitRequest returns the reply-to header and the body of a request.
func (f *feed) splitRequest(frames [][]byte) (replyTo core.Header, body [][]byte) {
	envelope, body := f.in.opts.Framing.SplitEnvelope(frames, f.isREQ)
	replyTo = f.replyTo
	// A REQ peer's envelope is usually just the empty delimiter. The reply address
	// omits it, because sending.Router adds it to the reply.
	if !f.isREQ || len(envelope) > 1 {
		replyTo.Value = message.AppendEnvelope(replyTo.Value, envelope)
	}
	return replyTo, body
}

// wants reports whether name matches the subscription's prefix.
func (in *Intake) wants(name []byte) bool {
	s := &in.opts.Source
	return !s.Subscribe || len(name) >= len(s.Prefix) && string(name[:len(s.Prefix)]) == s.Prefix
}
