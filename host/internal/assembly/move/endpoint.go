// SPDX-License-Identifier: Apache-2.0

package move

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Endpoint is what a move needs of a host's endpoint.
type Endpoint struct {
	Name          string
	Log           *slog.Logger
	Window        *publish.Window
	Subscriptions []*Subscription
	Destinations  []string // the declared names and templates
	// Broker describes the endpoint, with its subscriptions in the same order.
	Broker func() queue.Broker
	// MayReceive reports whether one of this host's subscriptions may receive a publish.
	MayReceive func(destination string) bool
	// Refusal returns why the transport would refuse a message, or "". It fails if the plugin does not answer.
	Refusal func(ctx context.Context, out *frame.Outgoing) (string, error)
	// Publishing reports whether messages from the journal may be on their way to the broker.
	Publishing func() bool
	// HasCopies reports whether the journal has retries to publish to the endpoint.
	HasCopies func() bool

	record  atomic.Pointer[sources.Record] // nil unless the subscriptions follow a move
	quota   quota
	retired bool // the method retire has run; nothing else uses this field

	mu       sync.Mutex
	follower sources.Follower
	own      []stored.Source // the endpoint's sources at the latest call of noteSources

	// Only Tracker.report uses these.
	sampled   time.Time // when the move of the latest sample began, or zero
	part      sources.PartReport
	publishes publish.Counts

	// Only Tracker.scan uses these.
	collections, checks pace
}

// Subscription is what a move needs of a host's subscription.
type Subscription struct {
	Consumer *engine.Consumer
	// Collects means that the subscription only stores messages as dead letters, so a move need not stop it.
	Collects     bool
	LocalRetries bool // the broker's deliveries do not count as attempts
	// OrderKey returns the ordering key of a message, or "" unless its order is kept.
	OrderKey func(*core.Message) string
	// Status returns whether the subscription can receive messages, and its plugin's statistics or nil.
	Status func() (open bool, stats *transportpb.SubscriptionStats)

	// Only Tracker.report uses these.
	reading  sources.Reading
	activity engine.Activity
}

// missed reports whether a move has finished and left this process with outdated settings. That is permanent.
func (e *Endpoint) missed(record *sources.Record, replica int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.follower.Missed(record, e.Name, replica, e.own)
}

// retire permanently stops the endpoint's handlers and publishes, and leaves their messages to other replicas.
// The host's other endpoints keep running, because their sources may drop messages or have no other reader.
func (e *Endpoint) retire() {
	if !e.retired {
		e.retired = true
		e.Window.Retire()
		e.Log.Error("a move has ended with other settings than this replica's; the endpoint's handlers, outbox and timers stay halted",
			"fix", "restart it with the current settings")
	}
	e.record.Store(nil)
	for _, s := range e.Subscriptions {
		if !s.Collects {
			s.Consumer.Retire()
		}
	}
}

// follow stops the handlers while the journal's record shows a move, and resumes them afterwards.
func (e *Endpoint) follow(record *sources.Record) {
	moving, wasMoving := record.Moving(e.Name), e.record.Load() != nil
	switch {
	case !moving && !wasMoving:
		return
	case !moving:
		record = nil
		e.Log.Info("the move has ended; handlers, outbox and timers resume")
	case !wasMoving:
		e.quota.reset()
		e.Log.Info("the endpoint is moving; its handlers, outbox and timers wait")
	}
	for i, source := range e.Broker().Subscriptions {
		switch s := e.Subscriptions[i]; {
		case s.Collects:
		case moving && record.Drains(&source):
			s.Consumer.SetMoving(true, &e.quota)
		default:
			s.Consumer.SetMoving(moving, nil)
		}
	}
	e.record.Store(record)
}

// noteSources saves the current sources, which e.missed compares with a move's result. It returns their broker.
func (e *Endpoint) noteSources() queue.Broker {
	b := e.Broker()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.own = append([]stored.Source{b.Source}, b.Subscriptions...)
	return b
}

// sample returns the state of the endpoint's sources, and updates its progress in a move.
func (e *Endpoint) sample() []sources.Reading {
	e.samplePublishes(e.record.Load())
	b := e.noteSources()
	e.part.Destinations = e.Destinations

	publishes := len(e.Subscriptions) == 0 || len(e.Destinations) > 0 || e.publishes != publish.Counts{}
	readings := []sources.Reading{{Source: b.Source, Publishes: publishes}}
	for i, s := range e.Subscriptions {
		s.reading.Source = b.Subscriptions[i]
		s.sample(e.part.PublishedAt)
		readings = append(readings, s.reading)
	}
	return readings
}

