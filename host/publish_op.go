// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/outbox"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// publishOp tracks a submitted publish. It completes once: on its receipt, on timeout,
// or when the caller gives up. If it was sent, only the receipt releases its
// in-flight capacity.
type publishOp struct {
	sending outbox.Publish
	p       *publisher
	o       *boundDestination
	size    int64
	wake    chan struct{} // signals completion to Publish; nil for a Pending

	mu        sync.Mutex
	completed bool
	receipt   Receipt
	err       error
	done      chan struct{} // closed on completion; nil if nobody waits
	timer     *time.Timer   // nil without a timeout
	limit     time.Duration

	// Of a publisher with OrderedReceipts, under its receiptQueue's lock.
	next    *publishOp
	decided bool // the result is known
	back    bool // the receipt is in
	past    bool // it has had its turn
}

// reset makes a synchronous publish ready for the next one.
func (f *publishOp) reset() {
	f.sending, f.p, f.o = outbox.Publish{}, nil, nil
	f.completed, f.receipt, f.err = false, Receipt{}, nil
	f.decided, f.back, f.past = false, false, false
}

// Receive takes the receipt.
func (f *publishOp) Receive(_ uint64, r frame.Receipt) {
	receipt, err := f.o.read(r)
	if f.p.ordered != nil {
		f.p.ordered.decide(f, receipt, err, true)
		return
	}
	f.p.room.give(f.size)
	f.complete(receipt, err)
}

// complete completes the publish unless it is already complete. The caller of Publish
// may reuse f as soon as it does.
func (f *publishOp) complete(receipt Receipt, err error) {
	f.mu.Lock()
	if f.completed {
		f.mu.Unlock()
		return
	}
	f.completed, f.receipt, f.err = true, receipt, err
	if f.timer != nil {
		f.timer.Stop()
	}
	if f.done != nil {
		close(f.done)
	}
	wake := f.wake
	f.mu.Unlock()
	if wake != nil {
		wake <- struct{}{}
	}
}

// wait waits for a synchronous publish. again reports whether f can be reused.
func (f *publishOp) wait(ctx context.Context, late <-chan time.Time) (_ Receipt, err error, again bool) {
	select {
	case <-f.wake:
		return f.receipt, f.err, true
	case <-ctx.Done():
		err = ctx.Err()
	case <-late:
		err = &timeoutError{f.limit}
	}
	sent := !f.o.on.outbox.Cancel(&f.sending)
	f.mu.Lock()
	if f.completed { // it arrived concurrently
		f.mu.Unlock()
		<-f.wake
		return f.receipt, f.err, true
	}
	f.completed = true
	f.mu.Unlock()
	if f.p.ordered != nil {
		f.p.ordered.decide(f, Receipt{}, nil, !sent)
	} else if !sent {
		f.p.room.give(f.size)
	}
	if sent {
		// What is still read must not be changed by the caller, who gets it back.
		f.o.on.outbox.AwaitWritten(&f.sending)
	}
	return Receipt{}, &PublishError{To: f.o.to, MaybeSent: sent, Err: err}, false
}

// within gives a synchronous publishAsync a limit.
func (f *publishOp) within(limit time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.completed {
		f.limit = limit
		f.timer = time.AfterFunc(limit, f.expire)
	}
}

// expire fails a publish that has timed out.
func (f *publishOp) expire() {
	sent := !f.o.on.outbox.Cancel(&f.sending)
	err := &PublishError{To: f.o.to, MaybeSent: sent, Err: &timeoutError{f.limit}}
	if f.p.ordered != nil {
		f.p.ordered.decide(f, Receipt{}, err, !sent)
		return
	}
	if !sent {
		f.p.room.give(f.size)
	}
	f.complete(Receipt{}, err)
}

// receiptQueue completes publishes in submission order.
type receiptQueue struct {
	mu          sync.Mutex
	first, last *publishOp
}

// join puts f at the end.
func (l *receiptQueue) join(f *publishOp) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil {
		l.first = f
	} else {
		l.last.next = f
	}
	l.last = f
}

// decide records f's result, if it has none yet, and completes the publishes whose
// turn has come. back means the outbox no longer holds f. Capacity is released only
// when f is both back and complete, which bounds the queue.
func (l *receiptQueue) decide(f *publishOp, receipt Receipt, err error, back bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !f.decided {
		f.decided = true
		f.mu.Lock()
		if !f.completed {
			f.receipt, f.err = receipt, err
		}
		f.mu.Unlock()
	}
	f.back = f.back || back
	if f.past {
		if back {
			f.p.room.give(f.size)
		}
		return
	}
	for l.first != nil && l.first.decided {
		n := l.first
		if l.first = n.next; l.first == nil {
			l.last = nil
		}
		n.past, n.next = true, nil
		if n.back {
			n.p.room.give(n.size)
		}
		n.complete(n.receipt, n.err)
	}
}
