// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/pluginapi"
)

// DestinationFaults make the destination "next" fail until the returned function is called.
var DestinationFaults = map[string]func(*memory.Broker) (end func()){
	"missing":    refusing(memory.PublishRefused, core.FaultNotFound, false),
	"forbidden":  refusing(memory.PublishRefused, core.FaultDenied, false),
	"full":       refusing(memory.PublishRefused, core.FaultExhausted, true),
	"leaderless": refusing(memory.PublishUnknown, core.FaultTimeout, true),
	"silent":     func(b *memory.Broker) func() { return b.HoldReceipts("next") },
}

// Outage is a service that reads "orders", with one attempt for each message, and publishes to
// another endpoint. It runs in a synctest bubble.
type Outage struct {
	*Service
	In     *Queues
	Out    *memory.Broker
	Orders *host.Subscription
	To     core.Destination
	Gate   *Gate
	Runs   atomic.Int32
}

// Gate controls a transport's restarts. Shut makes Connect block, and Broken makes Configure fail.
type Gate struct {
	pluginapi.Transport
	Shut, Broken atomic.Bool
}

func (g *Gate) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	if g.Broken.Load() {
		return nil, ErrBroken
	}
	e, err := g.Transport.Configure(s)
	return gated{e, g}, err
}

type gated struct {
	pluginapi.Endpoint
	g *Gate
}

func (e gated) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	for e.g.Shut.Load() {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return e.Endpoint.Connect(ctx, resume)
}

func (o *Outage) Forward() {
	host.Handle(o.Orders, func(context.Context, *host.Message[[]byte]) error {
		o.Runs.Add(1)
		return nil
	}, host.MaxAttempts(1), host.Forward(o.To))
}

func (o *Outage) PublishWith() {
	p := host.To[[]byte](o.Host, o.To)
	host.Handle(o.Orders, func(_ context.Context, m *host.Message[[]byte]) error {
		o.Runs.Add(1)
		return p.PublishWith(m, m.Value)
	}, host.MaxAttempts(1), host.Publishes(p))
}

func (o *Outage) Publish() {
	p := host.To[[]byte](o.Host, o.To)
	host.Handle(o.Orders, func(ctx context.Context, m *host.Message[[]byte]) error {
		_, err := p.Publish(ctx, m.Value)
		return err
	}, host.MaxAttempts(1))
}

func (o *Outage) CrashPlugin() {
	o.Gate.Shut.Store(true)
	o.Crash("out")
	synctest.Wait()
}

func (o *Outage) Disconnect() {
	o.Out.Down()
	synctest.Wait()
}

func (o *Outage) End() {
	o.Gate.Shut.Store(false)
	o.Out.Up()
	time.Sleep(time.Minute)
}

func (o *Outage) Put(n int) (texts []string) {
	for i := range n {
		texts = append(texts, strconv.Itoa(i))
	}
	o.In.Put("orders", texts...)
	time.Sleep(time.Second)
	return texts
}

func (o *Outage) Published() (texts []string) {
	for _, m := range o.Out.Published("next") {
		texts = append(texts, string(m.Payload))
	}
	return texts
}

func (o *Outage) Counters() host.Counters { return o.Health().Endpoints[0].Subscriptions[0].Counters }

func refusing(status memory.PublishStatus, code core.FaultCode, transient bool) func(*memory.Broker) func() {
	return func(b *memory.Broker) func() {
		b.FailPublishes("next", memory.PublishFault{
			Status: status, Times: hosttest.Always, Fault: &core.Fault{Code: code, Transient: transient, Message: "injected"},
		})
		return func() { b.Heal("next") }
	}
}

// NewOutage returns an Outage with the defaults of [NewService]. optional makes the endpoint "out" optional.
func NewOutage(t *testing.T, optional bool, opts ...host.Option) *Outage {
	return newOutage(t, NewService(t, append(opts, host.WithConnectLimit(24*time.Hour))...), optional)
}

// NewOutageWithoutJournal returns an Outage whose dead letters go to the queue "dead" of In.
func NewOutageWithoutJournal(t *testing.T) *Outage {
	deadLetters := host.WithDefaults(host.DeadLetterTo(Dest("in", "dead")))
	return newOutage(t, NewServiceWithoutJournal(deadLetters, host.WithConnectLimit(24*time.Hour)), false)
}

func newOutage(t *testing.T, s *Service, optional bool) *Outage {
	o := &Outage{Service: s, In: NewQueues(), Out: memtest.Broker(t)}
	o.Gate = &Gate{Transport: transport.New(transport.Dial(o.Out.Dial))}
	o.Orders = Attach(o.Host, "in", o.In).Subscription("orders")
	o.To = o.Endpoint("out", host.Plugin{InProcess: o.Gate, Optional: optional}, settings.Settings{Address: "in process"}).To("next")
	return o
}

// LongWait returns how much fake time a test waits to show that nothing changes. It is shorter with -short,
// because the host's polling makes fake time slow under the race detector.
func LongWait() time.Duration { return Sized(time.Hour, 5*time.Minute) }

// Sized returns a test's full count or duration, or the smaller one for the race detector's -short run.
func Sized[T int | uint64 | time.Duration](full, short T) T {
	if testing.Short() {
		return min(full, short)
	}
	return full
}