// samplePublishes records whether the endpoint has published since the last sample. Once the move has
// halted the handlers and stored messages, only the application's direct publishes can occur.
func (e *Endpoint) samplePublishes(record *sources.Record) {
	var began time.Time
	if record != nil {
		began = record.Moves[e.Name].Began
	}
	p := &e.part
	if !began.Equal(e.sampled) {
		e.sampled, p.Halted, p.Direct = began, false, nil
	}
	wasHalted := p.Halted
	if record != nil && !p.Halted {
		p.Halted = !e.Publishing() && !slices.ContainsFunc(e.Subscriptions, func(s *Subscription) bool { return s.Consumer.Activity().Handling })
	}

	direct, counts := e.Window.CountByName(p.Halted), e.Window.Counts()
	if !wasHalted && (counts != e.publishes || counts.Missing > 0) {
		p.PublishedAt = time.Now()
	}
	e.publishes = counts
	if !wasHalted {
		return
	}
	for name, n := range direct {
		if e.MayReceive(name) || record.Reads(e.Name, name) {
			p.PublishedAt = time.Now()
		}
		sources.CountDirect(&p.Direct, name, n)
	}
}

func (s *Subscription) sample(publishedAt time.Time) {
	r, before := &s.reading, s.activity
	s.activity = s.Consumer.Activity()
	if s.activity.Received != before.Received || s.activity.Unsettled+before.Unsettled > 0 {
		r.ActiveAt = time.Now()
	} else if publishedAt.After(r.ActiveAt) {
		r.ActiveAt = publishedAt
	}
	var stats *transportpb.SubscriptionStats
	r.Open, stats = s.Status()
	if stats == nil || stats.Backlog == nil {
		return
	}
	unacked := min(stats.GetBacklogUnacked(), stats.GetBacklog())
	r.Count = sources.Count{
		At: time.Unix(0, stats.GetCountedAt()), Unread: toInt(stats.GetBacklog() - unacked), Unacked: toInt(unacked), Delayed: toInt(stats.GetDelayed()),
	}
	if stats.GetCountedAt() == 0 {
		r.Count.At, r.Count.Partial = time.Now(), true
	}
}

func toInt(n uint64) int { return int(min(n, math.MaxInt32)) }

// returnQuota gives up the replica's room in the journal until onReported. No more messages are stored
// meanwhile, so the report covers every message that the journal has not counted yet.
func (e *Endpoint) returnQuota() {
	e.quota.left.Store(0)
	e.part.WantsRoom = e.part.WantsRoom || e.quota.wanted.Swap(false)
	e.part.Storing = int(e.quota.collecting.Load())
	for _, s := range e.Subscriptions {
		e.part.Storing += s.Consumer.Activity().Storing
	}
}

// onReported applies the new quota after a report during a move.
func (e *Endpoint) onReported(room int, exhausted bool) {
	clear(e.part.Direct)
	e.part.WantsRoom = false
	e.quota.left.Store(int64(room))
	e.quota.exhausted.Store(exhausted)
	for _, s := range e.Subscriptions {
		s.Consumer.QuotaChanged()
	}
}

// quota is the room in the journal that this replica has reserved. It implements dispatch.Quota.
type quota struct {
	left       atomic.Int64
	collecting atomic.Int64 // messages that the collector may have reserved, but not stored yet
	wanted     atomic.Bool  // room was requested since the latest report; an idle replica leaves it to the others
	exhausted  atomic.Bool
}

func (q *quota) reset() {
	q.left.Store(0)
	q.wanted.Store(true)
	q.exhausted.Store(false)
}

func (q *quota) Take(n int) int {
	q.wanted.Store(true)
	for {
		left := q.left.Load()
		if taken := min(int64(n), left); q.left.CompareAndSwap(left, left-taken) {
			return int(taken)
		}
	}
}

func (q *quota) Available() bool {
	q.wanted.Store(true)
	return q.left.Load() > 0
}

func (q *quota) Exhausted() bool { return q.exhausted.Load() }

// pace spaces out a repeated scan, so that it runs about a tenth of the time.
type pace struct{ next time.Time }

func (p *pace) due() bool { return !time.Now().Before(p.next) }

func (p *pace) rest(began time.Time) { p.next = time.Now().Add(9 * time.Since(began)) }
