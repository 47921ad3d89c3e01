// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// logInterval is the minimum time between log lines of one kind.
const logInterval = time.Second

// logLimiters has one limiter for each kind of log line that remote peers can trigger.
type logLimiters struct {
	accept, tooMany, handshake, dropped, timedOut LogLimiter
}

func (l *logLimiters) all() [5]*LogLimiter {
	return [...]*LogLimiter{&l.accept, &l.tooMany, &l.handshake, &l.dropped, &l.timedOut}
}

// LogLimiter limits one kind of log line to one a second. The zero value is ready to
// use. It is safe for concurrent use.
type LogLimiter struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int             // events since the last line
	write      func(times int) // logs the latest suppressed event
}

// Allow records an event and reports whether to log it now. times is the number of
// events since the last line, including this one.
func (l *LogLimiter) Allow() (times int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.suppressed++
	if !l.last.IsZero() && time.Since(l.last) < logInterval {
		return 0, false
	}
	times, l.suppressed, l.last = l.suppressed, 0, time.Now()
	return times, true
}

// log calls write now if the limit allows it. Otherwise it reports true and saves write
// for flush, replacing any earlier one. write receives the number of events since the
// last line.
func (l *LogLimiter) log(write func(times int)) (deferred bool) {
	l.mu.Lock()
	l.suppressed++
	l.write = write
	l.mu.Unlock()
	l.flush(time.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.suppressed > 0
}

// flush logs the saved line if the rate limit allows it. If the line must still wait,
// flush returns when to call again. Otherwise it returns the zero time.
func (l *LogLimiter) flush(now time.Time) (next time.Time) {
	l.mu.Lock()
	if l.suppressed == 0 {
		l.mu.Unlock()
		return time.Time{}
	}
	next = l.last.Add(logInterval)
	if !l.last.IsZero() && now.Before(next) {
		l.mu.Unlock()
		return next
	}
	times, write := l.suppressed, l.write
	l.suppressed, l.write, l.last = 0, nil, now
	l.mu.Unlock()
	write(times)
	return time.Time{}
}

// logLimited logs through a limiter, and wakes the watcher to flush a deferred line.
func (p *Peering) logLimited(l *LogLimiter, write func(times int)) {
	if l.log(write) {
		monitor.Signal(p.wake)
	}
}
