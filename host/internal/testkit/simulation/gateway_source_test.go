// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/pluginapi"
)

// The capabilities of MQTT at QoS 1, with a persistent session.
var (
	mqttSession    = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Order: core.OrderTotal, Exclusive: true}
	mqttShared     = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Order: core.OrderNone}
	mqttPublishing = core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeText, Drops: true}
)

// profile returns the capabilities of the subscription. Replicas use a shared subscription.
func (g *gateway) profile() core.Capabilities {
	if g.Replicas > 1 {
		return mqttShared
	}
	return mqttSession
}

// gatewayPlugin is the transport of either endpoint of a gateway.
type gatewayPlugin struct {
	profile core.Capabilities
	connect func() (pluginapi.Conn, error)
}

func (gatewayPlugin) Describe() pluginapi.Spec {
	return pluginapi.Spec{Name: "simulated", Version: "test", Ceilings: []core.Capabilities{mqttSession}, Publishing: mqttPublishing, LinkStates: true}
}

func (t gatewayPlugin) Configure(pluginapi.Settings) (pluginapi.Endpoint, error) { return t, nil }

func (t gatewayPlugin) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	return pluginapi.Inspection{
		Registrations: slices.Repeat([]pluginapi.RegistrationReport{{Profiles: []core.Capabilities{t.profile}}}, len(u.Registrations)),
		Destinations:  slices.Repeat([]pluginapi.TargetReport{{Publishing: mqttPublishing}}, len(u.Destinations)),
	}
}

func (t gatewayPlugin) Connect(context.Context, []byte) (pluginapi.Conn, error) { return t.connect() }

// localBroker is a persistent session on a broker like Mosquitto. It sends messages up to the
// receive maximum, queues as many again, and drops the rest.
type localBroker struct {
	queued  []*reading
	unacked []*reading
	unread  int           // how many of the newest unacked messages the host has not fetched yet
	wake    chan struct{} // nil without a subscriber
}

// send passes queued messages to the plugin.
func (b *localBroker) send(receiveMaximum int) {
	if b.wake == nil {
		return
	}
	n := min(len(b.queued), receiveMaximum-len(b.unacked))
	b.unacked = append(b.unacked, b.queued[:n]...)
	b.queued = b.queued[n:]
	b.unread += n
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

func (b *localBroker) disconnect() { b.wake, b.unread = nil, len(b.unacked) }

func (g *gateway) publish() {
	for _, r := range g.readings {
		time.Sleep(g.publishTime(r.number) - g.now())
		g.locked(func() { g.enqueue(r) })
	}
}

// enqueue gives a new message to its replica's session. The caller holds g.mu.
func (g *gateway) enqueue(r *reading) {
	b := &r.replica.source
	if len(b.queued) == g.SourceLimit {
		r.dropped = true
		when := "while the uplink works"
		if g.nextCut().At <= g.now() {
			when = "during an outage"
		}
		g.fail(checkOverflow, r, "was dropped %s, at %v", when, g.now())
		return
	}
	g.record(history.Published, r, "to "+r.topic)
	if r.replica.offline == nil && g.entries == 0 && r.replica.uplink.isRunning() {
		g.disturbed = false
	}
	r.publishedAt = g.now()
	r.mayBeOvertaken = g.disturbed
	b.queued = append(b.queued, r)
	b.send(g.SourceLimit)
}

// localConn is a connection to the local broker. It lasts as long as its process.
type localConn struct{ p *gatewayProcess }

func (p *gatewayProcess) connectLocal() (pluginapi.Conn, error) { return localConn{p}, nil }

func (localConn) ReportLink(report func(pluginapi.LinkState)) { report(pluginapi.LinkState{Up: true}) }

func (localConn) Close(context.Context) ([]byte, error) { return nil, nil }

func (localConn) Publish(context.Context, []pluginapi.Outgoing, func(int, pluginapi.Receipt)) {
	panic("a gateway without a journal has dead-lettered a healthy message")
}

func (c localConn) Subscribe(context.Context, pluginapi.Registration) (pluginapi.Subscription, error) {
	g, b := c.p.g, &c.p.replica.source
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := c.p.life.Err(); err != nil {
		return nil, err
	}
	b.wake = make(chan struct{}, 1)
	b.send(g.SourceLimit)
	return localSubscription{c.p, b.wake}, nil
}

type localSubscription struct {
	p    *gatewayProcess
	wake chan struct{}
}

func (s localSubscription) Profiles() []core.Capabilities {
	return []core.Capabilities{s.p.g.profile()}
}

func (localSubscription) Close(context.Context) error { return nil }

func (s localSubscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	for {
		if taken := s.take(room); len(taken) > 0 {
			return pluginapi.Batch{Deliveries: taken}, nil
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return pluginapi.Batch{}, ctx.Err()
		}
	}
}

func (s localSubscription) take(room pluginapi.Room) (taken []pluginapi.Delivery) {
	g, b := s.p.g, &s.p.replica.source
	g.mu.Lock()
	defer g.mu.Unlock()
	for s.p.life.Err() == nil && b.unread > 0 && len(taken) < room.Messages && room.Bytes > 0 {
		r := b.unacked[len(b.unacked)-b.unread]
		b.unread--
		m := g.encode(r)
		room.Bytes -= int64(m.Size())
		taken = append(taken, pluginapi.Delivery{Handle: r, Message: m})
	}
	return taken
}

// Settle treats every verdict as an ack, because the profile allows no other.
func (s localSubscription) Settle(_ context.Context, verdicts []pluginapi.Verdict) []pluginapi.Result {
	g, b := s.p.g, &s.p.replica.source
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.p.life.Err() == nil {
		for _, v := range verdicts {
			i := slices.Index(b.unacked, v.Handle.(*reading))
			g.record(history.Acked, b.unacked[i], "")
			b.unacked[i].acked = true
			b.unacked = slices.Delete(b.unacked, i, i+1)
		}
		b.send(g.SourceLimit)
	}
	return slices.Repeat([]pluginapi.Result{{Status: pluginapi.ResultDone}}, len(verdicts))
}
