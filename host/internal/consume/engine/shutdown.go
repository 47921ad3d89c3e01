// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// intakeTimeout replaces a missing shutdown timeout while a plugin drains into the journal. Its senders
	// may never close, and would fill the disk.
	intakeTimeout = 20 * time.Second
	// endTimeout limits how long to wait for the plugin after a Stop request, and after half-closing the stream.
	endTimeout = 5 * time.Second
	// lateEndTimeout is the time for sending the last verdicts after the shutdown timeout.
	lateEndTimeout = 200 * time.Millisecond
)

// Peers tells the consumers of one host when the handlers of all have finished.
type Peers struct {
	busy atomic.Int64
	done chan struct{}
}

// NewPeers returns the argument for the calls of Drain on n consumers.
func NewPeers(n int) *Peers {
	p := &Peers{done: make(chan struct{})}
	p.busy.Store(int64(n))
	return p
}

// finish notes that a consumer's handlers have finished, and reports whether it was the last one.
func (p *Peers) finish() (last bool) {
	last = p.busy.Add(-1) == 0
	if last {
		close(p.done)
	}
	return last
}

func (p *Peers) wait(ctx context.Context) {
	select {
	case <-p.done:
	case <-ctx.Done():
	}
}

// SkipDrain turns off Options.Drains.
func (c *Consumer) SkipDrain() { c.locked(func() { c.o.Drains = false }) }

// StopIntake asks the plugin for no more deliveries, except those that the source would lose. Unstarted and
// waiting deliveries are left to the broker, unless that would lose them or a handover needs them.
func (c *Consumer) StopIntake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.executor.Phase() != settlement.Running {
		return
	}
	// A paused subscription must not run its backlog, so it can only store it.
	paused := c.dispatcher.Held().Has(dispatch.Credit) || c.dispatcher.Paused() && !c.dispatcher.Moving()
	drains := c.o.Drains && (!paused || c.executor.CanStore()) && c.source.Drain(c.dispatcher.Spools() && !c.o.InGroup)
	if !drains {
		c.source.Stop()
	}
	stores := drains && paused || c.o.Drains && c.prefersStoring() // ask first, because draining returns the stored retries
	c.source.HandOverAll()
	c.dispatcher.Enter(settlement.Draining)
	if stores {
		c.dispatcher.RescueAll()
	}
}

// prefersStoring reports whether the backlog should go to the journal without running. It would run after a
// fatal failure, or ahead of an earlier backlog. Either is better than losing it.
func (c *Consumer) prefersStoring() bool {
	return (c.executor.HasFailed() || c.dispatcher.HasOlderStored()) && c.o.Local.Works()
}

// Drain stops intake and waits for handlers, their settlements and the end of the
// stream. It returns what was cut off if ctx ended first. Waiting retries belong to the
// scheduler, which drains separately.
func (c *Consumer) Drain(ctx context.Context, peers *Peers) (a settlement.Abandoned) {
	c.StopIntake()
	left := intakeTimeout
	deadline, limited := ctx.Deadline()
	if limited {
		left = time.Until(deadline)
		defer c.after(left*3/4, c.cancelIfDraining).Stop()
		defer c.after(left-stream.CancelLead(left), c.cancelHandlers).Stop()
	}
	defer c.after(left/2, c.dispatcher.RescueAll).Stop()
	if limited || c.executor.CanStore() {
		defer c.after(left-stream.CancelLead(left), c.stopDraining).Stop()
	}
	lingered := c.linger(ctx, peers)
	_ = c.mu.Wait(ctx, func() bool { return !c.source.Draining() })
	stopping, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	_ = c.mu.Wait(stopping, func() bool { return !c.source.Delivering() }) // a silent plugin must not block shutdown
	if c.mu.Wait(ctx, func() bool { return c.executor.Idle() && c.dispatcher.Empty() }) != nil {
		c.locked(func() { c.dispatcher.Enter(settlement.TimedOut) })
	}
	if !lingered {
		peers.finish()
	}
	c.locked(func() { a = c.executor.Abandon() })
	c.closeStream(ctx)
	c.flushLogs()
	var kept uint64
	c.locked(func() { a.Lost, kept = c.executor.TakeLost(), c.executor.Kept() })
	if kept > 0 {
		c.executor.Sender.Log.Info("shutdown has stored unfinished messages in the journal", "count", kept)
	}
	if a.Lost > 0 {
		c.executor.Sender.LogAbandoned(a.Lost)
	}
	return a
}

// linger keeps reading a source that would lose its next messages, until all of the host's handlers have finished.
// What arrives after this subscription's own backlog has run is only stored. It reports whether the source lingered.
func (c *Consumer) linger(ctx context.Context, peers *Peers) (lingered bool) {
	c.locked(func() { lingered = c.source.Lingers() })
	if !lingered {
		return false
	}
	_ = c.mu.Wait(ctx, func() bool { return !c.source.HasEarlier() })
	if last := peers.finish(); !last {
		c.locked(c.dispatcher.RescueAll)
		peers.wait(ctx)
	}
	c.locked(c.source.EndLinger)
	return true
}

// Close abandons all work without sending a verdict, and waits for the consumer's
// goroutines until ctx ends. Close the publish windows, scheduler and clock after it.
func (c *Consumer) Close(ctx context.Context) error {
	c.locked(func() {
		c.source.Stop()
		c.dispatcher.Enter(settlement.Closed)
		c.source.Detach(nil)
	})
	c.flushLogs()
	if err := monitor.Join(ctx, c.goroutines.Wait); err != nil {
		return fmt.Errorf("close subscription %q: a handler does not return: %w", c.o.Subscription, err)
	}
	return nil
}

// after calls f with the lock held, once d has passed.
func (c *Consumer) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { c.locked(f) })
}

func (c *Consumer) cancelHandlers() { c.dispatcher.Enter(settlement.Cancelled) }

// cancelIfDraining cancels the handlers early if the plugin has more to store. Their keys' later
// messages may be filling the window.
func (c *Consumer) cancelIfDraining() {
	hasMore := c.source.Draining() && (!c.source.Lingers() || c.source.Exhausted())
	if hasMore && c.executor.CanStore() {
		c.cancelHandlers()
	}
}

func (c *Consumer) stopDraining() {
	if c.source.Draining() {
		c.source.Stop()
		c.mu.Notify()
	}
}

func (c *Consumer) closeStream(ctx context.Context) {
	timeout := endTimeout
	if ctx.Err() != nil {
		timeout = lateEndTimeout
	} else if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)+lateEndTimeout)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	c.source.CloseSend(ctx)
}

func (c *Consumer) flushLogs() {
	c.source.FlushLogs()
	c.executor.FlushLogs()
}
