// SPDX-License-Identifier: Apache-2.0

// Package lograte keeps per-message log lines from flooding the log. Suppressed
// lines are counted, and the count is logged.
package lograte

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
)

const (
	limitInterval   = time.Second
	summaryInterval = time.Minute
)

// Limiter logs a burst of lines per second. Beyond that it logs one line per second,
// whose "since" attribute is the number of lines it stands for.
type Limiter struct {
	log   *slog.Logger
	clock *clock.Clock
	code  core.LogCode
	burst int
	alarm clock.Alarm

	mu         sync.Mutex
	start      time.Time // of the current interval
	logged     int
	suppressed uint64
	pending    line // the most severe suppressed line, so warnings hide no error
}

type line struct {
	level slog.Level
	text  string
	attrs []any
}

// NewLimiter returns a Limiter for lines with the given code.
func NewLimiter(log *slog.Logger, c *clock.Clock, code core.LogCode, burst int) *Limiter {
	l := &Limiter{log: log, clock: c, code: code, burst: burst}
	l.alarm.Fire = l.Flush
	return l
}

// Warn is Log at the warning level.
func (l *Limiter) Warn(text string, attrs ...any) { l.Log(slog.LevelWarn, text, attrs...) }

// Log logs a line now or counts it for the end of the interval.
func (l *Limiter) Log(level slog.Level, text string, attrs ...any) {
	now := time.Now()
	l.mu.Lock()
	end := l.start.Add(limitInterval)
	if !now.Before(end) {
		l.start, l.logged = now, 0
	}
	if l.suppressed == 0 && l.logged < l.burst {
		l.logged++
		l.mu.Unlock()
		Log(l.log, level, l.code, text, attrs...)
		return
	}
	defer l.mu.Unlock()
	l.suppressed++
	if l.suppressed == 1 {
		l.clock.Set(&l.alarm, end)
	} else if level < l.pending.level {
		return
	}
	l.pending = line{level, text, attrs}
}

// Flush logs the count of suppressed lines, if any.
func (l *Limiter) Flush() {
	l.mu.Lock()
	p, n := l.pending, l.suppressed
	if n > 0 {
		l.clock.Unset(&l.alarm)
		l.start, l.logged, l.suppressed, l.pending = time.Now(), l.burst, 0, line{}
	}
	l.mu.Unlock()
	if n > 0 {
		Log(l.log, p.level, l.code, p.text, append(p.attrs, "since", n)...)
	}
}

// Once logs the first occurrence of an expected event at the info level, and a count
// of the others once a minute at the debug level.
type Once struct {
	log   *slog.Logger
	clock *clock.Clock
	code  core.LogCode
	text  string
	attr  slog.Attr
	alarm clock.Alarm

	mu           sync.Mutex
	total, since uint64
}

// NewOnce returns a Once for the given line.
func NewOnce(log *slog.Logger, c *clock.Clock, code core.LogCode, text string, attr slog.Attr) *Once {
	o := &Once{log: log, clock: c, code: code, text: text, attr: attr}
	o.alarm.Fire = o.Flush
	return o
}

// Count records one occurrence.
func (o *Once) Count() {
	o.mu.Lock()
	o.total++
	if o.total == 1 {
		o.mu.Unlock()
		Log(o.log, slog.LevelInfo, o.code, o.text, o.attr)
		return
	}
	o.since++
	if o.since == 1 {
		o.clock.Set(&o.alarm, time.Now().Add(summaryInterval))
	}
	o.mu.Unlock()
}

// Flush logs the count since the last line, if any.
func (o *Once) Flush() {
	o.mu.Lock()
	o.clock.Unset(&o.alarm)
	total, since := o.total, o.since
	o.since = 0
	o.mu.Unlock()
	if since > 0 {
		Log(o.log, slog.LevelDebug, o.code, o.text+" (summary)", o.attr, "since", since, "total", total)
	}
}

// Log logs a line with a code, without any limit.
func Log(log *slog.Logger, level slog.Level, code core.LogCode, text string, attrs ...any) {
	if ctx := context.Background(); log.Enabled(ctx, level) {
		log.Log(ctx, level, text, append([]any{"code", code.String()}, attrs...)...)
	}
}
