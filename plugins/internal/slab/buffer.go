// SPDX-License-Identifier: Apache-2.0

package slab

import (
	"errors"
	"io"
	"syscall"

	"github.com/longshore-go/longshore/plugins/internal/poison"
	"github.com/longshore-go/longshore/plugins/internal/sockpoll"
)

// A Buffer reads from one connection into pooled memory. It is not safe for concurrent
// use.
//
// Fill reads from the connection, Bytes returns the buffered data, and Take consumes
// some of it. Taken bytes stay valid until Release. To keep them longer, move them to a
// [Loan] with Lend.
type Buffer struct {
	source io.Reader
	raw    syscall.RawConn // the source's socket; nil if the source cannot be polled

	slab      *slab // the block of pooled memory that reads go into; may be nil
	start     int   // offset of the first byte not yet taken
	end       int   // offset after the last byte read
	takenFrom int   // offset of the first taken byte that is not yet lent or released
	needed    int   // the number of contiguous bytes that the caller has requested with Need
	nextSize  int   // size of the next slab
	maxSize   int   // upper limit of nextSize

	claim Claim

	retired []span // byte ranges taken from earlier slabs and not yet lent or released

	readSocket func() (int, error) // waits for input, makes room and reads once; nil if raw is nil
}

// A Claim is a buffer's share of a memory budget that several buffers use. Only slabs
// larger than [MaxSize] count against it.
type Claim interface {
	Acquire(n int64) error // waits until the claim can hold n bytes in total
	Release()              // gives up the whole claim
	SetReading(on bool)    // called when the buffer starts and stops waiting for input
}

// noClaim is a Claim without a limit.
type noClaim struct{}

func (noClaim) Acquire(int64) error { return nil }
func (noClaim) Release()            {}
func (noClaim) SetReading(bool)     {}

// NewBuffer returns a buffer that reads from source. If source is a TCP or Unix
// connection, an empty buffer holds no memory while it waits.
func NewBuffer(source io.Reader) *Buffer {
	b := &Buffer{source: source, nextSize: MinSize, maxSize: MaxSize, claim: noClaim{}}
	if c, ok := source.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			b.raw = raw
			b.readSocket = b.socketReader()
		}
	}
	return b
}

// SetMaxSize limits the size of future slabs to n, clamped between MinSize and the
// default, MaxSize. A slab can still be larger if Need requires it.
func (b *Buffer) SetMaxSize(n int) {
	b.maxSize = min(max(n, MinSize), MaxSize)
	b.nextSize = min(b.nextSize, b.maxSize)
}

// SetClaim makes the buffer acquire large slabs through c. Call it only while the
// buffer holds no slab larger than MaxSize.
func (b *Buffer) SetClaim(c Claim) {
	b.claim.Release()
	b.claim = c
}

// Buffered returns how many bytes were read and not taken yet.
func (b *Buffer) Buffered() int { return b.end - b.start }

// Bytes returns the bytes that were read but not yet taken.
func (b *Buffer) Bytes() []byte {
	if b.slab == nil {
		return nil
	}
	return b.slab.data[b.start:b.end]
}

// Take consumes the first n buffered bytes and resets the size given to Need.
func (b *Buffer) Take(n int) {
	b.start += n
	b.needed = 0
}

// Need tells the buffer that the caller needs n contiguous bytes before it can take
// any.
func (b *Buffer) Need(n int) { b.needed = n }

// HasSlab reports whether the buffer has a current slab.
func (b *Buffer) HasSlab() bool { return b.slab != nil }

// Wait blocks until the connection is readable or has ended. An empty buffer gives up
// its slab first. Wait obeys the connection's deadline, and the buffer stays usable
// after a timeout. If the source cannot be polled, Wait returns at once.
func (b *Buffer) Wait() error {
	if b.raw == nil {
		return nil
	}
	b.retireIfEmpty()
	return b.raw.Read(sockpoll.Readable)
}

// Fill waits for input and reads once. Call it when Bytes is too short. It obeys the
// connection's deadline. At the end of the input it returns io.EOF, or
// io.ErrUnexpectedEOF if bytes are still buffered. Other errors, such as net.ErrClosed,
// come from the connection.
func (b *Buffer) Fill() error {
	// Call b.reserve before readSocket does. It may wait for the memory budget, and waiting inside a raw read
	// would prevent the connection from being closed.
	if b.raw == nil || b.Buffered() > 0 {
		if err := b.reserve(); err != nil {
			return err
		}
	}
	b.claim.SetReading(true)
	defer b.claim.SetReading(false)
	n, err := b.read()
	if n > 0 {
		b.recordRead(n)
		return nil
	}
	if errors.Is(err, io.EOF) && b.Buffered() > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (b *Buffer) read() (int, error) {
	if b.raw == nil {
		return b.source.Read(b.slab.data[b.end:])
	}
	return b.readSocket()
}

// recordRead records a read of n bytes and adapts the size of the next slab.
func (b *Buffer) recordRead(n int) {
	room := len(b.slab.data) - b.end
	b.end += n
	switch {
	case n == room:
		b.nextSize = min(b.nextSize*GrowthFactor, b.maxSize)
	case n < b.nextSize/(2*GrowthFactor):
		b.nextSize = max(b.nextSize/GrowthFactor, MinSize)
	}
}

// Lend adds the bytes taken since the last Lend or Release to l. They stay valid until
// l is released.
func (b *Buffer) Lend(l *Loan) {
	l.spans = append(l.spans, b.retired...)
	clear(b.retired)
	b.retired = b.retired[:0]
	if b.slab == nil || b.takenFrom == b.start {
		return
	}
	b.slab.refs.Add(1)
	l.spans = append(l.spans, span{b.slab, b.takenFrom, b.start})
	b.takenFrom = b.start
}

// Release frees the bytes taken since the last Lend or Release. The caller must not use
// them afterwards.
func (b *Buffer) Release() {
	for i := range b.retired {
		b.retired[i].release()
	}
	clear(b.retired)
	b.retired = b.retired[:0]
	if b.slab != nil {
		poison.Bytes(b.slab.data[b.takenFrom:b.start])
	}
	b.takenFrom = b.start
}

// Close frees the buffer's memory, including taken bytes that were not lent. It does
// not close the source.
func (b *Buffer) Close() {
	b.Release()
	if b.slab != nil {
		b.retire()
	}
	b.claim.Release()
	b.start, b.end, b.takenFrom, b.needed = 0, 0, 0, 0
}
