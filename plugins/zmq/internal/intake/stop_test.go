// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// After Stop, Undelivered counts the messages that were already read, and those that arrive before the
// sender disconnects.
func TestStopCountsUndeliveredMessages(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{Name: "jobs"}, nil)
	p, idle := b.dial(zmq4.Push, ""), b.dial(zmq4.Push, "")
	b.served(2)
	p.send("jobs", "m0", "m1", "m2", "m3")
	b.texts(1, pluginapi.Room{Messages: 1, Bytes: 1 << 20})
	waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == 1 })
	raw := message.Append(nil, &core.Message{Payload: make([]byte, 1000)}, "jobs")
	p.write(raw) // this message is still unread when Stop is called
	loopback(t, b.in, "own", pluginapi.PurposeApplication)
	loopback(t, b.in, "copy", pluginapi.PurposeRetry)
	b.in.Stop()
	b.in.Stop()
	for _, r := range []*remote{p, idle} {
		if _, err := r.nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the peer read %v, want EOF", err)
		}
	}
	p.send("jobs", "m5") // this message arrives during the shutdown
	p.write(raw[:700])
	for _, r := range []*remote{p, idle} {
		r.nc.Close()
		if err := waittest.Receive(t, b.ends); err != nil {
			t.Errorf("Serve returns %v, want nil", err)
		}
	}
	size := func(payload int) int64 { return int64(len("jobs") + payload) }
	want := intake.Undelivered{Messages: 5, Bytes: 4*size(2) + size(1000) + 700, Loopback: 2}
	if got := b.in.Undelivered(); got != want {
		t.Errorf("left %+v, want %+v", got, want)
	}
	if _, err := b.in.Receive(t.Context(), unlimited); !errors.Is(err, io.EOF) {
		t.Errorf("Receive returns %v, want io.EOF", err)
	}
	f := b.in.PublishLoopback(core.Message{Name: "jobs"}, pluginapi.PurposeRetry)
	if f == nil || f.Code != core.FaultClosed || f.Transient || !strings.Contains(f.Message, "jobs") {
		t.Errorf("publishing to it is refused with %v", f)
	}
}

// A peer that ignores our half-close is eventually closed, and counted as cut off.
func TestAPeerThatStaysIsCutOff(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	b.served(1)
	b.in.Stop()
	p.send("jobs", "m0")
	waittest.Until(t, "the unread messages are counted", func() bool { return b.in.Undelivered().Messages == 1 })
	b.served(1)[0].Close(peering.ErrClosed)
	if err := waittest.Receive(t, b.ends); err != nil {
		t.Errorf("Serve returns %v, want nil", err)
	}
	if got := b.in.Undelivered(); got.CutOff != 1 {
		t.Errorf("left %+v, want one that was cut off", got)
	}
}

// If a handshake completes after Stop, that peer's messages are also counted as undelivered.
func TestPeerThatConnectsAfterStopIsCounted(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	b.in.Stop()
	p := b.dial(zmq4.Push, "")
	p.send("jobs", "m0", "m1")
	p.nc.Close()
	if err := waittest.Receive(t, b.ends); err != nil {
		t.Errorf("Serve returns %v, want nil", err)
	}
	if got := b.in.Undelivered(); got.Messages != 2 {
		t.Errorf("left %+v, want 2 messages", got)
	}
}

