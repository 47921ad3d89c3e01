// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

func TestPeerThatAsksForAuthenticationIsDisconnected(t *testing.T) {
	for _, mechanism := range []string{"PLAIN", "CURVE"} {
		t.Run(mechanism, func(t *testing.T) {
			b := newBystander(t, binds(settings.PatternQueue, anyPort))
			p := dialRaw(t, b.reader.address())
			greeting := "\xff\x00\x00\x00\x00\x00\x00\x00\x01\x7f\x03\x00" + mechanism + strings.Repeat("\x00", 15+1+31)
			p.writeRaw(greeting + "\x04\x12\x05HELLO\x05admin\x06secret" + "\x01\x04jobs\x00\x05smile")
			p.expectDisconnect(mechanism)
			waittest.Until(t, "the peer is logged", func() bool {
				return len(b.reader.log.Lines("WARN", "peer=tcp://"+p.nc.LocalAddr().String(), mechanism)) == 1
			})
			b.expectDelivery(t)
		})
	}
	t.Run("peer hangs up after the greeting", func(t *testing.T) {
		b := newBystander(t, binds(settings.PatternQueue, anyPort))
		p := dialRaw(t, b.reader.address())
		p.writeRaw("\xff\x00\x00\x00\x00\x00\x00\x00\x01\x7f") // imitate libzmq, which hangs up here if the mechanisms differ
		if runtime.GOOS == "windows" {
			p.nc.(*net.TCPConn).CloseWrite() // Close resets the connection, which would discard the greeting
		} else {
			p.nc.Close()
		}
		waittest.Until(t, "the peer is logged", func() bool {
			return len(b.reader.log.Lines("WARN", "peer=tcp://"+p.nc.LocalAddr().String(), "PLAIN, CURVE")) == 1
		})
		b.expectDelivery(t)
	})
}

// Every message of a bound queue fails, and the host publishes a copy to the same queue. Credit is freed
// only when the copy is confirmed, so this would deadlock if copies had to wait behind the senders.
func TestCopiesToOwnQueueDoNotDeadlockUnderLoad(t *testing.T) {
	const total, window, producers = 30_000, 64, 4
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	s := b.subscribe("jobs")
	for range producers {
		p := dialPeer(t, b.address(), zmq4.Push, "")
		go func() {
			flood := []byte(strings.Repeat("\x01\x04jobs\x01\x00\x00\x04work", 1000))
			for {
				if _, err := p.nc.Write(flood); err != nil {
					return // the endpoint closed, or the write timed out
				}
			}
		}()
	}
	room := pluginapi.Room{Messages: window, Bytes: servicetest.AmpleRoom.Bytes}
	for handled := 0; handled < total; {
		batch, err := s.Receive(b.ctx, room)
		if err != nil {
			t.Fatalf("stalled after %d messages: %v", handled, err)
		}
		handled += len(batch.Deliveries)
		copies := make([]pluginapi.Outgoing, 0, len(batch.Deliveries))
		for _, d := range batch.Deliveries {
			if d.Message.Name != "jobs" || string(d.Message.Payload) != "work" {
				t.Fatalf("received %s", fmt.Sprint(servicetest.Texts(batch.Deliveries)))
			}
			copies = append(copies, pluginapi.Outgoing{Message: d.Message, Purpose: pluginapi.PurposeRetry})
		}
		b.mustPublish(copies...)
		if batch.Memory != nil {
			batch.Memory.Release()
		}
	}
}
