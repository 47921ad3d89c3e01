// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// subscribed returns the number of peers that have sent a subscription.
func (p *Pub) subscribed() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.subscribers {
		if s.subscribed {
			n++
		}
	}
	return n
}

func subscribe(tb testing.TB, r *remote, prefix string, on bool) {
	tb.Helper()
	if _, err := r.conn.NetConn().Write(zmtp.AppendSubscribe(nil, prefix, on)); err != nil {
		tb.Fatal(err)
	}
}

// subscriberOf connects a SUB peer to p and waits until its prefixes are subscribed.
func subscriberOf(tb testing.TB, p *Pub, address string, prefixes ...string) *remote {
	tb.Helper()
	n := p.subscribed()
	r := join(tb, address, zmq4.Sub, "")
	var all []byte
	for _, x := range prefixes {
		all = zmtp.AppendSubscribe(all, x, true)
	}
	if _, err := r.conn.NetConn().Write(all); err != nil {
		tb.Fatal(err)
	}
	waittest.Until(tb, "the subscription arrives", func() bool { return p.subscribed() > n })
	return r
}

func TestPubByPrefix(t *testing.T) {
	pub := NewPub(Config{})
	b := listen(t, zmq4.Pub, sendqueue.Limits{}, pub.Serve)
	all := subscriberOf(t, pub, b.address, "")
	eu := subscriberOf(t, pub, b.address, "events.eu", "events.eu", "news")
	r := newReceipts()
	for i, name := range []string{"events.us", "events.eu.x", "news", "new"} {
		pub.Publish(text(name, name), r.ticket(i))
	}
	for _, want := range []string{"events.us", "events.eu.x", "news", "new"} {
		all.expect(t, want)
	}
	eu.expect(t, "events.eu.x")
	eu.expect(t, "news")
	// "events.eu" was subscribed twice, so it stays active after one unsubscribe.
	subscribe(t, eu, "events.eu", false)
	subscribe(t, eu, "news", false)
	subscribe(t, eu, "unknown", false)
	waittest.Until(t, "the unsubscribe arrives", func() bool {
		pub.mu.Lock()
		defer pub.mu.Unlock()
		return !pub.subscribers[1].filter.matches("news")
	})
	pub.Publish(text("news", "news"), r.ticket(4))
	pub.Publish(text("events.eu", "again"), r.ticket(5))
	eu.expect(t, "again")
	all.close()
	waittest.Until(t, "the other subscriber is gone", func() bool { return pub.subscribed() == 1 })
	pub.Publish(text("events.us", "x"), r.ticket(6))
	if x := r.one(t, 6); x.Status != pluginapi.ReceiptConfirmed || !x.Unrouted {
		t.Errorf("receipt without a matching subscriber = %v, want unrouted", x)
	}
	if x := r.one(t, 5); x.Status != pluginapi.ReceiptConfirmed || x.Unrouted {
		t.Errorf("receipt with a matching subscriber = %v, want routed", x)
	}
	pub.Close(t.Context())
}

func TestOneSlowSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := &logtest.Log{}
		pub := NewPub(Config{Address: fixedAddress("tcp://here:1"), Log: slog.New(slog.NewTextHandler(lines, nil))})
		limits := sendqueue.Limits{Bytes: 512 << 10}
		slow := attach(t, pub, "tcp://there:2", limits, "")
		got := attach(t, pub, "fast", limits, "").drain()
		body := strings.Repeat("x", 64<<10)
		r := newReceipts()
		const n = 60
		start := time.Now()
		for i := range n {
			pub.Publish(text("events", fmt.Sprintf("%02d", i)+body), r.ticket(i))
			if i%4 == 3 {
				for j := i - 3; j <= i; j++ {
					if p := <-got; p[:2] != fmt.Sprintf("%02d", j) {
						t.Fatalf("got %s, want %02d", p[:2], j)
					}
				}
			}
		}
		if d := time.Since(start); d > 2*stallTimeout {
			t.Errorf("the fast subscriber needed %v for all messages", d)
		}
		if c := r.count(pluginapi.ReceiptConfirmed); c != n {
			t.Errorf("%d confirmed", c)
		}
		dropped, _ := pub.Totals()
		if dropped < n/3 || dropped >= n {
			t.Errorf("%d messages were dropped for the slow subscriber", dropped)
		}
		for _, part := range []string{"tcp://here:1", "tcp://there:2", "dropped"} {
			if !strings.Contains(lines.String(), part) {
				t.Errorf("log lacks %q:\n%s", part, lines.String())
			}
		}
		if c := strings.Count(lines.String(), "\n"); c != 1 {
			t.Errorf("%d log lines within a second:\n%s", c, lines.String())
		}
		pub.Close(t.Context())
		slow.close()
		synctest.Wait()
		if n := pub.subscribed(); n != 1 {
			t.Errorf("%d subscribers, want only the fast subscriber", n)
		}
		if _, lost := pub.Totals(); lost == 0 {
			t.Error("the slow subscriber's queued messages were not counted as lost")
		}
	})
}

