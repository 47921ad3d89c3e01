// SPDX-License-Identifier: Apache-2.0

// Package copies keeps messages that must be published later: retry copies, dead letters
// and delayed publishes. A plan hands a Record to Scheduler.Schedule and ends. When the
// record is due, the scheduler publishes it and then removes it from the Store, if there
// is one.
package copies

import (
	"cmp"
	"container/heap"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// dueBatch is how many records start before the clock's other alarms get a turn.
const dueBatch = 256

// parkLogBurst is how many parked copies of a subscription are logged in one second.
const parkLogBurst = 10

// Options configure a Scheduler.
type Options struct {
	Logger *slog.Logger
	Clock  *clock.Clock
	// PublishWindows returns the publish window of an endpoint, or nil if there is no such endpoint.
	PublishWindows func(endpoint string) *publish.Window
	// PublishTimeout bounds the tries of one record. The default is publish.DefaultTimeout.
	PublishTimeout time.Duration
	// Messages and Bytes bound the records in memory; the defaults are 100,000 and 256 MiB.
	Messages int
	Bytes    int64
	// Store is nil if records live only in memory.
	Store *Store
	// Route looks up the destination of a record from the Store. It returns
	// RouteNone if the plugin does not answer.
	Route func(r *Record) fate.Route
	// Reader returns the subscription that receives a record whose route has Returns set.
	Reader func(r *Record) Reader
}

// Scheduler holds a host's waiting retries. It is safe for concurrent use, and runs on
// the clock's goroutine.
type Scheduler struct {
	o       Options
	alarm   clock.Alarm
	flush   clock.Alarm
	pacer   pacer
	started time.Time

	mu      monitor.Monitor
	phase   phase
	quota   quota
	senders map[[2]string]*Sender
	waiting queue
	tasks   map[*Record]*publish.Task
	seq     uint64
	pending int // records that are scheduled and not finished
	unsaved int // pending records that exist only in memory
	parked  int // pending records that were parked, and became due after startup
}

// New returns an empty scheduler.
func New(o Options) *Scheduler {
	o.PublishTimeout = cmp.Or(o.PublishTimeout, publish.DefaultTimeout)
	s := &Scheduler{
		o: o, started: time.Now(), quota: quota{limit: usage{cmp.Or(o.Messages, defaultMessages), cmp.Or(o.Bytes, defaultBytes)}},
		senders: make(map[[2]string]*Sender), tasks: make(map[*Record]*publish.Task),
	}
	s.alarm.Fire, s.flush.Fire = s.publishDue, s.publishEarly
	s.pacer.init(s)
	return s
}

// Store returns Options.Store.
func (s *Scheduler) Store() *Store { return s.o.Store }

// HasStore reports whether records wait in the journal instead of in memory.
func (s *Scheduler) HasStore() bool { return s.o.Store != nil }

// Sender returns the Sender of a subscription, and creates it on the first call.
func (s *Scheduler) Sender(endpoint, subscription string) *Sender {
	log := s.o.Logger
	s.mu.Lock()
	defer s.mu.Unlock()
	key := [2]string{endpoint, subscription}
	if s.senders[key] == nil {
		log = log.With("endpoint", endpoint, "subscription", subscription)
		s.senders[key] = &Sender{
			Endpoint: endpoint, Subscription: subscription, Log: log,
			unrouted: lograte.NewLimiter(log, s.o.Clock, fate.LogUnrouted, 1),
			parks:    lograte.NewLimiter(log, s.o.Clock, fate.LogCopy, parkLogBurst),
		}
	}
	return s.senders[key]
}

// Schedule takes over r until r.Done. reserved is the size passed to Reserve, or 0.
// extra is the memory that r.Done keeps alive.
func (s *Scheduler) Schedule(r *Record, reserved int64, extra int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Set r.size under the lock, because a missing copy can be scheduled a second time.
	r.size = Size(&r.Out.Message, len(r.Out.Carry)+extra)
	if reserved > 0 {
		s.quota.add(r.Sender, -1, -reserved)
	}
	s.count(r, 1)
	if s.abandons(r) {
		s.mu.After(func() { s.abandon(r) })
		return
	}
	if s.phase == phaseFlushing {
		r.bringForward(time.Now())
	}
	s.seq++
	r.seq = s.seq
	heap.Push(&s.waiting, r)
	if s.waiting[0] == r {
		s.setAlarm()
	}
}

// restore schedules a record that the store has claimed. Its Sender needs only the names.
func (s *Scheduler) restore(r *Record) {
	r.Sender = s.Sender(r.Sender.Endpoint, r.Sender.Subscription)
	route := s.o.Route(r)
	if route.State != fate.RouteOpen {
		fault := &core.Fault{Code: core.FaultNotFound, Message: fmt.Sprintf("%s is no longer a valid destination", r.Destination())}
		if route.State == fate.RouteNone {
			fault = &core.Fault{Code: core.FaultUnavailable, Message: fmt.Sprintf("endpoint %q does not answer", r.Endpoint)}
		}
		s.park(r, fault, func() {})
		return
	}
	r.Retains, r.ResendUnknown = route.Caps.Retains, true
	if route.Caps.Headers == core.HeadersNone { // remove the ID header, which a program without a host always adds
		r.Out.Message.Headers = r.Out.Message.Headers.Without(core.IDHeader)
	}
	if !s.pacer.add(r, &route) {
		s.Schedule(r, 0, 0)
	}
}

// Len returns the number of records in memory.
func (s *Scheduler) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending
}

