// SPDX-License-Identifier: Apache-2.0

// Package relay publishes the messages that transactions have committed to a shared journal's
// outbox, and then deletes them. One replica at a time does so for each endpoint.
//
// Messages that must keep their order are published one at a time. Otherwise a transport could refuse
// one and accept the next. The exception is a transport that declares Publishing.Chains.
package relay

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
)

// parkLogBurst is how many parked messages are logged in one second.
const parkLogBurst = 10

// Endpoint is where a relay publishes.
type Endpoint struct {
	Name   string
	Window *publish.Window
	Caps   core.Publishing
	// Ready reports whether the endpoint can publish now.
	Ready func() bool
	// AbortPublishes makes sure that the plugin's unconfirmed publishes cannot reach the broker later.
	AbortPublishes func(context.Context) error
}

// Options configure a Relay.
type Options struct {
	Store          shared.Store
	Log            *slog.Logger
	Clock          *clock.Clock
	PublishTimeout time.Duration
	ByKey          bool // keep the order of each key, instead of each destination
	Moving         func(endpoint string) bool
	Memory         *budget.Budget // may be nil
}

// Relay publishes a host's share of the outbox. A nil Relay does nothing.
type Relay struct {
	Options
	running, open, watching context.Context // cancelled by Stop, Abandon and Close, respectively
	stop, abandon, close    context.CancelFunc
	goroutines              sync.WaitGroup // all goroutines that publish
	watchers                sync.WaitGroup // see role.watch
	pumps                   []*pump
	parks                   *lograte.Limiter
	expected                atomic.Pointer[time.Time]
}

// New returns a relay that has not started.
func New(o Options) *Relay {
	o.PublishTimeout = cmp.Or(o.PublishTimeout, publish.DefaultTimeout)
	r := &Relay{Options: o, parks: lograte.NewLimiter(o.Log, o.Clock, fate.LogCopy, parkLogBurst)}
	r.watching, r.close = context.WithCancel(context.Background())
	r.open, r.abandon = context.WithCancel(r.watching)
	r.running, r.stop = context.WithCancel(r.open)
	r.expected.Store(new(time.Time))
	return r
}

// Add adds an endpoint. It must be called before Start.
func (r *Relay) Add(e Endpoint) {
	if r != nil {
		r.pumps = append(r.pumps, newPump(r, e))
	}
}

// Start begins to publish.
func (r *Relay) Start() {
	if r != nil {
		for _, p := range r.pumps {
			r.goroutines.Go(p.run)
		}
	}
}

// Claim reports whether a heartbeat should make or keep this replica the relay of an endpoint. If it
// returns false, another replica may take over.
func (r *Relay) Claim(endpoint string) bool {
	return r.pump(endpoint).role.claim()
}

// Publishing reports whether publishes that began before an endpoint's move may still be in flight.
func (r *Relay) Publishing(endpoint string) bool { return r.pump(endpoint).active.Load() }

func (r *Relay) pump(endpoint string) *pump {
	return r.pumps[slices.IndexFunc(r.pumps, func(p *pump) bool { return p.Name == endpoint })]
}

// Expect notes that this host has added outbox messages that the latest heartbeat has not counted.
func (r *Relay) Expect() {
	if r != nil {
		r.expected.Store(new(time.Now()))
	}
}

// Busy reports whether the outbox may have messages for this host's endpoints.
func (r *Relay) Busy() bool {
	if r == nil {
		return false
	}
	view := r.Store.View()
	return !view.At.After(*r.expected.Load()) || slices.ContainsFunc(r.pumps, func(p *pump) bool { return view.Outbox[p.Name] > 0 })
}

// Err returns why the replica's heartbeat or the outbox does not work, or nil.
func (r *Relay) Err() error {
	if r == nil {
		return nil
	}
	err := r.Store.View().Err
	for _, p := range r.pumps {
		if failed := p.err.Load(); failed != nil {
			err = cmp.Or(err, *failed)
		}
	}
	return err
}

// Stop starts no more publishes, and records those in flight unless ctx ends first.
func (r *Relay) Stop(ctx context.Context) {
	if r != nil {
		r.stop()
		ctx, cancel := context.WithTimeout(ctx, stopTimeout)
		defer cancel()
		_ = monitor.Join(ctx, r.goroutines.Wait) // after a timeout, messages without a recorded result are published again
	}
}

// Abandon stops waiting for the publishes in flight.
func (r *Relay) Abandon() {
	if r != nil {
		r.abandon()
		r.goroutines.Wait()
		r.parks.Flush()
	}
}

// Close must follow Abandon once the plugins have exited, so that no publish is left to abort.
func (r *Relay) Close() {
	if r != nil {
		r.close()
		r.watchers.Wait()
	}
}
