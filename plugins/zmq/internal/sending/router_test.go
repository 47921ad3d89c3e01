// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"encoding/hex"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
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

// routed is a listener with a Router. It records the identities of the peers that connect.
type routed struct {
	*Router
	*server
	mu         sync.Mutex
	identities [][]byte
	refused    []error
	watch      bool // if true, read from peers to notice disconnects; if false, just wait for Close
}

func newRouted(tb testing.TB, watch bool, limits sendqueue.Limits) *routed {
	r := &routed{Router: NewRouter(Config{Address: fixedAddress("tcp://here:1")}), watch: watch}
	r.server = listen(tb, zmq4.Router, limits, func(p *peering.Peer) error {
		id, err := r.Attach(p)
		r.mu.Lock()
		if err != nil {
			r.refused = append(r.refused, err)
			r.mu.Unlock()
			return err
		}
		r.identities = append(r.identities, id)
		r.mu.Unlock()
		if r.watch {
			err = p.Read(func(*zmtp.Frames) error { return nil }, func() {})
		} else {
			<-p.Context().Done()
			p.Conn.Reader().Close()
		}
		r.Detach(p, err)
		return err
	})
	return r
}

// identity waits for peer number n and returns its identity.
func (r *routed) identity(tb testing.TB, n int) (id []byte) {
	tb.Helper()
	waittest.Until(tb, "a peer is attached", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.identities) > n {
			id = r.identities[n]
		}
		return id != nil
	})
	return id
}

func (r *routed) names(id []byte) string { return "zmq-reply:" + hex.EncodeToString(id) }

func TestRouterByIdentity(t *testing.T) {
	r := newRouted(t, true, sendqueue.Limits{})
	named := join(t, r.address, zmq4.Dealer, "worker")
	if id := r.identity(t, 0); string(id) != "worker" {
		t.Fatalf("identity %q", id)
	}
	minted := join(t, r.address, zmq4.Req, "")
	id := r.identity(t, 1)
	if len(id) != 16 {
		t.Fatalf("identity %x, want 16 bytes", id)
	}
	got := newReceipts()
	r.Publish([]byte("worker"), nil, text("zmq-reply:x", "one"), got.ticket(0))
	r.Publish(id, nil, text(r.names(id), "two"), got.ticket(1))
	named.expect(t, "one")
	minted.expect(t, "two")
	if list := minted.frames; len(list) != 4 || list[0] != "" || list[1] != "reply" {
		t.Errorf("the REQ peer got %q", list)
	}
	got.await(t, 2)
	if n := got.count(pluginapi.ReceiptConfirmed); n != 2 {
		t.Errorf("%d confirmed", n)
	}

	r.reconnectBy(time.Now().Add(time.Hour))
	r.Publish([]byte("nobody"), nil, text("zmq-reply:6e6f", "x"), got.ticket(5))
	minted.close()
	r.awaitPeers(t, 1)
	r.Publish(id, nil, text("zmq-reply:776f", "x"), got.ticket(3))
	if x := got.one(t, 5); x.Status != pluginapi.ReceiptRefused || x.Fault.Code != core.FaultUnavailable || !x.Fault.Transient {
		t.Errorf("a requester that may yet reconnect: %v", x)
	}
	r.reconnectBy(time.Now())
	r.Publish([]byte("nobody"), nil, text("zmq-reply:6e6f", "x"), got.ticket(2))
	for i, name := range map[int]string{2: "zmq-reply:6e6f", 3: "zmq-reply:776f"} {
		x := got.one(t, i)
		if x.Status != pluginapi.ReceiptRefused || x.Fault.Code != core.FaultNotFound || x.Fault.Transient ||
			!strings.Contains(x.Fault.Message, name) || !strings.Contains(x.Fault.Message, "disconnected") {
			t.Errorf("receipt %d: %v", i, x)
		}
	}
	r.Close(t.Context())
	r.Publish(id, nil, text("zmq-reply:1", "x"), got.ticket(4))
	if x := got.one(t, 4); x.Fault.Code != core.FaultClosed {
		t.Errorf("after Close: %v", x)
	}
}

