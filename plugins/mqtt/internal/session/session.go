// SPDX-License-Identifier: Apache-2.0

// Package session combines the parts of an MQTT session: the client, the
// subscriptions, and the incoming and outgoing messages.
package session

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/outbox"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// Config configures a [Session]. New connects the parts to each other.
type Config struct {
	Client client.Config
	Intake intake.Config
	Outbox outbox.Config

	Persistent bool          // the session should outlive this process
	Expiry     time.Duration // the session expiry that was requested
	// State is called with the session's state. The session is up while it is connected and the broker is
	// not refusing any resubscribe. State must not block or call the session.
	State func(up bool, reason string)
	Log   *slog.Logger
}

// Session is one MQTT session, across reconnects.
type Session struct {
	c        Config
	instance carry.Instance
	client   *client.Client
	in       *intake.Intake
	out      *outbox.Outbox
	subs     *subscriptions
	limits   atomic.Pointer[client.Limits] // the broker's limits on the latest connection
}

// New returns a session that is not yet connected.
func New(c Config) *Session {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.State == nil {
		c.State = func(bool, string) {}
	}
	s := &Session{c: c, instance: carry.NewInstance(), subs: newSubscriptions(c.Log, c.State)}
	c.Intake.Instance = s.instance
	s.in = intake.New(c.Intake)
	c.Outbox.Returns = s.in.Returns
	s.out = outbox.New(c.Outbox)
	c.Client.Handler = (*handler)(s)
	s.client = client.New(c.Client)
	return s
}

// Instance returns the session's ID, which is stored in the carry of each delivery.
func (s *Session) Instance() carry.Instance { return s.instance }

// Outbox returns the publishing half.
func (s *Session) Outbox() *outbox.Outbox { return s.out }

// Start connects, retrying transient failures until ctx ends.
func (s *Session) Start(ctx context.Context) error { return s.client.Start(ctx) }

// Route is a registered filter.
type Route struct {
	session *Session
	route   *intake.Route
	sub     *sub
}

// Route registers a filter and starts queueing its messages. Register the filters of a
// persistent session before Start.
func (s *Session) Route(f Filter) *Route {
	wire := f.Wire()
	rt := s.in.Route(intake.Filter{Wire: wire, Filter: f.Name, Identifier: topic.Identifier(wire), QoS: f.QoS})
	return &Route{session: s, route: rt, sub: s.subs.declare(f, rt)}
}

// Subscribe waits for the broker's grant and returns a new receiver and its QoS.
func (r *Route) Subscribe(ctx context.Context) (*intake.Receiver, byte, error) {
	if f := r.session.subs.subscribe(ctx, r.sub); f != nil {
		return nil, 0, f
	}
	return r.route.Open(), r.session.subs.qos(r.sub), nil
}

// Leave is called after the last receiver closes. It unsubscribes unless the session
// is persistent.
func (r *Route) Leave() {
	if r.session.c.Persistent {
		r.session.subs.abandon(r.sub)
	} else {
		r.session.subs.unsubscribe(r.sub, nil)
	}
}

// Unsubscribe removes the filter at the broker, even from a persistent session. done may be nil. It is called
// when the broker has answered, or at once if there is nothing to ask, but not after a disconnect.
func (r *Route) Unsubscribe(done func()) { r.session.subs.unsubscribe(r.sub, done) }

// Forget unsubscribes and deletes the route.
func (r *Route) Forget() {
	r.session.subs.unsubscribe(r.sub, nil)
	r.session.subs.remove(r.sub)
	r.route.Remove()
}

// Persistent reports whether the broker granted a persistent session. Call it after
// Start.
func (s *Session) Persistent() bool { return s.c.Persistent && s.limits.Load().SessionExpiry > 0 }

// ResponseInformation returns the broker's prefix for reply topics, if any. Call it
// after Start.
func (s *Session) ResponseInformation() string { return s.limits.Load().ResponseInformation }

