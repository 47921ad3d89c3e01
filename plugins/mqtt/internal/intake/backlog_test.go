// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// overrun returns a fixture with 65 MiB of messages queued for "a". That fills the memory allowed beyond
// the receive maximum, so further messages are spooled to disk.
func overrun(t *testing.T, s intake.Session) (*fixture, *receiver) {
	t.Helper()
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 1 })
	rc := b.open("a", 1)
	b.up(s)
	p, identifiers := q1(0, "a", strings.Repeat("x", 1<<20), "a").publish()
	for id := range uint16(65) {
		next := *p
		next.PacketID = 100 + id
		if err := b.in.Message(b.link, &next, identifiers); err != nil {
			t.Fatal(err)
		}
	}
	want(t, "spooled", b.in.Spooled(), 0)
	return b, rc
}

// skip receives and discards n deliveries.
func (r *receiver) skip(n int) {
	r.t.Helper()
	for range n {
		if b, _, err := r.Take(pluginapi.Room{Messages: 1, Bytes: 1}); len(b.Deliveries) != 1 {
			r.t.Fatalf("no delivery: %v", err)
		}
	}
}

func TestBacklogWaitsOnDiskAndKeepsItsOrder(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(osfile.TempDirVariable, dir)
	synctest.Test(t, func(t *testing.T) {
		b, rc := overrun(t, intake.Session{})
		other := b.open("b", 1)
		full := serverPacket{topic: "a", payload: "1", qos: 1, id: 1, dup: true, retain: true, count: "3", expiry: 60, filters: []string{"a", "b"}}
		expires := serverPacket{topic: "a", payload: "late", qos: 1, id: 2, expiry: 1, filters: []string{"a"}}
		b.send(full, expires, q2(3, "a", "", "a"), q0("b", "now", "b"))
		want(t, "spooled", b.in.Spooled(), 3)
		want(t, "QoS 0", texts(other.all()), []string{"b now"})
		files, _ := os.ReadDir(dir)
		want(t, "visible files", len(files), 0)
		time.Sleep(time.Second)
		rc.skip(65)
		b.send(q1(4, "a", "4", "a"))
		all := rc.all()
		want(t, "deliveries", texts(all), []string{"a 1", "a ", "a 4"})
		want(t, "headers", len(all[0].headers), 3)
		want(t, "second route", texts(other.all()), []string{"a 1"})
		want(t, "expired", b.in.Counters().Expired, uint64(1))
		want(t, "abort code", b.link.abortCode(), byte(0))
		want(t, "mismatch in totals", b.in.CheckTotals(), "")
	})
}

func TestBacklogEndsWithItsLink(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(*fixture) *link
		lost uint64
	}{"resumed session": {(*fixture).resumeSession, 0}, "lost session": {(*fixture).loseSession, 2}} {
		t.Run(name, func(t *testing.T) {
			b, _ := overrun(t, intake.Session{Persistent: true})
			b.send(q1(1, "a", "1", "a"), q1(2, "a", "2", "a"))
			tt.end(b)
			other := b.open("b", 1)
			b.send(q1(1, "b", "new", "b"))
			want(t, "deliveries", texts(other.all()), []string{"b new"})
			want(t, "spooled", b.in.Spooled(), 0)
			want(t, "lost", b.in.Counters().Unread, tt.lost)
		})
	}
}

func TestBacklogWithoutATemporaryDirectoryEndsTheLink(t *testing.T) {
	t.Setenv(osfile.TempDirVariable, filepath.Join(t.TempDir(), "missing"))
	b, _ := overrun(t, intake.Session{})
	b.send(q1(1, "a", "1", "a"))
	want(t, "abort code", b.link.abortCode(), packet.CodeReceiveMaximum)
	want(t, "names the fix", strings.Contains(b.link.ended.Error(), osfile.TempDirVariable), true)
}