func (r *routed) awaitPeers(tb testing.TB, n int) {
	tb.Helper()
	waittest.Until(tb, "the peer is detached", func() bool {
		r.Router.mu.Lock()
		defer r.Router.mu.Unlock()
		return len(r.peers) == n
	})
}

// withAbsentPeer returns a router whose only peer, "away", has disconnected.
func withAbsentPeer(t *testing.T, limits sendqueue.Limits) *routed {
	r := newRouted(t, true, limits)
	r.config.PeerWait = time.Hour
	p := join(t, r.address, zmq4.Dealer, "away")
	r.identity(t, 0)
	p.close()
	r.awaitPeers(t, 0)
	return r
}

func TestRouterKeepsOneSendQueueOfRepliesUntilThePeerReconnects(t *testing.T) {
	r, got := withAbsentPeer(t, sendqueue.Limits{Messages: 2}), newReceipts()
	for i, payload := range []string{"one", "two", "three"} {
		r.Publish([]byte("away"), nil, text("zmq-reply:61", payload), got.ticket(i))
	}
	if n, last := got.count(pluginapi.ReceiptConfirmed), got.one(t, 2); n != 2 || last.Fault.Code != core.FaultExhausted {
		t.Fatalf("got %d confirmed and then %v, want 2 and a full queue", n, last)
	}
	back := join(t, r.address, zmq4.Dealer, "away")
	back.expect(t, "one")
	back.expect(t, "two")
	if lost := r.Lost(); lost != 0 {
		t.Errorf("got %d lost replies, want none", lost)
	}
}

func TestRouterCountsKeptRepliesAsLostIfThePeerStaysAway(t *testing.T) {
	for want, end := range map[core.FaultCode]func(*routed){
		core.FaultNotFound: func(r *routed) { r.absences["away"].expiry.Reset(0) },
		core.FaultClosed:   func(r *routed) { r.Close(t.Context()) },
	} {
		r, got := withAbsentPeer(t, sendqueue.Limits{}), newReceipts()
		r.Publish([]byte("away"), nil, text("zmq-reply:61", "kept"), got.ticket(0))
		end(r)
		waittest.Until(t, "the reply is counted", func() bool { return r.Lost() == 1 })
		r.Publish([]byte("away"), nil, text("zmq-reply:61", "late"), got.ticket(1))
		if late, used := got.one(t, 1), r.config.Memory.Used(); late.Fault.Code != want || used != 0 {
			t.Errorf("got %v with %d bytes in use, want %v with none", late, used, want)
		}
	}
}

func TestRouterRefusesADuplicateIdentity(t *testing.T) {
	r := newRouted(t, true, sendqueue.Limits{})
	first := join(t, r.address, zmq4.Dealer, "same")
	r.identity(t, 0)
	second := join(t, r.address, zmq4.Dealer, "same")
	if _, err := second.next(); err == nil {
		t.Error("the second peer is still connected")
	}
	r.mu.Lock()
	var twice *IdentityError
	if len(r.refused) != 1 || !errors.As(r.refused[0], &twice) || twice.Peer == twice.Holder ||
		!strings.Contains(twice.Error(), first.conn.NetConn().LocalAddr().String()) ||
		!strings.Contains(twice.Error(), second.conn.NetConn().LocalAddr().String()) {
		t.Errorf("refused %v", r.refused)
	}
	r.mu.Unlock()
	r.Publish([]byte("same"), nil, text("zmq-reply:1", "x"), sendqueue.Ticket{})
	first.expect(t, "x")
}

