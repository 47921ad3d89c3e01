// SPDX-License-Identifier: Apache-2.0

// Package lograte writes the host's log lines that have a code, and keeps those that can occur for
// every message from flooding the log.
package lograte

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/fate"
)

const summaryInterval = time.Minute

// Limiter logs the lines of one code through a loglimit.Limiter. Beyond the limit it logs one
// line per second, whose "since" attribute is the number of lines it stands for.
type Limiter struct {
	log   *slog.Logger
	clock *clock.Clock
	code  fate.LogCode
	limit loglimit.Limiter
	alarm clock.Alarm
}

// NewLimiter returns a Limiter for lines with the given code. It allows burst lines per second.
func NewLimiter(log *slog.Logger, c *clock.Clock, code fate.LogCode, burst int) *Limiter {
	l := &Limiter{log: log, clock: c, code: code, limit: loglimit.Limiter{Lines: burst}}
	l.alarm.Fire = l.limit.Flush
	return l
}

// Warn is Log at the warning level.
func (l *Limiter) Warn(text string, attrs ...any) { l.Log(slog.LevelWarn, text, attrs...) }

// Log logs a line now or counts it for the end of the interval.
func (l *Limiter) Log(level slog.Level, text string, attrs ...any) {
	if l.allow(level, text, attrs...) {
		Log(l.log, level, l.code, text, attrs...)
	}
}

// allow reports whether a line may be logged now. If not, it counts the line for the end of the interval.
func (l *Limiter) allow(level slog.Level, text string, attrs ...any) bool {
	summarize := func(lines int) { Log(l.log, level, l.code, text, append(attrs, "since", uint64(lines))...) }
	suppressed := l.limit.Hold(level, summarize)
	if suppressed == 1 {
		due, _ := l.limit.Due()
		l.clock.Set(&l.alarm, due)
	}
	return suppressed == 0
}

// Flush logs the count of suppressed lines, if any.
func (l *Limiter) Flush() {
	l.clock.Unset(&l.alarm)
	l.limit.Flush()
}

// Once logs the first occurrence of an expected event at the info level, and a count
// of the others once a minute at the debug level.
type Once struct {
	log   *slog.Logger
	clock *clock.Clock
	code  fate.LogCode
	text  string
	attr  slog.Attr
	alarm clock.Alarm

	mu           sync.Mutex
	total, since uint64
}

// NewOnce returns a Once for the given line.
func NewOnce(log *slog.Logger, c *clock.Clock, code fate.LogCode, text string, attr slog.Attr) *Once {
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
func Log(log *slog.Logger, level slog.Level, code fate.LogCode, text string, attrs ...any) {
	if ctx := context.Background(); log.Enabled(ctx, level) {
		log.Log(ctx, level, text, append([]any{"code", code.String()}, attrs...)...)
	}
}
