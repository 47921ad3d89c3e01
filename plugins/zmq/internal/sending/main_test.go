// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// fixedAddress returns a function for Config.Address that always returns address.
func fixedAddress(address string) func() string { return func() string { return address } }

// receipts collects receipts.
type receipts struct {
	mu  sync.Mutex
	got map[int][]pluginapi.Receipt
	n   int
}

func newReceipts() *receipts { return &receipts{got: make(map[int][]pluginapi.Receipt)} }

func (r *receipts) done(i int, x pluginapi.Receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got[i] = append(r.got[i], x)
	r.n++
}

func (r *receipts) ticket(i int) sendqueue.Ticket { return sendqueue.Ticket{Done: r.done, Index: i} }

func (r *receipts) count(s pluginapi.ReceiptStatus) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, xs := range r.got {
		for _, x := range xs {
			if x.Status == s {
				n++
			}
		}
	}
	return n
}

// await waits for n receipts.
func (r *receipts) await(tb testing.TB, n int) {
	tb.Helper()
	waittest.Until(tb, "the receipts", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.n >= n
	})
}

// of returns the receipts of message i.
func (r *receipts) of(i int) []pluginapi.Receipt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.got[i]
}

// one returns the only receipt of message i.
func (r *receipts) one(tb testing.TB, i int) pluginapi.Receipt {
	tb.Helper()
	waittest.Until(tb, "the receipt", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.got[i]) > 0
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.got[i]) > 1 {
		tb.Fatalf("message %d has %d receipts", i, len(r.got[i]))
	}
	return r.got[i][0]
}

func text(name, payload string) *core.Message {
	return &core.Message{Name: name, Payload: []byte(payload)}
}

// server is a listener that passes each peer to a serve function.
type server struct {
	peering *peering.Peering
	address string
}

func listen(tb testing.TB, kind zmq4.SocketType, limits sendqueue.Limits, serve func(*peering.Peer) error) *server {
	tb.Helper()
	return listenFor(tb, 100*time.Millisecond, kind, limits, serve)
}

// listenFor is like the function listen, but sets how long Close waits for the send queues to drain.
func listenFor(tb testing.TB, linger time.Duration, kind zmq4.SocketType, limits sendqueue.Limits, serve func(*peering.Peer) error) *server {
	tb.Helper()
	a, err := peering.ParseAddress("tcp://127.0.0.1:0", true)
	if err != nil {
		tb.Fatal(err)
	}
	p, err := peering.Start(tb.Context(), peering.Config{
		Bind: &a, Handshake: zmtp.Options{Type: kind, MaxMessage: 64 << 20},
		Limits: limits, Linger: linger, Serve: serve,
	})
	if err != nil {
		tb.Fatal(err)
	}
	b := &server{peering: p, address: p.Addresses()[0]}
	tb.Cleanup(func() { b.close(tb) })
	return b
}

func (b *server) close(tb testing.TB) {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	if err := b.peering.Close(ctx); err != nil {
		tb.Error(err)
	}
}

// remote is a test peer that reads only when the test asks it to.
type remote struct {
	conn   *zmtp.Conn
	f      zmtp.Frames
	frames []string // the frames of the last message read
}

// join connects a peer of the given socket type.
func join(tb testing.TB, address string, kind zmq4.SocketType, identity string) *remote {
	tb.Helper()
	nc, err := net.Dial("tcp", strings.TrimPrefix(address, "tcp://"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { nc.Close() })
	conn, err := zmtp.Open(tb.Context(), nc, zmtp.Options{Type: kind, Identity: []byte(identity), MaxMessage: 64 << 20})
	if err != nil {
		tb.Fatal(err)
	}
	return &remote{conn: conn}
}

func (r *remote) close() { r.conn.NetConn().Close() }

// next reads the next message, skipping commands.
func (r *remote) next() (core.Message, error) {
	rd := r.conn.Reader()
	for {
		ok, err := rd.Next(&r.f)
		switch {
		case err != nil:
			return core.Message{}, err
		case ok && r.f.Command == "":
			var d message.Decoder
			var m core.Message
			list := r.f.List
			r.frames = nil
			for _, f := range list {
				r.frames = append(r.frames, string(f))
			}
			if len(list[0]) == 0 && len(list) > 3 {
				list = list[1:] // skip the empty delimiter frame that a REQ peer receives
			}
			d.Decode(list, &m)
			m = m.Clone()
			rd.Release()
			return m, nil
		case !ok:
			if err := rd.Fill(); err != nil {
				return core.Message{}, err
			}
		}
	}
}

// expect reads one message and compares its payload.
func (r *remote) expect(tb testing.TB, payload string) {
	tb.Helper()
	_ = r.conn.NetConn().SetReadDeadline(time.Now().Add(waittest.Timeout))
	m, err := r.next()
	if err != nil || string(m.Payload) != payload {
		tb.Fatalf("got %q, %v, want %q", m.Payload, err, payload)
	}
}

// drain sends each payload to the returned channel, and closes the channel when the connection ends.
func (r *remote) drain() <-chan string {
	out := make(chan string, 1<<16)
	go func() {
		defer close(out)
		for {
			m, err := r.next()
			if err != nil {
				r.conn.Reader().Close()
				return
			}
			out <- string(m.Payload)
		}
	}()
	return out
}

// hostWindow simulates the host's limit on unconfirmed publishes: 1024 messages and 8 MiB.
type hostWindow struct {
	mu        sync.Mutex
	freed     sync.Cond
	messages  int
	bytes     int64
	confirmed int
	unrouted  int
}

func newWindow() *hostWindow {
	w := &hostWindow{}
	w.freed.L = &w.mu
	return w
}

// publish waits for room and publishes a message.
func (w *hostWindow) publish(p *Pub, m *core.Message) {
	size := int64(m.Size())
	w.mu.Lock()
	for w.messages > 0 && (w.messages >= window || w.bytes+size > 8<<20) {
		w.freed.Wait()
	}
	w.messages++
	w.bytes += size
	w.mu.Unlock()
	p.Publish(m, sendqueue.Ticket{Done: func(_ int, r pluginapi.Receipt) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.messages--
		w.bytes -= size
		if r.Status == pluginapi.ReceiptConfirmed {
			w.confirmed++
		}
		if r.Unrouted {
			w.unrouted++
		}
		w.freed.Broadcast()
	}})
}

// wait waits until every message has its receipt.
func (w *hostWindow) wait() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.messages > 0 {
		w.freed.Wait()
	}
}
