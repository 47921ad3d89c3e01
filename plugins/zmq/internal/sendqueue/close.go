// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// ErrClosed is the cause used when Abort is called with nil.
var ErrClosed = errors.New("the endpoint is closed")

// CloseWrite stops accepting messages and returns at once. The writer half-closes the
// connection after writing the queued messages. The caller must still call Abort.
func (q *Queue) CloseWrite() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closing = true
	q.wake()
}

// Drain calls CloseWrite and waits until the queue is written and the peer has
// disconnected, which the reader signals by calling Abort. It returns early if a write
// fails or ctx ends.
func (q *Queue) Drain(ctx context.Context) {
	q.CloseWrite()
	select {
	case <-q.done:
	case <-ctx.Done():
		return
	}
	if q.Err() != nil {
		return
	}
	select {
	case <-q.aborted:
	case <-ctx.Done():
	}
}

// readPoll is the pause between checks for unread bytes. No event reports that a peer has read.
const readPoll = 10 * time.Millisecond

// ErrStalled is the error of AwaitRead for a peer that has stopped reading.
var ErrStalled = errors.New("the peer has stopped reading")

// AwaitRead calls CloseWrite and waits until Unread is false or the queue is aborted. It fails if
// ctx ends first. If maxStall is positive, it returns ErrStalled after that long without progress.
func (q *Queue) AwaitRead(ctx context.Context, maxStall time.Duration) error {
	q.CloseWrite()
	poll := time.NewTicker(readPoll)
	defer poll.Stop()
	progress, progressAt := q.Progress(), time.Now()
	for q.Unread() {
		if latest := q.Progress(); latest != progress {
			progress, progressAt = latest, time.Now()
		}
		if maxStall > 0 && time.Since(progressAt) >= maxStall {
			return ErrStalled
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
		case <-q.aborted:
			return nil
		}
	}
	return nil
}

// Unread reports whether closing the connection could lose messages, because they are still in the
// queue or in the kernel's send buffer. A busy libzmq peer discards the unread bytes of a closed ipc
// connection, and the kernel soon gives up on those of a closed TCP connection.
func (q *Queue) Unread() bool {
	queued, _ := q.Depth()
	return queued > 0 || q.Written() > 0 && q.kernelHoldsBytes()
}

// Err returns the write error or Abort cause that ended the queue, or nil.
func (q *Queue) Err() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.cause
}

// Lost returns the number of shared messages that were not fully written when the queue
// was aborted.
func (q *Queue) Lost() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lost
}

// Abort stops the writer at once, even in the middle of a write. cause becomes the
// queue's error unless a write has already failed.
//
// It returns the messages that were not fully written, in order and with their tickets
// still open, so that they can be sent elsewhere. The first may be partly written, but
// peers discard partial messages (RFC 23). Pinned messages are refused instead, and
// shared ones are counted as lost. Later calls return nil.
func (q *Queue) Abort(cause error) []Unsent {
	q.mu.Lock()
	first := true
	select {
	case <-q.aborted:
		first = false
	default:
		close(q.aborted)
		q.ended = true
		q.cause = cmp.Or(q.cause, cause, ErrClosed)
		q.wake()
	}
	q.mu.Unlock()
	if first {
		_ = q.nc.SetWriteDeadline(time.Unix(1, 0)) // fails only if the connection is closed, which also ends the write
	}
	<-q.done
	if !first {
		return nil
	}
	return q.takeUnsent()
}

// takeUnsent empties the queue after the writer has exited.
func (q *Queue) takeUnsent() []Unsent {
	q.mu.Lock()
	var unsent []Unsent
	var refusals []func()
	for i := range q.waiting.len() {
		e, cause := *q.waiting.at(i), q.cause
		if e.fromShared {
			q.lost++
		}
		switch {
		case e.fromShared:
		case e.ticket.Pinned:
			refusals = append(refusals, func() { e.ticket.complete(pluginapi.Refused(unwrittenFault(&e, cause))) })
		default:
			unsent = append(unsent, e.toUnsent())
		}
		q.release(&e)
	}
	q.waiting.truncate(0)
	q.bytes, q.firstWritten, q.inFlight, q.commands = 0, 0, 0, nil
	q.updateUsedBytes()
	q.trimMemory()
	q.mu.Unlock()
	for _, refuse := range refusals {
		refuse()
	}
	return unsent
}

// TakeBack removes and returns the messages that are not being written, in order, so
// that they can be sent elsewhere. It takes only those after the last pinned or shared
// message. Use it for a peer that has stopped reading; the OnRoom callback runs when
// the peer reads again.
func (q *Queue) TakeBack() []Unsent {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended || q.closing {
		return nil
	}
	keep := q.waiting.len()
	for keep > q.inFlight && !q.waiting.at(keep-1).fromShared && !q.waiting.at(keep-1).ticket.Pinned {
		keep--
	}
	var unsent []Unsent
	for i := keep; i < q.waiting.len(); i++ {
		e := q.waiting.at(i)
		unsent = append(unsent, e.toUnsent())
		q.bytes -= int64(e.size)
		q.release(e)
	}
	q.waiting.truncate(keep)
	q.full = true
	return unsent
}

// OldestShared returns the Ticket.Index of the oldest message that is being written. If inFlight is false,
// it looks at the oldest waiting message instead. It reports false if there is no such message, or if that
// message was not added by PushShared.
func (q *Queue) OldestShared(inFlight bool) (i int, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := 0
	if !inFlight {
		at = q.inFlight
	}
	if at >= q.waiting.len() || inFlight && q.inFlight == 0 || !q.waiting.at(at).fromShared {
		return 0, false
	}
	return q.waiting.at(at).ticket.Index, true
}

// DropShared drops the shared messages that are not being written and returns their
// number.
func (q *Queue) DropShared() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	keep := q.waiting.len()
	for keep > q.inFlight && q.waiting.at(keep-1).fromShared {
		keep--
		e := q.waiting.at(keep)
		q.bytes -= int64(e.size)
		q.release(e)
	}
	n := q.waiting.len() - keep
	q.waiting.truncate(keep)
	q.updateUsedBytes()
	return n
}

// Progress returns a number that changes whenever the peer, or its kernel, accepts more
// bytes.
func (q *Queue) Progress() int64 {
	unacked := q.unacked()
	return int64(q.Written()) - int64(unacked)
}

// Written returns the total number of message bytes written.
func (q *Queue) Written() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.written
}

// unwrittenFault returns the fault for a message that was not fully written and cannot go to another peer.
func unwrittenFault(e *entry, cause error) *core.Fault {
	return fault.Transient(core.FaultUnavailable, "send it again",
		"%s: the connection closed before the write finished (%v); the message was not sent", fault.PublishTo(e.name), cause)
}

// fail ends the queue after a write error. It also closes the read side to wake the
// connection's reader, because the peer may keep its own side open.
func (q *Queue) fail(err error) {
	q.mu.Lock()
	q.ended = true
	q.cause = cmp.Or(q.cause, err)
	q.mu.Unlock()
	if h, ok := q.nc.(interface{ CloseRead() error }); ok {
		_ = h.CloseRead() // fails only if it is already closed
	}
}

// confirmWritten confirms the messages that have been fully written.
func (q *Queue) confirmWritten() {
	for i, t := range q.toConfirm {
		t.complete(pluginapi.Confirmed())
		q.toConfirm[i] = Ticket{}
	}
	q.toConfirm = q.toConfirm[:0]
}
