// SPDX-License-Identifier: Apache-2.0

// Package waittest lets a test wait for a condition or a value, with one timeout.
package waittest

import (
	"testing"
	"time"
)

// Timeout limits every wait. It is long enough for a busy machine, so reaching it
// indicates a bug. It is too long to serve as a check of speed.
const Timeout = 2 * time.Minute

// The polling interval grows from firstInterval to maxInterval, so that a short wait
// ends promptly and a long one uses little CPU.
const (
	firstInterval = time.Millisecond
	maxInterval   = 20 * time.Millisecond
)

// Until waits until done returns true, and fails the test after [Timeout]. The argument
// what describes the condition in the failure message.
func Until(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	if !Within(Timeout, done) {
		tb.Fatalf("timed out after %v waiting until: %s", Timeout, what)
	}
}

// Count waits until the counter reaches want. It fails the test once the count has not
// grown for [Timeout], so a large workload may take as long as a busy machine needs.
func Count(tb testing.TB, what string, want int, count func() int) {
	tb.Helper()
	for got := count(); got < want; got = count() {
		if !Within(Timeout, func() bool { return count() > got }) {
			tb.Fatalf("%s stayed at %d of %d for %v", what, got, want, Timeout)
		}
	}
}

// Within reports whether done returns true before the timeout. It is for callers
// that report the failure themselves.
func Within(timeout time.Duration, done func() bool) bool {
	deadline := time.Now().Add(timeout)
	for interval := firstInterval; !done(); interval = min(interval+interval/8, maxInterval) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(interval)
	}
	return true
}

// Receive returns the next value from c, or the zero value once c is closed. It
// fails the test after [Timeout].
func Receive[T any](tb testing.TB, c <-chan T) (v T) {
	tb.Helper()
	timer := time.NewTimer(Timeout)
	defer timer.Stop()
	select {
	case v = <-c:
	case <-timer.C:
		tb.Fatalf("timed out after %v waiting for a %T", Timeout, v)
	}
	return v
}
