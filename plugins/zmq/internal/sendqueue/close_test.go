// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
)

func (q *Queue) begunBytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.firstWritten
}

// A peer cannot use a partly written message, so Abort returns the whole message to be sent elsewhere.
func TestPartlyWrittenIsNotSent(t *testing.T) {
	near, _ := connected(t, "tcp")
	q := New(near, Limits{})
	r := newReceipts()
	big := &core.Message{Name: "orders", Payload: make([]byte, 16<<20)}
	for i := range 3 {
		if !q.Push(big, "orders", nil, r.ticket(i)) {
			t.Fatal("no room")
		}
	}
	waittest.Until(t, "a part is written", func() bool { return q.begunBytes() > 0 })
	left := q.Abort(errors.New("the cable is cut"))
	for i := range 3 {
		if len(left) != 3 || left[i].Ticket().Index != i || left[i].Size() < len(big.Payload) {
			t.Fatalf("unsent %v, want all three whole", left)
		}
	}
	if len(r.got) != 0 {
		t.Errorf("receipts %v", r.got)
	}
	if q.Push(text("late"), "orders", nil, r.ticket(9)) || q.HasRoom() {
		t.Error("an aborted queue accepts messages")
	}
	if again := q.Abort(nil); again != nil {
		t.Errorf("a second Abort returns %d messages", len(again))
	}
}

// TestFates writes random messages and aborts the queue at a random point. The bytes that the peer
// receives must match the receipts exactly.
func TestFates(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		network := rapid.SampledFrom(networks()).Draw(rt, "network")
		near, far := connected(t, network)
		defer near.Close()
		defer far.Close()
		q := New(near, Limits{Messages: rapid.IntRange(1, 64).Draw(rt, "messages"), Bytes: 32 << 20})
		r := newReceipts()
		read := rapid.IntRange(0, 9<<20).Draw(rt, "read")
		got := make(chan []byte, 1)
		go func() {
			head := make([]byte, read)
			n, _ := io.ReadFull(far, head)
			got <- head[:n]
		}()
		var all [][]byte
		for i := range rapid.IntRange(1, 60).Draw(rt, "n") {
			size := rapid.SampledFrom([]int{0, 10, 300, 9000, maxPayloadCopy + 1, 900_000}).Draw(rt, "size")
			m := &core.Message{Name: "jobs", Payload: bytes.Repeat([]byte{byte(i + 1)}, size)}
			if q.Push(m, "jobs", nil, r.ticket(i)) {
				all = append(all, appendMessage(nil, message.Headers, m, "jobs", nil, true))
			} else {
				all = append(all, nil)
				r.done(i, pluginapi.Refused(nil))
			}
		}
		if rapid.Bool().Draw(rt, "wait") {
			waittest.Until(t, "something is written", func() bool {
				n, _ := q.Depth()
				return q.begunBytes() > 0 || n == 0 || r.count(pluginapi.ReceiptConfirmed) > 0
			})
		}
		left := q.Abort(nil)
		near.Close()
		seen := <-got
		rest, _ := io.ReadAll(far)
		seen = append(seen, rest...)
		var want []byte
		unsent, partly := 0, []byte(nil) // the first unsent message may be partly written
		for i, encoded := range all {
			switch xs := r.got[i]; {
			case len(xs) > 1:
				rt.Fatalf("message %d has %d receipts", i, len(xs))
			case len(xs) == 0:
				if u := left[unsent]; u.Ticket().Index != i || !bytes.Equal(append(u.head, u.payload...), encoded) {
					rt.Fatalf("Abort returned something else in place of message %d", i)
				}
				unsent++
				if unsent == 1 {
					partly = encoded
				}
			case xs[0].Status == pluginapi.ReceiptConfirmed:
				if unsent > 0 {
					rt.Fatalf("message %d is confirmed after an unsent one", i)
				}
				want = append(want, encoded...)
			case xs[0].Status == pluginapi.ReceiptUnknown:
				rt.Fatalf("message %d is unknown", i)
			}
		}
		if unsent != len(left) {
			rt.Fatalf("Abort returned %d messages, but %d have no receipt", len(left), unsent)
		}
		if part := len(seen) - len(want); !bytes.HasPrefix(seen, want) || !bytes.HasPrefix(partly, seen[len(want):]) || part > 0 && part == len(partly) {
			rt.Fatalf("the peer has %d bytes; %d are confirmed, and the next one has %d", len(seen), len(want), len(partly))
		}
	})
}

