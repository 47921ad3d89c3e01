// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// memoryLeft leaves the intake only n bytes of the shared memory limit. Further messages spill to disk.
func memoryLeft(n int64) func(*intake.Config) {
	return func(c *intake.Config) {
		c.Resident = new(atomic.Int64)
		c.Resident.Store(intake.MaxResident - n)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestQueuedMessagesUseBoundedMemory(t *testing.T) {
	for name, tt := range map[string]struct{ messages, topic, payload, header, emptyHeaders int }{
		"large payloads": {messages: 60, payload: 500_000},
		"small payloads": {messages: 15_000, payload: 1000},
		"long topics":    {messages: 500, topic: 60_000},
		"large headers":  {messages: 500, header: 60_000},
		"many headers":   {messages: 100, emptyHeaders: 10_000},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			b.open("#", 1)
			b.up(intake.Session{})
			before := liveHeap()
			for i := range tt.messages {
				s := q1(uint16(i+1), strings.Repeat("a", 1+tt.topic), strings.Repeat("x", tt.payload), "#")
				s.count = strings.Repeat("1", tt.header)
				p, identifiers := s.publish()
				p.Properties.User = append(p.Properties.User, make([]packets.User, tt.emptyHeaders)...)
				if err := b.in.Message(b.link, p, identifiers); err != nil {
					t.Fatal(err)
				}
			}
			if got := (liveHeap() - before) >> 20; got > 12 {
				t.Errorf("the queue uses %d MiB, want at most 12", got)
			}
		})
	}
}

func TestSpilledMessageIsUnchanged(t *testing.T) {
	b := newFixture(t, memoryLeft(1))
	rc := b.open("#", 2)
	b.up(intake.Session{})
	longest := strings.Repeat("é", 32767) + "x"
	for id := range uint16(2) {
		p := &packets.Publish{
			Topic: longest, Payload: []byte("payload"), QoS: 2, PacketID: id + 1, Retain: true, Duplicate: true,
			Properties: &packets.Properties{
				ContentType: "text/plain", ResponseTopic: "reply", CorrelationData: []byte{0, 0xff},
				User: []packets.User{{Key: "k", Value: longest}, {Key: "k"}, {Key: "invalid", Value: "\xff"}},
			},
		}
		if err := b.in.Message(b.link, p, nil); err != nil {
			t.Fatal(err)
		}
	}
	want(t, "on disk", rc.OnDisk(), 1)
	all := rc.all()
	resident, spilled := all[0], all[1]
	want(t, "text", spilled.text, resident.text)
	want(t, "headers", spilled.headers, resident.headers)
	want(t, "fault", spilled.fault.Error(), resident.fault.Error())
	want(t, "packet identifier", spilled.carry.ID, 2)
	want(t, "QoS", spilled.carry.QoS, 2)
}

func TestMessagesThatLeaveTheQueueFreeTheirSpace(t *testing.T) {
	for name, leave := range map[string]func(*fixture, *receiver){
		"delivered but never acked": func(_ *fixture, rc *receiver) { rc.all() },
		"resumed session":           func(b *fixture, _ *receiver) { b.resumeSession() },
		"closed":                    func(b *fixture, _ *receiver) { b.in.Close() },
		"expired": func(_ *fixture, rc *receiver) {
			time.Sleep(time.Second)
			rc.all()
		},
		"unsubscribed": func(b *fixture, rc *receiver) {
			rc.Close()
			b.route("a", 1).Remove()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var resident atomic.Int64
				b := newFixture(t, func(c *intake.Config) { c.Resident = &resident })
				rc := b.open("a", 1)
				b.up(intake.Session{})
				for id := range uint16(3) {
					b.send(serverPacket{topic: "a", payload: strings.Repeat("x", 4<<20), qos: 1, id: id + 1, expiry: 1})
				}
				want(t, "on disk", rc.OnDisk(), 2)
				leave(b, rc)
				files, _ := b.in.Files()
				want(t, "files", files, 0)
				want(t, "memory", resident.Load(), 0)
			})
		})
	}
}

func TestPausedSubscriptionPinsNoFiles(t *testing.T) {
	b := newFixture(t, memoryLeft(0))
	paused, busy := b.open("paused", 1), b.open("busy", 1)
	b.up(intake.Session{})
	var waiting []string
	for id := range uint16(40) {
		b.send(q1(id+1, "paused", fmt.Sprint(id)), q1(100, "busy", strings.Repeat("x", 1<<20)))
		waiting = append(waiting, fmt.Sprint("paused ", id))
		busy.mustAck(busy.one())
		if files, size := b.in.Files(); files > 3 || size > 9<<20 {
			t.Fatalf("got %d files with %d bytes, want at most 3 with 9 MiB", files, size)
		}
	}
	want(t, "deliveries", texts(paused.all()), waiting)
}

func TestFailedCompactionLosesNothing(t *testing.T) {
	b := newFixture(t, memoryLeft(0))
	paused, busy := b.open("paused", 1), b.open("busy", 1)
	b.up(intake.Session{})
	for id := range uint16(3) {
		b.send(q1(id+1, "paused", fmt.Sprint(id)), q1(id+100, "busy", strings.Repeat("x", 4<<20)))
	}
	dir := t.TempDir()
	t.Setenv(osfile.TempDirVariable, filepath.Join(dir, "missing"))
	busy.skip(3)
	_, size := b.in.Files()
	want(t, "MiB on disk", size>>20, 12)

	t.Setenv(osfile.TempDirVariable, dir)
	b.send(q1(200, "busy", "x"))
	busy.skip(1)
	_, size = b.in.Files()
	want(t, "MiB on disk after recovery", size>>20, 8)
	want(t, "deliveries", texts(paused.all()), []string{"paused 0", "paused 1", "paused 2"})
}
