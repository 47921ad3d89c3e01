// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host"
	file "github.com/longshore-go/longshore/plugins/file/settings"
)

// orderTimeout bounds the wait for one order, including a plugin restart.
const orderTimeout = 30 * time.Second

// service runs the handler on one transport. It sends one order at a time, so
// every run prints the same totals.
type service struct {
	options        Options
	title          string
	localRetries   bool
	killAt         uint64
	restartAt      uint64
	previousTotals totals // totals from before the host restart
	host           *host.Host
	publisher      *host.Publisher[uint64]
	plugin         pluginProcess

	calls         atomic.Uint64
	targetDelayed atomic.Bool // set once the handler has delayed the order numbered killAt or restartAt
}

func newService(t transport, dir string, journal host.Option, before totals, o Options) *service {
	s := &service{options: o, localRetries: t.journal, killAt: t.killAt, restartAt: t.restartAt, previousTotals: before, plugin: pluginProcess{endpoint: t.name}}
	s.title = fmt.Sprintf("%s, %s", o.Style.Bold(t.name), t.about)
	var log slog.Handler = slog.NewJSONHandler(&s.plugin, nil)
	if o.Log.Enabled(context.Background(), slog.LevelInfo) { // by default, hide the expected warnings
		log = slog.NewMultiHandler(log, o.Log.Handler())
	}
	s.host = host.New(host.WithLogger(slog.New(log)), host.WithDrainLimit(orderTimeout), journal)
	source := s.host.Endpoint(t.name, host.Plugin{Name: t.name}, t.settings)
	dead := s.host.Endpoint("dead", host.Plugin{Name: "file"}, file.Settings{Path: filepath.Join(dir, "dead.ss")})
	s.publisher = host.To[uint64](s.host, source.To("orders"))
	host.Handle(source.Subscription("orders", t.options...), s.observe,
		host.MaxAttempts(maxAttempts), host.Backoff(host.Constant(retryDelay)), host.DeadLetterTo(dead.To("orders")))
	return s
}

// observe wraps the handler and counts its calls. It blocks the retry of order killAt
// until the plugin has been killed. By the time a retry arrives, the plugin has stored
// all earlier acks. Acks are asynchronous, so a kill during the first attempt could
// also redeliver finished orders.
func (s *service) observe(ctx context.Context, m *host.Message[uint64]) error {
	s.calls.Add(1)
	if m.Value == s.killAt && m.Attempt() > 1 && !s.targetDelayed.Swap(true) {
		if err := poll(ctx, func() bool { return s.sourceHealth().Restarts > 0 }); err != nil {
			return err
		}
	}
	if m.Value == s.restartAt && m.Attempt() == 1 {
		s.targetDelayed.Store(true)
		return host.RetryAfter(time.Hour, handle(ctx, m)) // the delay keeps the retry in the journal until the restart
	}
	return handle(ctx, m)
}

func (s *service) sourceHealth() host.EndpointHealth { return s.host.Health().Endpoints[0] }

// run sends the orders, shuts the host down and returns its totals.
func (s *service) run(ctx context.Context) (totals, error) {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var sent uint64
	var sendErr error
	fed, stopped := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(fed)
		defer stop()
		sent, sendErr = s.feed(running, ctx.Done())
	}()
	go func() {
		err := s.host.Run(running)
		stop()
		<-fed
		stopped <- cmp.Or(err, sendErr)
	}()
	select {
	case <-s.options.Abort:
		s.host.Abort()
		return totals{}, errors.Join(errors.New("aborted"), <-stopped)
	case err := <-stopped:
		if err != nil {
			return totals{}, err
		}
		return s.previousTotals.plus(s.host.Health(), sent, s.calls.Load(), s.localRetries), nil
	}
}

// feed sends orders until all are sent, the host must restart or the user interrupts.
// It returns the number of the last order sent.
func (s *service) feed(ctx context.Context, interrupted <-chan struct{}) (uint64, error) {
	if s.previousTotals.sent == 0 {
		if err := s.printRoute(ctx); err != nil {
			return 0, err
		}
	}
	pause := time.NewTicker(max(s.options.Pace, time.Microsecond))
	defer pause.Stop()
	for id := s.previousTotals.sent + 1; id <= orders; id++ {
		if err := s.send(ctx, id); err != nil {
			return 0, fmt.Errorf("order %d: %w", id, err)
		}
		if id == s.restartAt {
			return id, nil
		}
		select {
		case <-pause.C:
		case <-interrupted:
			return id, nil
		case <-ctx.Done():
			return id, ctx.Err()
		}
	}
	return orders, nil
}

// printRoute prints the section's title, with the retry route that the host has chosen.
func (s *service) printRoute(ctx context.Context) error {
	if err := poll(ctx, s.host.Ready); err != nil {
		return err
	}
	chosen := s.host.Describe()[0].Tables[0].Profiles[0]
	return s.options.printf("\n%s\n  retry route: %s, because %s\n", s.title, chosen.Route, chosen.RouteReason)
}

// send publishes an order and waits until it is acked, dropped or dead-lettered.
func (s *service) send(ctx context.Context, id uint64) error {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := poll(ctx, s.host.Ready); err != nil {
		return err
	}
	if _, err := s.publisher.Publish(ctx, id); err != nil {
		return err
	}
	if id == s.restartAt {
		return poll(ctx, s.targetDelayed.Load) // the restarted host finishes this order
	}
	if id == s.killAt {
		if err := s.crash(ctx); err != nil {
			return err
		}
	}
	return poll(ctx, func() bool {
		c := s.sourceHealth().Subscriptions[0].Counters
		return s.previousTotals.finished()+c.Acked+c.Dropped+c.DeadLettered >= id
	})
}

// crash kills the plugin once order killAt is in flight and waits for the redelivery.
func (s *service) crash(ctx context.Context) error {
	if err := poll(ctx, s.targetDelayed.Load); err != nil {
		return err
	}
	calls := s.calls.Load()
	if err := s.plugin.kill(); err != nil {
		return err
	}
	if err := poll(ctx, func() bool { return s.calls.Load() > calls }); err != nil {
		return err
	}
	return s.options.printf("  %s during order %d: the plugin restarted and redelivered it\n", s.options.Style.Red("kill -9"), s.killAt)
}

func poll(ctx context.Context, done func() bool) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
