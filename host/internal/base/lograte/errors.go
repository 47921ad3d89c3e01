// SPDX-License-Identifier: Apache-2.0

package lograte

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// errorBurst is how many lines of one error are logged before the limit of one a second applies.
	errorBurst = 10
	// maxErrors bounds the errors with a limit of their own, because an error can quote its message.
	// Further errors share one limit for each code.
	maxErrors = 16
	// forgetErrorsAfter is how long old errors can keep new ones from getting their own limits.
	forgetErrorsAfter = time.Minute
)

// Errors limits the lines of each error separately, so that a frequent error does not hide a rare one.
// It is safe for concurrent use.
type Errors struct {
	log   *slog.Logger
	clock *clock.Clock

	mu       sync.Mutex
	limiters map[errorKind]*Limiter
	began    time.Time // when limiters was last emptied
}

type errorKind struct {
	code fate.LogCode
	text string // the error without its digits, which are usually IDs, offsets or ports
}

// NewErrors returns an Errors that writes to log.
func NewErrors(log *slog.Logger, c *clock.Clock) *Errors {
	return &Errors{log: log, clock: c, limiters: make(map[errorKind]*Limiter), began: time.Now()}
}

// Allow reports whether the caller may log a line about the error cause. If not, it counts the line in a
// summary with the given level, code and text.
func (e *Errors) Allow(level slog.Level, code fate.LogCode, text, cause string) bool {
	cause = strings.Clone(errtext.Truncate(cause, errtext.Long)) // cloned, because it may point into a message
	l, forgotten := e.limiter(errorKind{code, strings.Map(dropDigit, cause)})
	for _, old := range forgotten {
		old.Flush()
	}
	return l.allow(level, text, "error", cause)
}

// Flush logs the counts of suppressed lines, if any.
func (e *Errors) Flush() {
	e.mu.Lock()
	all := slices.Collect(maps.Values(e.limiters))
	e.mu.Unlock()
	for _, l := range all {
		l.Flush()
	}
}

// limiter returns the limiter for an error, and any that were removed to make room for it.
func (e *Errors) limiter(kind errorKind) (l *Limiter, forgotten []*Limiter) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.limiters[kind] != nil, len(e.limiters) < maxErrors:
	case time.Since(e.began) < forgetErrorsAfter:
		kind.text = ""
	default:
		forgotten = slices.Collect(maps.Values(e.limiters))
		clear(e.limiters)
		e.began = time.Now()
	}
	l = e.limiters[kind]
	if l == nil {
		l = NewLimiter(e.log, e.clock, kind.code, 1)
		l.limit.Burst = errorBurst
		e.limiters[kind] = l
	}
	return l, forgotten
}

func dropDigit(r rune) rune {
	if unicode.IsDigit(r) {
		return -1
	}
	return r
}
