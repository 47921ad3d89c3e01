// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"fmt"
	"io"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// window limits the messages that wait for a receipt, as a host does.
const window = 1024

// paced publishes b.N messages. The constant window limits how many may wait for a receipt.
func paced(b *testing.B, size int, publish func(m *core.Message, t sendqueue.Ticket)) {
	free := make(chan struct{}, window)
	for range window {
		free <- struct{}{}
	}
	t := sendqueue.Ticket{Done: func(int, pluginapi.Receipt) { free <- struct{}{} }}
	m := &core.Message{Name: "orders", Payload: make([]byte, size)}
	b.SetBytes(int64(size))
	b.ReportAllocs()
	for b.Loop() {
		<-free
		publish(m, t)
	}
	for range window {
		<-free
	}
}

func BenchmarkPush(b *testing.B) {
	for _, size := range []int{64, 512, 16 << 10} {
		b.Run(fmt.Sprintf("%dB", size), func(b *testing.B) {
			push := NewPush(Config{})
			l := listen(b, zmq4.Push, sendqueue.Limits{}, push.Serve)
			go io.Copy(io.Discard, join(b, l.address, zmq4.Pull, "").conn.NetConn())
			waittest.Until(b, "the peer is attached", func() bool { return push.peers() == 1 })
			paced(b, size, push.Publish)
			push.Close(b.Context())
		})
	}
}

// BenchmarkPub publishes as fast as a host's window allows, and reports the percentage of dropped messages.
func BenchmarkPub(b *testing.B) {
	for _, n := range []int{1, 8, 64} {
		for _, size := range []int{512, 16 << 10} {
			b.Run(fmt.Sprintf("%d/%dB", n, size), func(b *testing.B) {
				memory := &sendqueue.Memory{}
				pub := NewPub(Config{Memory: memory})
				l := listen(b, zmq4.Pub, sendqueue.Limits{Memory: memory}, pub.Serve)
				for range n {
					go io.Copy(io.Discard, subscriberOf(b, pub, l.address, "").conn.NetConn())
				}
				paced(b, size, pub.Publish)
				dropped, _ := pub.Totals()
				b.ReportMetric(float64(dropped)/float64(n)/float64(b.N)*100, "dropped-%")
				pub.Close(b.Context())
			})
		}
	}
}