func TestMemoryOfAStoppedSubscriber(t *testing.T) {
	pub := NewPub(Config{})
	b := listen(t, zmq4.Pub, sendqueue.Limits{}, pub.Serve)
	stopped := subscriberOf(t, pub, b.address, "")
	const n = 300
	body := make([]byte, 1<<20)
	var most uint64
	var m runtime.MemStats
	w := newWindow()
	for range n {
		w.publish(pub, &core.Message{Name: "events", Payload: body})
		runtime.ReadMemStats(&m)
		if m.HeapInuse > most {
			most = m.HeapInuse
		}
	}
	if most > 200<<20 {
		t.Errorf("%d MiB of heap", most>>20)
	}
	dropped, _ := pub.Totals()
	if dropped < n-64-16 || dropped > n-64 {
		t.Errorf("%d dropped of %d", dropped, n)
	}
	pub.Close(t.Context())
	stopped.close()
}

func TestPubCloseWritesQueuedMessages(t *testing.T) {
	pub := NewPub(Config{Linger: waittest.Timeout})
	b := listenFor(t, waittest.Timeout, zmq4.Pub, sendqueue.Limits{}, pub.Serve)
	sub := subscriberOf(t, pub, b.address, "")
	const n = 500
	body := strings.Repeat("x", 50_000)
	for range n {
		pub.Publish(text("events", body), sendqueue.Ticket{})
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pub.Close(context.Background())
		b.close(t)
	}()
	c := 0
	for range sub.drain() {
		c++
	}
	sub.close()
	<-closed
	if _, lost := pub.Totals(); c != n || lost != 0 {
		t.Errorf("%d of %d arrived, %d counted as lost", c, n, lost)
	}
	pub.Publish(text("events", "late"), sendqueue.Ticket{Done: func(_ int, x pluginapi.Receipt) {
		if x.Status != pluginapi.ReceiptRefused || x.Fault.Code != core.FaultClosed {
			t.Errorf("after Close: %v", x)
		}
	}})
}

// dialing returns a Pub that dials the address of a SUB's listener.
func dialing(tb testing.TB, c Config, address string) *Pub {
	tb.Helper()
	a, err := peering.ParseAddress(address, false)
	if err != nil {
		tb.Fatal(err)
	}
	c.Dials, c.Address = 1, fixedAddress(address)
	pub := NewPub(c)
	p, err := peering.Start(tb.Context(), peering.Config{
		Connect: []peering.Address{a}, Handshake: zmtp.Options{Type: zmq4.Pub, MaxMessage: 1 << 20}, Serve: pub.Serve,
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		pub.Close(context.Background())
		if err := p.Close(context.Background()); err != nil {
			tb.Error(err)
		}
	})
	return pub
}

// A Pub that dials holds its first messages until the peer's subscription arrives.
func TestPubThatDialsLosesNothingAtFirst(t *testing.T) {
	peers := make(chan *peering.Peer, 1)
	b := listen(t, zmq4.Sub, sendqueue.Limits{}, func(p *peering.Peer) error {
		peers <- p
		<-p.Context().Done()
		p.Conn.Reader().Close()
		return nil
	})
	pub := dialing(t, Config{PeerWait: time.Hour}, b.address)
	r := newReceipts()
	pub.Publish(text("events", "first"), r.ticket(0))
	peer := <-peers
	sub := &remote{conn: peer.Conn}
	ready := make(chan error)
	go func() { ready <- pub.Ready(t.Context()) }()
	both := zmtp.AppendSubscribe(zmtp.AppendSubscribe(nil, "other", true), "events", true)
	if _, err := sub.conn.NetConn().Write(both); err != nil {
		t.Fatal(err)
	}
	if err := <-ready; err != nil {
		t.Error(err)
	}
	sub.expect(t, "first")
	pub.Publish(text("events", "second"), r.ticket(1))
	sub.expect(t, "second")
	for i := range 2 {
		if x := r.one(t, i); x.Status != pluginapi.ReceiptConfirmed || x.Unrouted {
			t.Errorf("receipt %v", x)
		}
	}
}

func TestPubThatDialsRefusesAfterWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address = "tcp://there:1"
		pub := NewPub(Config{Dials: 1, Address: fixedAddress(address)})
		defer pub.Close(t.Context())
		receipts, start := make(chan pluginapi.Receipt, 1), time.Now()
		pub.Publish(text("events", "x"), sendqueue.Ticket{Done: func(_ int, r pluginapi.Receipt) { receipts <- r }})
		if x := <-receipts; x.Status != pluginapi.ReceiptRefused || !x.Fault.Transient || !strings.Contains(x.Fault.Message, address) ||
			!strings.Contains(x.Fault.Message, `"events"`) || time.Since(start) != 5*time.Second {
			t.Errorf("receipt %v after %v, want a refusal after 5s", x, time.Since(start))
		}
		start = time.Now()
		var f *core.Fault
		if err := pub.Ready(t.Context()); !errors.As(err, &f) || !strings.Contains(f.Message, address) || time.Since(start) != 5*time.Second {
			t.Errorf("Ready returned %v after %v, want a fault after 5s", err, time.Since(start))
		}
	})
}

func TestPrefixesAreBounded(t *testing.T) {
	var f filter
	var err error
	n := 0
	for ; err == nil && n <= maxPrefixes; n++ {
		err = f.set(fmt.Appendf(nil, "p%d", n), true)
	}
	if !errors.Is(err, errTooManyPrefixes) || n != maxPrefixes+1 {
		t.Errorf("%d prefixes: %v", n, err)
	}
	f = filter{}
	if err := f.set(make([]byte, maxPrefixBytes+1), true); !errors.Is(err, errTooManyPrefixes) {
		t.Errorf("a long prefix: %v", err)
	}
}
