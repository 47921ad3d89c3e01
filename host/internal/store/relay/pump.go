// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// pollInterval is the longest wait from a commit to its publish. Polling works through
	// PgBouncer, and unlike NOTIFY it does not serialize the application's commits.
	// Only a backlog is read more often, because a read costs much more than a message does.
	pollInterval = 40 * time.Millisecond
	// The journal reports a write, but not its commit. If there was no other write within quietGap, the pump
	// polls after firstLook and then at doubling intervals. More frequent writes wait for the regular polls.
	quietGap  = 10 * time.Millisecond
	firstLook = time.Millisecond
	// idleInterval is how often a replica that is not the relay checks whether it has become the relay.
	idleInterval  = 200 * time.Millisecond
	errorInterval = time.Second
	storeTimeout  = 30 * time.Second
	// stopTimeout bounds the wait for receipts at shutdown. A missing one costs only a duplicate.
	stopTimeout = 5 * time.Second
	// maxLanes is how many ordered outbox queues (one for each destination or key) an endpoint publishes at once.
	maxLanes = 64
	// maxRetried is how many of those may be retries after an outage, which can take long to fail again.
	maxRetried = maxLanes - maxLanes/4
	// maxBusy bounds the outbox queues in flight, including those of keys whose receipt is overdue.
	maxBusy = 8 * maxLanes
	// maxBytes is the largest share of the memory budget. With that much, only maxLanes limits an endpoint.
	maxBytes = maxLanes * largeLane
	// largeLane is the size that is assumed for a batch of outbox messages before any was read.
	largeLane = 1 << 20
	// pollPerRest is added to pollInterval for each outbox queue that waits out an outage, since a read must skip them.
	pollPerRest = 50 * time.Microsecond
)

// pump publishes the outbox of one endpoint, with a goroutine for each destination or key that it is sending.
type pump struct {
	Endpoint
	r       *Relay
	role    *role
	memory  *budget.Share
	results chan result
	err     atomic.Pointer[error]
	active  atomic.Bool   // publishes may be in flight; see Relay.Publishing
	chains  atomic.Uint64 // the latest chain's ID

	lastWrite atomic.Int64  // the time of the latest outbox write, in Unix nanoseconds
	written   chan struct{} // signaled by a write after quietGap

	// Only the goroutine of pump.run uses these fields.
	busy      map[int64]load // the outbox queues whose batch is being published or deleted
	finished  []result       // the batches whose results must be recorded
	resting   rests
	nextRead  time.Time // when to read the outbox again; zero if messages are probably waiting
	awaited   time.Time // the time of a write that no read has found yet, or zero
	term      *term     // the term of the current round
	laneBytes int64     // the expected size of the next batch of outbox messages

	// The keys of one unresponsive destination could use up maxLanes. So keys with an overdue receipt do not
	// count against it, and other keys wait while their destination does not answer.
	overdue map[int64]bool
	silent  map[string]bool
}

// load is the size and start time of a batch that is being published.
type load struct {
	bytes int64
	since time.Time
}

type result struct {
	lane    int64
	tenure  tenure
	done    []stored.Outgoing
	blocked *stored.Outgoing // the oldest message that an outage has stopped, or nil
	outage  publish.Outcome  // the outcome of the blocked message's publish
	backlog bool             // the outbox queue probably has more messages
}

func newPump(r *Relay, e Endpoint) *pump {
	return &pump{
		Endpoint: e, r: r, role: &role{Endpoint: e, r: r}, results: make(chan result, maxBusy), busy: make(map[int64]load),
		resting: rests{window: e.Window, lanes: make(map[int64]*rest)}, written: make(chan struct{}, 1),
		memory: r.Memory.Add(maxBytes, nil), laneBytes: largeLane,
	}
}

// onWrite notes that this process has written to the outbox. It may be called from any goroutine.
func (p *pump) onWrite() {
	now := time.Now().UnixNano()
	if time.Duration(now-p.lastWrite.Swap(now)) >= quietGap {
		monitor.Signal(p.written)
	}
}

// awaitWrite schedules an early read of the outbox, to find a message that was just written.
func (p *pump) awaitWrite() {
	p.awaited = time.Now()
	if soon := p.awaited.Add(firstLook + p.restCost()); soon.Before(p.nextRead) {
		p.nextRead = soon
	}
}

func (p *pump) restCost() time.Duration { return time.Duration(p.resting.len()) * pollPerRest }

func (p *pump) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer p.resting.clear()
	p.r.Store.WatchOutbox(p.Name, p.onWrite)
	stop := p.r.running.Done()
	for {
		wait, err := p.round()
		results, written := p.results, p.written
		p.err.Store(nil)
		if err != nil && p.r.running.Err() == nil {
			p.err.Store(&err)
			wait, results, written = errorInterval, nil, nil
		}
		if stop == nil && (len(p.busy) == 0 || err != nil) {
			return
		}
		timer.Reset(wait)
		select {
		case r := <-results:
			p.note(r)
		case <-written:
			p.awaitWrite()
		case <-timer.C:
		case <-stop:
			stop = nil
		case <-p.r.open.Done():
			return
		}
		for len(p.results) > 0 {
			p.note(<-p.results)
		}
	}
}

