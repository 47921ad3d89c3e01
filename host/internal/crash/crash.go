// SPDX-License-Identifier: Apache-2.0

// Package crash finds a message that crashes the host. After a run that did not shut down, the
// messages that it may have been handling run one at a time, each behind a mark in the journal.
// A mark that is still there at the next startup counts a crash against that message alone.
package crash

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
)

// Limit is how often a message may crash the host while it runs alone. Fewer could be a
// coincidence with a kill from outside.
const Limit = 3

const (
	// A subscription's first deliveries are suspects, up to a window of them or for this long.
	// If the culprit comes later, the next run has fewer messages ahead of it.
	maxSuspects = 1024
	maxPeriod   = 10 * time.Second
	// running is the mark of the host itself.
	running     = "running"
	markTimeout = 10 * time.Second
)

// Store is the part of localretry.Store that keeps marks.
type Store interface {
	CrashMarks(ctx context.Context) (map[string]int, error)
	SetCrashMark(ctx context.Context, key string, count int) error
}

// Guard lets one suspect of the whole host run at a time. A nil Guard does nothing.
type Guard struct {
	store Store
	log   *slog.Logger
	turn  chan struct{} // holds a token while a suspect runs

	// Set by Load.
	loaded, crashed bool
	marks           map[string]int
}

// NewGuard returns a guard. Load must return before the first message is handled.
func NewGuard(store Store, log *slog.Logger) *Guard {
	return &Guard{store: store, log: log, turn: make(chan struct{}, 1)}
}

// Load reads the marks of earlier runs, and marks this one as running.
func (g *Guard) Load(ctx context.Context) (err error) {
	if g == nil {
		return nil
	}
	if g.marks, err = g.store.CrashMarks(ctx); err != nil {
		return fmt.Errorf("read crash marks: %w", err)
	}
	g.loaded, g.crashed = true, g.marks[running] > 0
	if g.crashed {
		lograte.Log(g.log, slog.LevelInfo, core.LogCrash, "the previous run did not shut down; the first messages run one at a time")
	}
	g.mark(ctx, running, 1)
	return nil
}

// Close deletes all marks, because the host is shutting down in order.
func (g *Guard) Close(ctx context.Context) {
	if g == nil || !g.loaded {
		return
	}
	marks, _ := g.store.CrashMarks(ctx) // leftover marks only make the next startup careful
	for key := range marks {
		g.mark(ctx, key, 0)
	}
}

// mark ignores a failure, because a full disk must not stop messages that need no journal.
func (g *Guard) mark(ctx context.Context, key string, count int) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	if err := g.store.SetCrashMark(ctx, key, count); err != nil {
		g.log.Debug("crash mark was not written", "error", err)
	}
}

// Watch is a Guard as one subscription sees it.
type Watch struct {
	g      *Guard
	prefix string
	over   atomic.Bool

	mu       sync.Mutex
	suspects int
	since    time.Time
}

// Watch returns the watch of a subscription, or nil if g is nil.
func (g *Guard) Watch(at core.Destination) *Watch {
	if g == nil {
		return nil
	}
	return &Watch{g: g, prefix: strconv.Quote(at.Endpoint) + " " + strconv.Quote(at.Name) + " "}
}

// Suspect reports whether the next delivery that survives crashes must run alone.
func (w *Watch) Suspect() bool {
	if !w.g.crashed || w.over.Load() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.suspects++; w.suspects == 1 {
		w.since = time.Now()
	}
	w.over.Store(w.suspects > maxSuspects || time.Since(w.since) > maxPeriod)
	return !w.over.Load()
}

// Guilty reports whether a message has reached the Limit.
func (w *Watch) Guilty(messageID string) bool { return w.g.marks[w.prefix+messageID] >= Limit }

// Enter waits until no other suspect runs, and marks the message. Call leave when its handler
// has returned. leave is nil if stop was closed first.
func (w *Watch) Enter(messageID string, stop <-chan struct{}) (leave func()) {
	g, key := w.g, w.prefix+messageID
	select {
	case g.turn <- struct{}{}:
	case <-stop:
		return nil
	}
	g.mark(context.Background(), key, g.marks[key]+1)
	return func() {
		g.mark(context.Background(), key, 0)
		<-g.turn
	}
}
