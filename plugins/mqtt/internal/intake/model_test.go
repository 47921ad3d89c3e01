// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// The states of a message's delivery to one filter.
const (
	partNone   = iota // not delivered to the host yet
	partHanded        // in flight at the host
	partAcked
	partReleased // released by the host
)

// modelMessage tracks one message as the simulated server and host see it.
type modelMessage struct {
	n       int
	qos     byte
	id      uint16
	wires   []string
	parts   map[string]int
	life    int             // the number of resends that the intake must treat as a new message
	runs    map[string]int  // the number of deliveries to each filter
	excused map[string]bool // filters whose only receiver closed before receiving the message
	link    uint64          // the number of the link that last carried the message
	arrived bool            // the server has sent the message at least once
	written bool            // the intake has written the message's PUBACK or PUBREC
	state   string          // the server's view: "sent", "received" (PUBREL is next), "over" (acked), "given up" or "lost"
}

func (m *modelMessage) text() string { return fmt.Sprintf("m%d", m.n) }

func (m *modelMessage) all(part int) bool {
	for _, w := range m.wires {
		if m.parts[w] != part {
			return false
		}
	}
	return true
}

// model runs an intake between a simulated server and a simulated host.
type model struct {
	*fixture
	r              *rand.Rand
	receiveMaximum int
	wires          []string
	receivers      map[string][]*receiver
	repeatedOn     map[string]uint64 // the latest link on which each filter got a resent message as a new one
	all            []*modelMessage
	session        []*modelMessage // the server's unacked messages, oldest first
	nextID         uint16
	unread         []string // acks that the server has not read yet
	inFlight       []*modelDelivery
	memory         []func()
	trace          []string
}

type modelDelivery struct {
	rc     *receiver
	wire   string
	m      *modelMessage
	life   int
	handle any
}

// set records the delivery's new state, unless its message has since been resent or lost.
func (d *modelDelivery) set(part int) {
	if d.life == d.m.life && d.m.parts[d.wire] == partHanded && d.m.state != "lost" {
		d.m.parts[d.wire] = part
	}
}

func TestModel(t *testing.T) {
	rounds := 120
	if testing.Short() {
		rounds = 30
	}
	for seed := range uint64(rounds) {
		newModel(t, seed).run()
		if t.Failed() {
			return
		}
	}
}

func newModel(t *testing.T, seed uint64) *model {
	r := rand.New(rand.NewPCG(seed, 1))
	m := &model{r: r, receiveMaximum: 1 + r.IntN(8), wires: []string{"a/#", "a/b", "+/b"}, receivers: map[string][]*receiver{}}
	m.repeatedOn = map[string]uint64{}
	m.fixture = newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = m.receiveMaximum }, memoryLeft(int64(seed%4)*4000))
	for i, w := range m.wires {
		rt := m.route(w, 2)
		for range 1 + i%2 {
			m.receivers[w] = append(m.receivers[w], &receiver{t: t, Receiver: rt.Open()})
		}
	}
	m.up(intake.Session{Persistent: true})
	m.note("seed %d, at most %d", seed, m.receiveMaximum)
	return m
}

func (m *model) note(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	from := max(0, len(m.trace)-80)
	m.t.Fatalf("%s\n%s\n%s", m.trace[0], strings.Join(m.trace[from:], "\n"), fmt.Sprintf(format, args...))
}

func (m *model) run() {
	for range 200 {
		switch k := m.r.IntN(100); {
		case k < 25:
			m.sendSome()
		case k < 50:
			m.receiveSome()
		case k < 72:
			m.ackSome()
		case k < 78:
			m.releaseOne()
		case k < 80:
			m.sendAgain()
		case k < 82:
			m.reopen()
		case k < 90:
			m.serverReads(len(m.unread))
		case k < 96:
			m.reconnect(true)
		case k < 98:
			m.reconnect(false)
		default:
			m.checkPayloads()
		}
		m.checkAcks()
		if s := m.in.CheckTotals(); s != "" {
			m.fail("%s", s)
		}
	}
	m.settleAll()
}

