// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

func TestReceiveMaximumIsCounted(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 2 })
	rc := b.open("a", 2)
	b.up(intake.Session{})
	for round := range uint16(5) { // each round reuses the slots that acks and PUBRELs have freed
		b.send(q1(2*round+1, "a", "x", "a"), q2(2*round+2, "a", "x", "a"))
		rc.mustAck(rc.all()...)
		want(t, "slots", b.in.State().Flight, 1)
		b.send(pubrel(2*round + 2))
	}
	want(t, "slots", b.in.State().Flight, 0)
	b.send(q2(1, "a", "x", "a"), q2(2, "a", "y", "a"))
	rc.mustAck(rc.all()...)
	b.resumeSession() // a PUBREL for a message from an earlier link frees no slot on this one
	b.send(pubrel(1))
	want(t, "slots", b.in.State().Flight, 0)
	b.send(q2(2, "a", "y", "a").resent(), q1(3, "a", "z", "a"))
	want(t, "slots", b.in.State().Flight, 2)
	want(t, "abort code", b.link.abortCode(), byte(0))
}

// Queued messages of a lost session count against the QoS 0 limit, not the next link's receive maximum.
func TestBeyondTheWindowOfALostSession(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 1 })
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"), q1(2, "a", "2", "a"), q1(3, "a", "3", "a"))
	b.loseSession()
	want(t, "mismatch in totals", b.in.CheckTotals(), "")
	want(t, "deliveries", texts(rc.all()), []string{"a 1", "a 2", "a 3"})
}

func TestLargeBacklogWaitsOnDisk(t *testing.T) {
	for name, writable := range map[string]bool{"writable": true, "no temporary directory": false} {
		t.Run(name, func(t *testing.T) {
			dir, wantOnDisk, wantWarning := t.TempDir(), 19, false
			if !writable {
				dir, wantOnDisk, wantWarning = filepath.Join(dir, "missing"), 0, true
			}
			t.Setenv(osfile.TempDirVariable, dir)
			b := newFixture(t)
			rc := b.open("a", 1)
			b.up(intake.Session{})
			payload := func(i int) string { return strings.Repeat(string(rune('a'+i)), 4<<20) }
			for i := range 20 {
				b.send(q1(uint16(i+1), "a", payload(i), "a"))
			}
			want(t, "payloads on disk", rc.OnDisk(), wantOnDisk)
			want(t, "warning", len(b.log.Lines(osfile.TempDirVariable)) > 0, wantWarning)
			files, _ := os.ReadDir(dir)
			want(t, "visible files", len(files), 0)
			all := rc.all()
			want(t, "deliveries", len(all), 20)
			for i, d := range all {
				want(t, "payload is intact", d.text == "a "+payload(i), true)
			}
		})
	}
}
