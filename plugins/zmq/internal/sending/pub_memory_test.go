// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// Twenty subscribers stop reading at different times, so their queues share no messages. Memory stays
// within the total limit, and a subscriber that keeps reading misses nothing.
func TestManyStalledSubscribersStayWithinTheMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, lines := &sendqueue.Memory{}, &logtest.Log{}
		const stops, each, size, total = 20, 20, 256 << 10, 16 << 20
		pub := NewPub(Config{Memory: memory, TotalBytes: total, Log: slog.New(slog.NewTextHandler(lines, nil))})
		limits := sendqueue.Limits{Memory: memory, Bytes: total / 4}
		var before, m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		reader := attach(t, pub, "reader", limits, "")
		body := make([]byte, size)
		var held int64
		var most uint64
		newest := 0
		w := newWindow()
		for i := range stops * each {
			if i%each == 0 {
				attach(t, pub, "stopped", limits, "")
			}
			m := numbered("events", i, 4)
			m.Payload = append(m.Payload, body[4:]...)
			w.publish(pub, m)
			if m, err := reader.next(); err != nil || number(m.Payload) != i {
				t.Fatalf("the reader got %d, %v, want %d", number(m.Payload), err, i)
			}
			synctest.Wait() // let the reader's queue finish the write
			held = max(held, memory.Used())
			if i >= (stops-1)*each {
				n, _ := pub.subscribers[stops].peer.Out.Depth()
				newest = max(newest, n)
			}
		}
		w.wait()
		runtime.GC()
		runtime.ReadMemStats(&m)
		if m.HeapInuse > before.HeapInuse {
			most = m.HeapInuse - before.HeapInuse
		}
		if limit := int64(total + 2*size); held > limit || memory.Used() > limit {
			t.Errorf("peak memory %d KiB, now %d KiB, want both within the limit", held>>10, memory.Used()>>10)
		}
		if most > 2*total {
			t.Errorf("%d MiB of heap", most>>20)
		}
		if !strings.Contains(lines.String(), msgTotalFull) && !strings.Contains(lines.String(), msgQueueFull) {
			t.Errorf("log:\n%s", lines.String())
		}
		if newest < 10 {
			t.Errorf("%d messages were queued for the last stalled subscriber, want at least 10", newest)
		}
		pub.Close(t.Context())
		detach(pub)
		reader.conn.Reader().Close()
		if n := memory.Used(); n != 0 {
			t.Errorf("%d bytes are still held after Close", n)
		}
	})
}

// detach closes all peers and waits until they are gone.
func detach(p *Pub) {
	p.mu.Lock()
	all := slices.Clone(p.subscribers)
	p.mu.Unlock()
	for _, s := range all {
		s.peer.Close(nil)
	}
	synctest.Wait()
}

// Subscribers that stall in the middle of a large message pin its memory. When that exhausts the total
// limit, they are disconnected so that publishing can continue.
func TestPubDisconnectsSubscribersStalledMidMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := &sendqueue.Memory{}
		const n, size = 3, 1 << 20
		pub := NewPub(Config{Memory: memory, TotalBytes: size * 15 / 4})
		limits := sendqueue.Limits{Memory: memory}
		reader := attach(t, pub, "reader", limits, "").drain()
		publish := func(m *core.Message) {
			w := newWindow()
			w.publish(pub, m)
			w.wait()
			<-reader
			synctest.Wait() // let the reader's queue finish the write
		}
		for i := range n {
			attach(t, pub, "stopped", limits, "")
			publish(numbered("events", i, size))
		}
		if c := pub.subscribed(); c != n+1 {
			t.Fatalf("%d subscribers, want %d", c, n+1)
		}
		start := time.Now()
		for pub.subscribed() == n+1 && time.Since(start) < time.Minute {
			publish(numbered("events", n, size))
			time.Sleep(stallTimeout / 4)
		}
		if pub.subscribed() == n+1 {
			t.Error("no stalled subscriber was disconnected")
		}
		publish(&core.Message{Name: "events", Payload: []byte("last")})
		pub.Close(t.Context())
		detach(pub)
		if n := memory.Used(); n != 0 {
			t.Errorf("%d bytes are still held after Close", n)
		}
		if errors.Is(errStalledMidMessage, peering.ErrDisconnected) {
			t.Error("a stall would be reported as a normal disconnect")
		}
	})
}
