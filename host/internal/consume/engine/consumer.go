// SPDX-License-Identifier: Apache-2.0

// Package engine assembles a subscription from its stream, dispatcher and executor, and
// orders their startup and shutdown. See docs/internals/architecture.md.
package engine

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Limits of the automatic window.
const (
	creditMessages = 1024
	creditBytes    = 8 << 20
	// Fast handlers need a larger window to cover the round trip to a distant broker.
	creditMessagesDistant = 4096
	// A crash loses the whole window of a source without acks, so its window is larger only for fast handlers.
	creditMessagesNoAcks = 64
)

// Options describe one subscription.
type Options struct {
	settlement.Options
	dispatch.Config

	Endpoint     string
	Subscription string
	Clock        *clock.Clock
	Window       frame.Credit  // automatic if Messages is 0; see MaxWindow
	FixedWindow  bool          // keep an automatic window at the size that waiting deliveries can fill
	DrainLimit   time.Duration // the shutdown timeout, which also limits a handover; 0 for none
	// Memory, if set, lowers the window's byte credit.
	Memory *budget.Budget
	// Drains means that shutdown also takes the messages that wait in the plugin, if the source would lose them.
	Drains bool
	// InGroup means that other replicas can take the messages that this one does not read.
	InGroup bool
	// NeedsJournal means that no message can be handled while the journal fails.
	NeedsJournal bool
	// Broken is called when a stream fails; see stream.Options.Broken.
	Broken func(generation uint64, cause error)
	// Changed is called when State may have changed. It must not block.
	Changed func()
}

// Consumer runs one subscription across plugin restarts. It is safe for concurrent use.
//
//  1. Attach and Detach follow the plugin. Grant starts the flow of messages.
//  2. StopIntake and Drain shut down gracefully.
//  3. Close must be called in any case.
type Consumer struct {
	o          Options
	goroutines sync.WaitGroup
	memory     *budget.Share // nil unless a budget applies to the window

	mu         monitor.Monitor // the subscription's lock, shared by source, executor and dispatcher
	source     *stream.Source
	executor   *settlement.Executor
	dispatcher *dispatch.Dispatcher
	progress   progress
	left       bool // the consumer has left the source after losing the journal; see SetCutOff
	retired    bool // the handlers have stopped permanently; see Retire
}

// State is a snapshot of a Consumer.
type State struct {
	Since      time.Time // when the state last changed, ignoring InWork and Position
	Attached   bool
	Generation uint64
	Ended      bool
	Fault      *core.Fault // why the stream ended, or nil
	Left       bool        // the host itself ended the stream; see SetCutOff
	StaysAway  bool        // the consumer has left its group, and must not be reopened yet
	CaughtUp   bool
	Paused     bool
	Moving     bool
	Throttled  bool
	Spools     bool // see dispatch.Dispatcher.Spools
	HeldBack   bool // the memory budget limits the window
	Circuit    dispatch.CircuitState
	Withheld   bool      // the plugin may be unable to deliver now, so CaughtUp may be out of date
	Regained   time.Time // when withheld credit was last restored
	InWork     uint64
	Reporting  bool   // a call of Options.Finished is still pending
	Unacked    uint64 // released messages that the broker keeps in flight
	Position   string // the position of the newest delivery
}

// Delays describes work that takes long without being stalled.
type Delays struct {
	OldestHandler time.Time      // when the oldest running handler was first sampled, or zero
	RetriesDue    time.Time      // the due time of the earliest stored retry that has not started, or zero
	Blocked       stall.Blockage // why the subscription takes no more messages
	Stored        int            // local retries in the journal
	Awaited       string         // a failing or slow endpoint that stored messages wait for, or ""
}

// NewConsumer returns a consumer with no stream attached. It starts no goroutine.
func NewConsumer(o Options) *Consumer {
	c := &Consumer{o: o}
	c.mu.OnChange = o.Changed
	sender := o.Copies.Sender(o.Endpoint, o.Subscription)
	if o.Memory != nil {
		c.memory = o.Memory.Add(int64(UsualWindow(o.Window, &o.Config).Bytes), c.memoryDivided)
	}
	source := stream.Options{
		Subscription: o.Subscription, Log: sender.Log, Lock: &c.mu, Clock: o.Clock, Goroutines: &c.goroutines, Broken: o.Broken,
		DrainLimit: o.DrainLimit, Memory: c.memory,
	}
	if o.KeepOrder {
		source.Owned, source.Lease = o.Local.SetOwnedUntil, o.Local.LeaseEnd()
	}
	c.source = stream.NewSource(source)
	c.executor = settlement.NewExecutor(settlement.Env{Lock: &c.mu, Clock: o.Clock, Source: c.source, Sender: sender}, o.Options)
	c.dispatcher = dispatch.New(o.Config, c.executor, &c.goroutines)
	if o.Local != nil {
		injector := c.source.NewInjector(stream.FromStoredRetry, c.dispatcher.NewSink())
		o.Local.Target = local.Target{
			Injector: injector, Capacity: o.Concurrency(), Queued: c.queuedRetries, Answered: c.lookupAnswered,
			ProbeDelay: c.executor.ProbeDelay, Spooled: c.queuedFromSpool, RoundEnded: c.journalAnswered,
		}
	}
	return c
}

// MaxWindow returns the largest credit that a subscription grants to a source with the given profiles.
// Only single acks allow more than UsualWindow. Otherwise a crash would lose or repeat more messages.
func MaxWindow(window frame.Credit, c *dispatch.Config, profiles []core.Capabilities) frame.Credit {
	limit := UsualWindow(window, c)
	acksSingly := len(profiles) > 0 && !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Ack != core.AckSingle })
	if window.Messages == 0 && acksSingly {
		limit.Messages = max(limit.Messages, creditMessagesDistant)
	}
	return limit
}