// reopen closes a random receiver and opens a new one for the same filter.
func (m *model) reopen() {
	w := m.wires[m.r.IntN(len(m.wires))]
	rcs := m.receivers[w]
	i := m.r.IntN(len(rcs))
	m.note("receiver %d of %s is closed, another one opened", i, w)
	rcs[i].StopIntake()
	for _, x := range m.all {
		if len(rcs) == 1 && x.runs[w] == 0 {
			x.excused[w] = true
		}
	}
	rcs[i].Close()
	m.inFlight = slices.DeleteFunc(m.inFlight, func(d *modelDelivery) bool {
		if d.rc == rcs[i] {
			d.set(partReleased)
		}
		return d.rc == rcs[i]
	})
	rcs[i] = m.open(w, 2)
}

// receiveSome receives up to four messages from a random receiver.
func (m *model) receiveSome() {
	w := m.wires[m.r.IntN(len(m.wires))]
	rc := m.receivers[w][m.r.IntN(len(m.receivers[w]))]
	m.receiveAt(w, rc, pluginapi.Room{Messages: m.r.IntN(5), Bytes: 1 << 20})
}

func (m *model) receiveAt(w string, rc *receiver, room pluginapi.Room) bool {
	b, ok, err := rc.Take(room)
	if err != nil {
		m.fail("receive: %v", err)
	}
	if len(b.Deliveries) > room.Messages {
		m.fail("%d deliveries, and the room is %d", len(b.Deliveries), room.Messages)
	}
	for _, v := range b.Voids {
		for _, h := range v.Handles {
			m.void(rc, h, v.Returns)
		}
	}
	for i := range b.Deliveries {
		m.deliver(w, rc, &b.Deliveries[i])
	}
	if len(b.Deliveries) > 0 {
		m.memory = append(m.memory, m.payloadCheck(b))
	}
	return ok
}

// payloadCheck returns a function that fails the test if later batches have overwritten b.
func (m *model) payloadCheck(b pluginapi.Batch) func() {
	var payloads [][]byte
	var were []string
	for i := range b.Deliveries {
		payloads = append(payloads, b.Deliveries[i].Message.Payload)
		were = append(were, string(b.Deliveries[i].Message.Payload))
	}
	return func() {
		for i, p := range payloads {
			if string(p) != were[i] {
				m.fail("payload %q has become %q", were[i], p)
			}
		}
	}
}

func (m *model) checkPayloads() {
	for _, f := range m.memory {
		f()
	}
	m.memory = nil
}

func (m *model) deliver(w string, rc *receiver, d *pluginapi.Delivery) {
	var n int
	if _, err := fmt.Sscanf(string(d.Message.Payload), "m%d", &n); err != nil {
		m.fail("payload %q", d.Message.Payload)
	}
	x := m.all[n]
	m.note("%s is delivered to %s, profile %d", x.text(), w, d.Profile)
	x.runs[w]++
	if !slices.Contains(x.wires, w) {
		m.fail("%s is not for %s", x.text(), w)
	}
	if x.qos == 0 || x.state == "lost" || x.state == "given up" {
		if x.runs[w] > 1 && x.qos == 0 || d.Profile != intake.ProfileNoAcks && x.state != "given up" {
			m.fail("%s (%s) is delivered to %s %d times, with profile %d", x.text(), x.state, w, x.runs[w], d.Profile)
		}
		if d.Profile == intake.ProfileNoAcks {
			x.parts[w] = partAcked
			return
		}
	}
	if x.state == "over" || x.parts[w] != partNone || d.Profile != intake.ProfileAcks {
		m.fail("%s (%s) is delivered to %s, which has had it: %v, profile %d", x.text(), x.state, w, x.parts, d.Profile)
	}
	x.parts[w] = partHanded
	m.inFlight = append(m.inFlight, &modelDelivery{rc, w, x, x.life, d.Handle})
}