// A ROUTER's peers stay connected after Stop, because replies may still be due. Their PINGs are answered,
// new requests are counted as undelivered, and disconnects are noticed.
func TestRequestersStayConnectedAfterStop(t *testing.T) {
	b := listen(t, zmq4.Router, intake.Options{Source: intake.Source{ReplyTo: true}}, nil)
	p, late := b.dial(zmq4.Dealer, "a"), b.dial(zmq4.Dealer, "b")
	b.served(2)
	p.send("sum", "m0", "m1")
	waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == 1 })
	b.in.Stop()
	p.send("sum", "m2")
	p.write(zmtp.AppendPing(nil, 0, []byte("there?")))
	var f zmtp.Frames
	p.next(&f)
	if f.Command != zmtp.CommandPong || string(f.Body) != "there?" {
		t.Errorf("a PING is answered with %s %q", f.Command, f.Body)
	}
	p.nc.Close()
	if err := waittest.Receive(t, b.ends); !errors.Is(err, io.EOF) {
		t.Errorf("Serve returned %v after the peer disconnected, want io.EOF", err)
	}
	if got := b.in.Undelivered(); got.Messages != 3 {
		t.Errorf("left %+v, want 3 messages", got)
	}
	for _, peer := range b.served(2) {
		if string(peer.Conn.PeerIdentity()) == "b" {
			peer.Close(errors.New("closed"))
		}
	}
	if err := waittest.Receive(t, b.ends); err == nil {
		t.Error("Serve returned nil after the peer was closed")
	}
	late.nc.Close()
	// A peer that connects after Stop is treated the same way.
	b.dial(zmq4.Dealer, "c").send("sum", "m3")
	waittest.Until(t, "the unread messages are counted", func() bool { return b.in.Undelivered().Messages == 4 })
}

// Stop races with Receive. Every message is either received or counted as undelivered.
func TestStopWithManyPeers(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	const peers = 200
	var all []*remote
	for range peers {
		p := b.dial(zmq4.Push, "")
		p.send("jobs", "m0", "m1")
		all = append(all, p)
	}
	waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == peers })
	received := make(chan int)
	go func() {
		n := 0
		for {
			batch, err := b.in.Receive(t.Context(), pluginapi.Room{Messages: 7, Bytes: 1 << 20})
			n += len(batch.Deliveries)
			if err != nil {
				received <- n
				return
			}
		}
	}()
	waittest.Until(t, "messages are flowing", func() bool { return b.in.Counters().Messages > 100 })
	b.in.Stop()
	for _, p := range all {
		p.nc.Close()
		if err := waittest.Receive(t, b.ends); err != nil {
			t.Errorf("Serve returns %v", err)
		}
	}
	if got := b.in.Undelivered().Messages + <-received; got != 2*peers {
		t.Errorf("%d messages were received or left, want %d", got, 2*peers)
	}
}

// expectEnd fails the test unless Receive returns io.EOF, although it has no room.
func (b *fixture) expectEnd() {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	if _, err := b.in.Receive(ctx, pluginapi.Room{}); !errors.Is(err, io.EOF) {
		b.t.Errorf("Receive returns %v, want io.EOF", err)
	}
}

func TestDrainDeliversUntilTheSenderCloses(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	p.send("jobs", "p 0")
	waittest.Until(t, "the peer has messages ready", func() bool { return b.in.Ready() == 1 })
	b.in.Drain(time.Hour)
	if _, err := p.nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the peer read %v, want EOF", err)
	}
	p.send("jobs", "p 1")
	p.nc.Close()
	inOrder(t, b.texts(2, unlimited))
	b.expectEnd()
}

func TestDrainGivesUpOnASilentPeer(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	b.dial(zmq4.Push, "").send("jobs", "p 0")
	b.texts(1, unlimited)
	b.in.Drain(time.Millisecond)
	b.expectEnd()
}

// A requester stays connected for its replies, so there is no disconnect to wait for.
func TestDrainDoesNotWaitForRequesters(t *testing.T) {
	b := listen(t, zmq4.Router, intake.Options{Source: intake.Source{ReplyTo: true}}, nil)
	p := b.dial(zmq4.Dealer, "a")
	p.send("sum", "p 0", "p 1")
	waittest.Until(t, "the peer has messages ready", func() bool { return b.in.Ready() == 1 })
	b.in.Drain(time.Hour)
	inOrder(t, b.texts(2, unlimited))
	b.expectEnd()
	p.write(zmtp.AppendPing(nil, 0, nil))
	var f zmtp.Frames
	p.next(&f)
	if f.Command != zmtp.CommandPong {
		t.Errorf("a PING is answered with %s", f.Command)
	}
}
