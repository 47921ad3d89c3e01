// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// inFlight is the number of unconfirmed publishes that every publisher allows.
// It matches the default of host.InFlight.
const inFlight = 256

var (
	// payload is a constant, for cases that do not compress batches. nextPayload cycles through different payloads.
	payload     = source.Payload(payloadSize, 0)
	nextPayload = workload.Cycle(func(i int) []byte { return source.Payload(payloadSize, i) })
)

// A service is a host with one endpoint, under measurement.
type service struct {
	*sample
	host     *host.Host
	endpoint *host.Endpoint
}

// plugin builds one of the bundled transports.
func (s *sample) plugin(name string) host.Plugin {
	return host.Plugin{Name: name, Path: programtest.Path(s, "./plugins/"+name+"/longshore-transport-"+name)}
}

func (s *sample) service(p host.Plugin, settings any, opts ...host.Option) *service {
	h := newHost(opts...)
	return &service{s, h, h.Endpoint("bench", p, settings)}
}

// newHost returns a lossy host, so that a case measures only the rules that it sets, even with a journal.
func newHost(opts ...host.Option) *host.Host {
	return host.New(append(opts, host.WithDefaults(host.Lossy()), host.StayUp(), host.WithLogger(slog.New(slog.DiscardHandler)))...)
}

// start runs the host until the sample ends, and waits until it is ready.
func (s *service) start() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.abort(errors.Join(errors.New("the host stopped"), s.host.Run(s.ctx)))
	}()
	s.Cleanup(func() {
		s.host.Abort() // some cases leave retries or a backlog behind
		<-done
	})
	s.await("the host", s.host.Ready)
}

// count returns a handler that decodes a message as T and counts it.
func count[T any](m *meter) host.Handler[T] {
	return func(_ context.Context, msg *host.Message[T]) error {
		m.add(msg.Payload())
		return nil
	}
}

// consume starts the host with a raw handler and returns the handler's meter.
func (s *service) consume(name string, opts ...host.SubscriptionOption) *meter {
	m := s.meter(payloadSize)
	host.Handle(s.endpoint.Subscription(name, opts...), count[[]byte](m))
	s.start()
	return m
}

// consumeSlowly starts the host with a handler that takes 1 ms. The returned
// function lets it handle 1% of the backlog and reports the plugin's memory.
func (s *service) consumeSlowly(name string, opts ...host.SubscriptionOption) (report func()) {
	var handled atomic.Int64
	host.Handle(s.endpoint.Subscription(name, opts...), func(context.Context, *host.Message[[]byte]) error {
		time.Sleep(time.Millisecond)
		handled.Add(1)
		return nil
	})
	s.start()
	return func() {
		s.await("the slow handler", func() bool { return int(handled.Load()) > s.n/100 })
		s.reportPluginMemory()
	}
}

// publish starts the host and measures confirmed publishes.
func (s *service) publish(name string) {
	p, m := host.To[[]byte](s.host, s.endpoint.To(name)), s.meter(payloadSize)
	s.start()
	s.check(publishAll(s.ctx, s.n, func(int) (*host.Pending, error) { return p.PublishAsync(s.ctx, nextPayload()) }, m.add))
	m.report()
}

// publishAll publishes n messages and calls confirmed for each receipt.
func publishAll(ctx context.Context, n int, send func(i int) (*host.Pending, error), confirmed func([]byte)) (err error) {
	var pending [inFlight]*host.Pending
	for i := range n + inFlight {
		slot := &pending[i%inFlight]
		if i >= inFlight {
			if _, err := (*slot).Receipt(ctx); err != nil {
				return err
			}
			confirmed(payload)
		}
		if i < n {
			if *slot, err = send(i); err != nil {
				return err
			}
		}
	}
	return nil
}
