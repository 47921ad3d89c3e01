// SPDX-License-Identifier: Apache-2.0

// Package sendqueue is the send queue of one connection.
//
// [Queue.Push] encodes a message into pooled [Memory] and queues it. A writer goroutine
// writes many messages per system call, and confirms each [Ticket] once the operating
// system has the whole message. When the connection ends, [Queue.Abort] returns the
// remaining messages as [Unsent] values for another queue. A [Shared] message is
// encoded once for several queues.
package sendqueue

import (
	"net"
	"sync"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
)

// Defaults for zero Limits fields.
const (
	DefaultMessages = 1000
	DefaultBytes    = 64 << 20
)

// maxPayloadCopy is the size up to which a payload is copied next to its headers. For a
// larger payload, a separate writev segment is cheaper than the copy.
const maxPayloadCopy = 16 << 10

// maxCommandBytes limits the queued commands. They pile up only for a peer that sends
// PINGs and does not read, so the limit is small.
const maxCommandBytes = 64 << 10

// Limits configures one queue.
type Limits struct {
	// Messages limits the queued messages, including those being written. The default
	// is 1000.
	Messages int
	// Bytes limits the total size of the queued messages on the wire. An empty queue accepts
	// a message of any size. The default is 64 MiB.
	Bytes int64
	// Memory is the buffer pool that an endpoint's queues share. If nil, the queue
	// creates its own.
	Memory *Memory
	// Framing is how Push encodes messages.
	Framing message.Framing
}

// Allow reports whether a message of the given size can join the messages and bytes that are queued.
func (l Limits) Allow(messages int, bytes, size int64) bool {
	return messages == 0 || messages < l.Messages && bytes < l.Bytes && bytes+size <= l.Bytes
}

// Ticket is the callback for a message's receipt.
type Ticket struct {
	// Done, if not nil, is called once with Index and the receipt. It may run on any
	// goroutine, without the queue's lock, and must not call Abort.
	Done  func(i int, r pluginapi.Receipt)
	Index int
	// Pinned ties the message to this peer. If it was not fully written, Abort refuses
	// it instead of returning it.
	Pinned bool
}

// complete passes r to Done, if it is set.
func (t Ticket) complete(r pluginapi.Receipt) {
	if t.Done != nil {
		t.Done(t.Index, r)
	}
}

// Queue writes messages to one connection, in order. It never reads. It is safe for
// concurrent use.
//
// It has three phases:
//
//  1. It accepts messages.
//  2. After CloseWrite or Drain, it writes the remaining messages and half-closes the
//     connection.
//  3. Abort ends it.
//
// A failed write also ends it, and closes the connection's read side so that the reader
// notices.
type Queue struct {
	nc     net.Conn
	raw    syscall.RawConn // nil if nc has no file descriptor
	limits Limits
	memory *Memory

	mu           sync.Mutex
	workReady    sync.Cond // wakes the writer
	idle         bool      // the writer is waiting for work
	waiting      ring
	bytes        int64  // total size of the waiting messages
	currentChunk *chunk // the chunk that new messages are encoded into
	commands     []byte // encoded commands, written before the next message
	full         bool   // a message was rejected, so onRoom must be called when there is room
	overHalf     bool   // Level reported more than half full, so onRoom must be called when that ends
	onRoom       func()
	firstWritten int // how many bytes of the first waiting message are already written
	written      uint64
	inFlight     int // the number of messages in the writer's current batch
	closing      bool
	ended        bool
	cause        error // why the queue ended
	lost         int   // the number of shared messages that were not fully written
	freedBytes   int64 // bytes freed but not yet subtracted from Memory.Used

	aborted chan struct{} // closed by Abort
	done    chan struct{} // closed when the writer exits

	// Used only by the writer goroutine.
	batch       writeBatch
	writeSocket func() (int, error) // writes part of the batch; nil if raw is nil
	toConfirm   []Ticket
}

// New returns a queue for nc and starts its writer, which runs until Abort. The queue
// does not close the connection.
func New(nc net.Conn, l Limits) *Queue {
	if l.Messages <= 0 {
		l.Messages = DefaultMessages
	}
	if l.Bytes <= 0 {
		l.Bytes = DefaultBytes
	}
	if l.Memory == nil {
		l.Memory = &Memory{}
	}
	q := &Queue{nc: nc, limits: l, memory: l.Memory, aborted: make(chan struct{}), done: make(chan struct{})}
	q.workReady.L = &q.mu
	if sc, ok := nc.(syscall.Conn); ok {
		q.raw, _ = sc.SyscallConn()
	}
	if q.raw != nil {
		q.writeSocket = q.socketWriter()
	}
	go q.run()
	return q
}

// Push queues m under name, after the prefix frames. It never blocks. If the queue is
// full or closed, it reports false and does not complete the ticket.
//
// A payload of up to 16 KiB is copied. A larger one must not be modified until the
// ticket is completed.
func (q *Queue) Push(m *core.Message, name string, prefix [][]byte, t Ticket) bool {
	size := encodedSize(q.limits.Framing, m, name, prefix)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.admit(int64(size)) {
		return false
	}
	e := entry{size: size, name: m.Name, ticket: t}
	head := size
	if len(m.Payload) > maxPayloadCopy {
		e.tail = m.Payload
		head -= len(m.Payload)
	}
	q.encode(&e, head, func(dst []byte) []byte { return appendMessage(dst, q.limits.Framing, m, name, prefix, e.tail == nil) })
	q.enqueue(e)
	return true
}

