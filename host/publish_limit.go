// SPDX-License-Identifier: Apache-2.0

package host

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// inFlightLimiter is a FIFO semaphore over messages and bytes. The byte limit can be
// exceeded by at most one message.
type inFlightLimiter struct {
	maxMessages int
	maxBytes    int64

	mu           sync.Mutex
	usedMessages int
	usedBytes    int64
	waiting      list.List     // holds values of type *capacityWaiter
	idle         chan struct{} // closed when usage drops to zero; nil unless the method drain is waiting
}

// capacityWaiter represents a goroutine that is blocked in inFlightLimiter.acquire.
type capacityWaiter struct {
	size     int64
	acquired chan struct{} // closed once the capacity is reserved
}

// hasRoom reports whether another message fits. l.mu must be held.
func (l *inFlightLimiter) hasRoom() bool {
	return l.usedMessages < l.maxMessages && l.usedBytes < l.maxBytes
}

// tryAcquire reserves capacity for one message without blocking, and reports whether it
// succeeded.
func (l *inFlightLimiter) tryAcquire(size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.Len() > 0 || !l.hasRoom() {
		return false
	}
	l.usedMessages++
	l.usedBytes += size
	return true
}

// acquire waits for capacity for one message. It returns false if ctx is done or
// timeout fires first. timeout may be nil.
func (l *inFlightLimiter) acquire(ctx context.Context, size int64, timeout <-chan time.Time) bool {
	w := &capacityWaiter{size: size, acquired: make(chan struct{})}
	l.mu.Lock()
	at := l.waiting.PushBack(w)
	l.admitWaiters()
	l.mu.Unlock()
	select {
	case <-w.acquired:
		return true
	case <-ctx.Done():
	case <-timeout:
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-w.acquired: // capacity was granted just as the wait ended
		return true
	default:
	}
	l.waiting.Remove(at)
	return false
}

func (l *inFlightLimiter) release(size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.usedMessages--
	l.usedBytes -= size
	l.admitWaiters()
	if l.usedMessages == 0 && l.idle != nil {
		close(l.idle)
		l.idle = nil
	}
}

// admitWaiters reserves capacity for waiters, in order. l.mu must be held.
func (l *inFlightLimiter) admitWaiters() {
	for l.waiting.Len() > 0 && l.hasRoom() {
		w, _ := l.waiting.Remove(l.waiting.Front()).(*capacityWaiter)
		l.usedMessages++
		l.usedBytes += w.size
		close(w.acquired)
	}
}

// drain waits until all capacity is released or ctx is done. It returns the number of
// messages still in flight.
func (l *inFlightLimiter) drain(ctx context.Context) int {
	l.mu.Lock()
	if l.usedMessages > 0 && l.idle == nil {
		l.idle = make(chan struct{})
	}
	n, idle := l.usedMessages, l.idle
	l.mu.Unlock()
	if n == 0 {
		return 0
	}
	select {
	case <-idle:
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.usedMessages
}
