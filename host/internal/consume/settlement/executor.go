// SPDX-License-Identifier: Apache-2.0

// Package settlement carries out what happens to a message after its handler. It asks fate.Decide
// whether a failed message is retried, waits or is given up, has fate.BuildPlan make a plan, and runs
// the steps: verdicts, copies, journal writes and log lines.
//
// A Settlement starts on a worker. At the first step that has to wait it detaches from
// the worker, and whichever goroutine ends the wait runs the next steps. No goroutine
// waits for a message, so no step may block.
//
// The work is divided among these types:
//
//   - attempt gathers the facts about the delivery that decide its fate.
//   - planner makes the plan, and run records its progress.
//   - waiter has the current wait. Each kind of wait is a type in wait.go or sends.go.
//   - transfer sends a message to the journal or its queue, to wait out an outage.
//   - ending counts the delivery and releases it.
package settlement

import (
	"cmp"
	"context"
	"crypto/rand"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
)

// Options describe how one subscription settles its deliveries.
type Options struct {
	Policy fate.Policy
	// RetryTo is where copies go. RetryFunc, if set, computes that per delivery.
	RetryTo   fate.Route
	RetryFunc func(d *Delivery) (fate.Route, error)
	Dead      fate.Route
	// Causes adds the failure headers to dead letters even if that needs an envelope.
	Causes bool
	// Collect, if set, means that the deliveries are dead letters of the given subscription. If it is the
	// zero value, each message's headers name the subscription.
	Collect *core.Destination
	// OriginFormat is the transport's format for the origin of a stored dead letter.
	OriginFormat string

	// MaxElapsed, if set, ends the retries this long after a message's first failure.
	// MaxElapsedAt is where the user declared it.
	MaxElapsed   time.Duration
	MaxElapsedAt string
	// SnoozeLimit and SnoozeTotal bound how often and how long one delivery is snoozed.
	SnoozeLimit int
	SnoozeTotal time.Duration
	// Floor caps the growing minimum delay of unlimited requeues; the default is 1 s.
	// NoFloor turns that delay off.
	Floor   time.Duration
	NoFloor bool

	// DropsOverflow means that the source discards new messages if the host is slow to take them.
	DropsOverflow bool
	// Spools means that its senders do not wait either, so messages that cannot start soon go to the journal.
	Spools bool

	// Local and Crashes are nil without a journal.
	Local   *local.Queue
	Crashes *crash.Watch
	// LetterReservesKey makes a stored dead letter reserve its ordering key, which then stays
	// blocked until the letter is replayed or deleted.
	LetterReservesKey bool
	// Inbox keeps the transport's identity of a message through dead letters and replays.
	Inbox bool

	PublishWindows func(endpoint string) *publish.Window // nil for an unknown endpoint
	Copies         *copies.Scheduler
	// PublishTimeout bounds each publish. The default is publish.DefaultTimeout.
	PublishTimeout time.Duration
	// PublishFailed is the HandlerResult.Failed of publishes that come from the journal.
	PublishFailed func(d *Delivery, err error) HandlerResult

	// These optional callbacks may run on any goroutine, without the lock, and must not block.

	// Finished is called once for each started delivery. For a retry that waits in memory,
	// that is when its copy is published or lost.
	Finished func(f *Finished)
	// Keep reports whether Finished needs a copy of the message.
	Keep func(r *HandlerResult, p *fate.Plan) bool
	// Failed is called for the first plan that stops the host.
	Failed func(err error)
	// Observe shows tests each plan and the steps that ran.
	Observe func(c *fate.Case, p *fate.Plan, trace []fate.Done)
}

// Env is the subscription that an Executor works for.
type Env struct {
	Lock   *monitor.Monitor
	Clock  *clock.Clock
	Source *stream.Source
	Sender *copies.Sender
}

// Dispatcher takes deliveries and ordering keys back from their settlements. Calls hold the lock.
type Dispatcher interface {
	// Redeliver runs the item of s again after a delay, and takes over its key if s owns it.
	Redeliver(s *Settlement, item *stream.Item, delay time.Duration, keyErr error)
	// Requeue queues an item for shutdown to store. It takes over the key if ownsKey is set.
	Requeue(item *stream.Item, key string, ownsKey bool)
	// ReleaseKey lets the next delivery of a key start. wake is false if the caller is a worker.
	ReleaseKey(key string, wake bool)
	// Halt stops starting deliveries, because shutdown is about to begin.
	Halt()
	// Sweep drops the queued deliveries that are Unwanted.
	Sweep(mark func(*stream.Item))
	// Wake reports that Executor.Congested has ended.
	Wake()
	// UpdateCredit reports that Executor.BacklogFull has changed.
	UpdateCredit()
}

