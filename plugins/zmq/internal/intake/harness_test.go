// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const maxMessage = 1 << 20

// unlimited is more credit than any test needs.
var unlimited = pluginapi.Room{Messages: 1 << 16, Bytes: 1 << 40}

// fixture is an Intake with a listener that serves every connection.
type fixture struct {
	t    testing.TB
	in   *intake.Intake
	ln   net.Listener
	ends chan error // receives the result of each Serve call
	all  sync.WaitGroup

	mu    sync.Mutex
	peers []*peering.Peer
}

// listen accepts peers until the test ends, and calls the loop function for each. A nil loop means Intake.Serve.
func listen(t testing.TB, own zmq4.SocketType, o intake.Options, loop func(*peering.Peer, []byte) error) *fixture {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &fixture{t: t, in: intake.New(o), ln: ln, ends: make(chan error, 4096)}
	if loop == nil {
		loop = b.in.Serve
	}
	b.all.Go(func() {
		for n := 0; ; n++ {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			b.all.Go(func() { b.serve(nc, own, n, loop) })
		}
	})
	t.Cleanup(b.close)
	return b
}

func (b *fixture) serve(nc net.Conn, own zmq4.SocketType, n int, loop func(*peering.Peer, []byte) error) {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	conn, err := zmtp.Open(ctx, nc, zmtp.Options{Type: own, MaxMessage: maxMessage})
	if err != nil {
		b.t.Errorf("handshake: %v", err)
		return
	}
	out := sendqueue.New(nc, sendqueue.Limits{})
	p := peering.NewPeer(conn, out, nc.RemoteAddr().String(), -1)
	b.mu.Lock()
	b.peers = append(b.peers, p)
	b.mu.Unlock()
	identity := conn.PeerIdentity()
	if len(identity) == 0 {
		identity = []byte(strconv.Itoa(n))
	}
	err = loop(p, identity)
	p.Close(err)
	out.Abort(err)
	b.ends <- err
}

// close stops everything. It stops the intake first, because Serve would otherwise
// block.
func (b *fixture) close() {
	_ = b.ln.Close()
	b.in.Stop()
	b.mu.Lock()
	for _, p := range b.peers {
		p.Close(net.ErrClosed)
	}
	b.mu.Unlock()
	b.all.Wait()
}

// served waits until n peers have completed the handshake, and returns them.
func (b *fixture) served(n int) []*peering.Peer {
	b.t.Helper()
	var peers []*peering.Peer
	waittest.Until(b.t, "the peers are served", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		peers = b.peers
		return len(peers) >= n
	})
	return peers
}

// receive returns one batch.
func (b *fixture) receive(room pluginapi.Room) pluginapi.Batch {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	batch, err := b.in.Receive(ctx, room)
	if err != nil {
		b.t.Fatalf("receive: %v", err)
	}
	return batch
}

// expectNothing fails the test if a message can be received.
func (b *fixture) expectNothing(room pluginapi.Room) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	batch, err := b.in.Receive(ctx, room)
	if len(batch.Deliveries) > 0 || !errors.Is(err, context.DeadlineExceeded) {
		b.t.Fatalf("got %d deliveries and %v, want none and a timeout", len(batch.Deliveries), err)
	}
}

// texts receives n messages, releases their memory and returns their payloads.
func (b *fixture) texts(n int, room pluginapi.Room) []string {
	b.t.Helper()
	var got []string
	for len(got) < n {
		batch := b.receive(room)
		for i := range batch.Deliveries {
			got = append(got, string(batch.Deliveries[i].Message.Payload))
		}
		release(batch)
	}
	return got
}

func release(b pluginapi.Batch) {
	if b.Memory != nil {
		b.Memory.Release()
	}
}

// remote is the other end of a connection.
type remote struct {
	t  testing.TB
	nc net.Conn
	c  *zmtp.Conn
}

// dial connects a peer of the given socket type.
func (b *fixture) dial(kind zmq4.SocketType, identity string) *remote {
	b.t.Helper()
	nc, err := net.Dial("tcp", b.ln.Addr().String())
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { nc.Close() })
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	c, err := zmtp.Open(ctx, nc, zmtp.Options{Type: kind, Identity: []byte(identity), MaxMessage: maxMessage})
	if err != nil {
		b.t.Fatal(err)
	}
	return &remote{t: b.t, nc: nc, c: c}
}

func (r *remote) write(raw []byte) {
	r.t.Helper()
	if _, err := r.nc.Write(raw); err != nil {
		r.t.Fatal(err)
	}
}

// send sends one message per payload, all with the same name.
func (r *remote) send(name string, payloads ...string) {
	r.t.Helper()
	var raw []byte
	for _, p := range payloads {
		raw = message.Append(raw, &core.Message{Payload: []byte(p)}, name)
	}
	r.write(raw)
}

// next reads one message or command.
func (r *remote) next(f *zmtp.Frames) {
	r.t.Helper()
	_ = r.nc.SetReadDeadline(time.Now().Add(waittest.Timeout))
	for {
		ok, err := r.c.Reader().Next(f)
		if err == nil && !ok {
			err = r.c.Reader().Fill()
		}
		if err != nil {
			r.t.Fatalf("read: %v", err)
		}
		if ok {
			return
		}
	}
}

// frames encodes arbitrary frames as one message.
func frames(list ...string) []byte {
	var raw []byte
	for i, f := range list {
		raw = zmtp.AppendFrame(raw, []byte(f), i < len(list)-1)
	}
	return raw
}

// numbers returns n payloads that hold the sender and a sequence number.
func numbers(who string, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("%s %d", who, i)
	}
	return list
}

// inOrder checks that each sender's messages are numbered 0, 1, 2 and so on. It returns the count per sender.
func inOrder(t testing.TB, got []string) map[string]int {
	t.Helper()
	next := map[string]int{}
	for _, s := range got {
		who, number, _ := strings.Cut(s, " ")
		if want := strconv.Itoa(next[who]); number != want {
			t.Fatalf("got %q, want number %s", s, want)
		}
		next[who]++
	}
	return next
}
