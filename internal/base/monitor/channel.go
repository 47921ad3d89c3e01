// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"time"
)

// Signal wakes the receiver of c, a channel with capacity 1, without blocking.
func Signal(c chan<- struct{}) { TrySend(c, struct{}{}) }

// TrySend sends v if c has room, and drops it otherwise.
func TrySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// Closed reports whether done is closed, without blocking.
func Closed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// Await waits until done is closed or ctx ends, and reports whether done is closed.
func Await(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return Closed(done)
	}
}

// AwaitFor is like Await, but also gives up after timeout.
func AwaitFor(ctx context.Context, done <-chan struct{}, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return Await(ctx, done)
}

// Join calls a blocking function, such as a WaitGroup's Wait. If ctx ends first, Join returns its
// error and leaves the call running.
func Join(ctx context.Context, wait func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait()
	}()
	if !Await(ctx, done) {
		return ctx.Err()
	}
	return nil
}
