// SPDX-License-Identifier: Apache-2.0

// Package loglimit keeps frequent events from flooding a log. It counts the lines that it
// suppresses, so that a later line can report them.
package loglimit

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// Limiter limits one kind of log line. The zero value allows one line a second. Use either Allow
// or Hold with one Limiter. It is safe for concurrent use.
type Limiter struct {
	Interval time.Duration // the default is one second
	Lines    int           // the lines allowed in each interval; the default is 1
	Burst    int           // the lines allowed at once after a quiet time; the default is Lines

	mu         sync.Mutex
	refilledAt time.Time
	used       int // how many lines of the burst have been used
	suppressed int // events since the last line
	held       func(events int)
	heldLevel  slog.Level
}

// Allow counts an event, and returns 0 if its line must be suppressed. Otherwise it returns the
// number of events since the last line, including this one.
func (l *Limiter) Allow() (events int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.suppressed++
	if l.take() {
		events, l.suppressed = l.suppressed, 0
	}
	return events
}

// Hold returns 0 if the caller may log its line now. Otherwise it keeps write for Flush, and returns
// the number of suppressed events. If that is 1, the caller must call Flush at the time that Due returns.
// Only the latest line of the highest level is kept, so that a warning cannot hide an error.
func (l *Limiter) Hold(level slog.Level, write func(events int)) (suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == nil && l.take() {
		return 0
	}
	l.suppressed++
	if l.held == nil || level >= l.heldLevel {
		l.held, l.heldLevel = write, level
	}
	return l.suppressed
}

// Due returns when the held line should be logged, or false if there is none.
func (l *Limiter) Due() (time.Time, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refilledAt.Add(l.interval()), l.held != nil
}

// Flush logs the held line, if any, with the number of events that it stands for. That line uses
// up the next interval.
func (l *Limiter) Flush() {
	l.mu.Lock()
	write, events := l.held, l.suppressed
	if write != nil {
		l.held, l.suppressed = nil, 0
		l.refilledAt, l.used = time.Now(), l.burst()
	}
	l.mu.Unlock()
	if write != nil {
		write(events)
	}
}

// Reset allows a whole burst again.
func (l *Limiter) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = 0
}

// take reports whether the limit allows another line, and counts that line if so.
func (l *Limiter) take() bool {
	now := time.Now()
	if intervals := now.Sub(l.refilledAt) / l.interval(); intervals > 0 {
		refill := int(min(intervals, time.Duration(l.used))) * cmp.Or(l.Lines, 1)
		l.refilledAt, l.used = now, max(l.used-refill, 0)
	}
	if l.used == l.burst() {
		return false
	}
	l.used++
	return true
}

func (l *Limiter) interval() time.Duration { return cmp.Or(l.Interval, time.Second) }

func (l *Limiter) burst() int { return cmp.Or(l.Burst, l.Lines, 1) }