func TestIdenticalMessagesBeyondTheReceiveMaximumAreDistinct(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 1 })
	rc := b.open("a", 1)
	b.up(intake.Session{Present: true})
	b.send(q1(7, "a", "x", "a").resent(), q1(8, "a", "x", "a").resent(), q1(7, "a", "x", "a").resent())
	rc.mustAck(rc.all()...)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 7", "PUBACK 8", "PUBACK 7"})
}

func TestAckedMessageDoesNotReturnWithItsReusedIdentifier(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "first", "a"))
	first := rc.one()
	rc.mustAck(first)
	b.send(q1(7, "a", "second", "a"))
	second := rc.one()
	b.resumeSession()
	want(t, "returns", []bool{b.in.Returns(&first.carry), b.in.Returns(&second.carry)}, []bool{false, true})
}

func TestMessageThatReusesAnIdentifierBeforePUBRELIsDelivered(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 2)
	b.up(intake.Session{})
	first, second := q2(7, "a", "first", "a"), q1(7, "a", "second", "a")
	b.send(first)
	rc.mustAck(rc.one())

	b.resumeSession() // the broker has not received the PUBREC
	b.send(first.resent(), second.resent())
	rc.mustAck(rc.one())
	want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
	b.send(pubrel(7))
	want(t, "acks after PUBREL", b.takeAcks(), []string{"PUBCOMP 7", "PUBACK 7"})
	want(t, "final state", b.in.State(), intake.State{})
}

// The test simulates Mosquitto 2.0.11, which reuses packet identifiers as it sends its whole queue, and
// applies each ack to the oldest message with that identifier.
func TestReusedIdentifiersNeverAckAnUnhandledMessage(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum, c.OrderedAcks = 1, rapid.Bool().Draw(r, "ordered") })
		rc := b.open("a", 2)
		b.up(intake.Session{})
		var queue []serverPacket // the broker's queue; the release field is set on messages that await PUBCOMP
		var held []delivery
		handled := map[string]bool{}
		for i := range 12 {
			queue = append(queue, serverPacket{topic: "a", payload: fmt.Sprint(i), id: uint16(i%3 + 1), qos: rapid.ByteRange(1, 2).Draw(r, "qos")})
		}
		b.send(queue...)
		broker := func() {
			for acks := b.link.out; len(acks) > 0; acks = b.link.out {
				a := acks[0]
				b.link.out = acks[1:]
				i := slices.IndexFunc(queue, func(s serverPacket) bool { return s.id == a.ID })
				if i < 0 || !handled["a "+queue[i].payload] {
					r.Fatalf("%s %d, with %+v at the broker", packet.Name(a.Type), a.ID, queue)
				}
				switch name, m := packet.Name(a.Type), &queue[i]; {
				case name == "PUBREC" && m.qos == 2:
					m.release = true
					b.send(*m)
				case name == "PUBACK" && m.qos == 1, name == "PUBCOMP" && m.release:
					queue = slices.Delete(queue, i, i+1)
				default:
					r.Fatalf("%s for %+v", name, m)
				}
			}
		}
		receive := func() {
			list, _ := rc.receive(ampleRoom)
			held = append(held, list...)
		}
		ack := func(i int) {
			handled[held[i].text] = true
			rc.ack(held[i])
			held = slices.Delete(held, i, i+1)
		}
		for _, step := range rapid.SliceOfN(rapid.IntRange(0, 7), 0, 30).Draw(r, "steps") {
			receive()
			switch {
			case step == 0:
				b.resumeSession()
				for _, s := range queue {
					b.send(s.resent())
				}
			case step < 3:
				broker()
			case len(held) > 0:
				ack(rapid.IntRange(0, len(held)-1).Draw(r, "ack"))
			}
			if why := b.in.CheckTotals(); why != "" {
				r.Fatal(why)
			}
		}
		for receive(); len(held) > 0; {
			ack(0)
		}
		broker()
		if len(queue) > 0 || b.link.abortCode() != 0 {
			r.Fatalf("the broker keeps %+v; the link ended with %v", queue, b.link.ended)
		}
	})
}
