// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

const (
	liveRetryDelay = 2 * time.Second
	// outageDuration is how long a simulated outage lasts for an order. It covers all
	// attempts, so the order is dead-lettered, and a later replay succeeds.
	outageDuration = maxAttempts * liveRetryDelay
)

const liveIntro = `%s

Orders flow through three transports until you press Ctrl-C. Open the link below.
Replay the dead letters that timed out, and they succeed. Replay those with an
unknown address, and the replay stops by itself.

`

type order struct {
	ID       int       `json:"id"`
	Customer string    `json:"customer"`
	Cents    int       `json:"total_cents"`
	Placed   time.Time `json:"placed"`
}

// stage is the subscription that runs on one transport.
type stage struct {
	name       string
	dependency string  // the downstream service that the handler pretends to call
	maxPause   float64 // longest pause between orders, as a multiple of the pace
}

func (s stage) handle(_ context.Context, m *host.Message[order]) error {
	switch o := m.Value; {
	case o.ID%97 == 1 && s.name == "shipments":
		return fmt.Errorf("unknown address for order %d", o.ID)
	case o.ID%59 == 2 && time.Since(o.Placed) < outageDuration:
		return fmt.Errorf("%s timed out for order %d", s.dependency, o.ID)
	case o.ID%13 == 3 && m.Attempt() == 1:
		return fmt.Errorf("%s is busy", s.dependency)
	}
	return nil
}

// feed publishes orders at a rate that rises and falls, until ctx ends.
func (s stage) feed(ctx context.Context, h *host.Host, to *host.Publisher[order], o Options) {
	customers := []string{"Amara", "Björn", "Chen", "Dolores", "Emeka"}
	pause := time.NewTimer(0)
	defer pause.Stop()
	for id := 1; h.WaitReady(ctx) == nil; id++ {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return
		}
		wave := 0.7 + 0.3*math.Sin(float64(id)/80)
		pause.Reset(time.Duration(float64(o.Pace) * s.maxPause * wave))
		next := order{ID: id, Customer: customers[id%len(customers)], Cents: 500 + rand.N(20000), Placed: time.Now().UTC()}
		if _, err := to.Publish(ctx, next); err != nil {
			o.Log.Debug("order was not published", "subscription", s.name, "error", err)
		}
	}
}

// Live builds a host with endless traffic on three transports and calls run, which must run
// the host. The traffic ends and its files are deleted when run returns.
func Live(ctx context.Context, o Options, meter host.Meter, run func(h *host.Host, journalPath string) error) (err error) {
	dir, err := os.MkdirTemp("", "longshore-demo")
	if err != nil {
		return fmt.Errorf("create the demo's directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	b, err := newBroker()
	if err != nil {
		return err
	}
	defer b.close()
	path := filepath.Join(dir, "journal.db")
	j, err := journal.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.Close()) }()
	if err := o.printf(liveIntro, o.Style.Bold("longshore demo")); err != nil {
		return err
	}

	if !o.Log.Enabled(ctx, slog.LevelInfo) { // by default, hide the expected warnings
		o.Log = slog.New(slog.DiscardHandler)
	}
	h := host.New(host.WithMeter(meter), host.WithLogger(o.Log), host.WithDrainLimit(orderTimeout), host.WithJournal(j))
	var feeders sync.WaitGroup
	defer feeders.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	stages := []stage{{"orders", "warehouse", 5}, {"payments", "card processor", 3}, {"shipments", "carrier", 4}}
	for i, t := range transports(dir, b) {
		s, e := stages[i], h.Endpoint(t.name, host.Plugin{Name: t.name}, t.settings)
		host.Handle(e.Subscription(s.name, t.options...), s.handle,
			host.MaxAttempts(maxAttempts), host.Backoff(host.Constant(liveRetryDelay).Jitter(0)))
		to := host.To[order](h, e.To(s.name))
		feeders.Go(func() { s.feed(ctx, h, to, o) })
	}
	return run(h, path)
}
