// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The counters are sampled in bursts. The pause between bursts leaves CPU time for the host.
const (
	sampleBurst = 16
	samplePause = 5 * time.Millisecond
)

// workload is a service whose messages have every kind of outcome. It also counts
// handler runs, for comparison with the host's counters.
type workload struct {
	*service
	b         *memoryBroker
	gate      *gate // delays the plugin's start
	caps      core.Capabilities
	runs      atomic.Uint64 // handler runs
	inHandler atomic.Bool   // a handler is running
	fed       int           // messages published so far
}

// newWorkload returns a service that reads "orders" from a source with the given capabilities. Each
// message gets up to three attempts.
func newWorkload(t *testing.T, caps core.Capabilities, rules ...host.Rule) *workload {
	t.Helper()
	w := &workload{b: newMemoryBroker(t), caps: caps}
	w.service = newService(t, host.WithRestartBackoff(20*time.Millisecond, 20*time.Millisecond), host.WithBreaker(1000, time.Minute))
	set := w.b.Settings.With("orders", caps)
	set.Session = "kept"
	w.gate = newGate(t)
	in := w.Endpoint("mem", host.Plugin{Name: "memory", Path: w.gate.wrap(w.b.Path)}, set)
	host.Handle(in.Subscription("orders"), w.handle, append(rules, host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(in.To("graves")))...)
	return w
}

// handle chooses the outcome by the payload's last digit.
func (w *workload) handle(_ context.Context, m *host.Message[[]byte]) error {
	w.runs.Add(1)
	w.inHandler.Store(true)
	defer w.inHandler.Store(false)
	switch digit, first := m.Value[len(m.Value)-1], m.Attempt() < 2; {
	case digit == '0': // fails until the attempt limit
		return errors.New("no stock")
	case digit == '1':
		return host.Drop(errors.New("unwanted"))
	case digit == '2' && first:
		return host.Retry(errors.New("not yet"))
	case digit == '3' && first:
		return host.RetryAfter(5*time.Millisecond, errors.New("not yet"))
	case digit == '4':
		return host.DeadLetter(errors.New("poison"))
	}
	return nil
}

// feed publishes n more messages.
func (w *workload) feed(n int) {
	ms := make([]memory.Message, n)
	for i := range ms {
		ms[i] = memory.Text(fmt.Sprintf("%06d", w.fed+i))
	}
	w.fed += n
	w.b.Publish("orders", ms...)
}

// counters returns the counters of "orders".
func (w *workload) counters() host.Counters { return w.endpoint().Subscriptions[0].Counters }

// endpoint returns the endpoint's health.
func (w *workload) endpoint() host.EndpointHealth { return w.Health().Endpoints[0] }

// accountedFor returns the number of deliveries that are finished or in flight.
func accountedFor(c host.Counters) uint64 {
	return c.Acked + c.Retried + c.Dropped + c.DeadLettered + c.Parked + c.Released + c.Stale + c.InWork
}

// isMonotonic reports whether every counter is at least its earlier value. It ignores gauges.
func isMonotonic(now, former host.Counters) bool {
	return now.Received >= former.Received && now.Acked >= former.Acked && now.Retried >= former.Retried &&
		now.Dropped >= former.Dropped && now.DeadLettered >= former.DeadLettered && now.Parked >= former.Parked &&
		now.Released >= former.Released && now.Stale >= former.Stale && now.Lost >= former.Lost &&
		now.Failed >= former.Failed && now.Reports >= former.Reports
}

// sample checks the counters repeatedly until the channel is closed. It also compares each sample with
// the number of handler runs just before and after it.
func (w *workload) sample(over <-chan struct{}) {
	var former host.Counters
	n := 0
	for {
		select {
		case <-over:
			return
		default:
		}
		if n%sampleBurst == 0 {
			time.Sleep(samplePause)
		}
		before, inside := w.runs.Load(), w.inHandler.Load()
		c := w.counters()
		still := w.inHandler.Load()
		after := w.runs.Load()
		n++
		switch settled := c.Acked + c.Retried + c.Dropped + c.DeadLettered + c.Parked; {
		case accountedFor(c) != c.Received, c.Waiting > c.InWork, c.InWork > c.Received:
			w.t.Errorf("the counters do not add up: %+v", c)
		case !isMonotonic(c, former):
			w.t.Errorf("the counters decreased from %+v to %+v", former, c)
		case c.Received < before:
			w.t.Errorf("after %d handler runs, got fewer received messages: %+v", before, c)
		case inside && still && before == after && c.InWork == 0:
			w.t.Errorf("a handler is running, but no message is in flight: %+v", c)
		case w.caps.Counts == core.CountNone && settled > after: // if the broker counts attempts, a message can be settled without a run
			w.t.Errorf("after %d handler runs, got more settled messages: %+v", after, c)
		}
		if w.t.Failed() {
			return
		}
		former = c
	}
}

