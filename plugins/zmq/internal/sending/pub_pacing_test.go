// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// countInOrder reads up to n messages, with a pause after each. It then sends the count to the channel,
// or a negative number if the messages were out of order.
func (r *remote) countInOrder(n int, pause time.Duration) <-chan int {
	out := make(chan int, 1)
	tick := time.NewTicker(max(pause, time.Millisecond))
	go func() {
		defer tick.Stop()
		defer r.conn.Reader().Close()
		c, last := 0, -1
		for ; c < n; c++ {
			m, err := r.next()
			if err != nil {
				break
			}
			i := number(m.Payload)
			if i <= last {
				c = -n
				break
			}
			last = i
			if pause > 0 {
				<-tick.C
			}
		}
		out <- c
	}()
	return out
}

func numbered(name string, i, size int) *core.Message {
	body := make([]byte, size)
	binary.BigEndian.PutUint32(body, uint32(i))
	return &core.Message{Name: name, Payload: body}
}

func number(payload []byte) int { return int(binary.BigEndian.Uint32(payload)) }

// attach adds a subscriber for prefix over an unbuffered pipe, for use in a synctest bubble.
// Every message that the subscriber has not read stays in its send queue.
func attach(t *testing.T, p *Pub, name string, limits sendqueue.Limits, prefix string) *remote {
	t.Helper()
	near, far := zmqtest.Pipe(t)
	ends := make(chan *zmtp.Conn, 1)
	go func() {
		c, err := zmtp.Open(t.Context(), far, zmtp.Options{Type: zmq4.Sub, MaxMessage: 64 << 20})
		if err != nil {
			t.Error(err)
		}
		ends <- c
	}()
	conn, err := zmtp.Open(t.Context(), near, zmtp.Options{Type: zmq4.Pub, MaxMessage: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	peer := peering.NewPeer(conn, sendqueue.New(near, limits), name, -1)
	go func() { peer.Close(p.Serve(peer)) }()
	r := &remote{conn: <-ends}
	if _, err := far.Write(zmtp.AppendSubscribe(nil, prefix, true)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return r
}

// waiting returns the number of messages in the backlog.
func (p *Pub) waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.backlog.len()
}

// burst publishes n numbered messages as fast as a host does.
func burst(p *Pub, name string, n, size int) *hostWindow {
	w := newWindow()
	for i := range n {
		w.publish(p, numbered(name, i, size))
	}
	w.wait()
	return w
}

var bursts = []struct {
	n, size int
	limits  sendqueue.Limits
}{{5000, 512, sendqueue.Limits{}}, {60, 256 << 10, sendqueue.Limits{Bytes: 2 << 20}}}

// In a burst much larger than the send queues, fast subscribers miss nothing, even if another has stalled.
func TestPubBurst(t *testing.T) {
	const subscribers = 2
	for _, row := range bursts {
		t.Run(fmt.Sprintf("%d of %d bytes", row.n, row.size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pub := NewPub(Config{})
				attach(t, pub, "stopped", row.limits, "")
				var got []<-chan int
				for range subscribers {
					got = append(got, attach(t, pub, "reader", row.limits, "").countInOrder(row.n, 0))
				}
				start := time.Now()
				if w := burst(pub, "events", row.n, row.size); w.confirmed != row.n || w.unrouted > 0 {
					t.Errorf("%d confirmed, %d of them unrouted", w.confirmed, w.unrouted)
				}
				if d := time.Since(start); d > stallTimeout {
					t.Errorf("the stalled subscriber delayed the others by %v", d)
				}
				for i, c := range got {
					if n := <-c; n != row.n {
						t.Errorf("subscriber %d has %d of %d", i, n, row.n)
					}
				}
				pub.Close(t.Context())
			})
		})
	}
}

