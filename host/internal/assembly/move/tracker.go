// SPDX-License-Identifier: Apache-2.0

// Package move records a host's sources in the journal, and carries out the moves between brokers that
// an operator starts there. Package sources has the rules.
//
// During a move:
//
//  1. The relay and the store of copies see it in the heartbeat's view, and stop publishing.
//  2. Endpoint.follow stops the handlers. Subscriptions on the old source divert their messages.
//  3. The collector stores the messages that the old broker would not deliver soon.
//  4. On a new replica, the checker tries the stored publishes against the new transport's limits.
//  5. Tracker.report records the progress after each heartbeat, and renews the replica's quota.
//
// A replica that was cut off when the move ended resumes only if it has the right settings; see Tracker.Missed.
package move

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// reportTimeout is short, because startup and shutdown wait for a report.
const reportTimeout = 2 * time.Second

// subscribedTimeout is longer than reportTimeout, because a failed call is not repeated before the next startup.
const subscribedTimeout = 10 * time.Second

// Options configure a Tracker.
type Options struct {
	Store sources.Store
	Log   *slog.Logger
	// These are nil unless the journal is shared.
	Membership shared.Membership
	Mover      shared.Mover
}

// Tracker reports a host's sources. A nil Tracker does nothing.
type Tracker struct {
	o         Options
	endpoints []*Endpoint
	wake      chan struct{}
	reported  chan struct{} // wakes the goroutine that scans
	latest    atomic.Pointer[snapshot]

	stop       context.CancelFunc // nil before Start
	goroutines sync.WaitGroup
	scanErrors rate.Sometimes

	// Only report uses these.
	recorded []stored.Source // the sources in the last successful report, or nil
	warned   bool
}

// snapshot is a sources.State with the notices and progress derived from it. It must not be modified.
type snapshot struct {
	*sources.State
	changes []sources.Notice
	unread  []sources.Notice
	moves   []*sources.Progress
}

// NewTracker returns a tracker without endpoints.
func NewTracker(o Options) *Tracker {
	t := &Tracker{o: o, wake: make(chan struct{}, 1), reported: make(chan struct{}, 1), scanErrors: rate.Sometimes{Interval: time.Minute}}
	t.remember(&sources.State{Record: new(sources.Record)})
	return t
}

// Add adds an endpoint. It must be called before the first heartbeat.
func (t *Tracker) Add(e *Endpoint) {
	if t != nil {
		t.endpoints = append(t.endpoints, e)
	}
}

// BeforeConnect reads the moves before the endpoints connect, which can take long. Otherwise, if a move
// ended meanwhile, this replica's old settings would be mistaken for a deliberate rollback.
func (t *Tracker) BeforeConnect(ctx context.Context) {
	if t == nil || t.o.Membership == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	s, err := sources.Read(ctx, t.o.Store)
	if err != nil {
		return // the first heartbeat reads the moves instead, or fails the startup
	}
	for _, e := range t.endpoints {
		e.missed(s.Record, 0) // ignore the result: this first call only saves the record
	}
}

// AddSubscribed records the subscriptions that an endpoint is about to open, and returns all that the service
// has opened there. See [sources.State.AddSubscribed].
func (t *Tracker) AddSubscribed(ctx context.Context, b *queue.Broker) (all []stored.Source, err error) {
	if t == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, subscribedTimeout)
	defer cancel()
	_, err = sources.Update(ctx, t.o.Store, func(s *sources.State) error {
		all = s.AddSubscribed(&b.Source, b.Subscriptions)
		return nil
	})
	return all, err
}

// BeforeJoin remembers the endpoints' sources, which the first heartbeat compares with any finished move.
func (t *Tracker) BeforeJoin() {
	if t == nil {
		return
	}
	for _, e := range t.endpoints {
		e.noteSources()
	}
}

// Start makes the first report, and then one after each Wake.
func (t *Tracker) Start(ctx context.Context) {
	if t == nil {
		return
	}
	t.report(ctx, false)
	ctx, t.stop = context.WithCancel(context.WithoutCancel(ctx))
	t.goroutines.Go(func() { onEach(ctx, t.wake, func() { t.report(ctx, false) }) })
	if t.o.Mover != nil {
		t.goroutines.Go(func() { onEach(ctx, t.reported, func() { t.scan(ctx) }) })
	}
}

func onEach(ctx context.Context, signal <-chan struct{}, f func()) {
	for {
		select {
		case <-signal:
			f()
		case <-ctx.Done():
			return
		}
	}
}

// OnHeartbeat begins and ends the endpoints' moves.
func (t *Tracker) OnHeartbeat(view *shared.View) {
	if t == nil {
		return
	}
	for _, e := range t.endpoints {
		if e.missed(view.Sources, view.Lease.Owner) {
			e.retire()
		} else {
			e.follow(view.Sources)
		}
	}
	t.Wake()
}

// Halted reports whether a move keeps this replica from publishing an endpoint's stored messages.
func (t *Tracker) Halted(endpoint string) bool {
	// Check Moving before Missed. In the other order, a heartbeat between the two could make both false.
	return t != nil && (t.view().Sources.Moving(endpoint) || t.Missed(endpoint))
}

// Missed reports whether an endpoint's move has ended with other settings than this replica's.
func (t *Tracker) Missed(endpoint string) bool {
	if t == nil || t.o.Membership == nil {
		return false
	}
	view := t.view()
	return slices.ContainsFunc(t.endpoints, func(e *Endpoint) bool { return e.Name == endpoint && e.missed(view.Sources, view.Lease.Owner) })
}

