// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// publishOp tracks a submitted publish. It completes once: on its receipt, on timeout,
// or when the caller gives up. A message that was sent counts against the in-flight
// limit until its receipt arrives, even if the publish has already completed.
type publishOp struct {
	entry     publish.Item
	publisher *publisher
	dest      *boundDestination
	size      int64
	wake      chan struct{} // signals completion to Publish; nil for PublishAsync

	mu        sync.Mutex
	completed bool
	receipt   Receipt
	err       error
	done      chan struct{} // closed on completion; nil if nobody waits
	timer     *time.Timer   // nil without a timeout
	timeout   time.Duration

	// These fields are used with OrderedReceipts, and are guarded by receiptQueue.mu.
	next       *publishOp
	decided    bool // the result is known
	windowDone bool // the endpoint's publish window no longer holds this publish
	dequeued   bool // removed from the receiptQueue
}

// reset clears a synchronous publish for reuse.
func (op *publishOp) reset() {
	op.entry, op.publisher, op.dest = publish.Item{}, nil, nil
	op.completed, op.receipt, op.err = false, Receipt{}, nil
	op.decided, op.windowDone, op.dequeued = false, false, false
}

// Receive is called by the window with the publish's receipt.
func (op *publishOp) Receive(_ uint64, r frame.Receipt) {
	receipt, err := op.dest.receiptResult(r)
	if op.publisher.ordered != nil {
		op.publisher.ordered.decide(op, receipt, err, true)
		return
	}
	op.publisher.capacity.release(op.size)
	op.complete(receipt, err)
}

// complete completes the publish unless it is already complete. The caller of Publish
// may reuse op immediately afterwards.
func (op *publishOp) complete(receipt Receipt, err error) {
	op.mu.Lock()
	if op.completed {
		op.mu.Unlock()
		return
	}
	op.completed, op.receipt, op.err = true, receipt, err
	if op.timer != nil {
		op.timer.Stop()
	}
	if op.done != nil {
		close(op.done)
	}
	wake := op.wake
	op.mu.Unlock()
	if wake != nil {
		wake <- struct{}{}
	}
}

// wait waits for a synchronous publish. reusable reports whether op can return to the
// pool.
func (op *publishOp) wait(ctx context.Context, timeout <-chan time.Time) (_ Receipt, err error, reusable bool) {
	var checkLink <-chan time.Time
	if ctx.Value(cannotWaitKey{}) != nil {
		ticker := time.NewTicker(fate.OverflowPatience / 4)
		defer ticker.Stop()
		checkLink = ticker.C
	}
	for err == nil {
		select {
		case <-op.wake:
			return op.receipt, op.err, true
		case <-ctx.Done():
			err = ctx.Err()
		case <-timeout:
			err = &timeoutError{op.timeout}
		case <-checkLink:
			if op.dest.isDownTooLong() {
				err = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "the connection is down"}
			}
		}
	}
	sent := !op.dest.endpoint.window.Cancel(&op.entry)
	op.mu.Lock()
	if op.completed { // the receipt arrived concurrently
		op.mu.Unlock()
		<-op.wake
		return op.receipt, op.err, true
	}
	op.completed = true
	op.mu.Unlock()
	if op.publisher.ordered != nil {
		op.publisher.ordered.decide(op, Receipt{}, nil, !sent)
	} else if !sent {
		op.publisher.capacity.release(op.size)
	}
	if sent {
		// The caller may modify the bytes after we return, so wait until they have been written to the plugin.
		op.dest.endpoint.window.AwaitWritten(&op.entry)
	}
	return Receipt{}, &PublishError{To: op.dest.to, MaybeSent: sent, Err: err}, false
}

func (op *publishOp) startTimer(limit time.Duration) {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.completed {
		op.timeout = limit
		op.timer = time.AfterFunc(limit, op.expire)
	}
}

// expire fails a publish that has timed out.
func (op *publishOp) expire() {
	sent := !op.dest.endpoint.window.Cancel(&op.entry)
	err := &PublishError{To: op.dest.to, MaybeSent: sent, Err: &timeoutError{op.timeout}}
	if op.publisher.ordered != nil {
		op.publisher.ordered.decide(op, Receipt{}, err, !sent)
		return
	}
	if !sent {
		op.publisher.capacity.release(op.size)
	}
	op.complete(Receipt{}, err)
}

// receiptQueue completes publishes in submission order.
type receiptQueue struct {
	mu          sync.Mutex
	first, last *publishOp
}

func (q *receiptQueue) push(op *publishOp) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last == nil {
		q.first = op
	} else {
		q.last.next = op
	}
	q.last = op
}

// decide records op's result, if it has none yet. It then completes the publishes at the
// head of the queue that have results. A publish keeps its capacity until it is complete
// and has left the publish window, which bounds the queue's length.
func (q *receiptQueue) decide(op *publishOp, receipt Receipt, err error, windowDone bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !op.decided {
		op.decided = true
		op.mu.Lock()
		if !op.completed {
			op.receipt, op.err = receipt, err
		}
		op.mu.Unlock()
	}
	op.windowDone = op.windowDone || windowDone
	if op.dequeued {
		if windowDone {
			op.publisher.capacity.release(op.size)
		}
		return
	}
	for q.first != nil && q.first.decided {
		n := q.first
		q.first = n.next
		if q.first == nil {
			q.last = nil
		}
		n.dequeued, n.next = true, nil
		if n.windowDone {
			n.publisher.capacity.release(n.size)
		}
		n.complete(n.receipt, n.err)
	}
}