// Close waits for unconfirmed publishes and disconnects. If abandoned is true, the host has died. Close then
// triggers the will and does not wait, because a reconnect would evict the next process with this client id.
func (s *Session) Close(ctx context.Context, abandoned bool) error {
	s.subs.end(fault.Closed("subscribe"))
	var err error
	if abandoned {
		s.out.Fail(fault.Closed("publish"))
		err = s.client.CloseWithWill(ctx)
	}
	err = errors.Join(err, s.out.Close(ctx))
	if !abandoned {
		err = errors.Join(err, s.disconnect(ctx))
	}
	s.in.Close()
	return err
}

// disconnect closes the client. It triggers a will that shares the birth message's topic, because that
// topic would otherwise keep showing the service as online.
func (s *Session) disconnect(ctx context.Context) error {
	will, birth := s.c.Client.Connect.WillMessage, s.c.Outbox.Birth
	if will != nil && birth != nil && will.Topic == birth.Message.Name {
		return s.client.CloseWithWill(ctx)
	}
	return s.client.Close(ctx)
}

// handler implements [client.Handler].
type handler Session

// Up resubscribes before it resends publishes, so that retry copies do not arrive before their subscription.
func (h *handler) Up(l *client.Link) {
	server := l.Server()
	if last := h.limits.Swap(&server); last == nil || last.SessionExpiry != server.SessionExpiry {
		h.checkExpiry(time.Duration(server.SessionExpiry) * time.Second)
	}
	h.in.Up(l, intake.Session{Present: l.Present(), Persistent: h.c.Persistent && server.SessionExpiry > 0})
	h.subs.up(l, l.Present(), server)
	h.out.Up(l, outbox.Server{
		Present: l.Present(), ReceiveMaximum: int(server.ReceiveMaximum), MaximumQoS: server.MaximumQoS,
		NoRetain: !server.Retain, MaxPacket: int(server.MaxPacket),
	})
}

func (h *handler) Message(l *client.Link, p *packets.Publish, identifiers []uint32) error {
	return h.in.Message(l, p, identifiers)
}

func (h *handler) Packet(l *client.Link, p packets.Packet) error {
	switch p := p.(type) {
	case *packets.Suback:
		return h.subs.acked(packets.SUBACK, &packet.Suback{ID: p.PacketID, Codes: p.Reasons, Reason: p.Properties.ReasonString})
	case *packets.Unsuback:
		return h.subs.acked(packets.UNSUBACK, &packet.Suback{ID: p.PacketID, Codes: p.Reasons})
	case *packets.Pubrel:
		h.in.Pubrel(l, p.PacketID)
		return nil
	default:
		return h.out.Ack(l, new(packet.AckOf(p)))
	}
}

func (h *handler) Progress(*client.Link) { h.out.Flush() }

func (h *handler) Down(l *client.Link, err error) {
	h.subs.down()
	end, code := endOf(err)
	h.out.Down(l, end, code)
	h.in.Down(l)
	if !errors.Is(err, client.ErrClosed) {
		h.c.State(false, err.Error())
	}
}

func (h *handler) Retrying(f *core.Fault) { h.c.State(false, f.Error()) }

func (h *handler) Fatal(f *core.Fault) {
	h.c.State(false, f.Error())
	h.subs.end(f)
	// The pending publishes did not cause the failure. Report it as an outage, so that the host makes them
	// wait instead of using up their attempts.
	h.out.Fail(&core.Fault{Code: core.FaultUnavailable, Transient: true, Message: f.Message, Diagnostics: f.Diagnostics})
	h.in.Fail(f)
}

func (h *handler) checkExpiry(granted time.Duration) {
	if granted < h.c.Expiry {
		h.c.Log.Warn("the broker granted a shorter session expiry than requested; messages are lost after a longer outage",
			"session_expiry", h.c.Expiry.String(), "granted", granted.String(), "fix", "raise the broker's limit, or lower session_expiry")
	}
}
