// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// senders maps each pattern to the socket type of the peer that sends to a subscription.
var senders = map[string]zmq4.SocketType{
	settings.PatternQueue: zmq4.Push, settings.PatternFanOut: zmq4.Pub, settings.PatternRPC: zmq4.Dealer,
}

var ping = string(zmtp.AppendPing(nil, 0, nil))

const lateHeartbeat = "its heartbeat waited behind unread messages"

// expectPong reads until a PONG arrives, skipping subscription messages.
func (p *rawPeer) expectPong() {
	p.t.Helper()
	for {
		command, _, err := p.read()
		if err != nil {
			p.t.Fatal(err)
		}
		if command == zmtp.CommandPong {
			return
		}
	}
}

func TestFirstPingInTheSocketBufferIsAnsweredWhileHandlersAreBusy(t *testing.T) {
	t.Parallel()
	for pattern, kind := range senders {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			b := connect(t, binds(pattern, anyPort), reading("jobs"))
			p := dialPeer(t, b.address(), kind, "")
			p.writeRaw(strings.Repeat("\x01\x04jobs\x01\x00\x00\x01x", 2))
			b.take(b.subscribe("jobs"), 1)
			p.send("jobs", "", strings.Repeat("x", 40<<10))
			p.writeRaw(ping)
			p.expectPong()
		})
	}
}

func TestFirstPingInTheReadBufferIsAnsweredWhileHandlersAreBusy(t *testing.T) {
	for pattern, kind := range senders {
		t.Run(pattern, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, p := connectToPipe(t, settings.Settings{Pattern: pattern}, reading("jobs"), kind)
				p.writeRaw("\x00\x01x" + ping)
				for range 3 {
					expectDuration(t, 250*time.Millisecond, p.expectPong)
				}
			})
		})
	}
}

// The plugin must not ping such a sender. A ZMTP 3.0 peer may reject a ping, and a ping resets the
// connection if the sender has already closed its socket.
func TestSenderWithoutHeartbeatsIsSentNothingWhileHandlersAreBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue}, reading("jobs"), zmq4.Push)
		p.send("jobs", "", "1")
		_ = p.nc.SetReadDeadline(time.Now().Add(30 * time.Second))
		if command, _, err := p.read(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %q, %v, want nothing", command, err)
		}
	})
}

func TestDisconnectAfterAHiddenFirstPingIsLogged(t *testing.T) {
	for name, c := range map[string]struct {
		busy, heartbeat time.Duration
		last            string
		want            int
	}{
		"long stall":        {busy: 1001 * time.Millisecond, last: ping, want: 1},
		"short stall":       {busy: 999 * time.Millisecond, last: ping},
		"peer never pinged": {busy: 2 * time.Second},
		"heartbeat is set":  {busy: 2 * time.Second, last: ping, heartbeat: time.Second},
	} {
		for pattern, kind := range senders {
			t.Run(name+"/"+pattern, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b, p := connectToPipe(t, settings.Settings{Pattern: pattern, Heartbeat: core.Duration(c.heartbeat)}, reading("jobs"), kind)
					p.send("jobs", "", "1")
					p.writeRaw(c.last + "\x01\x04jobs\x01\x00\x00\x012") // the endpoint has stopped reading, so these bytes stay unread
					time.Sleep(c.busy)
					b.take(b.subscribe("jobs"), 2)
					p.nc.Close()
					synctest.Wait()
					if got := b.log.Lines("level=WARN", lateHeartbeat, "set heartbeat"); len(got) != c.want {
						t.Errorf("got %d warnings, want %d:\n%s", len(got), c.want, b.log)
					}
				})
			})
		}
	}
}
