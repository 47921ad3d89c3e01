// SPDX-License-Identifier: Apache-2.0

// Package crash finds a message that crashes the host.
//
// After a crash, the messages that the host may have been handling are suspects. The host writes a
// mark to the journal before it handles a suspect, and deletes the mark afterwards. A mark that a
// crash leaves behind counts against its message. With a shared journal, every replica looks for
// suspects when one of them goes silent, and the marks of all crashed replicas count.
//
// Suspects run concurrently, so a crash counts against the culprit's neighbours too. A message
// that is one crash short of the limit therefore runs alone. Only a crash during that run gets it
// dead-lettered.
//
// Only suspects are marked, because marking every message would cost a write for each. Another
// replica's mark counts only after a takeover, because that replica may only be frozen.
package crash

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
)

// Limit is the number of crashes after which a message is dead-lettered. With a lower limit,
// kills from outside could be blamed on a healthy message.
const Limit = 3

const (
	// running is the key of the mark that shows that a host has started and not shut down.
	running = "running"
	// forgetAfter is how long replicas that start later still learn of a crash. By then a broker
	// has usually redelivered the messages of the crashed replica.
	forgetAfter = 2 * time.Minute
)

// Store is the part of localretry.Store that stores crash marks.
type Store interface {
	CrashMarks(ctx context.Context) (map[string]int, error)
	SetCrashMark(ctx context.Context, key string, count int) error
}

// Guard notices crashes, and isolates suspects across all subscriptions of a host. A nil Guard
// does nothing.
type Guard struct {
	replicas shared.Membership // nil unless the journal is shared
	log      *slog.Logger
	marks    *marks
	gate     *gate

	alert atomic.Pointer[alert] // the alert period that follows a crash; nil if there was no recent crash
	// unsure is set after startup until each listed replica has proved to be alive. One of them
	// may be this host's previous run.
	unsure  atomic.Bool
	crashed bool // Load found a crash

	ctx    context.Context // the context of the background tasks; Close cancels it
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu       sync.Mutex
	loadedAt time.Time
	owner    int64       // the lease owner at the latest heartbeat
	silent   int         // how many replicas were silent or crashed at that heartbeat
	forget   *time.Timer // the timer that forgetLater sets; nil until a replica goes silent
}

// NewGuard returns a guard. Load must return before the first message is handled.
func NewGuard(store Store, replicas shared.Membership, log *slog.Logger) *Guard {
	g := &Guard{replicas: replicas, log: log, marks: newMarks(store, replicas, log), gate: newGate()}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Load reads the marks of earlier runs, and marks this one as running.
func (g *Guard) Load(ctx context.Context) (err error) {
	if g == nil {
		return nil
	}
	if g.crashed, err = g.marks.load(ctx); err != nil {
		return fmt.Errorf("read crash marks: %w", err)
	}
	if g.crashed {
		g.raiseAlert()
	}
	g.mu.Lock()
	g.loadedAt = time.Now()
	if g.replicas != nil {
		g.owner = g.replicas.View().Lease.Owner
		g.unsure.Store(true)
	}
	g.mu.Unlock()
	g.marks.set(ctx, running, 1)
	g.OnHeartbeat()
	return nil
}

// OnHeartbeat looks for replicas that have gone silent. It does not block.
func (g *Guard) OnHeartbeat() {
	if g == nil || g.replicas == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	view := g.replicas.View()
	if g.loadedAt.IsZero() || g.ctx.Err() != nil || view.Err != nil {
		return
	}
	if view.Lease.Owner != g.owner { // the other replicas considered this one dead, and took over
		g.owner = view.Lease.Owner
		g.tasks.Go(func() { g.marks.reclaim(g.ctx) })
	}
	if view.Crashes[running] > g.silent {
		g.raiseAlert()
		g.forgetLater()
		g.unsure.Store(false)
	} else if allHeardSince(view, g.loadedAt) {
		g.unsure.Store(false)
	}
	g.silent = view.Crashes[running]
}

func (g *Guard) raiseAlert() {
	g.alert.Store(newAlert())
	lograte.Log(g.log, slog.LevelInfo, fate.LogCrash,
		"an earlier run did not shut down, or a replica has gone silent; checking whether a message caused that")
}

// forgetLater deletes the running marks of crashed replicas after forgetAfter. The caller holds mu.
func (g *Guard) forgetLater() {
	if g.forget != nil {
		g.forget.Stop()
	}
	g.forget = time.AfterFunc(forgetAfter, func() {
		g.background(func() { g.marks.replace(g.ctx, running, 1) })
	})
}

// background runs f on a goroutine that Close waits for. After Close it does nothing.
func (g *Guard) background(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() == nil {
		g.tasks.Go(f)
	}
}

// Close deletes the marks that would make the next startup look for a culprit. With a shared
// journal it leaves the marks of messages, which the other replicas still need.
func (g *Guard) Close(ctx context.Context) {
	if g == nil {
		return
	}
	g.mu.Lock()
	g.cancel()
	loaded, forget := !g.loadedAt.IsZero(), g.forget
	g.mu.Unlock()
	g.tasks.Wait()
	switch {
	case !loaded:
	case g.replicas == nil:
		g.marks.deleteAll(ctx)
	case forget != nil && forget.Stop():
		g.marks.set(ctx, running, 0)
	}
}
