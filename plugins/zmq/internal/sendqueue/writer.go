// SPDX-License-Identifier: Apache-2.0

package sendqueue

// Limits on one batch. They are small because messages in a batch cannot be dropped or
// rerouted if the peer stops reading.
const (
	writeBytes    = 64 << 10
	writeMessages = 256
)

// writeBatch holds the commands and messages for one writev call.
type writeBatch struct {
	segments     [][]byte // the byte slices that are not written yet
	backing      [][]byte // the backing array of segments, kept for reuse
	commands     []byte   // the first segment, if the batch has commands
	commandBytes int      // command bytes not written yet
}

// add appends e to the batch. If contiguous is true, e.head directly follows the last
// segment in memory and extends it.
func (w *writeBatch) add(e *entry, contiguous bool) {
	if len(e.head) > 0 {
		last := len(w.segments) - 1
		if contiguous {
			w.segments[last] = w.segments[last][:len(w.segments[last])+len(e.head)]
		} else {
			w.segments = append(w.segments, e.head)
		}
	}
	if len(e.tail) > 0 {
		w.segments = append(w.segments, e.tail)
	}
}

// skip removes n written bytes from the start of the batch.
func (w *writeBatch) skip(n int) {
	for n > 0 {
		if n < len(w.segments[0]) {
			w.segments[0] = w.segments[0][n:]
			return
		}
		n -= len(w.segments[0])
		w.segments[0] = nil
		w.segments = w.segments[1:]
	}
}

// run writes until the queue has ended.
func (q *Queue) run() {
	defer close(q.done)
	for q.nextBatch() {
		for len(q.batch.segments) > 0 {
			n, err := q.writeOnce()
			q.advance(n)
			if err != nil {
				q.fail(err)
				return
			}
		}
	}
}

// nextBatch waits for messages or commands and builds a batch. It reports false once
// the queue has ended. After CloseWrite, it half-closes the connection when the queue
// is empty.
func (q *Queue) nextBatch() bool {
	q.mu.Lock()
	for q.waiting.len() == 0 && len(q.commands) == 0 && !q.ended {
		q.trimMemory()
		if q.closing {
			q.ended = true
			q.mu.Unlock()
			if h, ok := q.nc.(interface{ CloseWrite() error }); ok {
				_ = h.CloseWrite() // fails only if the peer is already gone
			}
			return false
		}
		q.idle = true
		q.workReady.Wait()
	}
	defer q.mu.Unlock()
	if q.ended {
		return false
	}
	q.buildBatch()
	return true
}

// buildBatch fills q.batch with the queued commands and the first messages. q.mu must
// be held.
func (q *Queue) buildBatch() {
	w := &q.batch
	w.segments = w.backing[:0]
	w.commands, q.commands = q.commands, w.commands[:0]
	w.commandBytes = len(w.commands)
	if w.commandBytes > 0 {
		w.segments = append(w.segments, w.commands)
	}
	var last *entry
	n, bytes := 0, 0
	for ; n < q.waiting.len() && n < writeMessages && bytes < writeBytes; n++ {
		e := q.waiting.at(n)
		if n > 0 && bytes+e.size > 2*writeBytes {
			break // a large message gets its own batch
		}
		w.add(e, last != nil && last.tail == nil && last.chunk == e.chunk && last.offset+len(last.head) == e.offset)
		bytes += e.size
		last = e
	}
	q.inFlight = n
	w.backing = w.segments
}

// trimMemory frees the buffers of an idle queue. q.mu must be held.
func (q *Queue) trimMemory() {
	if q.currentChunk != nil && q.currentChunk.refs == 0 {
		q.memory.putChunk(q.currentChunk)
		q.currentChunk = nil
	}
	q.waiting.shrink()
	if cap(q.toConfirm) > idleSliceCap {
		q.toConfirm = nil
	}
	if cap(q.batch.backing) > idleSliceCap {
		q.batch.backing = nil
	}
	if cap(q.batch.commands) > idleCommandCap {
		q.batch.commands = nil
	}
	if cap(q.commands) > idleCommandCap {
		q.commands = nil
	}
}

// idleSliceCap is the largest capacity of the ticket and segment slices that an idle
// queue keeps.
const idleSliceCap = minRingSize

// idleCommandCap is the command buffer that an idle queue keeps, in bytes. It is enough
// for a few heartbeats.
const idleCommandCap = 512

// writeOnce blocks until it has written at least part of the batch.
func (q *Queue) writeOnce() (int, error) {
	if q.raw == nil {
		return q.nc.Write(q.batch.segments[0])
	}
	return q.writeSocket()
}

// advance records that n bytes were written and confirms the completed messages.
func (q *Queue) advance(n int) {
	w := &q.batch
	w.skip(n)
	commandBytes := min(n, w.commandBytes)
	w.commandBytes -= commandBytes
	q.mu.Lock()
	q.firstWritten += n - commandBytes
	q.written += uint64(n - commandBytes)
	for q.waiting.len() > 0 && q.inFlight > 0 && q.firstWritten >= q.waiting.at(0).size {
		e := q.waiting.at(0)
		q.firstWritten -= e.size
		q.bytes -= int64(e.size)
		q.inFlight--
		if e.ticket.Done != nil {
			q.toConfirm = append(q.toConfirm, e.ticket)
		}
		q.release(e)
		q.waiting.pop()
	}
	var onRoom func()
	if q.full && q.fits(0) {
		q.full, onRoom = false, q.onRoom
	}
	if q.overHalf && q.fitsInHalf(0) {
		q.overHalf, onRoom = false, q.onRoom
	}
	q.updateUsedBytes()
	q.mu.Unlock()
	q.confirmWritten()
	if onRoom != nil {
		onRoom()
	}
}

// updateUsedBytes subtracts q.freedBytes from the total that Memory.Used reports. All
// queues share that counter, so it is updated once per group of released messages. q.mu
// must be held.
func (q *Queue) updateUsedBytes() {
	if q.freedBytes != 0 {
		q.memory.used.Add(-q.freedBytes)
		q.freedBytes = 0
	}
}

// release frees the memory of e. q.mu must be held.
func (q *Queue) release(e *entry) {
	if e.fromShared {
		q.freedBytes += e.memoryCost()
	}
	if e.shared != nil {
		e.shared.Release()
	}
	c := e.chunk
	if c == nil {
		return
	}
	c.refs--
	if c.refs == 0 {
		if c != q.currentChunk {
			q.memory.putChunk(c)
		} else {
			c.buf = c.buf[:0]
		}
	}
}