func TestCountersMatchOutcomes(t *testing.T) {
	t.Parallel()
	const n = 200
	const retries, deadLetters = n * 4 / 10, n / 5
	for name, tt := range map[string]struct {
		caps   core.Capabilities
		rules  []host.Rule
		copies uint64
	}{
		"local retries": {caps: settings.Queue()},
		"no acks":       {caps: settings.Stream()},
		"copies":        {settings.Queue(), []host.Rule{host.RetryTo(core.Destination{Name: "orders"})}, retries},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkload(t, tt.caps, tt.rules...)
			w.serve()
			w.feed(n)
			w.b.WaitIdle(t, w.Host)
			want := host.Counters{Received: n + retries, Acked: n * 7 / 10, Retried: retries, Dropped: n / 10, DeadLettered: deadLetters}
			got := w.counters()
			got.Failed = 0 // ignore Failed, because every ack fails on a source that does not support acks
			if got != want {
				t.Errorf("counted %+v, want %+v", got, want)
			}
			if got, want := w.endpoint().Published, (host.Published{Confirmed: tt.copies + deadLetters}); got != want {
				t.Errorf("published %+v, want %+v", got, want)
			}
			w.shutdown()
		})
	}
}

// The connection is cut, the plugin is killed and dead letters are refused, all under
// load. The counters add up in every sample, and Health reports each outage.
func TestCountersAddUpUnderFaults(t *testing.T) {
	t.Parallel()
	leased := settings.Lease()
	leased.MaxHold = time.Hour // so that leases expire only when the test makes them
	for name, caps := range map[string]core.Capabilities{
		"requeues": settings.Queue(), "counts attempts": settings.CountingQueue(), "cumulative acks": settings.Log(),
		"persistent session": settings.Session(), "leases": leased, "no acks": settings.Stream(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const batch = 200
			w := newWorkload(t, caps)
			w.serve()
			ctx, stopSampling := context.WithCancel(t.Context())
			var sampler sync.WaitGroup
			defer sampler.Wait()
			defer stopSampling()
			sampler.Go(func() { w.sample(ctx.Done()) })

			w.feed(batch)
			w.reconnect()
			w.feed(batch)
			w.restartPlugin()
			if caps.MaxHold > 0 {
				w.b.Void("orders", true, nil)
			}
			refused := w.endpoint().Published.Refused
			heal := w.b.FailPublishes("graves", memory.PublishFault{Status: memory.PublishRefused})
			w.feed(batch)
			waittest.Until(t, "refused publishes are counted", func() bool { return w.endpoint().Published.Refused > refused })
			heal()
			w.b.WaitIdle(t, w.Host)

			c, account := w.counters(), w.b.Totals("orders")
			if c.Received > uint64(account.Deliveries)+c.Retried { // a local retry counts as received
				t.Errorf("received %d of %d deliveries and %d retries", c.Received, account.Deliveries, c.Retried)
			}
			if caps.Unsettled != core.UnsettledLost && account.Settled() != account.Published {
				t.Errorf("not every message is settled: %v", account)
			}
			w.shutdown()
		})
	}
}

// reconnect cuts the connection, restores it, and checks the health in both states.
func (w *workload) reconnect() {
	w.t.Helper()
	began := time.Now()
	w.b.Down()
	var down host.EndpointHealth
	waittest.Until(w.t, "the endpoint is disconnected", func() bool {
		down = w.endpoint()
		return down.State == host.EndpointDisconnected
	})
	s := down.Subscriptions[0]
	if down.Since.Before(began) || down.Reason == "" || s.State != host.SubscriptionDown || s.Reason == "" || w.Ready() {
		w.t.Errorf("got the health %+v while disconnected, want it down with a reason", down)
	}
	began = time.Now()
	w.b.Up()
	waittest.Until(w.t, "the host is ready again", w.Ready)
	if up := w.endpoint(); up.State != host.EndpointUp || up.Since.Before(began) || up.Reason != "" {
		w.t.Errorf("got the health %+v after the reconnect, want it up", up)
	}
}

// restartPlugin kills the plugin, and delays its replacement while it checks the reported health.
// It then waits for the new plugin.
func (w *workload) restartPlugin() {
	w.t.Helper()
	c, former := w.b.client("mem"), w.endpoint()
	w.gate.shut()
	w.b.must(c.Kill())
	var now host.EndpointHealth
	waittest.Until(w.t, "the endpoint is restarting", func() bool {
		now = w.endpoint()
		return now.State == host.EndpointRestarting
	})
	if !strings.Contains(now.Reason, "killed") || now.Subscriptions[0].State != host.SubscriptionDown || w.Ready() {
		w.t.Errorf("got the health %+v after the kill, want it down with the reason", now)
	}
	w.gate.open()
	waittest.Until(w.t, "the host is ready again", w.Ready)
	if up := w.endpoint(); up.Generation <= former.Generation {
		w.t.Errorf("got the health %+v after the restart, want a later generation than in %+v", up, former)
	}
}