func TestWriteFails(t *testing.T) {
	for _, network := range networks() {
		t.Run(network, func(t *testing.T) {
			near, far := connected(t, network)
			q := New(near, Limits{Messages: 1 << 20})
			if tcp, ok := far.(*net.TCPConn); ok {
				_ = tcp.SetLinger(0)
			}
			far.Close()
			r := newReceipts()
			n := 0
			waittest.Until(t, "the write fails", func() bool {
				if q.Push(text("x"), "jobs", nil, r.ticket(n)) {
					n++
				}
				return q.Err() != nil
			})
			if _, err := near.Read(make([]byte, 1)); err == nil {
				t.Error("Read succeeded after a failed write, want the connection closed")
			}
			q.Drain(t.Context()) // must not block after a failed write
			left := q.Abort(errors.New("other"))
			if c := r.count(pluginapi.ReceiptConfirmed); len(left)+c != n || len(left) == 0 {
				t.Errorf("%d confirmed and %d unsent of %d", c, len(left), n)
			}
			if q.Err().Error() == "other" {
				t.Error("the cause of the failed write is lost")
			}
		})
	}
}

func TestDrainEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := net.Pipe()
		q := New(near, Limits{})
		r := newReceipts()
		q.Push(text("unread"), "jobs", nil, r.ticket(0))
		q.Push(text("behind"), "jobs", nil, r.ticket(1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		q.Drain(ctx)
		if left := q.Abort(nil); len(left) != 2 || len(r.got) != 0 || time.Since(start) != time.Second {
			t.Errorf("%d unsent and receipts %v after %v, want 2 and none after 1s", len(left), r.got, time.Since(start))
		}
	})
}

func TestDrainWaitsForThePeerToDisconnect(t *testing.T) {
	near, far := connected(t, "tcp")
	q := New(near, Limits{})
	r := newReceipts()
	q.Push(text("last"), "jobs", nil, r.ticket(0))
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		q.Drain(t.Context())
	}()
	if b, err := io.ReadAll(far); err != nil || !bytes.HasSuffix(b, []byte("last")) {
		t.Fatalf("the peer reads %q, %v", b, err)
	}
	select {
	case <-finished:
		t.Error("Drain returned while the peer is still connected")
	default:
	}
	far.Close()
	if _, err := near.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("Read returned %v, want io.EOF", err)
	}
	q.Abort(io.EOF)
	<-finished
}

func TestAbortRefusesPinnedMessages(t *testing.T) {
	near, _ := connected(t, "tcp")
	q := New(near, Limits{})
	r := newReceipts()
	q.Push(&core.Message{Payload: make([]byte, 16<<20)}, "", nil, r.ticket(0))
	bound := r.ticket(1)
	bound.Pinned = true
	q.Push(text("x"), "jobs", nil, bound)
	waittest.Until(t, "a part is written", func() bool { return q.begunBytes() > 0 })
	if left := q.Abort(nil); len(left) != 1 || left[0].Ticket().Index != 0 {
		t.Errorf("Abort returned %v, want only the unpinned message", left)
	}
	if x := r.got[1]; len(x) != 1 || x[0].Status != pluginapi.ReceiptRefused || !strings.Contains(x[0].Fault.Message, "not sent") {
		t.Errorf("receipt %v, want refused", x)
	}
}