func (p *pump) note(r result) {
	p.finished = append(p.finished, r)
	if r.backlog && r.blocked == nil {
		p.nextRead = time.Time{}
	}
	p.resting.note(r)
}

// round records the finished batches, starts new ones, and returns when to look again.
func (p *pump) round() (time.Duration, error) {
	ctx, cancel := context.WithTimeout(p.r.open, storeTimeout)
	defer cancel()
	if err := p.record(ctx); err != nil {
		return 0, err
	}
	moving := p.moving()
	p.active.Store(!moving || len(p.busy) > 0)
	p.term = p.role.lead()
	if p.term == nil || !p.Ready() || moving {
		p.resting.clear() // stop reporting these failures; another relay, the outage or the move is reported instead
		return idleInterval, nil
	}
	if down, _ := p.Window.Outage(); down {
		return idleInterval, nil
	}
	p.overdue, p.silent = p.term.overdueKeys()
	if err := p.retryLanes(ctx); err != nil {
		return 0, err
	}
	room := p.room()
	if room == 0 {
		return idleInterval, nil
	}
	var err error
	if !time.Now().Before(p.nextRead) {
		err = p.findLanes(ctx, room)
	}
	return min(time.Until(p.nextRead), pollInterval), err
}

// moving reports whether a move between brokers forbids new publishes. Those in flight finish, so that
// none is repeated at the new broker.
func (p *pump) moving() bool { return p.r.Moving(p.Name) }

// record deletes the published messages from the outbox, unless another replica may have been the relay
// since. That replica may have resent only the first few, so the rest must be resent to stay in order.
func (p *pump) record(ctx context.Context) error {
	var done []stored.Outgoing
	for _, r := range p.finished {
		if r.tenure == p.role.tenure() {
			done = append(done, r.done...)
		}
	}
	if len(done) > 0 {
		if err := p.r.Store.SettleOutbox(ctx, done); err != nil {
			return err
		}
	}
	for _, r := range p.finished {
		delete(p.busy, r.lane)
	}
	p.finished = nil
	return nil
}

// room returns how many more outbox queues may start publishing.
func (p *pump) room() int {
	lanes := min(maxLanes+len(p.overdue), maxBusy) - len(p.busy)
	return max(min(lanes, p.lanesInBudget()), 0)
}

// lanesInBudget returns how many more outbox queues the memory budget allows. Those that are failing or
// overdue count as waiting, so that they leave room for another.
func (p *pump) lanesInBudget() int {
	var held, waiting int64
	now := time.Now()
	for lane, l := range p.busy {
		held += l.bytes
		if p.resting.has(lane) || now.Sub(l.since) >= overdueAfter {
			waiting += l.bytes
		}
	}
	room := p.memory.Room(held, waiting)
	if p.memory.Limit(waiting) == maxBytes {
		return maxBusy
	}
	return int((room + p.laneBytes - 1) / p.laneBytes)
}

// retryLanes restarts the outbox queues whose retry delay after an outage has ended.
func (p *pump) retryLanes(ctx context.Context) error {
	room := maxRetried
	for lane := range p.busy {
		if p.resting.has(lane) && !p.overdue[lane] {
			room--
		}
	}
	due := p.resting.takeDue(min(room, p.room()))
	if len(due) == 0 {
		return nil
	}
	lanes, err := p.r.Store.ReadOutboxLanes(ctx, p.Name, due)
	if err != nil {
		for _, lane := range due {
			p.resting.putBack(lane)
		}
		return err
	}
	p.start(lanes)
	for _, lane := range due {
		if _, started := p.busy[lane]; !started { // an operator has removed its messages
			p.resting.end(lane, true)
		}
	}
	return nil
}

// findLanes starts up to n outbox queues that are neither being published nor waiting out an outage.
func (p *pump) findLanes(ctx context.Context, n int) error {
	skipped := slices.AppendSeq(slices.Collect(maps.Keys(p.busy)), p.resting.all())
	lanes, more, err := p.r.Store.ReadOutbox(ctx, p.Name, skipped, n)
	p.start(lanes)
	if len(lanes) > 0 {
		p.awaited = time.Time{}
	}
	p.nextRead = time.Time{}
	if !more {
		wait := min(max(time.Since(p.awaited), firstLook), pollInterval)
		p.nextRead = time.Now().Add(wait + p.restCost())
	}
	return err
}

func (p *pump) start(lanes [][]stored.Outgoing) {
	for _, messages := range lanes {
		bytes := sizeOf(messages)
		p.busy[messages[0].Lane] = load{bytes, time.Now()}
		p.laneBytes = max(bytes, p.laneBytes-p.laneBytes/4) // the estimate falls gradually, and never to 0
	}
	for _, messages := range lanes {
		l := &lane{p: p, term: p.term, id: messages[0].Lane, width: p.widthOf(messages[0].Lane), silent: p.silent}
		p.r.goroutines.Go(func() { p.results <- l.publish(messages) })
	}
}

// widthOf returns how many messages an outbox queue may have in flight. The queues share a part of the
// window, so that a backlog does not delay the service's other publishes. One message is enough
// to find out whether a failing destination works again.
func (p *pump) widthOf(lane int64) int {
	if p.resting.has(lane) {
		return 1
	}
	return max(p.Window.Reserved()/len(p.busy), 1)
}
