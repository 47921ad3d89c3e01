// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// wide is room for anything.
var wide = pluginapi.Room{Messages: 1 << 16, Bytes: 1 << 40}

// link records the acks that are sent on it.
type link struct {
	number uint64

	mu     sync.Mutex
	out    []packet.Ack
	dead   bool
	ended  error
	code   byte
	pieces int // calls of Flush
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
	l.pieces++
}

func (l *link) Abort(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bad, _ := errors.AsType[*packet.ProtocolError](err)
	l.ended, l.code, l.dead = bad, bad.Code, true
}

// die makes what is written be lost.
func (l *link) die() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dead = true
}

// over returns the code that the link was ended with, 0 = it was not.
func (l *link) over() byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.code
}

// bench is an intake whose server is the test.
type bench struct {
	t     testing.TB
	in    *intake.Intake
	links uint64
	link  *link // the last one
	log   *logged
}

// instance is that of all tests.
var instance = carry.Instance{1, 2, 3, 4, 5, 6, 7, 8}

func newBench(t testing.TB, change ...func(*intake.Config)) *bench {
	b := &bench{t: t, log: new(logged)}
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

// route is one whose identifier is made of its wire form.
func (b *bench) route(wire string, qos byte) *intake.Route {
	filter := wire
	if rest, ok := strings.CutPrefix(wire, "$share/"); ok {
		_, filter, _ = strings.Cut(rest, "/")
	}
	return b.in.Route(intake.Filter{Wire: wire, Filter: filter, Identifier: number(wire), QoS: qos})
}

// open is a route with one receiver.
func (b *bench) open(wire string, qos byte) *receiver {
	return &receiver{t: b.t, Receiver: b.route(wire, qos).Open()}
}

func (b *bench) up(s intake.Session) *link {
	b.links++
	b.link = &link{number: b.links}
	b.in.Up(b.link, s)
	return b.link
}

func (b *bench) down() {
	b.link.die()
	b.in.Down(b.link)
}

// again is a new link to a server that has the session.
func (b *bench) again() *link {
	b.down()
	return b.up(intake.Session{Present: true, Persistent: true})
}

// lost is a new link to a server that has no session.
func (b *bench) lost() *link {
	b.down()
	return b.up(intake.Session{Persistent: true})
}

// send passes packets to the intake. A protocol error ends the link.
func (b *bench) send(list ...sent) {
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

// answers takes what was written to a link, as "PUBACK 1".
func (b *bench) answers() []string { return b.link.take() }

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

// receiver is a subscription with a host that is the test.
type receiver struct {
	*intake.Receiver
	t testing.TB
}

// got is one delivery, whose memory goes back at once.
type got struct {
	text    string
	handle  any
	profile uint32
	carry   carry.Carry
	headers core.Headers
	fault   *core.Fault
}

// receive returns what can be had now.
func (r *receiver) receive(room pluginapi.Room) (list []got, voids []pluginapi.Void) {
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

// all returns the deliveries that can be had now, and fails where there are voids.
func (r *receiver) all() []got {
	r.t.Helper()
	list, voids := r.receive(wide)
	if len(voids) > 0 {
		r.t.Fatalf("voids %v", voids)
	}
	return list
}

// one returns the only delivery that can be had now.
func (r *receiver) one() got {
	r.t.Helper()
	list := r.all()
	if len(list) != 1 {
		r.t.Fatalf("%d deliveries, want 1: %v", len(list), texts(list))
	}
	return list[0]
}

func (r *receiver) take(d *pluginapi.Delivery) got {
	r.t.Helper()
	c, ok := carry.Parse(d.Carry)
	if !ok || c.Instance != instance {
		r.t.Errorf("carry %x", d.Carry)
	}
	return got{
		text: d.Message.Name + " " + string(d.Message.Payload), handle: d.Handle, profile: d.Profile,
		carry: c, headers: d.Message.Headers.Clone(), fault: d.Undecodable,
	}
}

// ack acks deliveries and returns the results.
func (r *receiver) ack(list ...got) []pluginapi.ResultStatus {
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

// done acks deliveries, each of which is there.
func (r *receiver) done(list ...got) {
	r.t.Helper()
	for i, s := range r.ack(list...) {
		if s != pluginapi.ResultDone {
			r.t.Fatalf("ack of %q: result %d, want DONE", list[i].text, s)
		}
	}
}

func (r *receiver) letGo(list ...got) {
	var handles []any
	for _, g := range list {
		handles = append(handles, g.handle)
	}
	r.Release(handles)
}

func texts(list []got) []string {
	var out []string
	for _, g := range list {
		out = append(out, g.text)
	}
	return out
}

// logged keeps what is logged.
type logged struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all.Write(p)
}

// lines are those with a text in them.
func (l *logged) lines(text string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []string
	for line := range strings.Lines(l.all.String()) {
		if strings.Contains(line, text) {
			list = append(list, line)
		}
	}
	return list
}