// Executor runs the settlements of one subscription.
type Executor struct {
	Env
	// OnResult, if set before the first delivery, is called without the lock for each final handler result,
	// with its Settlement.Probe. r is nil if a probe ended without a result.
	OnResult func(probe uint64, r *HandlerResult)
	// Dispatcher must be set before the first delivery.
	Dispatcher Dispatcher

	o         Options
	rules     fate.Rules
	log       logger
	history   history
	calls     callLog
	attempts  recent[[]dlq.Attempt] // the attempt history by message ID, for stored dead letters
	ids       dedupIDs
	pool      sync.Pool
	failed    sync.Once
	hasFailed atomic.Bool
	phase     atomic.Uint32   // a Phase; written with the lock held
	running   context.Context // ends when shutdown begins
	stop      context.CancelFunc

	// Guarded by the lock.
	active     []*Settlement // the settlements that have begun and not finished
	storing    int           // active settlements that wait for the write of a local retry
	rescuing   int           // those of them that are rescues
	lastPiled  time.Time     // when the newest message that was rescued for the spool had arrived
	begun      uint64        // counts the calls of Settlement.Begin
	lastWanted uint64        // the ID of the delivery at which the subscription has stopped; otherwise the highest ID
	tally      tally
	abandoned  Abandoned
	handBacks  handBacks
	ownership  ownershipWatch
	outages    outageWatch
	backlogs   backlogs
}

// NewExecutor returns an executor. It starts no goroutine.
func NewExecutor(env Env, o Options) *Executor {
	o.PublishTimeout = cmp.Or(o.PublishTimeout, publish.DefaultTimeout)
	e := &Executor{Env: env, o: o, rules: o.rules(), log: newLogger(env.Sender, env.Clock), ids: dedupIDs{prefix: rand.Text()}}
	e.running, e.stop = context.WithCancel(context.Background())
	e.history.o, e.history.log = &e.o, env.Sender.Log
	e.attempts.limit = maxHistories
	e.lastWanted = math.MaxUint64
	e.ownership.alarm.Fire = e.onOwnershipAlarm
	e.outages.e, e.outages.alarm.Fire = e, e.outages.onAlarm
	e.outages.congestion = congestion{e: e, detours: make(map[core.Destination]*detour)}
	e.backlogs = backlogs{e: e, all: make(map[core.Destination]localretry.Stats)}
	return e
}

// Get returns an unused settlement.
func (e *Executor) Get() *Settlement {
	s, ok := e.pool.Get().(*Settlement)
	if !ok {
		s = &Settlement{attempt: attempt{e: e}}
		s.waiter.s, s.waiter.alarm.Fire = s, s.waiter.onAlarm
	}
	return s
}

// Put takes back an unused settlement.
func (e *Executor) Put(s *Settlement) { e.pool.Put(s) }

// Idle reports whether no settlement is active. The caller holds the lock.
func (e *Executor) Idle() bool { return len(e.active) == 0 }

// Rewound forgets what is known of earlier deliveries, after a seek.
func (e *Executor) Rewound() {
	e.history.firstFailures.clear()
	e.history.lastAttempts.clear()
	if store := e.o.Copies.Store(); store != nil {
		store.Rewound()
	}
}

// Redeem tells the scheduler that a copy which it published has come back, and returns the ticket for its
// journal row. It returns nil for any other item.
func (e *Executor) Redeem(item *stream.Item) *copies.Ticket {
	m := &item.Delivery().Message
	token, _ := m.Headers.Get(core.JournalHeader)
	return e.o.Copies.Redeem(token, core.Destination{Endpoint: e.Sender.Endpoint, Name: m.Name}, e.Sender.Subscription)
}

// FlushLogs logs suppressed lines.
func (e *Executor) FlushLogs() { e.log.flush() }

// DropsOverflow returns Options.DropsOverflow.
func (e *Executor) DropsOverflow() bool { return e.o.DropsOverflow }

// Spools reports whether the subscription has a spool; see Options.Spools.
func (e *Executor) Spools() bool { return e.o.Spools && e.CanStore() }

// halt calls Dispatcher.Halt. The caller does not hold the lock.
func (e *Executor) halt() {
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.Dispatcher.Halt()
}

// haltAfter is like halt, and also keeps shutdown from starting the deliveries after the given one.
func (e *Executor) haltAfter(id uint64) {
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.lastWanted = min(e.lastWanted, id)
	e.Dispatcher.Halt()
}

// HasFailed reports whether a plan has stopped the host.
func (e *Executor) HasFailed() bool { return e.hasFailed.Load() }

// fail reports that a plan stops the host.
func (e *Executor) fail(err error) {
	e.hasFailed.Store(true)
	if e.o.Failed != nil {
		e.failed.Do(func() { e.o.Failed(err) })
	}
}

