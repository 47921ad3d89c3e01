// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// slowStream is a Subscribe stream whose Send blocks until the test allows it.
type slowStream struct {
	ctx  context.Context
	in   chan frame.SubscribeRequest
	sent chan string // receives a description of each message when its Send begins
	next chan struct{}
}

func (s *slowStream) Context() context.Context { return s.ctx }

func (s *slowStream) Send(m *frame.SubscribeResponse) error {
	var text string
	switch {
	case m.Started != nil:
		return nil
	case m.Deliveries != nil:
		items := m.Deliveries.Items
		text = fmt.Sprintf("%d-%d", items[0].ID, items[len(items)-1].ID)
		m.Deliveries.Release()
	case m.Void != nil:
		text = fmt.Sprintf("void %d", m.Void.GetFirst())
	case m.CaughtUp:
		text = "caught up"
	case m.Settled != nil:
		text = fmt.Sprintf("settled %d", m.Settled[0].First)
	case m.Ended != nil:
		text = "ended"
	}
	select {
	case s.sent <- text:
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	select {
	case <-s.next:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

func (s *slowStream) Recv(m *frame.SubscribeRequest) error {
	select {
	case r, ok := <-s.in:
		if !ok {
			return io.EOF
		}
		*m = r
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// serveSlowStream opens subscription "q" on a slow stream with the given credit.
func serveSlowStream(t *testing.T, tr *queueTransport, credit frame.Credit) (s *slowStream, x *subscription, end func() error) {
	t.Helper()
	b := serve(t, tr).connect()
	ctx, cancel := context.WithCancel(t.Context())
	s = &slowStream{ctx: ctx, in: make(chan frame.SubscribeRequest, 4), sent: make(chan string), next: make(chan struct{})}
	s.in <- frame.SubscribeRequest{Start: &transportpb.SubscribeStart{Registration: &transportpb.Registration{Name: "q"}}}
	s.in <- frame.SubscribeRequest{Credit: &credit}
	over := make(chan error, 1)
	go func() { over <- b.server.Subscribe(s) }()
	waittest.Until(t, "the subscription is open", func() bool {
		b.server.mu.Lock()
		defer b.server.mu.Unlock()
		x = b.server.subs[0]
		return x != nil
	})
	t.Cleanup(func() { cancel(); <-over; over <- nil })
	return s, x, func() error {
		err := <-over
		over <- nil
		return err
	}
}

// waitForIDs waits until the SDK has assigned IDs to n deliveries.
func (sub *subscription) waitForIDs(t *testing.T, n uint64) {
	t.Helper()
	waittest.Until(t, fmt.Sprintf("%d deliveries are queued", n), func() bool {
		sub.mu.Lock()
		defer sub.mu.Unlock()
		return sub.ledger.Next() == n+1
	})
}

// waitUntilGone waits until a delivery is settled or void.
func (sub *subscription) waitUntilGone(t *testing.T, id uint64) {
	t.Helper()
	waittest.Until(t, fmt.Sprintf("delivery %d has ended", id), func() bool {
		sub.mu.Lock()
		defer sub.mu.Unlock()
		return sub.ledger.Find(id) == nil
	})
}

// receiveOne is a Receive hook that returns at most one delivery per call.
func receiveOne(ctx context.Context, q *queue, room Room) (Batch, error) {
	room.Messages = min(room.Messages, 1)
	return q.take(ctx, room)
}

// Single deliveries that arrive during a Send are merged into the next frame. They stay in order with
// voids, results and Ended.
func TestSingleDeliveriesShareAFrame(t *testing.T) {
	tr := newQueueTransport(fullCapabilities())
	tr.receive = receiveOne
	q := tr.queue("q")
	q.put(Delivery{})
	s, x, end := serveSlowStream(t, tr, frame.Credit{Messages: 100, Bytes: 1 << 20})
	var got []string
	took := func() { got = append(got, <-s.sent) }
	step := func() { s.next <- struct{}{}; took() }
	took() // the first delivery is sent at once
	q.fill(5, 1)
	x.waitForIDs(t, 6)
	step()
	q.fill(2, 1)
	x.waitForIDs(t, 8)
	q.putBatch(Batch{Voids: []Void{{Handles: []any{7}}}})
	x.waitUntilGone(t, 7)
	step() // this frame includes delivery 7, although it is already void
	step()
	q.fill(1, 1)
	step()
	q.fill(2, 1)
	x.waitForIDs(t, 11)
	s.in <- frame.SubscribeRequest{Settle: []frame.VerdictRun{ack(1)}}
	x.waitUntilGone(t, 1)
	step()
	step()
	q.fill(1, 1)
	step()
	q.fill(1, 1)
	x.waitForIDs(t, 13)
	s.in <- frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}}
	step()
	step()
	want := []string{"1-1", "2-6", "7-8", "void 7", "9-9", "10-11", "settled 1", "12-12", "13-13", "ended"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("sent (-want +got):\n%s", d)
	}
	close(s.in)
	s.next <- struct{}{}
	if err := end(); err != nil {
		t.Errorf("stream ended with %v", err)
	}
}

// While a frame is being sent, the next frame grows only until it reaches the count, size or credit limit.
func TestWaitingFrameGrowsOnlyToItsLimits(t *testing.T) {
	const much = 1 << 30
	for name, tt := range map[string]struct {
		messages, size int
		credit         frame.Credit
		last           uint64 // the last delivery ID in the second frame
	}{
		"messages": {300, 1, frame.Credit{Messages: 1000, Bytes: much}, 257},
		"bytes":    {4, 50 << 10, frame.Credit{Messages: 1000, Bytes: much}, 3},
		"large":    {4, 200 << 10, frame.Credit{Messages: 1000, Bytes: much}, 2},
		"credit":   {12, 1, frame.Credit{Messages: 10, Bytes: much}, 10},
		"no more":  {5, 1, frame.Credit{Messages: 1000, Bytes: much}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newQueueTransport(fullCapabilities())
			tr.receive = receiveOne
			q := tr.queue("q")
			q.put(Delivery{})
			s, x, _ := serveSlowStream(t, tr, tt.credit)
			got := []string{<-s.sent}
			q.fill(tt.messages, tt.size)
			x.waitForIDs(t, tt.last)
			s.next <- struct{}{}
			got = append(got, <-s.sent)
			if d := cmp.Diff([]string{"1-1", fmt.Sprintf("2-%d", tt.last)}, got); d != "" {
				t.Errorf("sent (-want +got):\n%s", d)
			}
		})
	}
}