// Wake makes the tracker sample the sources, and report them if that is needed.
func (t *Tracker) Wake() {
	if t != nil {
		monitor.Signal(t.wake)
	}
}

// Leave records whether the sources are drained. The endpoints must have closed.
func (t *Tracker) Leave(ctx context.Context) {
	if t == nil || t.stop == nil {
		return
	}
	t.stop()
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_ = monitor.Join(ctx, func() { // the final report lets a later run detect messages left at an old source
		t.goroutines.Wait()
		t.report(ctx, true)
	})
}

// view returns the result of the latest heartbeat. It is empty unless the journal is shared.
func (t *Tracker) view() *shared.View {
	if t.o.Membership == nil {
		return new(shared.View)
	}
	return t.o.Membership.View()
}

// report samples the sources. Outside a move, it writes only if something has changed.
func (t *Tracker) report(ctx context.Context, leaving bool) {
	view := t.view()
	r := &sources.Report{Replica: view.Lease.Owner, Starting: t.recorded == nil, Leaving: leaving}
	own := []stored.Source{}
	for _, e := range t.endpoints {
		if t.Missed(e.Name) { // the endpoint is retired
			continue
		}
		for _, reading := range e.sample() {
			r.Readings = append(r.Readings, reading)
			own = append(own, reading.Source)
		}
	}
	if view.Err != nil || !leaving && !r.Starting && slices.Equal(own, t.recorded) && t.isCurrent(view, r) {
		return
	}
	switch err := t.write(ctx, r); {
	case err == nil:
		t.recorded, t.warned = own, false
	case !t.warned && ctx.Err() == nil && !leaving:
		t.warned = true
		t.o.Log.Warn("could not record the service's queues in the journal, so find, erase and move may miss them; trying again", "error", err)
	}
}

// isCurrent adopts the heartbeat's record of sources, and reports whether that record needs no update.
func (t *Tracker) isCurrent(view *shared.View, r *sources.Report) bool {
	known := t.latest.Load()
	if view.Sources == nil {
		return known.Has(r) && len(known.changes)+len(known.unread) == 0 // if there are notices, read again to see whether an operator has dismissed them
	}
	s := &sources.State{Record: view.Sources, Facts: sources.Facts{Live: shared.Live(view.Replicas), Skew: known.Skew}}
	if len(s.Moves) > 0 || !s.Has(r) {
		return false
	}
	if s.Record != known.Record || !slices.EqualFunc(s.Live, known.Live, func(a, b sources.Replica) bool { return a.ID == b.ID }) {
		t.remember(s)
	}
	return true
}

func (t *Tracker) write(ctx context.Context, r *sources.Report) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for _, e := range t.endpoints {
		e.returnQuota()
	}
	rooms := make([]int, len(t.endpoints))
	s, err := sources.Update(ctx, t.o.Store, func(s *sources.State) error {
		for _, e := range t.endpoints {
			if e.missed(s.Record, r.Replica) { // the move ended after the sample was taken
				r.Readings = slices.DeleteFunc(r.Readings, func(reading sources.Reading) bool { return reading.Endpoint == e.Name })
			}
		}
		s.Apply(r)
		clear(rooms)
		for i, e := range t.endpoints {
			if m := s.Moves[e.Name]; m != nil && m.Began.Equal(e.sampled) {
				rooms[i] = s.ApplyPart(r.Replica, e.Name, &e.part)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, e := range t.endpoints {
		if m := s.Moves[e.Name]; m != nil {
			e.onReported(rooms[i], s.Stored[e.Name] >= m.Limit)
		}
	}
	t.remember(s)
	monitor.Signal(t.reported)
	return nil
}

func (t *Tracker) remember(s *sources.State) {
	t.latest.Store(&snapshot{s, s.Changes(), s.Unread(), s.AllProgress()})
}

// scan collects and checks a move's messages. That is slow, so it runs apart from the reports.
func (t *Tracker) scan(ctx context.Context) {
	for _, e := range t.endpoints {
		s := t.latest.Load().State
		if !s.Moving(e.Name) || t.Missed(e.Name) {
			continue
		}
		err := (&collector{Endpoint: e, store: t.o.Mover}).run(ctx, s.Record)
		if s.IsNew(t.view().Lease.Owner, e.Name) {
			err = errors.Join(err, t.check(ctx, e, s))
		}
		if err != nil && ctx.Err() == nil {
			t.scanErrors.Do(func() { e.Log.Warn("a step of the move has failed; trying again", "error", err) })
		}
	}
}

// Findings returns the service's moves and notices, without I/O.
func (t *Tracker) Findings() (all []diagnosis.Finding) {
	if t == nil {
		return nil
	}
	known := t.latest.Load()
	all = append(findingsOf(diagnosis.SourceChanged, known.changes), findingsOf(diagnosis.SourceUnread, known.unread)...)
	record := t.view().Sources // use the heartbeat's record, so that a move shows even while reports fail
	if record == nil {
		return all
	}
	for endpoint, m := range record.Moves {
		f := diagnosis.Finding{Kind: diagnosis.Moving, Endpoint: endpoint, Since: m.Began.Add(-known.Skew)}
		if i := slices.IndexFunc(known.moves, func(p *sources.Progress) bool { return p.Endpoint == endpoint }); i >= 0 {
			f.Detail = known.moves[i].Next()[0]
		}
		all = append(all, f)
	}
	return all
}

func findingsOf(kind diagnosis.Kind, notices []sources.Notice) (all []diagnosis.Finding) {
	for _, n := range notices {
		all = append(all, diagnosis.Finding{Kind: kind, Endpoint: n.Endpoint, Subscription: n.Subscription, Cause: n.Headline, Detail: n.Advice})
	}
	return all
}