// PushUnsent is like Push, for a message that another queue did not write.
func (q *Queue) PushUnsent(u *Unsent) bool {
	size := len(u.head) + len(u.payload)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.admit(int64(size)) {
		return false
	}
	e := entry{size: size, name: u.name, tail: u.payload, ticket: u.ticket}
	q.encode(&e, len(u.head), func(dst []byte) []byte { return append(dst, u.head...) })
	q.enqueue(e)
	return true
}

// PushShared is like Push, for an already encoded message. The queue copies a small
// message, and keeps a reference to a large one. t.Index identifies the message in the
// results of OldestShared.
func (q *Queue) PushShared(s *Shared, t Ticket) bool {
	size := len(s.bytes)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.admit(int64(size)) {
		return false
	}
	e := entry{size: size, ticket: t, fromShared: true}
	if size <= maxSharedCopy {
		q.encode(&e, size, func(dst []byte) []byte { return append(dst, s.bytes...) })
	} else {
		s.retain()
		e.shared, e.tail = s, s.bytes
	}
	q.memory.used.Add(e.memoryCost())
	q.enqueue(e)
	return true
}

// PushCommand queues an encoded command, ahead of all messages that are not being
// written yet. It reports false if too many commands are queued, in which case the
// caller should close the peer.
func (q *Queue) PushCommand(frame []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended || q.closing {
		return true // the connection is ending, so drop the command
	}
	if len(q.commands)+len(frame) > maxCommandBytes {
		return false
	}
	q.commands = append(q.commands, frame...)
	q.wake()
	return true
}

// HasRoom reports whether the queue is open and below its limits. If it is full, the
// OnRoom callback runs when there is room again.
func (q *Queue) HasRoom() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.admit(0)
}

// Level describes how full a queue is.
type Level int

// The levels of a queue.
const (
	UnderHalf Level = iota // at most half full
	OverHalf               // more than half full
	Full                   // the message does not fit
	Ended                  // the queue accepts no more messages
)

// Free is the space left until a queue is full, and until it is half full. The values
// may be negative.
type Free struct {
	Messages, HalfMessages int
	Bytes, HalfBytes       int64
}

// Level returns how full the queue would be with a message of the given size. It also returns the
// current free space and the value of Written. If the level is OverHalf or Full, the OnRoom callback runs
// once the level falls.
func (q *Queue) Level(size int) (Level, Free, uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := q.waiting.len()
	free := Free{
		Messages: q.limits.Messages - n, HalfMessages: q.limits.Messages/2 - n,
		Bytes: q.limits.Bytes - q.bytes, HalfBytes: q.limits.Bytes/2 - q.bytes,
	}
	switch {
	case q.ended || q.closing:
		return Ended, free, q.written
	case q.fitsInHalf(int64(size)):
		return UnderHalf, free, q.written
	}
	q.overHalf = true
	if q.admit(int64(size)) {
		return OverHalf, free, q.written
	}
	return Full, free, q.written
}

// OnRoom sets a callback for when a full queue has room again, or a queue reported as
// OverHalf is half empty again. f runs on the writer goroutine, without the queue's
// lock, and must not call Abort.
func (q *Queue) OnRoom(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.onRoom = f
}

// Limits returns the queue's limits, with their defaults filled in.
func (q *Queue) Limits() Limits { return q.limits }

// Depth returns how many messages and bytes are not written yet.
func (q *Queue) Depth() (messages int, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.len(), q.bytes
}

// admit reports whether the queue accepts a message of the given size, and sets q.full if the message
// does not fit. q.mu must be held.
func (q *Queue) admit(size int64) bool {
	if q.ended || q.closing {
		return false
	}
	if !q.fits(size) {
		q.full = true
		return false
	}
	return true
}

// fits reports whether a message of the given size is within the limits. q.mu must be held.
func (q *Queue) fits(size int64) bool {
	return q.limits.Allow(q.waiting.len(), q.bytes, size)
}

func (q *Queue) fitsInHalf(size int64) bool {
	n := q.waiting.len()
	return n == 0 || n < q.limits.Messages/2 && q.bytes+size <= q.limits.Bytes/2
}

// encode reserves size bytes in a chunk, calls appendTo to fill them, and stores them
// as e.head. q.mu must be held.
func (q *Queue) encode(e *entry, size int, appendTo func(dst []byte) []byte) {
	c := q.currentChunk
	if c == nil || cap(c.buf)-len(c.buf) < size {
		if c != nil && c.refs == 0 {
			q.memory.putChunk(c)
		}
		c = q.memory.getChunk(size)
		q.currentChunk = c
	}
	e.chunk, e.offset = c, len(c.buf)
	c.buf = appendTo(c.buf)
	e.head = c.buf[e.offset:]
	c.refs++
}

// enqueue adds e and wakes the writer. q.mu must be held.
func (q *Queue) enqueue(e entry) {
	q.waiting.push(e)
	q.bytes += int64(e.size)
	q.wake()
}

// wake wakes the writer if it is idle. q.mu must be held.
func (q *Queue) wake() {
	if q.idle {
		q.idle = false
		q.workReady.Signal()
	}
}
