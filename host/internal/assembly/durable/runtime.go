// SPDX-License-Identifier: Apache-2.0

// Package durable owns everything in a host that uses the journal. It finds out once what the
// journal can do, and runs the components that this allows.
package durable

import (
	"context"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/assembly/move"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/replay"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/host/internal/store/ratelimit"
	"github.com/longshore-go/longshore/host/internal/store/relay"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
)

// Options configure a Runtime.
type Options struct {
	Journal        Journal
	Log            *slog.Logger
	Clock          *clock.Clock
	PublishTimeout time.Duration
	// WaitingMessages and WaitingBytes bound the copies in memory; see copies.Options.
	WaitingMessages int
	WaitingBytes    int64
	// Memory, if set, limits the replays and the relay.
	Memory *budget.Budget
	// Route and Reader look up a stored copy's destination and its reader; see copies.Options.
	Route  func(*copies.Record) fate.Route
	Reader func(*copies.Record) copies.Reader
	// Retention is how long dead letters are kept, or 0 for no limit.
	Retention time.Duration
	// OutboxByKey keeps the order of each key in the outbox, instead of each destination.
	OutboxByKey bool
	// Changed is called when Status may have changed because of a heartbeat. It must not block.
	Changed func()
}

// Endpoint is a place where stored messages are published.
type Endpoint struct {
	relay.Endpoint
	// Lost reports whether the endpoint will never publish again.
	Lost func() bool
}

// Subscription is a consumer of stored retries and dead letters.
type Subscription struct {
	At                core.Destination
	KeepOrder         bool
	LetterReservesKey bool
	// Memory, if set, limits the total size of the retries that the subscription claims.
	Memory *budget.Budget
	// Collects is set if the subscription only stores messages as dead letters. It
	// then takes no replays, and is not announced to the other replicas.
	Collects bool
	Replays  replay.Target
	// SetPaused applies a pause that was requested for all replicas.
	SetPaused func(paused bool)
	// SetCutOff is called with true when this replica cannot reach the journal and others may take over.
	SetCutOff func(cutOff bool)
	Log       *slog.Logger
}

// Runtime runs a host's journal components. Without a journal, it only keeps copies in memory.
//
//  1. AddEndpoint, AddSubscription and AddSources describe the host.
//  2. Load reads what earlier runs left, before any message is handled.
//  3. Start begins to feed retries and replays, and to publish the outbox.
//  4. Stop begins shutdown, before the subscriptions drain. Drain follows once they have.
//  5. Release records the last results, before the subscriptions close.
//  6. Close follows once the endpoints have closed, and Leave comes last.
//
// After a failed startup, only steps 5 and 6 are needed. Call these methods and Busy from one
// goroutine. The other methods are safe for concurrent use after step 1.
type Runtime struct {
	o         Options
	endpoints map[string]Endpoint
	targets   map[core.Destination]replay.Target

	copies *copies.Scheduler
	limits *ratelimit.Limits
	// A component is nil without a journal that supports it, and the replayer also before Start.
	// The methods of a nil component do nothing.
	feeder   *local.Feeder
	guard    *crash.Guard
	replayer *replay.Replayer
	letters  *counter[[]dlq.Stats]
	delayed  *counter[map[core.Destination]int]
	named    *named
	relay    *relay.Relay
	member   *membership
	sources  *move.Tracker

	problems sharedProblems
}

// New returns a runtime that has not started.
func New(o Options) *Runtime {
	r := &Runtime{o: o, endpoints: make(map[string]Endpoint), targets: make(map[core.Destination]replay.Target)}
	r.sources = r.newTracker()
	r.copies = copies.New(copies.Options{
		Logger: o.Log, Clock: o.Clock, PublishWindows: r.Window, PublishTimeout: o.PublishTimeout,
		Messages: o.WaitingMessages, Bytes: o.WaitingBytes, Store: r.newCopyStore(), Route: o.Route, Reader: o.Reader,
	})
	j := &o.Journal
	r.limits = ratelimit.New(j.parts.Shared, o.Log)
	if j.parts.Delayed != nil {
		r.delayed = newDelayCounter(&j.parts)
	}
	if j.Exists() {
		r.feeder = local.NewFeeder(j.parts.Local, j.parts.Shared, o.Log)
		r.feeder.Delayed = r.delayed.latest
		r.guard = crash.NewGuard(j.parts.Local, j.parts.Shared, o.Log)
	}
	if j.parts.Counter != nil {
		r.letters = newCounter(j.parts.Counter.DeadLetterStats, countInterval, countInterval)
	}
	if j.IsShared() {
		r.relay = relay.New(relay.Options{
			Store: j.parts.Shared, Log: o.Log, Clock: o.Clock, PublishTimeout: o.PublishTimeout, ByKey: o.OutboxByKey, Moving: r.sources.Halted,
			Memory: o.Memory,
		})
		self := shared.Member{Connected: r.relay.Claim, Retired: r.sources.Missed, Problems: r.problems.load}
		r.member = &membership{store: j.parts.Shared, log: o.Log, self: self, changed: o.Changed, guard: r.guard, sources: r.sources}
	}
	return r
}

// EndpointRecovered resumes the stored publishes that wait for a connection.
func (r *Runtime) EndpointRecovered() { r.feeder.Wake() }