// Publishing waits for a stalled subscriber only once. After that, the subscriber's messages are dropped
// without waiting, until it reads again.
func TestPubWaitsOnceForAStalledSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{})
		sub := attach(t, pub, "stopped", sendqueue.Limits{}, "")
		const n, size = 3000, 1024 // three times as many messages as the subscriber's queue holds
		start := time.Now()
		burst(pub, "events", n, size)
		if d := time.Since(start); d < MaxStall || d > MaxStall+stallTimeout {
			t.Errorf("%d messages took %v, want one wait of %v", n, d, MaxStall)
		}
		first, _ := pub.Totals()
		if first == 0 {
			t.Fatal("nothing was dropped")
		}
		start = time.Now()
		burst(pub, "events", n, size)
		if d := time.Since(start); d > 0 {
			t.Errorf("the second burst waited %v for a subscriber known to be stalled", d)
		}
		second, _ := pub.Totals()
		if second-first != n {
			t.Errorf("%d were dropped, want all %d", second-first, n)
		}
		sub.drain()
		synctest.Wait()
		if left, _ := pub.subscribers[0].peer.Out.Depth(); left > 0 {
			t.Fatalf("the subscriber is reading, but %d messages are still queued", left)
		}
		burst(pub, "events", n, size)
		if third, _ := pub.Totals(); third != second {
			t.Errorf("the subscriber is reading, but %d messages were dropped", third-second)
		}
		pub.Close(t.Context())
	})
}

// A subscriber that pauses between reads misses nothing, as long as no other subscriber could read meanwhile.
func TestPubWaitsForSecondsWhileEverySubscriberIsFull(t *testing.T) {
	limits := sendqueue.Limits{Messages: 4}
	const n, size = 30, 256 << 10
	for name, prepare := range map[string]func(*testing.T, *Pub){
		"alone":                func(*testing.T, *Pub) {},
		"beside a stalled one": func(t *testing.T, pub *Pub) { attach(t, pub, "stopped", limits, "events") },
		"beside a stalled one of another topic": func(t *testing.T, pub *Pub) {
			attach(t, pub, "stopped", limits, "other")
			burst(pub, "other", n, size)
		},
		"after it was slower than one that has left": func(_ *testing.T, pub *Pub) {
			burst(pub, "events", limits.Messages/2, size)
			pub.mu.Lock()
			defer pub.mu.Unlock()
			pub.subscribers[0].progress.state = slow
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pub := NewPub(Config{})
				sub := attach(t, pub, "steady", limits, "events")
				steady := pub.subscribers[0]
				prepare(t, pub)
				reading := make(chan struct{})
				go func() {
					defer close(reading)
					defer sub.conn.Reader().Close()
					for {
						time.Sleep(2 * time.Second)
						if _, err := sub.next(); err != nil {
							return
						}
					}
				}()
				burst(pub, "events", n, size)
				pub.Close(t.Context())
				if steady.dropped > 0 {
					t.Errorf("%d of %d were dropped", steady.dropped, n)
				}
				detach(pub)
				<-reading
			})
		})
	}
}

func TestStalledSubscriberDelaysOtherTopicsOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{})
		attach(t, pub, "stopped", sendqueue.Limits{}, "events")
		attach(t, pub, "other", sendqueue.Limits{}, "other")
		start := time.Now()
		burst(pub, "events", 3000, 1024)
		if d := time.Since(start); d > 2*stallTimeout {
			t.Errorf("the burst took %v, want one wait of %v", d, stallTimeout)
		}
		pub.Close(t.Context())
	})
}

func TestSlowSubscriberDelaysOthersOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{})
		limits := sendqueue.Limits{Messages: 100}
		slow := attach(t, pub, "slow", limits, "").countInOrder(1<<30, 10*time.Millisecond)
		const n, size = 4000, 2 << 10
		got := attach(t, pub, "fast", limits, "").countInOrder(n, 0)
		start := time.Now()
		burst(pub, "events", n, size)
		if c := <-got; c != n {
			t.Errorf("the fast subscriber got %d of %d", c, n)
		}
		if d := time.Since(start); d > 2*stallTimeout {
			t.Errorf("the burst took %v, want at most two stall timeouts", d)
		}
		if dropped, _ := pub.Totals(); dropped < n/2 {
			t.Errorf("%d of %d were dropped for the slow subscriber, want at least half", dropped, n)
		}
		pub.Close(t.Context())
		detach(pub)
		<-slow
	})
}