func (m *model) void(rc *receiver, h any, returns bool) {
	i := slices.IndexFunc(m.inFlight, func(d *modelDelivery) bool { return d.handle == h && d.rc == rc })
	if i < 0 {
		m.fail("got a void for a delivery that is not in flight")
	}
	d := m.inFlight[i]
	m.note("%s of %s is void, returns %v", d.m.text(), d.wire, returns)
	m.inFlight = slices.Delete(m.inFlight, i, i+1)
	if returns != (d.m.state != "lost") && d.m.state != "given up" {
		m.fail("%s (%s) is void, returns %v", d.m.text(), d.m.state, returns)
	}
}

func (m *model) ackSome() {
	for range 1 + m.r.IntN(3) {
		if len(m.inFlight) > 0 {
			m.ackOne(m.r.IntN(len(m.inFlight)))
		}
	}
}

func (m *model) ackOne(i int) {
	d := m.inFlight[i]
	m.inFlight = slices.Delete(m.inFlight, i, i+1)
	status := d.rc.ack(delivery{handle: d.handle})[0]
	m.note("ack %s of %s: %d", d.m.text(), d.wire, status)
	if status == pluginapi.ResultStale {
		// A stale result means that a void is pending. Restore the delivery, so that m.void can find it.
		m.inFlight = append(m.inFlight, d)
		for m.receiveAt(d.wire, d.rc, pluginapi.Room{}) {
		}
		if slices.Contains(m.inFlight, d) {
			m.fail("the ack was stale, but no void followed")
		}
		return
	}
	d.set(partAcked)
	m.dropVoid(d)
}

// dropVoid processes the pending voids. It skips the void for d, because the host has just settled d.
func (m *model) dropVoid(d *modelDelivery) {
	b, _, _ := d.rc.Take(pluginapi.Room{})
	for _, v := range b.Voids {
		for _, h := range v.Handles {
			if h != d.handle {
				m.void(d.rc, h, v.Returns)
			}
		}
	}
}

func (m *model) releaseOne() {
	if len(m.inFlight) == 0 {
		return
	}
	i := m.r.IntN(len(m.inFlight))
	d := m.inFlight[i]
	m.inFlight = slices.Delete(m.inFlight, i, i+1)
	m.note("release %s of %s", d.m.text(), d.wire)
	d.rc.release(delivery{handle: d.handle})
	d.set(partReleased)
	m.dropVoid(d)
}

// settleAll acks everything that remains, then checks how often each message was delivered.
func (m *model) settleAll() {
	m.note("the end")
	for range 6 {
		for w, rcs := range m.receivers {
			for _, rc := range rcs {
				for m.receiveAt(w, rc, ampleRoom) {
				}
			}
		}
		for len(m.inFlight) > 0 {
			m.ackOne(0)
		}
		m.serverReads(1 << 20)
		var list []serverPacket
		for _, x := range m.session {
			if x.state == "received" {
				list = append(list, pubrel(x.id))
			}
		}
		m.send(list...)
		m.serverReads(1 << 20)
		if len(m.session) > 0 { // released messages are redelivered only after a reconnect
			m.reconnect(true)
		}
	}
	if len(m.session) > 0 {
		m.fail("%s (%s, %v) is never acked", m.session[0].text(), m.session[0].state, m.session[0].parts)
	}
	for _, x := range m.all {
		for _, w := range x.wires {
			switch {
			case x.excused[w] && (x.qos == 0 || x.state == "lost"):
			case x.runs[w] == 0 && x.state != "given up":
				m.fail("%s (%s) never came to %s", x.text(), x.state, w)
			case x.qos == 2 && x.runs[w] > 1+x.life:
				m.fail("%s came to %s %d times", x.text(), w, x.runs[w])
			}
		}
	}
	m.checkPayloads()
	if s := m.in.State(); s.Flight != 0 || s.Volatile != 0 {
		m.fail("final state: %+v", s)
	}
}
