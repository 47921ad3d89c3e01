// SPDX-License-Identifier: Apache-2.0

// Package dispatch decides which delivery runs next, and runs handlers on workers. It
// implements ordering keys, batches, rate limits, pauses, snoozes and the circuit breaker.
//
// The subscription's lock guards everything here, and callers hold it. The queue is not
// a channel because shutdown and redelivery must be able to remove any entry.
package dispatch

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Handler decodes and handles one delivery. It recovers panics and applies the backoff. If it
// fails after ctx has ended, its outcome is core.OutcomeLeave.
type Handler func(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult

// Config describes how a subscription's handlers run.
type Config struct {
	Handle Handler
	// Exited gives the result when Handle calls runtime.Goexit. The default is a retry.
	Exited Handler
	// GivingUp, if set, is called on the worker before a message is given up. If it fails, the
	// message waits as in an outage instead.
	GivingUp func(ctx context.Context, d *settlement.Delivery, o core.Outcome) error
	// Batch, if set, replaces Handle.
	Batch *Batch
	// Workers is how many deliveries or batches run at a time. The default is 1.
	Workers int
	// Values, if set, is the parent of the handlers' contexts. It must never end.
	Values context.Context //nolint:containedctx // only its values are used
	// Key, if set, returns a message's ordering key, or "" for none. Messages with the same
	// key run one at a time, in order. It runs on the stream's reader.
	Key func(m *core.Message) (string, error)
	// KeyHeader, if set, takes the key from a header without allocating.
	KeyHeader string
	// KeepOrder makes a delivery own its key until it is settled, through snoozes and retries.
	KeepOrder bool
	// EndpointSubscriptions is how many subscriptions the endpoint has, including this one.
	EndpointSubscriptions int

	// Pace, if set, is called before each delivery, without the lock. It returns 0 to allow the
	// delivery, or how long to wait before calling it again.
	Pace    func(now time.Time) time.Duration
	Rate    float64 // deliveries per second that Pace allows
	Circuit *Circuit
	Paused  bool
}

// Dispatcher holds the deliveries of one subscription that no handler has started.
type Dispatcher struct {
	c        Config
	mu       *monitor.Monitor
	executor *settlement.Executor
	ctx      context.Context // the parent of the handlers' contexts
	cancel   context.CancelFunc

	queue     queue
	snoozed   map[*snooze]struct{}
	gathering *batch // the batch that is filling; there is only one at a time, so that batches get full
	workers   pool
	sweeping  bool // Sweep is removing jobs, so their counts are out of date

	delayed        delayCounts
	retriesInPlace bool // a local retry has waited in memory, so no journal stores retries
	fullLogged     time.Time

	handlerWait handlerWait
	rescuer     rescuer
	catchUp     catchUp
	spool       spool
	sender      sender

	paused  bool
	halted  bool
	moving  bool
	quota   Quota // limits how many messages a move stores in the journal; otherwise nil
	limiter limiter
	breaker breaker
	auto    AutoWindow // zero if the window is fixed
	pace    pace
}

// pool counts the workers. They start on demand and run until Close.
type pool struct {
	goroutines    *sync.WaitGroup
	started, idle int
	all           []*worker
	work          chan struct{} // wakes an idle worker
	more          chan struct{} // wakes the worker that gathers a batch
	closed        chan struct{}
}

// New returns a dispatcher that passes handler results to executor.
func New(c Config, executor *settlement.Executor, goroutines *sync.WaitGroup) *Dispatcher {
	c.Workers = max(c.Workers, 1)
	d := &Dispatcher{
		c: c, mu: executor.Lock, executor: executor, snoozed: make(map[*snooze]struct{}),
		workers: pool{goroutines: goroutines, work: make(chan struct{}, 1), more: make(chan struct{}, 1), closed: make(chan struct{})},
		breaker: breaker{Circuit: c.Circuit},
	}
	d.ctx, d.cancel = context.WithCancel(cmp.Or(c.Values, context.Background()))
	d.limiter.alarm.Fire = d.endThrottle
	d.breaker.alarm.Fire, d.breaker.fetchAlarm.Fire = d.halfOpen, d.fetchProbe
	d.breaker.refetchAlarm.Fire = d.endRefetch
	d.handlerWait.alarm.Fire = d.tryHandler
	d.catchUp.alarm.Fire = d.checkCatchUp
	d.spool.poll.Fire, d.spool.pile.Fire = d.checkSpool, d.checkPile
	d.queue.newFirst = executor.DropsOverflow()
	executor.Dispatcher = d
	if c.Circuit != nil {
		executor.OnResult = d.onResult
		d.queue.yields = d.isCostlyProbe
	}
	d.SetPaused(c.Paused)
	return d
}

// SetPaused stops or resumes starting deliveries. Running handlers continue.
func (d *Dispatcher) SetPaused(on bool) {
	if d.paused != on {
		d.paused = on
		d.UpdateCredit()
	}
}

// Paused reports whether the dispatcher is paused.
func (d *Dispatcher) Paused() bool { return d.paused }

// Circuit returns the state of the circuit breaker.
func (d *Dispatcher) Circuit() CircuitState { return d.breaker.state }

// Empty reports whether no delivery is queued or snoozed.
func (d *Dispatcher) Empty() bool { return d.queue.len() == 0 && len(d.snoozed) == 0 }

// Enter advances shutdown to phase p, unless it is already that far.
func (d *Dispatcher) Enter(p settlement.Phase) {
	if p <= d.executor.Phase() {
		return
	}
	d.executor.Enter(p)
	d.updateSpoolWait()
	if p == settlement.Draining {
		d.markRescues()
	}
	if p == settlement.Cancelled && d.executor.CanStore() {
		d.executor.RequeueRunning()
	}
	if p >= settlement.Cancelled {
		d.cancel()
		d.executor.Source.ExpireUnwatched()
	}
	if p == settlement.Cancelled {
		d.RescueAll()
	}
	if p == settlement.Closed {
		close(d.workers.closed)
	}
	d.Sweep(nil)
	d.Wake()
}

// Sweep implements stream.Sink.
func (d *Dispatcher) Sweep(mark func(*stream.Item)) {
	discard := func(j job) bool {
		if mark != nil {
			mark(j.item)
		}
		return d.discard(j)
	}
	for z := range d.snoozed { // a handover does not wait for snoozes to end
		z.job.item.LeaveToNextOwner()
	}
	d.sweeping = true
	d.sweepSnoozed(discard)
	d.queue.removeFunc(discard)
	if d.gathering != nil && d.gathering.removeFunc(discard) || d.c.KeepOrder {
		d.Wake()
	}
	d.sweeping = false
	d.narrow()
	d.executor.StopReassigned()
}

// Wake implements stream.Sink. It wakes one worker, which wakes the next if needed.
func (d *Dispatcher) Wake() {
	d.wakeRescuer()
	d.startSends()
	switch p := &d.workers; {
	case d.gathering != nil:
		monitor.Signal(p.more)
	case p.idle == 0 && p.started == d.c.Workers, !d.queue.ready() || d.Held().Has(Starts):
	case p.idle > 0:
		monitor.Signal(p.work)
	default:
		p.started++
		p.goroutines.Go(newWorker(d).run)
	}
}

// discard ends a job if it must not be started, and reports whether it did.
func (d *Dispatcher) discard(j job) bool {
	// A handover does not wait for a pause to end.
	if !d.unclaims(j) && !d.executor.Unwanted(j.item) && (!j.item.Leaving() || !d.Held().Has(Keeping)) {
		return false
	}
	var extra jobExtra
	if j.extra != nil {
		extra = *j.extra
	}
	d.executor.Discard(j.item, extra.snoozes, extra.seen)
	return true
}

// unclaims reports whether j is a stored retry that goes back to the journal, where another replica can
// claim it, and an operator can change it.
func (d *Dispatcher) unclaims(j job) bool {
	switch {
	case j.item.Origin != stream.FromStoredRetry:
		return false
	case j.isSpooled() && j.key != nil && !d.moving: // newer messages may already be queued under its key
		return false
	case d.paused || d.moving:
		return true
	case j.wasSeen(): // the journal has neither the delay nor the count of its snoozes
		return false
	default: // after a snooze, the retries keep their places, or the snoozed message would be every probe
		return d.breaker.pausing() && !d.breaker.snoozed
	}
}

// discardFollower discards a job if an earlier message of its key may have failed in the journal, or gone
// back to the broker. It reports whether it did.
func (d *Dispatcher) discardFollower(j job) bool {
	return d.c.KeepOrder && (j.item.Origin != stream.FromPlugin || j.item.Rescued) && !j.ownsKey && d.discard(j)
}

// UpdateCredit implements settlement.Dispatcher.
func (d *Dispatcher) UpdateCredit() {
	d.resize()
	d.executor.Source.Withhold(d.Held().Has(Credit))
	d.Sweep(nil)
	d.updateSpoolWait() // the sweep may have returned claimed messages to the spool
	d.Wake()
}

func (d *Dispatcher) closed() bool { return d.executor.Phase() == settlement.Closed }

func (d *Dispatcher) running() bool { return d.executor.Phase() == settlement.Running }

// ReleaseKey implements settlement.Dispatcher.
func (d *Dispatcher) ReleaseKey(name string, wake bool) {
	d.queue.free(d.queue.keys[name])
	if wake {
		d.Wake()
	}
}

// Halt implements settlement.Dispatcher.
func (d *Dispatcher) Halt() { d.halted = true }

// Stored returns how many retries from the journal wait for a worker, and whether more may be claimed.
func (d *Dispatcher) Stored() (n int, mayClaim bool) {
	n = d.queue.stored
	// Also count the retries that wait for their key. Otherwise idle workers would keep claiming retries of a busy
	// key, and delay its new messages. Under KeepOrder and in a catch-up, new messages wait for them anyway.
	if d.queue.newFirst && !d.c.KeepOrder && !d.queue.catchingUp() {
		n += d.queue.storedInBacklogs()
	}
	return n, !d.Held().Has(Claims)
}

// ErrKeyExited is the error of a key function that did not return.
var ErrKeyExited = errors.New("key function ended its goroutine with runtime.Goexit")

// intake queues the deliveries of one stream. Each stream has its own, because the
// reader of a lost stream may still be inside Config.Key.
type intake struct {
	*Dispatcher
	keys    []keyResult  // the keys of the frame that is being prepared
	message core.Message // the argument of Config.Key, kept here to avoid an allocation
}

type keyResult struct {
	name string
	err  error
}

// NewSink returns the sink for a new stream.
func (d *Dispatcher) NewSink() stream.Sink { return &intake{Dispatcher: d} }

// Prepare implements stream.Sink.
func (in *intake) Prepare(d *frame.Deliveries) {
	if in.c.Key == nil {
		return
	}
	for i := len(in.keys); i < len(d.Items); i++ {
		in.keys = append(in.keys, keyResult{err: ErrKeyExited})
		if item := &d.Items[i]; item.Undecodable == nil {
			in.message = item.Message
			in.message.Headers = item.Message.Headers.Without(core.JournalHeader)
			in.keys[i].name, in.keys[i].err = in.c.Key(&in.message)
		}
	}
	in.message = core.Message{}
}

// Enqueue implements stream.Sink.
func (in *intake) Enqueue(items []*stream.Item) {
	rescues := false
	for i, item := range items {
		if item.Origin == stream.FromStoredRetry && item.Local.JustAdded {
			in.executor.AwaitReceipts(item)
			continue
		}
		j := job{item: item, fetchedToProbe: in.breaker.state != CircuitClosed, inCatchUp: in.queue.catchingUp() || item.Spooled()}
		switch {
		case item.Line() != nil:
			j.key = keyFor(&in.queue, item.Line().Key)
		case j.onlySends(): // without a line, its key has no order to keep, and may belong to a slow handler
		case in.c.KeyHeader == "" && in.c.Key == nil, item.Delivery().Undecodable != nil:
		case in.c.KeyHeader != "":
			name, _ := item.Delivery().Message.Headers.Get(in.c.KeyHeader)
			j.key = keyFor(&in.queue, name)
		case in.keys[i].err != nil:
			j.extra = &jobExtra{keyErr: in.keys[i].err}
		default:
			j.key = keyFor(&in.queue, in.keys[i].name)
		}
		if j.isBacklog() {
			in.noteBacklog()
		}
		rescues = rescues || in.executor.NeedsRescue(item)
		item.Independent = in.isUnordered(j) || j.hasLockedKey()
		if in.c.KeepOrder && j.key != nil {
			item.OrderKey = j.key.name
			if item.Origin == stream.FromPlugin {
				j.lookup = in.executor.Ask(j.key.name)
				j.nearLimit = in.executor.NearDeliveryLimit(item)
				in.queue.sawNearLimit = in.queue.sawNearLimit || j.nearLimit
			}
		}
		switch {
		case j.onlySends():
			in.queue.pushSend(j)
		case item.Spooled():
			in.queue.spooled.push(j)
		case item.Origin == stream.FromStoredRetry, item.Origin != stream.FromPlugin && in.queue.newFirst:
			in.queue.pushDue(j)
		default:
			in.queue.arrived.push(j)
		}
	}
	clear(in.keys)
	in.keys = in.keys[:0]
	in.passOverCostlyProbes()
	if rescues {
		in.markRescues()
	}
	if !in.running() || in.Held().Has(Claims) { // deliveries can arrive after shutdown has begun
		in.Sweep(nil)
	}
	in.watchPile()
	in.Wake()
}

// take removes the next job from the queue and assigns it to s. It adds the job's key to the calling worker's
// keys. It may release the lock to call the rate limiter.
func (d *Dispatcher) take(s *settlement.Settlement, keys *ownedKeys) (job, bool) {
	if d.Held().Has(Starts) || !d.admit(keys) {
		return job{}, false
	}
	d.catchUpAfterOutage()
	j, ok := d.queue.pop(keys)
	for ok && (d.discardFollower(j) || d.setAside(j)) {
		d.queue.release(keys)
		j, ok = d.queue.pop(keys)
	}
	if !ok {
		return j, false
	}
	s.Begin(j.item)
	s.Key = ""
	if j.key != nil {
		s.Key, s.OwnsKey = j.key.name, d.c.KeepOrder
	}
	if s.OwnsKey && !j.diverted {
		d.queue.pin(keys)
		j.key.ownerIsStored = j.item.Origin == stream.FromStoredRetry
		if !j.ownsKey {
			j.key.ownerCanStay = !j.nearLimit
		}
		d.queue.offer(j.key)
		j.diverted = j.item.Origin == stream.FromPlugin && !j.ownsKey && d.executor.KeyBlocked(s.Key, j.lookup)
	}
	j.moved = d.moving
	j.diverted = j.diverted || j.item.Rescued || j.moved
	if !j.diverted && !j.item.Handled() {
		d.limiter.permits = max(d.limiter.permits-1, 0)
		d.breaker.startProbe(s, j.item)
		j.probesUnacked = s.Probe != 0 && d.retriesInPlace
	}
	return j, true
}

// admit takes a delivery's share of the quota or the rate limit. It may release the lock.
func (d *Dispatcher) admit(keys *ownedKeys) bool {
	if !d.moving && d.c.Pace != nil && !d.permit(keys) {
		return false
	}
	return !d.moving || !d.running() || (d.queue.ready() || keys.hasBacklog()) && d.quota.Take(1) > 0
}

// limiter caches the answers of Config.Pace.
type limiter struct {
	permits   int  // how many more deliveries may start without a call of Config.Pace
	throttled bool // no delivery may start until the alarm fires
	alarm     clock.Alarm
}

// Throttled reports whether deliveries wait for the rate limit.
func (d *Dispatcher) Throttled() bool { return d.limiter.throttled }

// permit reports whether the rate limit allows a delivery to start now.
func (d *Dispatcher) permit(keys *ownedKeys) bool {
	l := &d.limiter
	if l.permits == 0 && (d.queue.ready() || keys.hasBacklog()) {
		d.mu.Unlock()
		now := time.Now()
		wait := d.c.Pace(now)
		d.mu.Lock()
		if wait <= 0 {
			l.permits++
		} else {
			l.throttled = true
			d.executor.Clock.Set(&l.alarm, now.Add(wait))
		}
	}
	return l.permits > 0 && !d.Held().Has(Starts)
}

func (d *Dispatcher) endThrottle() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.limiter.throttled = false
	d.Wake()
}