// newCopyStore returns the scheduler's store, or nil without a journal.
func (r *Runtime) newCopyStore() *copies.Store {
	j := &r.o.Journal
	if !j.Exists() {
		return nil
	}
	o := copies.StoreOptions{
		Journal: j.parts.Batches, Logger: r.o.Log, PublishTimeout: r.o.PublishTimeout, Configured: r.configured, CanPublish: r.canPublish,
	}
	if j.IsShared() {
		o.NewKey = shared.NewKeys()
	}
	var store *copies.Store
	if j.KeepsNames() {
		r.named = newNamed(r, func() { store.Wake() })
		o.Journal = &withNamed{Journal: j.parts.Batches, watch: r.named.watch, namedFirst: make(map[string]bool)}
	}
	store = copies.NewStore(o)
	return store
}

// configured reports whether this host has an endpoint that may still publish.
func (r *Runtime) configured(endpoint string) bool {
	e, ok := r.endpoints[endpoint]
	return ok && !e.Lost()
}

// canPublish reports whether an endpoint's due messages may leave the journal. Its subscriptions must be open,
// or a broker could drop the messages that are meant for them.
func (r *Runtime) canPublish(endpoint string) bool {
	e := r.endpoints[endpoint]
	down, _ := e.Window.Outage()
	return e.Ready() && !down && !r.sources.Halted(endpoint)
}

// EndpointUp publishes the messages that fell due while an endpoint was down.
func (r *Runtime) EndpointUp() {
	if store := r.copies.Store(); store != nil {
		store.Wake()
	}
}

// AddEndpoint adds an endpoint.
func (r *Runtime) AddEndpoint(e Endpoint) {
	r.endpoints[e.Name] = e
	relayed := e.Endpoint
	relayed.Ready = func() bool { return e.Ready() && !r.sources.Missed(e.Name) } // a replica that has missed a move leaves the outbox to the others
	r.relay.Add(relayed)
	r.member.addEndpoint(e.Name)
}

// AddSubscription adds a subscription, and returns its local retry queue and its crash detector. Both
// are nil without a journal.
func (r *Runtime) AddSubscription(s Subscription) (*local.Queue, *crash.Watch) {
	if !s.Collects {
		r.targets[s.At] = s.Replays
	}
	r.member.addSubscription(s)
	return r.feeder.Queue(s.At, s.KeepOrder, s.LetterReservesKey, s.Memory), r.guard.Watch(s.At)
}

// Copies returns the scheduler of delayed copies.
func (r *Runtime) Copies() *copies.Scheduler { return r.copies }

// RateLimits returns the named rate limits.
func (r *Runtime) RateLimits() *ratelimit.Limits { return r.limits }

// Window returns the publish window of an endpoint, or nil if there is no such endpoint.
func (r *Runtime) Window(endpoint string) *publish.Window { return r.endpoints[endpoint].Window }

// Delayer returns the store for an endpoint's delayed publishes, or nil without a journal.
func (r *Runtime) Delayer(endpoint string) publish.Delayer {
	if !r.o.Journal.Exists() {
		return nil
	}
	return namedDelayer{&copies.Delayer{Scheduler: r.copies, Endpoint: endpoint}, r.named, endpoint}
}

// Load joins the other replicas, and reads the blocked keys, the crash marks and the first copies.
func (r *Runtime) Load(ctx context.Context) error {
	// Set a timeout, because the open subscriptions keep their partitions from other replicas while Load waits.
	if r.member != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, batch.Timeout)
		defer cancel()
	}
	if err := r.member.join(ctx); err != nil {
		return err
	}
	if err := r.limits.Start(ctx); err != nil {
		return err
	}
	if err := r.feeder.Load(ctx); err != nil {
		return err
	}
	if err := r.guard.Load(ctx); err != nil {
		return err
	}
	if store := r.copies.Store(); store != nil {
		if err := store.Load(ctx, r.copies); err != nil {
			return err
		}
	}
	r.letters.start(ctx)
	r.delayed.startAfter(0)
	r.named.start()
	r.sources.Start(ctx)
	return nil
}

// Start begins to feed local retries and replays to the subscriptions, and to publish the outbox.
func (r *Runtime) Start() {
	r.feeder.Start()
	r.relay.Start()
	if j := &r.o.Journal; j.Exists() {
		r.replayer = replay.Start(replay.Options{Store: j.parts.Letters, Log: r.o.Log, Targets: r.targets, Retention: r.o.Retention, Memory: r.o.Memory})
	}
}

// Stop stops taking work from the journal. ctx ends at the drain limit.
func (r *Runtime) Stop(ctx context.Context) {
	r.limits.Stop()
	r.replayer.Stop()
	r.feeder.Stop()
	r.copies.Stop(ctx)
}

// Drain waits until unstored copies and in-flight outbox messages are published, or until ctx
// ends. It returns the copies that were lost.
func (r *Runtime) Drain(ctx context.Context) []copies.Count {
	lost := r.copies.Drain(ctx)
	r.relay.Stop(ctx)
	return lost
}

// Release writes the results of retries and replays, gives up the remaining claims, and deletes the
// crash marks. It gives up when ctx ends.
func (r *Runtime) Release(ctx context.Context) {
	r.relay.Abandon()
	r.replayer.Close(ctx)
	r.feeder.Close(ctx)
	r.guard.Close(ctx)
}

// Close abandons the remaining copies, and waits for their journal calls until ctx ends.
func (r *Runtime) Close(ctx context.Context) {
	r.limits.Close()
	r.relay.Close()
	r.copies.Close(ctx)
	r.named.close(ctx)
	r.sources.Leave(ctx)
}

// Leave hands this host's claims to the other replicas. If that fails, they take over the claims
// once its lease has expired. Leave then stops counting messages, so that a count that hangs
// cannot delay the handover.
func (r *Runtime) Leave(ctx context.Context) {
	r.member.leave(ctx)
	r.letters.close(ctx)
	r.delayed.close(ctx)
	r.named.stopCounting(ctx)
}
