// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// ampleRoom is enough credit for any batch.
var ampleRoom = pluginapi.Room{Messages: 1 << 16, Bytes: 1 << 40}

// link is a fake connection that records the acks sent on it.
type link struct {
	number uint64

	mu      sync.Mutex
	out     []packet.Ack
	dead    bool
	ended   error
	code    byte
	flushes int // the number of Flush calls
}

func (l *link) Number() uint64 { return l.number }

func (l *link) Ack(a packet.Ack) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.dead {
		l.out = append(l.out, a)
	}
	return !l.dead
}

func (l *link) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushes++
}

func (l *link) Abort(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bad, _ := errors.AsType[*packet.ProtocolError](err)
	l.ended, l.code, l.dead = bad, bad.Code, true
}

// die makes the link drop all further acks.
func (l *link) die() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dead = true
}

// abortCode returns the reason code that the link was aborted with, or 0.
func (l *link) abortCode() byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.code
}

// fixture holds an Intake under test. The test acts as the MQTT server.
type fixture struct {
	t     testing.TB
	in    *intake.Intake
	links uint64
	link  *link // the most recent link
	log   *logtest.Log
}

// instance is the carry.Instance of every fixture.
var instance = carry.Instance{1, 2, 3, 4, 5, 6, 7, 8}

func newFixture(t testing.TB, change ...func(*intake.Config)) *fixture {
	b := &fixture{t: t, log: new(logtest.Log)}
	c := intake.Config{
		Log: slog.New(slog.NewTextHandler(b.log, nil)), Instance: instance,
		ReceiveMaximum: 1000, QoS0Messages: 65536, QoS0Bytes: 64 << 20,
	}
	for _, f := range change {
		f(&c)
	}
	b.in = intake.New(c)
	t.Cleanup(b.in.Close)
	return b
}

// route returns the route for a filter. The subscription identifier is derived from the filter's text.
func (b *fixture) route(wire string, qos byte) *intake.Route {
	filter := wire
	if rest, ok := strings.CutPrefix(wire, "$share/"); ok {
		_, filter, _ = strings.Cut(rest, "/")
	}
	return b.in.Route(intake.Filter{Wire: wire, Filter: filter, Identifier: subscriptionID(wire), QoS: qos})
}

// open opens a receiver on the route for a filter.
func (b *fixture) open(wire string, qos byte) *receiver {
	return &receiver{t: b.t, Receiver: b.route(wire, qos).Open()}
}

func (b *fixture) up(s intake.Session) *link {
	b.links++
	b.link = &link{number: b.links}
	b.in.Up(b.link, s)
	return b.link
}

func (b *fixture) down() {
	b.link.die()
	b.in.Down(b.link)
}

// resumeSession reconnects to a server that still has the session.
func (b *fixture) resumeSession() *link {
	b.down()
	return b.up(intake.Session{Present: true, Persistent: true})
}

// loseSession reconnects to a server that has lost the session.
func (b *fixture) loseSession() *link {
	b.down()
	return b.up(intake.Session{Persistent: true})
}

// send passes packets to the intake. A protocol error ends the link.
func (b *fixture) send(list ...serverPacket) {
	for _, s := range list {
		if s.release {
			b.in.Pubrel(b.link, s.id)
			continue
		}
		p, identifiers := s.publish()
		if err := b.in.Message(b.link, p, identifiers); err != nil {
			b.link.Abort(err)
			return
		}
	}
}

// takeAcks returns and clears the acks sent on the current link, formatted like "PUBACK 1".
func (b *fixture) takeAcks() []string { return b.link.take() }

func (l *link) take() (list []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.out {
		s := fmt.Sprintf("%s %d", packet.Name(a.Type), a.ID)
		if a.Code != 0 {
			s += fmt.Sprintf(" 0x%02X", a.Code)
		}
		list = append(list, s)
	}
	l.out = nil
	return list
}

// receiver wraps a Receiver under test. The test acts as the host.
type receiver struct {
	*intake.Receiver
	t testing.TB
}

// delivery is a copy of a pluginapi.Delivery that stays valid after the next batch.
type delivery struct {
	text    string
	handle  any
	profile uint32
	carry   carry.Carry
	headers core.Headers
	fault   *core.Fault
}

// receive returns the deliveries and voids that are available without waiting.
func (r *receiver) receive(room pluginapi.Room) (list []delivery, voids []pluginapi.Void) {
	r.t.Helper()
	for room.Messages > 0 || len(voids) == 0 {
		b, ok, err := r.Take(room)
		if err != nil {
			r.t.Fatalf("receive: %v", err)
		}
		if !ok {
			break
		}
		for i := range b.Deliveries {
			list = append(list, r.take(&b.Deliveries[i]))
		}
		voids = append(voids, b.Voids...)
		room.Messages -= len(b.Deliveries)
	}
	return list, voids
}

// all returns the available deliveries, and fails the test if there are voids.
func (r *receiver) all() []delivery {
	r.t.Helper()
	list, voids := r.receive(ampleRoom)
	if len(voids) > 0 {
		r.t.Fatalf("voids %v", voids)
	}
	return list
}

// one returns the available delivery, and fails the test unless there is exactly one.
func (r *receiver) one() delivery {
	r.t.Helper()
	list := r.all()
	if len(list) != 1 {
		r.t.Fatalf("%d deliveries, want 1: %v", len(list), texts(list))
	}
	return list[0]
}

func (r *receiver) take(d *pluginapi.Delivery) delivery {
	r.t.Helper()
	c, ok := carry.Parse(d.Carry)
	if !ok || c.Instance != instance {
		r.t.Errorf("carry %x", d.Carry)
	}
	return delivery{
		text: d.Message.Name + " " + string(d.Message.Payload), handle: d.Handle, profile: d.Profile,
		carry: c, headers: d.Message.Headers.Clone(), fault: d.Undecodable,
	}
}

// ack acks deliveries and returns the results.
func (r *receiver) ack(list ...delivery) []pluginapi.ResultStatus {
	r.t.Helper()
	var vs []pluginapi.Verdict
	for _, g := range list {
		vs = append(vs, pluginapi.Verdict{Handle: g.handle, Kind: core.VerdictAck})
	}
	var out []pluginapi.ResultStatus
	for _, res := range r.Settle(r.t.Context(), vs) {
		out = append(out, res.Status)
	}
	return out
}

// mustAck acks deliveries, and fails the test unless every result is ResultDone.
func (r *receiver) mustAck(list ...delivery) {
	r.t.Helper()
	for i, s := range r.ack(list...) {
		if s != pluginapi.ResultDone {
			r.t.Fatalf("ack of %q: result %d, want DONE", list[i].text, s)
		}
	}
}

func (r *receiver) release(list ...delivery) {
	var handles []any
	for _, g := range list {
		handles = append(handles, g.handle)
	}
	r.Release(handles)
}

func texts(list []delivery) []string {
	var out []string
	for _, g := range list {
		out = append(out, g.text)
	}
	return out
}
