// SPDX-License-Identifier: Apache-2.0

// Package crash finds a message that crashes the host. After a run that did not shut down, the
// messages that it may have been handling run one at a time, each behind a mark in the journal.
// A mark that is still there at the next startup counts a crash against that message.
//
// With a shared journal, the marks of every dead replica count, and a retry that is taken over
// from one is a suspect too.
//
// One crash must not stall a service with slow handlers, so a message waits only briefly for
// its turn, and then runs beside others. Once it has a crash against it, it always runs alone.
package crash

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/host/internal/shared"
)

// Limit is how many crashes count against a message before it is given up. Fewer could be a
// coincidence with kills from outside.
const Limit = 3

const (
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
	store    Store
	replicas shared.Membership // nil unless the journal is shared
	log      *slog.Logger
	turn     chan struct{} // holds a token while a suspect runs alone
	// accused counts the messages with a crash against them that run or wait for the turn. No
	// other handler starts meanwhile. It changes with mu held.
	accused atomic.Int32
	mu      monitor.Monitor

	// Set by Load.
	loaded, crashed bool
	marks           map[string]int
}

// NewGuard returns a guard. Load must return before the first message is handled.
func NewGuard(store Store, replicas shared.Membership, log *slog.Logger) *Guard {
	return &Guard{store: store, replicas: replicas, log: log, turn: make(chan struct{}, 1)}
}

// Load reads the marks of earlier runs, and marks this one as running.
func (g *Guard) Load(ctx context.Context) (err error) {
	if g == nil {
		return nil
	}
	if g.marks, err = g.store.CrashMarks(ctx); err != nil {
		return fmt.Errorf("read crash marks: %w", err)
	}
	g.loaded, g.crashed = true, g.count(running) > 0
	if g.crashed {
		lograte.Log(g.log, slog.LevelInfo, core.LogCrash, "an earlier run or replica did not shut down; the first messages run one at a time")
	}
	g.mark(ctx, running, 1)
	return nil
}

// count returns how many crashes have left a mark.
func (g *Guard) count(key string) int {
	if g.replicas != nil {
		return g.replicas.View().Crashes[key]
	}
	return g.marks[key]
}

// Close deletes all marks, because the host is shutting down in order. A replica's own marks go
// when it leaves, and the others still need the rest.
func (g *Guard) Close(ctx context.Context) {
	if g == nil || !g.loaded || g.replicas != nil {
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

func (g *Guard) accuse(n int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.accused.Add(n)
	g.mu.Notify()
}
