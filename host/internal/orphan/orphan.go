// SPDX-License-Identifier: Apache-2.0

// Package orphan logs stored messages whose endpoint or subscription no host has.
package orphan

import (
	"log/slog"
	"maps"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
)

// grace is how long a name must stay orphaned before it is logged, except at startup. A new replica
// can store messages before the others have seen its heartbeat.
const grace = 3 * time.Second

// Counts is the number of orphaned messages of each subscription, or of each endpoint if the keys
// have no Name.
type Counts map[core.Destination]int

// Log logs each name once when it becomes orphaned. With replicas, that can be long after startup.
// It is not safe for concurrent use.
type Log struct {
	log       *slog.Logger
	text, fix string

	started bool
	due     map[core.Destination]time.Time // when to log each name; zero once it is logged
}

// NewLog returns a Log that writes warnings with the given text and fix.
func NewLog(log *slog.Logger, text, fix string) *Log {
	return &Log{log: log, text: text, fix: fix, due: make(map[core.Destination]time.Time)}
}

// Update takes all names that are orphaned now. The first call logs them at once.
func (l *Log) Update(current Counts) {
	maps.DeleteFunc(l.due, func(at core.Destination, _ time.Time) bool {
		_, orphaned := current[at]
		return !orphaned
	})
	for at, n := range current {
		due, known := l.due[at]
		switch {
		case !known && l.started:
			l.due[at] = time.Now().Add(grace)
		case !known || !due.IsZero() && time.Now().After(due):
			l.due[at] = time.Time{}
			l.warn(at, n)
		}
	}
	l.started = true
}

func (l *Log) warn(at core.Destination, count int) {
	attrs := []any{"endpoint", at.Endpoint}
	if at.Name != "" {
		attrs = append(attrs, "subscription", at.Name)
	}
	lograte.Log(l.log, slog.LevelWarn, core.LogJournal, l.text, append(attrs, "count", count, "fix", l.fix)...)
}
