// SPDX-License-Identifier: Apache-2.0

// Package crash finds a message that crashes the host.
//
// After a crash, the messages that the host may have been handling are suspects. Suspects run one
// at a time. The host writes a mark to the journal before it handles a suspect, and deletes the
// mark afterwards. If the next startup finds the mark, it counts one crash against that message.
//
// With a shared journal, the marks of all dead replicas count. A retry that is taken over from a
// dead replica is a suspect too.
//
// One crash must not stall a service whose handlers are slow. A suspect therefore waits only
// briefly for its turn, and then runs alongside other messages. A message that already has a
// crash counted against it always runs alone.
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

// Limit is the number of crashes after which a message is dead-lettered. With a lower limit,
// kills from outside could be blamed on a healthy message.
const Limit = 3

const (
	// running is the key of the mark that shows that a host has started and not shut down.
	running     = "running"
	markTimeout = 10 * time.Second
)

// Store is the part of localretry.Store that stores crash marks.
type Store interface {
	CrashMarks(ctx context.Context) (map[string]int, error)
	SetCrashMark(ctx context.Context, key string, count int) error
}

// Guard makes suspects run one at a time, across all subscriptions of a host. A nil Guard does
// nothing.
type Guard struct {
	store    Store
	replicas shared.Membership // nil unless the journal is shared
	log      *slog.Logger
	turn     chan struct{} // holds a token while a suspect runs alone
	// accused counts the running or waiting messages that already have a crash counted against
	// them. While it is not zero, no other handler starts. It is changed with mu held.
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

// count returns the number of crashes that are counted against a key.
func (g *Guard) count(key string) int {
	if g.replicas != nil {
		return g.replicas.View().Crashes[key]
	}
	return g.marks[key]
}

// Close deletes all marks, because a graceful shutdown is not a crash. With a shared journal it
// does nothing: leaving deletes the replica's own marks, and the other replicas still need the
// rest.
func (g *Guard) Close(ctx context.Context) {
	if g == nil || !g.loaded || g.replicas != nil {
		return
	}
	marks, _ := g.store.CrashMarks(ctx) // leftover marks only slow down the next startup
	for key := range marks {
		g.mark(ctx, key, 0)
	}
}

// mark sets the crash count of a key. A count of 0 deletes the mark. Errors are only logged,
// because a full disk must not stop messages that do not need the journal.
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
