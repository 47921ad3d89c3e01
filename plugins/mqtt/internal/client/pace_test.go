// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/plugins/internal/coalesce"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestReadsDoNotPauseWhereThatHoldsUpOtherTraffic(t *testing.T) {
	const pause = time.Minute
	for name, change := range map[string]func(*Link){
		"a publish": func(l *Link) { l.out.publishEnd.Add(1) },
		"QoS 0":     func(l *Link) { l.in.qos0++ },
		"TLS":       func(l *Link) { l.socket.stream = new(tls.Conn) },
	} {
		t.Run(name, func(t *testing.T) {
			tcp := new(net.TCPConn)
			l := &Link{in: new(reader), out: newWriter(nil), socket: socket{stream: tcp, tcp: tcp}}
			s, start := source{link: l, pacer: coalesce.Pacer{Pause: pause}}, time.Now()
			s.pacer.Record(1, start.Add(-time.Second))
			s.pacer.Record(1, start) // two reads a second apart count as a busy connection, since the pause is a minute
			change(l)
			s.pace()
			if time.Since(start) >= pause {
				t.Error("the read paused")
			}
		})
	}
}

func TestLowLatencyTurnsOffReadPauses(t *testing.T) {
	for lowLatency, want := range map[bool]time.Duration{false: time.Millisecond, true: 0} {
		c := New(Config{Addresses: make([]Address, 1), LowLatency: lowLatency})
		if got := c.times.readPause; got != want {
			t.Errorf("LowLatency %v: got a pause of %v, want %v", lowLatency, got, want)
		}
	}
}

// On one core, the plugin receives new credit from the host only while its goroutines are idle. The synctest
// clock also advances only when they are idle, so elapsed time proves that the reader yielded.
func TestQoS0BurstLeavesASingleCoreIdleWithinEachWindow(t *testing.T) {
	const window = 1024
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		r := new(reader)
		for n := range 3 {
			start := time.Now()
			for range window {
				if _, err := r.scan(packet.Frame(publish)); err != nil {
					t.Fatal(err)
				}
				r.routing.Done()
			}
			if time.Since(start) == 0 {
				t.Errorf("the reader was never idle during window %d", n)
			}
		}
	})
}