// A new peer takes over the identity of a peer that has hung up, even if no read has noticed that yet.
func TestRouterGivesAHungUpPeersIdentityToANewPeer(t *testing.T) {
	r := newRouted(t, false, sendqueue.Limits{})
	former := join(t, r.address, zmq4.Dealer, "same")
	r.identity(t, 0)
	former.close()
	waittest.Until(t, "the first peer has hung up", func() bool {
		for _, p := range r.peering.Peers() {
			return p.HungUp()
		}
		return false
	})
	later := join(t, r.address, zmq4.Dealer, "same")
	r.identity(t, 1)
	waittest.Until(t, "the first peer is closed", func() bool { return len(r.peering.Peers()) == 1 })
	got := newReceipts()
	r.Publish([]byte("same"), nil, text("zmq-reply:1", "x"), got.ticket(0))
	later.expect(t, "x")
	if x := got.one(t, 0); x.Status != pluginapi.ReceiptConfirmed {
		t.Errorf("receipt %v", x)
	}
}

func TestRouterFullQueue(t *testing.T) {
	r := newRouted(t, true, sendqueue.Limits{Messages: 1})
	join(t, r.address, zmq4.Dealer, "busy")
	r.identity(t, 0)
	got := newReceipts()
	r.Publish([]byte("busy"), nil, text("zmq-reply:62", strings.Repeat("x", 16<<20)), got.ticket(0))
	r.Publish([]byte("busy"), nil, text("zmq-reply:62", "x"), got.ticket(1))
	x := got.one(t, 1)
	if x.Status != pluginapi.ReceiptRefused || x.Fault.Code != core.FaultExhausted || !x.Fault.Transient ||
		!strings.Contains(x.Fault.Message, "zmq-reply:62") {
		t.Errorf("receipt %v", x)
	}
}

// A peer that does not read blocks no other peer. Its replies are confirmed at once until its queue is full.
// When it disconnects, the unsent replies are counted and logged in one line with its address.
func TestRouterPeerThatDoesNotRead(t *testing.T) {
	r := newRouted(t, true, sendqueue.Limits{Messages: 10})
	var log logtest.Log
	r.config.Log = slog.New(slog.NewTextHandler(&log, nil))
	deaf, reader := join(t, r.address, zmq4.Dealer, "deaf"), join(t, r.address, zmq4.Dealer, "reader")
	r.identity(t, 1)
	payload := []byte(strings.Repeat("x", 1<<20))
	got := newReceipts()
	for i := range 40 {
		r.Publish([]byte("deaf"), nil, &core.Message{Name: "zmq-reply:64", Payload: payload}, got.ticket(i))
		if len(got.of(i)) != 1 {
			t.Fatalf("reply %d has no receipt", i)
		}
	}
	clear(payload) // the caller may reuse the buffer
	confirmed, refused := got.count(pluginapi.ReceiptConfirmed), got.one(t, 39)
	if confirmed < 10 || refused.Status != pluginapi.ReceiptRefused || refused.Fault.Code != core.FaultExhausted {
		t.Errorf("%d confirmed, the last one is %v", confirmed, refused)
	}
	r.Publish([]byte("reader"), nil, text("zmq-reply:72", "y"), got.ticket(100))
	reader.expect(t, "y")

	deaf.close()
	waittest.Until(t, "the unsent replies are counted", func() bool { return r.Lost() > 0 })
	if lost := int(r.Lost()); lost > 10 || lost > confirmed {
		t.Errorf("%d lost of %d", lost, confirmed)
	}
	waittest.Until(t, "the loss is logged", func() bool { return strings.Contains(log.String(), "replies were not sent") })
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, deaf.conn.NetConn().LocalAddr().String()) {
		t.Errorf("logged %s", text)
	}
}

func TestRouterPublishCopiesThePayload(t *testing.T) {
	r := newRouted(t, true, sendqueue.Limits{})
	p := join(t, r.address, zmq4.Req, "p")
	id := r.identity(t, 0)
	for _, size := range []int{10, 1000, 3000, 20_000, 3 << 20} {
		m := core.Message{Name: "zmq-reply:70", Payload: []byte(strings.Repeat("x", size))}
		r.Publish(id, nil, &m, sendqueue.Ticket{})
		clear(m.Payload)
		p.expect(t, strings.Repeat("x", size))
	}
}

func (r *Router) reconnectBy(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reconnectedBy = at
}