// deactivate removes s from the active settlements. The lock is held.
func (e *Executor) deactivate(s *Settlement) {
	n := len(e.active) - 1
	if s.index != n {
		last := e.active[n]
		e.active[s.index], last.index = last, s.index
	}
	e.active[n] = nil
	e.active = e.active[:n]
	if s.OwnsKey {
		s.OwnsKey = false
		e.Dispatcher.ReleaseKey(s.Key, s.waiter.detached)
	}
	e.endProbe(s)
	e.notifyIfIdle()
}

// endProbe lets another message probe the circuit breaker, if s was a probe that ended without a result.
// The lock is held.
func (e *Executor) endProbe(s *Settlement) {
	if probe := s.Probe; probe != 0 {
		s.Probe = 0
		e.Lock.After(func() { e.OnResult(probe, nil) })
	}
}

// notifyIfIdle wakes a shutdown, or a host that exits once its sources are done. It
// skips the common case to keep acks cheap. The lock is held.
func (e *Executor) notifyIfIdle() {
	if source := e.Source.Status(); e.Lock.Watched() || source.Progress != stream.Reading && source.Received == e.tally.ended {
		e.Lock.Notify()
	}
}

// Result is how a delivery ended.
type Result uint8

// The results. Each has a field in Counters.
const (
	ResultAcked Result = iota
	ResultRetried
	ResultDropped
	ResultDeadLettered
	ResultParked
	ResultReleased
	ResultStale
)

// Counters tally a subscription's deliveries, and convert to host.Counters. Each received
// delivery is in exactly one of the fields from Acked to InWork.
type Counters struct {
	Received     uint64
	Acked        uint64
	Retried      uint64 // requeued or republished
	Dropped      uint64 // gone without a dead letter
	DeadLettered uint64
	Parked       uint64 // kept in the journal, unpublished
	Released     uint64 // left to the broker
	Stale        uint64 // taken back by the broker
	InWork       uint64 // a gauge: in flight

	Waiting uint64 // a gauge, part of InWork: retries waiting in memory
	Lost    uint64 // logged as L-LOST, L-UNR or L-ABND
	Failed  uint64 // verdicts that failed or came too late
	Reports uint64 // errors that the plugin reported while receiving, logged as L-STREAM
	Waited  uint64 // part of Retried: only sent to wait, without a failed attempt
	Moved   uint64 // part of Waited: stored by a move
}

// tally is the executor's part of Counters.
type tally struct {
	results   [ResultStale + 1]uint64
	ended     uint64
	lost      uint64
	left      uint64
	waiting   uint64
	reporting int
	waited    uint64
	moved     uint64
	kept      uint64 // stored by shutdown, without a failed attempt
	moving    bool
}

func (t *tally) add(r Result, lost bool) {
	t.results[r]++
	t.ended++
	if lost {
		t.lost++
	}
}

// Counters returns the current counts. The caller holds the lock.
func (e *Executor) Counters() Counters {
	source, t := e.Source.Status(), &e.tally
	return Counters{
		Received: source.Received, Acked: t.results[ResultAcked], Retried: t.results[ResultRetried],
		Dropped: t.results[ResultDropped], DeadLettered: t.results[ResultDeadLettered],
		Parked: t.results[ResultParked], Released: t.results[ResultReleased], Stale: t.results[ResultStale],
		InWork: source.Received - t.ended, Waiting: t.waiting, Lost: t.lost,
		Failed: source.Failed, Reports: source.Reports, Waited: t.waited, Moved: t.moved,
	}
}

// Left returns how many deliveries were released to a source that cannot redeliver them. The caller
// holds the lock.
func (e *Executor) Left() uint64 { return e.tally.left }

// Kept returns how many messages shutdown has stored for the next start. The caller holds the lock.
func (e *Executor) Kept() uint64 { return e.tally.kept }

// SetMoving sets whether new deliveries are counted as stored by a move between brokers. The caller holds the lock.
func (e *Executor) SetMoving(on bool) { e.tally.moving = on }

// Reporting reports whether a counted delivery is still on its way to Options.Finished.
// The caller holds the lock.
func (e *Executor) Reporting() bool { return e.tally.reporting > 0 }

// report calls Options.Finished. It releases the caller's lock meanwhile.
func (e *Executor) report(f *Finished, result Result, isLost bool) {
	e.tally.reporting++
	e.Lock.Unlock()
	f.Result, f.Lost, f.Took = result, isLost, time.Since(f.Delivery.Received)
	e.o.Finished(f)
	e.Lock.Lock()
	e.tally.reporting--
}

// onRetryDone counts a delivery whose copy has left the scheduler.
func (e *Executor) onRetryDone(summary *Finished, o copies.Outcome) {
	result, isLost := ResultDropped, true
	if o.Published() {
		result, isLost = ResultRetried, o.Unrouted
	}
	e.Lock.Lock()
	e.tally.waiting--
	e.tally.add(result, isLost)
	e.notifyIfIdle()
	if summary != nil {
		e.report(summary, result, isLost)
	}
	e.Lock.Unlock()
}
