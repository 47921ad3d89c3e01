// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// maxWait is how long a message that must run alone waits for running handlers, and how long the
// others then wait for it. Without a limit, one handler that hangs would stop the whole host.
const maxWait = 5 * time.Minute

// gate lets handlers run together, or one of them alone.
type gate struct {
	calls atomic.Int64 // handler calls that are running
	// solo counts the messages that run alone or wait to. While it is not zero, no other call starts.
	solo atomic.Int64
	turn chan struct{} // holds a token while a message runs alone
	mu   monitor.Monitor
	// leave ends a call that enter began. It is a field so that returning it does not allocate.
	leave func()
}

func newGate() *gate {
	g := &gate{turn: make(chan struct{}, 1)}
	g.leave = func() {
		if g.calls.Add(-1) == 0 && g.solo.Load() > 0 {
			g.notify()
		}
	}
	return g
}

// enter begins a call once no message needs to run alone. It fails if ctx ends first.
func (g *gate) enter(ctx context.Context) error {
	for {
		g.calls.Add(1)
		if g.solo.Load() == 0 {
			return nil
		}
		g.leave()
		if err := g.mu.Wait(ctx, func() bool { return g.solo.Load() == 0 }); err != nil {
			return err
		}
	}
}

// enterAlone waits until no other call is running, and keeps new ones from starting until leave is
// called or maxWait has passed. It fails if ctx ends first.
func (g *gate) enterAlone(ctx context.Context) (leave func(), err error) {
	g.solo.Add(1)
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		g.solo.Add(-1)
		g.notify()
		return nil, ctx.Err()
	}
	drain, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	_ = g.mu.Wait(drain, func() bool { return g.calls.Load() == 0 }) // after maxWait the message runs anyway
	if err := ctx.Err(); err != nil {
		g.admitOthers()
		return nil, err
	}
	g.calls.Add(1) // count the call, because it may still be running when maxWait lets others start
	limit := time.AfterFunc(maxWait, g.admitOthers)
	return func() {
		g.leave()
		if limit.Stop() {
			g.admitOthers()
		}
	}, nil
}

// admitOthers ends the turn of the message that runs alone.
func (g *gate) admitOthers() {
	<-g.turn
	g.solo.Add(-1)
	g.notify()
}

func (g *gate) notify() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.Notify()
}
