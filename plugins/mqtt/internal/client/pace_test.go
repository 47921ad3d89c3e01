// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/longshore-go/longshore/plugins/internal/coalesce"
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
			s.pacer.Record(1, start) // busy, for so long a pause
			change(l)
			if s.pace(); time.Since(start) >= pause {
				t.Error("the read paused")
			}
		})
	}
}