// A slow subscriber of one prefix delays the subscriber of another prefix only once.
func TestSlowSubscriberDoesNotBlockOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{})
		limits := sendqueue.Limits{Messages: 100}
		slow := attach(t, pub, "slow", limits, "slow").countInOrder(1<<30, 10*time.Millisecond)
		const n, size = 4000, 2 << 10
		got := attach(t, pub, "fast", limits, "fast").countInOrder(n, 0)
		w := newWindow()
		start := time.Now()
		for i := range n {
			w.publish(pub, numbered("slow", i, size))
			w.publish(pub, numbered("fast", i, size))
		}
		w.wait()
		if c := <-got; c != n {
			t.Errorf("the fast subscriber got %d of %d", c, n)
		}
		if d := time.Since(start); d > 2*maxBlockingAge {
			t.Errorf("publishing took %v, want at most twice maxBlockingAge", d)
		}
		pub.Close(t.Context())
		detach(pub)
		<-slow
	})
}

// Pacing keeps a queue half full, so one read takes it below half. That does not mean that it has caught up.
func TestOverdueBacklogDoesNotWaitAgainAfterOneRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{})
		limits := sendqueue.Limits{Messages: 100}
		sub := attach(t, pub, "slow", limits, "slow")
		attach(t, pub, "other", limits, "other")
		for i := range 500 {
			pub.Publish(numbered("slow", i, 4<<10), sendqueue.Ticket{})
		}
		time.Sleep(stallTimeout / 2)

		// The lock puts the reads between the progress check and the next send.
		pub.mu.Lock()
		pub.pacing.maxAge = stallTimeout / 4
		pub.checkProgress(time.Now())
		<-sub.countInOrder(2, 0)
		pub.mu.Unlock()

		synctest.Wait()
		if n := pub.waiting(); n > 0 {
			t.Errorf("%d overdue messages still wait for the slow subscriber", n)
		}
		pub.Close(t.Context())
		detach(pub)
	})
}

// Close sends the backlog to a subscriber that is still reading.
func TestPubCloseSendsTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pub := NewPub(Config{Linger: time.Second})
		sub := attach(t, pub, "reader", sendqueue.Limits{Messages: 4}, "")
		const n, size = 500, 16 << 10
		r := newReceipts()
		for i := range n {
			pub.Publish(numbered("events", i, size), r.ticket(i))
		}
		if pub.waiting() == 0 {
			t.Fatal("the backlog is empty")
		}
		got := sub.countInOrder(n, 0)
		pub.Close(context.Background())
		if c := r.count(pluginapi.ReceiptConfirmed); c != n {
			t.Errorf("%d confirmed of %d", c, n)
		}
		if c := <-got; c != n {
			t.Errorf("%d of %d messages arrived", c, n)
		}
	})
}

func TestPubCloseRefusesBacklogAfterLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const linger, n = 20 * time.Millisecond, 1000
		pub := NewPub(Config{Linger: linger})
		attach(t, pub, "stopped", sendqueue.Limits{Messages: 4}, "")
		r := newReceipts()
		for i := range n {
			pub.Publish(numbered("events", i, 64<<10), r.ticket(i))
		}
		start := time.Now()
		pub.Close(context.Background())
		if d := time.Since(start); d != linger {
			t.Errorf("Close took %v, want the linger of %v", d, linger)
		}
		refused := 0
		for i := range n {
			x := r.of(i)
			switch {
			case len(x) != 1:
				t.Fatalf("message %d has receipts %v", i, x)
			case x[0].Fault == nil:
			case !strings.Contains(x[0].Fault.Message, "was not sent"):
				t.Fatalf("receipt %v", x[0])
			default:
				refused++
			}
		}
		if refused == 0 {
			t.Error("nothing is refused")
		}
	})
}