// UsualWindow returns the largest credit that a subscription grants unless its broker is distant.
func UsualWindow(window frame.Credit, c *dispatch.Config) frame.Credit {
	// Allow twice the workers' capacity, so that new messages arrive while earlier ones are being settled.
	messages := max(creditMessages, 2*uint64(c.Concurrency()))
	return frame.Credit{Messages: cmp.Or(window.Messages, messages), Bytes: cmp.Or(window.Bytes, creditBytes)}
}

// Attach starts reading the stream of a new plugin generation.
func (c *Consumer) Attach(a stream.Attachment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.executor.Phase() == settlement.Closed {
		c.mu.After(a.Cancel)
		return
	}
	limit := MaxWindow(c.o.Window, &c.o.Config, a.Profiles)
	c.source.Attach(a, limit, c.dispatcher.NewSink())
	if c.o.Window.Messages == 0 {
		usual := int(UsualWindow(c.o.Window, &c.o.Config).Messages)
		auto := dispatch.AutoWindow{Max: usual, Bytes: limit.Bytes, MaxDistant: int(limit.Messages), MaxWaiting: usual}
		auto.Reserve = !slices.ContainsFunc(a.Profiles, func(c core.Capabilities) bool { return !dispatch.AllowsReserve(c) })
		if !slices.ContainsFunc(a.Profiles, func(c core.Capabilities) bool { return c.Ack != core.AckNone }) {
			auto.MaxWaiting = max(creditMessagesNoAcks-c.o.Concurrency(), c.o.Concurrency())
		}
		if c.o.FixedWindow {
			c.source.Resize(0, min(c.o.Concurrency()+auto.MaxWaiting, usual))
		} else {
			c.dispatcher.SizeWindow(auto)
		}
	}
}

// Detach drops the current stream, if any, and voids its unsettled deliveries.
func (c *Consumer) Detach(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.source.Detach(cause)
	// Copies from an in-process queue that are already queued here survive the plugin, and need no resend.
	c.redeemQueued()
}

// RedeemQueued tells the scheduler which of its published copies have arrived, and wait for a handler.
func (c *Consumer) RedeemQueued() { c.locked(c.redeemQueued) }

func (c *Consumer) redeemQueued() {
	c.dispatcher.Sweep(func(item *stream.Item) { c.executor.Redeem(item) })
}

// Grant gives credit to the current stream and all later ones. Call it after local.Feeder.Load.
func (c *Consumer) Grant() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dispatcher.CatchUp()
	c.source.Grant()
}

// Pause starts no more handlers, and withdraws the credit unless the subscription spools. Queued deliveries stay.
func (c *Consumer) Pause() { c.locked(func() { c.dispatcher.SetPaused(true) }) }

// Resume ends a pause.
func (c *Consumer) Resume() { c.locked(func() { c.dispatcher.SetPaused(false) }) }

// Seek moves the read position; see stream.Source.Seek.
func (c *Consumer) Seek(ctx context.Context, to *transportpb.Seek) (maybeMoved bool, err error) {
	return c.source.Seek(ctx, to, c.executor.Rewound)
}

// Barrier waits until everything the plugin sent before the call has been read.
func (c *Consumer) Barrier(ctx context.Context) error { return c.source.Barrier(ctx) }

// Counters returns the delivery counters.
func (c *Consumer) Counters() settlement.Counters {
	c.mu.Lock()
	defer c.mu.Unlock()
	counters := c.executor.Counters()
	counters.Waiting += uint64(c.dispatcher.Retrying())
	return counters
}

// Left returns how many deliveries were released to a source that cannot redeliver them.
func (c *Consumer) Left() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.executor.Left()
}

// State returns a snapshot.
func (c *Consumer) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	source := c.source.Status()
	generation, attached := c.source.Generation()
	return State{
		Since: source.Since, Attached: attached, Generation: generation,
		Ended: source.Progress == stream.Ended, Fault: source.Fault, CaughtUp: source.Progress == stream.CaughtUp,
		Paused: c.dispatcher.Paused(), Circuit: c.dispatcher.Circuit(), Reporting: c.executor.Reporting(),
		Regained: source.Regained, Unacked: source.Unacked, InWork: c.executor.Counters().InWork, Position: c.source.Position(),
		Moving:    c.dispatcher.Moving(),
		HeldBack:  c.memory.HeldBack() || c.o.Local.HeldBack(),
		Throttled: c.dispatcher.Throttled(),
		Spools:    c.dispatcher.Spools(),
		Withheld:  c.dispatcher.Held().Has(dispatch.Idling),
		Left:      source.Fault == stream.ErrLeftGroup || source.Fault == stream.ErrSteppedBack,
		StaysAway: source.Fault == stream.ErrLeftGroup && c.left || c.retired && source.Fault != nil,
	}
}

// Delays returns a snapshot.
func (c *Consumer) Delays() Delays {
	c.mu.Lock()
	defer c.mu.Unlock()
	stats := c.o.Local.Retries()
	return Delays{
		OldestHandler: c.dispatcher.OldestHandler(), RetriesDue: stats.NextDue, Stored: stats.Waiting,
		Blocked: cmp.Or(c.executor.BacklogFull(), c.progress.intake.Blocked()), Awaited: c.executor.AwaitedEndpoint(),
	}
}

func (c *Consumer) memoryDivided() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.executor.MarkRefused()
	c.source.MemoryDivided()
}

func (c *Consumer) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}
