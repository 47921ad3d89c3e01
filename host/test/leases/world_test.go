// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// byKey runs each key in order, but lets later messages overtake a retry.
var byKey = []host.Rule{host.ByKey(), host.AllowReordering()}

// world is a broker and the replicas of one service.
type world struct {
	t        *testing.T
	broker   *memory.Broker
	queue    *leasetest.Queue
	versions map[string]int       // the newest version of each key
	journal  *memjournal.Database // a test of running without a journal sets it to nil
	log      logtest.Log

	// Set these before a replica starts.
	unshared  bool // the journal serves one replica, like SQLite, and so has no outbox to poll
	keyHeader string
	excess    int // how many messages each fetch takes beyond its credit
	workers   int
	batches   bool
	order     []host.Rule
	rules     []host.Rule
	// work is the body of the handler. Each successful call is recorded.
	work func(ctx context.Context, r *replica, m string) error
	// register, if set, registers a handler of its own instead.
	register func(*host.Subscription)

	replicas []*replica

	runsMu sync.Mutex
	runs   []run
}

// run is a successful call of the handler.
type run struct {
	key     string
	version int
	replica string
}

// simulate calls test under fake time, and then stops the replicas.
func simulate(t *testing.T, caps core.Capabilities, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, broker: memtest.Broker(t), versions: make(map[string]int), workers: 4, work: takes(0)}
		w.order, w.keyHeader = []host.Rule{host.ByKey(), host.KeepOrder()}, "partition-key"
		w.journal = memjournal.New()
		w.queue = leasetest.NewQueue(w.broker, "in", caps)
		defer func() {
			for _, r := range w.replicas {
				r.stop()
			}
			if t.Failed() {
				t.Log(&w.log)
			}
		}()
		test(w)
	})
}

func takes(d time.Duration) func(context.Context, *replica, string) error {
	return func(ctx context.Context, _ *replica, _ string) error {
		backoff.Sleep(ctx, d)
		return ctx.Err()
	}
}

// replica is one instance of the service. A restart gives it a new host.
type replica struct {
	w    *world
	name string
	*link
	sub      *host.Subscription
	shutDown context.CancelFunc
	stopped  chan struct{}
}

// add starts a replica.
func (w *world) add(name string) *replica {
	r := &replica{w: w, name: name, link: &link{until: make(map[leasetest.Fault]time.Time)}}
	w.replicas = append(w.replicas, r)
	r.start()
	return r
}

func (r *replica) start() {
	w := r.w
	opts := []host.Option{host.WithLogger(w.log.Logger().With("replica", r.name))}
	switch {
	case w.unshared:
		opts = append(opts, host.WithJournal(w.journal.Open(r.name, nil).Alone()))
	case w.journal != nil:
		opts = append(opts, host.WithJournal(w.journal.Open(r.name, nil)))
	}
	session := w.queue.NewSession()
	session.Call, session.Has, session.Excess = r.call, r.has, w.excess
	h := host.New(opts...)
	r.sub = h.Endpoint("broker", host.Plugin{InProcess: session.Transport(), Optional: true}, nil).Subscription("in")
	switch {
	case w.register != nil:
		w.register(r.sub)
	case w.batches:
		host.HandleBatch(r.sub, 4, time.Millisecond, r.handleBatch, host.LocalRetries())
	default:
		host.Handle(r.sub, r.handle, slices.Concat(w.order, w.rules, []host.Rule{host.Workers(w.workers)})...)
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	r.shutDown, r.stopped = cancel, stopped
	go func() {
		defer close(stopped)
		err := h.Run(ctx)
		if ctx.Err() == nil {
			w.t.Errorf("replica %s has ended: %v", r.name, err)
		}
	}()
	synctest.Wait()
}

func (r *replica) stop() {
	r.shutDown()
	<-r.stopped
}

func (r *replica) restart() {
	r.stop()
	r.start()
}

func (r *replica) handle(ctx context.Context, m *host.Message[[]byte]) error {
	key := m.Headers().Value(r.w.keyHeader)
	if err := r.w.work(ctx, r, key+string(m.Value)); err != nil {
		return err
	}
	version, _ := strconv.Atoi(string(m.Value))
	r.w.runsMu.Lock()
	defer r.w.runsMu.Unlock()
	r.w.runs = append(r.w.runs, run{key, version, r.name})
	return nil
}

func (r *replica) handleBatch(ctx context.Context, ms []*host.Message[[]byte]) (errs []error) {
	for _, m := range ms {
		errs = append(errs, r.handle(ctx, m))
	}
	return errs
}

// drain waits until the broker and the journal are empty.
func (w *world) drain() {
	w.t.Helper()
	for deadline := time.Now().Add(time.Hour); w.count(anyMessage)+w.stored() > 0; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			w.t.Fatalf("after an hour, %d messages are unacked and %d are stored", w.count(anyMessage), w.stored())
		}
	}
}

func (w *world) stored() (n int) {
	if w.journal != nil {
		n, _ = w.journal.Pending()
	}
	return n
}

func (w *world) allRuns() []run {
	w.runsMu.Lock()
	defer w.runsMu.Unlock()
	return slices.Clone(w.runs)
}

// versionsRun returns the versions of a key that were handled successfully, in order.
func (w *world) versionsRun(key string) (versions []int) {
	for _, r := range w.allRuns() {
		if r.key == key {
			versions = append(versions, r.version)
		}
	}
	return versions
}

func (w *world) wantRuns(key, want string) {
	w.t.Helper()
	if got := strings.Trim(fmt.Sprint(w.versionsRun(key)), "[]"); got != want {
		w.t.Errorf("key %s ran %q, want %q", key, got, want)
	}
}

// wantKeyOrder checks that no key skipped a version, even after a redelivery, and that each key's
// final run was its newest version.
func (w *world) wantKeyOrder() {
	w.t.Helper()
	for key, last := range w.versions {
		versions, previous, skipped := w.versionsRun(key), 0, false
		for _, version := range versions {
			skipped = skipped || version > previous+1
			previous = version
		}
		if skipped || previous != last {
			w.t.Errorf("key %s with %d versions ran %v", key, last, versions)
		}
	}
}