// Status returns the state of the store. Without one, Waiting is the result of Len.
func (s *Scheduler) Status() Status {
	if s.o.Store == nil {
		return Status{Waiting: s.Len()}
	}
	return s.o.Store.Status()
}

// Busy reports whether there are retries left to publish, so that a host whose sources have ended must not exit.
// It ignores parked records, unless they were already due at startup and have not been tried since.
func (s *Scheduler) Busy() bool {
	status, paced := s.Status(), s.pacer.paced.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	return status.Waiting > 0 || status.Scheduled > 0 || status.Writes > 0 || paced > 0 || s.pending > s.parked
}

// List returns the number of records in memory by subscription.
func (s *Scheduler) List() []Count { return s.counts(func(o *Sender) int { return o.pending }) }

func (s *Scheduler) publishDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for n := 0; n < dueBatch && s.canStart() && !s.waiting[0].Due.After(now); n++ {
		r := heap.Pop(&s.waiting).(*Record)
		t := s.NewTask(r, now.Add(s.o.PublishTimeout), func(o publish.Outcome) { s.onPublished(r, o) })
		s.tasks[r] = t
		s.mu.After(t.Start)
	}
	s.setAlarm()
}

// NewTask returns an unstarted task that publishes r. Plans use it directly for copies
// that do not wait.
func (s *Scheduler) NewTask(r *Record, deadline time.Time, done func(publish.Outcome)) *publish.Task {
	t := &publish.Task{
		Window: s.o.PublishWindows(r.Endpoint), Endpoint: r.Endpoint, Clock: s.o.Clock,
		Message: r.Out, Deadline: deadline, ResendUnknown: r.ResendUnknown, Done: done,
		TakesTurns: s.HasStore() || deadline.IsZero(), // rate-limit the retries only if giving up early cannot lose the message
		// A store can keep the message until the destination has a reader again.
		RequireReader: s.HasStore() && r.Out.Purpose != uint8(transportpb.Purpose_PURPOSE_APPLICATION),
	}
	if r.ID != "" && r.returns() {
		s.pacer.track(r, t)
	}
	return t
}

// onPublished removes, parks or logs a record after its delayed publish, as fate.BuildPlan would.
func (s *Scheduler) onPublished(r *Record, published publish.Outcome) {
	o, saved := Outcome{Outcome: published}, r.ID != ""
	if o.Unrouted {
		r.LogUnrouted()
	}
	finish := func() { s.finish(r, o) }
	switch {
	case o.Published() && saved && !r.returns():
		s.remove(r, finish)
	case o.Published(), o.Result == fate.ResultCut:
		finish()
	case saved:
		s.park(r, cmp.Or(o.Fault, errCrowded), finish)
	default:
		r.LogLost(o.Fault)
		finish()
	}
}

func (s *Scheduler) remove(r *Record, then func()) {
	s.o.Store.Remove(r, func(err error) {
		if err != nil {
			lograte.Log(r.Sender.Log, slog.LevelWarn, fate.LogDouble,
				"journal row was not removed; its copy is published again after a restart", "row", r.ID, "error", err)
		}
		then()
	})
}

// park parks r in the store. It ignores a failed write, since the saved row is still there.
func (s *Scheduler) park(r *Record, f *core.Fault, then func()) {
	r.Sender.parks.Warn("copy could not be published", append(r.failureAttrs(f), "then", fate.ActPark.String())...)
	s.o.Store.Park(r, errtext.Fault(f), func(error) { then() })
}

func (s *Scheduler) finish(r *Record, o Outcome) {
	if r.Done != nil {
		r.Done(o)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tasks, r)
	s.count(r, -1)
	if o.Result == fate.ResultCut && r.ID == "" {
		r.Sender.lost++
	}
	s.setAlarm()
	s.mu.Notify()
}

func (s *Scheduler) counts(of func(*Sender) int) (counts []Count) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.senders {
		if n := of(o); n > 0 {
			counts = append(counts, Count{o.Endpoint, o.Subscription, n})
		}
	}
	slices.SortFunc(counts, func(a, b Count) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
	return counts
}

// The remaining methods need the lock.

// count adds r to the totals, or subtracts it if sign is -1.
func (s *Scheduler) count(r *Record, sign int) {
	s.quota.add(r.Sender, sign, int64(sign)*r.size)
	s.pending += sign
	r.Sender.pending += sign
	if r.ID == "" {
		s.unsaved += sign
	} else if r.Failures > 0 && r.Due.After(s.started) {
		s.parked += sign
	}
}

func (s *Scheduler) canStart() bool { return len(s.waiting) > 0 && s.quota.admitsTask(len(s.tasks)) }

func (s *Scheduler) setAlarm() {
	if s.canStart() {
		// A time in the past would let a backlog starve the clock's other alarms.
		now := time.Now()
		s.o.Clock.Set(&s.alarm, now.Add(max(s.waiting[0].Due.Sub(now), 0)))
	}
}
