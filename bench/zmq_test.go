// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

func BenchmarkZeroMQ(b *testing.B) {
	for _, network := range []zmqNetwork{"tcp", "ipc"} {
		compare(b, "consume-"+string(network), 80_000,
			variant{"default", network.consume},
			variant{"zmq4", network.libraryConsume})
	}
	tcp := zmqNetwork("tcp")
	compare(b, "publish-tcp", 100_000, variant{"default", tcp.publish}, variant{"zmq4", tcp.libraryPublish})
}

type zmqNetwork string

// ends returns the settings for both ends of a new queue.
func (n zmqNetwork) ends(s *sample) (pull, push settings.Settings) {
	address := fmt.Sprint("tcp://127.0.0.1:", freeport.Hold(s))
	if n == "ipc" {
		address = "ipc://" + filepath.Join(tempdir.Short(s), "queue")
	}
	return settings.Settings{Pattern: settings.PatternQueue, Bind: address},
		settings.Settings{Pattern: settings.PatternQueue, Connect: []string{address}}
}

func (n zmqNetwork) consume(s *sample) {
	pull, push := n.ends(s)
	m := s.service(s.plugin("zmq"), pull).consume("orders")
	s.runPeer(peer{Transport: "zmq", Settings: push, Name: "orders", Publish: s.n})
	m.report()
}

func (n zmqNetwork) libraryConsume(s *sample) {
	pull, push := n.ends(s)
	socket, m := zmq4.NewPull(s.ctx), s.meter(payloadSize)
	defer socket.Close()
	s.check(socket.Listen(pull.Bind))
	go func() {
		for range s.n {
			msg, err := socket.Recv()
			if err != nil {
				s.abort(err)
				return
			}
			m.add(msg.Frames[len(msg.Frames)-1])
		}
	}()
	s.runPeer(peer{Transport: "zmq", Settings: push, Name: "orders", Publish: s.n})
	m.report()
}

func (n zmqNetwork) publish(s *sample) {
	pull, push := n.ends(s)
	s.runPeer(peer{Transport: "zmq", Settings: pull, Name: "orders"})
	s.service(s.plugin("zmq"), push).publish("orders")
}

func (n zmqNetwork) libraryPublish(s *sample) {
	pull, _ := n.ends(s)
	s.runPeer(peer{Transport: "zmq", Settings: pull, Name: "orders"})
	socket, m := zmq4.NewPush(s.ctx), s.meter(payloadSize)
	defer socket.Close()
	s.check(socket.Dial(pull.Bind))
	msg := zmq4.NewMsgFrom([]byte("orders"), nil, payload)
	for range s.n {
		s.check(socket.SendMulti(msg)) // SendMulti is faster than Send, which writes each frame separately
		m.add(payload)
	}
	m.report()
}
