// SPDX-License-Identifier: Apache-2.0

package lograte

import (
	"log/slog"
	"maps"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// orphanGrace is how long a name must stay orphaned before it is logged, except at startup. A new replica
// can store messages before the others have seen its heartbeat.
const orphanGrace = 3 * time.Second

// OrphanCounts is the number of orphaned messages of each subscription, or of each endpoint if the keys
// have no Name.
type OrphanCounts map[core.Destination]int

// Orphans logs stored messages whose endpoint or subscription no host has, once for each name. With
// replicas, that can be long after startup. It is not safe for concurrent use.
type Orphans struct {
	log       *slog.Logger
	text, fix string

	started bool
	due     map[core.Destination]time.Time // when to log each name; zero once it is logged
}

// NewOrphans returns a log that writes warnings with the given text and fix.
func NewOrphans(log *slog.Logger, text, fix string) *Orphans {
	return &Orphans{log: log, text: text, fix: fix, due: make(map[core.Destination]time.Time)}
}

// Update replaces the set of orphaned names. The first call logs them all at once.
func (l *Orphans) Update(current OrphanCounts) {
	maps.DeleteFunc(l.due, func(at core.Destination, _ time.Time) bool {
		_, orphaned := current[at]
		return !orphaned
	})
	for at, n := range current {
		due, known := l.due[at]
		switch {
		case !known && l.started:
			l.due[at] = time.Now().Add(orphanGrace)
		case !known || !due.IsZero() && time.Now().After(due):
			l.due[at] = time.Time{}
			l.warn(at, n)
		}
	}
	l.started = true
}

func (l *Orphans) warn(at core.Destination, count int) {
	attrs := []any{"endpoint", at.Endpoint}
	if at.Name != "" {
		attrs = append(attrs, "subscription", at.Name)
	}
	Log(l.log, slog.LevelWarn, fate.LogJournal, l.text, append(attrs, "count", count, "fix", l.fix)...)
}
