// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"sync/atomic"
	"time"
)

// LingerTime is how long a Linger delays a signal. Keep it below dispatch.ReadAhead.
const LingerTime = 4 * time.Millisecond

// Linger delays waking a writer, so that it can send a batch. That saves calls to a plugin, which cost
// more than many handlers do. The zero value is ready to use. Callers must hold a lock.
type Linger struct {
	timer *time.Timer
	armed atomic.Bool
}

// Signal signals c within LingerTime. c must be the same in every call.
func (l *Linger) Signal(c chan struct{}) { l.SignalWithin(c, LingerTime) }

// SignalWithin is like Signal, with another delay. That too must be the same in every call.
func (l *Linger) SignalWithin(c chan struct{}, delay time.Duration) {
	if l.armed.Load() {
		return
	}
	l.armed.Store(true)
	if l.timer != nil {
		l.timer.Reset(delay)
		return
	}
	l.timer = time.AfterFunc(delay, func() {
		l.armed.Store(false)
		Signal(c)
	})
}
