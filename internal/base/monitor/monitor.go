// SPDX-License-Identifier: Apache-2.0

// Package monitor lets goroutines wake and wait for each other, on channels or on a [Monitor].
package monitor

import (
	"context"
	"sync"
)

// Monitor is a mutex that callers can wait on, and that postpones callbacks until it is unlocked.
// The zero value is ready to use.
type Monitor struct {
	// OnChange, if set, runs after each critical section that called Notify.
	OnChange func()

	mu       sync.Mutex
	after    []func()
	notified bool
	changed  chan struct{} // Notify closes this channel; it is nil unless a goroutine is in Wait
}

// Lock locks m.
func (m *Monitor) Lock() { m.mu.Lock() }

// Unlock unlocks m and then runs the functions passed to After, in order.
func (m *Monitor) Unlock() {
	if m.after == nil && !m.notified {
		m.mu.Unlock()
		return
	}
	after, notified := m.after, m.notified
	m.after, m.notified = nil, false
	m.mu.Unlock()
	for _, f := range after {
		f()
	}
	if notified && m.OnChange != nil {
		m.OnChange()
	}
}

// After postpones f until the caller unlocks m.
func (m *Monitor) After(f func()) { m.after = append(m.after, f) }

// Notify makes every Wait check its condition again. The caller holds m.
func (m *Monitor) Notify() {
	m.notified = true
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// Watched reports whether a goroutine is in Wait. The caller holds m.
func (m *Monitor) Watched() bool { return m.changed != nil }

// Wait blocks until done returns true or ctx ends. It calls done with m locked.
func (m *Monitor) Wait(ctx context.Context, done func() bool) error {
	for {
		m.Lock()
		if done() {
			m.Unlock()
			return nil
		}
		if m.changed == nil {
			m.changed = make(chan struct{})
		}
		changed := m.changed
		m.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
