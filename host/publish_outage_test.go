// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/pluginapi"
)

// outage is a service that reads "orders", with one attempt for each message, and publishes to
// another endpoint. It runs in a synctest bubble.
type outage struct {
	*service
	in     *queues
	out    *memory.Broker
	orders *host.Subscription
	to     core.Destination
	gate   *gate
	runs   atomic.Int32
}

// gate decides what the restarts of a transport come to.
type gate struct {
	pluginapi.Transport
	shut, broken atomic.Bool
}

func (g *gate) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	if g.broken.Load() {
		return nil, errBroken
	}
	e, err := g.Transport.Configure(s)
	return gated{e, g}, err
}

type gated struct {
	pluginapi.Endpoint
	g *gate
}

func (e gated) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	for e.g.shut.Load() {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return e.Endpoint.Connect(ctx, resume)
}

func newOutage(t *testing.T, optional bool) *outage {
	o := &outage{service: newService(host.WithConnectLimit(24 * time.Hour)), in: newQueues(), out: memtest.Broker(t)}
	o.gate = &gate{Transport: transport.New(transport.Dial(o.out.Dial))}
	o.orders = attach(o.Host, "in", o.in).Subscription("orders")
	o.to = o.Endpoint("out", host.Plugin{InProcess: o.gate, Optional: optional}, settings.Settings{Address: "in process"}).To("next")
	return o
}

func (o *outage) forward() {
	host.Handle(o.orders, func(context.Context, *host.Message[[]byte]) error {
		o.runs.Add(1)
		return nil
	}, host.MaxAttempts(1), host.Forward(o.to))
}

func (o *outage) publishWith() {
	p := host.To[[]byte](o.Host, o.to)
	host.Handle(o.orders, func(_ context.Context, m *host.Message[[]byte]) error {
		o.runs.Add(1)
		return p.PublishWith(m, m.Value)
	}, host.MaxAttempts(1), host.Publishes(p))
}

func (o *outage) publish() {
	p := host.To[[]byte](o.Host, o.to)
	host.Handle(o.orders, func(ctx context.Context, m *host.Message[[]byte]) error {
		_, err := p.Publish(ctx, m.Value)
		return err
	}, host.MaxAttempts(1))
}

func (o *outage) crash() {
	o.gate.shut.Store(true)
	o.Crash("out")
	synctest.Wait()
}

func (o *outage) disconnect() {
	o.out.Down()
	synctest.Wait()
}

func (o *outage) end() {
	o.gate.shut.Store(false)
	o.out.Up()
	time.Sleep(time.Minute)
}

func (o *outage) put(n int) (texts []string) {
	for i := range n {
		texts = append(texts, strconv.Itoa(i))
	}
	o.in.put("orders", texts...)
	time.Sleep(time.Second)
	return texts
}

func (o *outage) published() (texts []string) {
	for _, m := range o.out.Published("next") {
		texts = append(texts, string(m.Payload))
	}
	return texts
}

func (o *outage) counters() host.Counters { return o.Health().Endpoints[0].Subscriptions[0].Counters }

var outages = map[string]func(*outage){"restart": (*outage).crash, "reconnect": (*outage).disconnect}

func TestWaitingForADestinationCostsNoAttempt(t *testing.T) {
	for kind, begin := range outages {
		for name, handle := range map[string]func(*outage){"Forward": (*outage).forward, "PublishWith": (*outage).publishWith} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := newOutage(t, false)
					handle(o)
					o.serve(t)
					begin(o)
					want := o.put(1500)
					time.Sleep(longWait())
					if c := o.counters(); c.InWork != c.Received || c.InWork > 1024 {
						t.Errorf("during the outage: %+v, want at most a window, all in flight", c)
					}
					o.end()
					if diff := cmp.Diff(want, o.published()); diff != "" {
						t.Errorf("published (-want +got):\n%s", diff)
					}
					if c := o.counters(); c.Acked != 1500 || o.runs.Load() != 1500 {
						t.Errorf("got %d runs and %+v, want each message run and acked once", o.runs.Load(), c)
					}
				})
			})
		}
	}
}

func TestPublishesInFlightAreSentAgainInOrder(t *testing.T) {
	for kind, begin := range outages {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, false)
				o.forward()
				o.serve(t)
				release := o.out.HoldReceipts("next")
				want := o.put(100)
				begin(o)
				release()
				o.end()
				if diff := cmp.Diff(slices.Concat(want, want), o.published()); diff != "" {
					t.Errorf("published (-want +got):\n%s", diff)
				}
				if c := o.counters(); c.Acked != 100 || o.runs.Load() != 100 {
					t.Errorf("got %d runs and %+v, want each message run and acked once", o.runs.Load(), c)
				}
			})
		})
	}
}

func TestAPublishThatKeepsCrashingItsPluginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.forward()
		o.serve(t)
		defer o.out.HoldReceipts("next")()
		o.put(1)
		for range 4 {
			o.Crash("out")
			time.Sleep(30 * time.Second)
		}
		if c := o.counters(); c.Dropped != 1 || len(o.published()) != 4 {
			t.Errorf("got %d publishes and %+v, want 4 and a failed attempt", len(o.published()), c)
		}
	})
}

func TestErrEndpointDownFromAHandlerCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, false)
		o.publish()
		o.serve(t)
		o.crash()
		o.put(3)
		time.Sleep(30 * time.Second)
		o.end()
		if c := o.counters(); c.Acked != 3 || len(o.published()) != 3 {
			t.Errorf("got %q and %+v, want 3 published and acked", o.published(), c)
		}
	})
}

func TestShutdownEndsTheWaitForADestinationWithoutAVerdict(t *testing.T) {
	for name, tt := range map[string]struct{ handle, begin func(*outage) }{
		"restart":   {(*outage).forward, (*outage).crash},
		"reconnect": {(*outage).forward, (*outage).disconnect},
		"Publish":   {(*outage).publish, (*outage).crash},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, false)
				tt.handle(o)
				o.serve(t)
				tt.begin(o)
				o.put(10)
				began := time.Now()
				o.shutDown(t)
				if took := o.stopTook(began); took > time.Second {
					t.Errorf("shutdown took %v", took)
				}
				if got := o.in.verdicts("orders"); len(got) > 0 || len(o.in.left("orders")) != 10 {
					t.Errorf("got verdicts %q, want none", got)
				}
			})
		})
	}
}

func TestALostDestinationEndsTheWait(t *testing.T) {
	for name, optional := range map[string]bool{"optional": true, "required": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutage(t, optional)
				o.forward()
				o.serve(t)
				o.disconnect()
				o.put(10)
				o.gate.broken.Store(true)
				o.Crash("out")
				time.Sleep(30 * time.Second)
				if optional {
					if c := o.counters(); c.Dropped != 10 {
						t.Errorf("got %+v, want 10 failed attempts", c)
					}
					return
				}
				if _, ok := errors.AsType[*host.EndpointError](o.result(t)); !ok {
					t.Error("the host did not stop with an *EndpointError")
				}
				if got := o.in.verdicts("orders"); len(got) > 0 {
					t.Errorf("got verdicts %q, want none", got)
				}
			})
		})
	}
}

// longWait is a span of fake time in which a test expects no change. The host's polls make each
// minute of it expensive under the race detector.
func longWait() time.Duration { return sized(time.Hour, 5*time.Minute) }

// sized returns a test's full count or duration, or the smaller one for the race detector's -short run.
func sized[T int | uint64 | time.Duration](full, short T) T {
	if testing.Short() {
		return min(full, short)
	}
	return full
}
