// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"encoding/binary"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"
	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// pair holds both ends of one connection to the Push under test.
type pair struct {
	peer     *peering.Peer
	far      *remote
	reads    bool     // if false, the far end reads nothing until the final check
	received chan int // the message numbers that the far end read; closed on disconnect
	done     chan struct{}
}

// listenLocal prefers a Unix socket, whose small buffer soon stalls a peer that does not read.
func listenLocal(tb testing.TB) (net.Listener, error) {
	if runtime.GOOS == "windows" {
		return net.Listen("tcp", "127.0.0.1:0")
	}
	return net.Listen("unix", tempdir.Short(tb)+"/s")
}

func newPair(tb testing.TB, l net.Listener, limits sendqueue.Limits) *pair {
	type opened struct {
		c   *zmtp.Conn
		err error
	}
	accepted := make(chan opened, 1)
	go func() {
		nc, err := l.Accept()
		if err != nil {
			accepted <- opened{err: err}
			return
		}
		c, err := zmtp.Open(context.Background(), nc, zmtp.Options{Type: zmq4.Pull, MaxMessage: 1 << 20})
		accepted <- opened{c, err}
	}()
	nc, err := net.Dial(l.Addr().Network(), l.Addr().String())
	if err != nil {
		tb.Fatal(err)
	}
	near, err := zmtp.Open(tb.Context(), nc, zmtp.Options{Type: zmq4.Push, MaxMessage: 1 << 20})
	if err != nil {
		tb.Fatal(err)
	}
	far := <-accepted
	if far.err != nil {
		tb.Fatal(far.err)
	}
	return &pair{
		peer: peering.NewPeer(near, sendqueue.New(nc, limits), "far", -1),
		far:  &remote{conn: far.c}, received: make(chan int, 1<<12), done: make(chan struct{}),
	}
}

// serve runs the peer and cleans up afterwards, as package peering does.
func (x *pair) serve(push *Push) {
	defer close(x.done)
	x.peer.Close(push.Serve(x.peer))
	x.peer.Out.Abort(nil)
}

// read records message numbers until the connection ends.
func (x *pair) read() {
	defer close(x.received)
	defer x.far.conn.Reader().Close()
	for {
		m, err := x.far.next()
		if err != nil {
			return
		}
		x.received <- int(binary.BigEndian.Uint32(m.Payload))
	}
}

// TestPushModel publishes while peers connect, stall and disconnect at random. Each message gets one
// receipt. A confirmed message reaches exactly one peer, and a refused message reaches none. Each peer
// receives in publish order, except for messages reassigned from a stalled or disconnected peer.
func TestPushModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		l, err := listenLocal(t)
		if err != nil {
			rt.Fatal(err)
		}
		defer l.Close()
		limits := sendqueue.Limits{Messages: rapid.IntRange(1, 8).Draw(rt, "queue")}
		push := NewPush(Config{PeerWait: time.Duration(rapid.IntRange(1, 5).Draw(rt, "wait")) * time.Millisecond, Linger: time.Millisecond})
		killed := rapid.Bool().Draw(rt, "stalls")
		if killed {
			push.stall.after = time.Millisecond
		}
		r := newReceipts()
		var all, live []*pair
		n := 0
		size := rapid.SampledFrom([]int{4, 3000, 40_000}).Draw(rt, "size")
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			switch rapid.SampledFrom([]string{"attach", "publish", "publish", "publish", "detach"}).Draw(rt, "step") {
			case "attach":
				x := newPair(t, l, limits)
				go x.serve(push)
				x.reads = rapid.IntRange(0, 3).Draw(rt, "reads") > 0
				if x.reads {
					go x.read()
				}
				all, live = append(all, x), append(live, x)
			case "publish":
				for range rapid.IntRange(1, 10).Draw(rt, "burst") {
					payload := make([]byte, size)
					binary.BigEndian.PutUint32(payload, uint32(n))
					push.Publish(&core.Message{Name: "jobs", Payload: payload}, r.ticket(n))
					n++
				}
			default:
				if len(live) > 0 {
					i := rapid.IntRange(0, len(live)-1).Draw(rt, "which")
					live[i].peer.Close(nil) // the far end can still read the bytes already written
					live = append(live[:i], live[i+1:]...)
					killed = true
				}
			}
		}
		push.Close(t.Context())
		for _, x := range live {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
			x.peer.Out.Drain(ctx)
			cancel()
			x.peer.Close(nil)
		}
		for _, x := range all {
			<-x.done
		}
		checkModel(rt, all, r, n, killed)
	})
}

func checkModel(rt *rapid.T, all []*pair, r *receipts, n int, killed bool) {
	times := make([]int, n)
	for _, x := range all {
		if !x.reads {
			go x.read() // the written bytes are still in the socket buffer
		}
		last := -1
		for i := range x.received {
			times[i]++
			if i < last && !killed {
				rt.Fatalf("message %d arrived after %d", i, last)
			}
			last = i
		}
		x.far.close()
	}
	for i := range n {
		xs := r.of(i)
		if len(xs) != 1 {
			rt.Fatalf("message %d of %d has receipts %v", i, n, xs)
		}
		most, least := 1, 0
		switch xs[0].Status {
		case pluginapi.ReceiptConfirmed:
			least = 1
		case pluginapi.ReceiptRefused:
			most = 0
		}
		if times[i] < least || times[i] > most {
			rt.Fatalf("message %d arrived %d times, receipt %v", i, times[i], xs[0])
		}
	}
}
