// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestPayloadsAndHeadersArriveUnchanged(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	r := s.subscribe(c, "s", "{}")
	sent := []core.Message{
		{Name: "s", Payload: []byte("text")},
		{Name: "s", Payload: []byte{}},
		{Name: "s", Payload: []byte("\x00\r\n\xff"), Headers: core.Headers{
			{Name: "a", Value: []byte("1")}, {Name: "A", Value: []byte{0, 0xff}}, {Name: "a", Value: []byte("2")},
			{Name: "empty", Value: []byte{}}, {Name: "größe", Value: []byte("日本")}, {Name: "p", Value: []byte("no payload")},
			{Name: "h:x: y", Value: []byte(" blank ")},
		}},
		{Name: "s", Payload: []byte(strings.Repeat("x", 5<<20))},
	}
	before := time.Now().Truncate(time.Millisecond)
	for i, got := range publish(c, sent...) {
		if got.Status != pluginapi.ReceiptConfirmed || len(got.Position) == 0 {
			t.Errorf("receipt %d: %+v", i, got)
		}
	}
	for i, want := range sent {
		d := r.next()
		if !bytes.Equal(d.Message.Payload, want.Payload) {
			t.Errorf("message %d: got a payload of %d bytes that differs from the %d sent", i, len(d.Message.Payload), len(want.Payload))
		}
		if diff := cmp.Diff(want.Headers, d.Message.Headers, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("message %d: headers (-want +got):\n%s", i, diff)
		}
		if d.Attempt != 1 || d.Undecodable != nil || d.PublishedAt.Before(before) || d.PublishedAt.After(time.Now()) {
			t.Errorf("message %d: attempt %d, undecodable %v, published %v", i, d.Attempt, d.Undecodable, d.PublishedAt)
		}
		r.ack(d, pluginapi.ResultDone)
		r.ack(d, pluginapi.ResultStale)
	}
}

func TestEntriesInOtherFormatsAreUndecodable(t *testing.T) {
	s := startServer(t)
	r := s.subscribe(s.connect(""), "s", "{}")
	for _, fields := range [][]string{{"city", "Kiel"}, {"h:a", "1"}, {"p", "x", "p", "y"}, {"p", "x", "h:\xff", "y"}} {
		if err := s.client.XAdd(t.Context(), &redis.XAddArgs{Stream: "s", ID: "5-*", Values: fields}).Err(); err != nil {
			t.Fatal(err)
		}
		d := r.next()
		if d.Undecodable == nil || !d.PublishedAt.IsZero() {
			t.Errorf("%q: undecodable %v, published %v", fields, d.Undecodable, d.PublishedAt)
		}
		r.ack(d, pluginapi.ResultDone)
	}
}

func TestRequeueCountsAndDelays(t *testing.T) {
	s := startServer(t)
	c := s.connect(`, "hold": "10m"`)
	r := s.subscribe(c, "s", "{}")
	publish(c, text("s", "x"))
	d := r.next()
	for i, delay := range []time.Duration{0, 300 * time.Millisecond, 0, time.Millisecond} {
		from := time.Now()
		r.settle(d, pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: delay}, pluginapi.ResultDone)
		again := r.next()
		if took := time.Since(from); took < delay {
			t.Errorf("requeue after %v came after %v", delay, took)
		}
		if want := uint32(i + 2); again.Attempt != want {
			t.Errorf("attempt %d, want %d", again.Attempt, want)
		}
		r.settle(d, pluginapi.Verdict{Kind: core.VerdictRequeue}, pluginapi.ResultStale)
		d = again
	}
	if len(r.void) > 0 {
		t.Errorf("voids %v, want none: all had a verdict", r.void)
	}
	r.ack(d, pluginapi.ResultDone)
	r.none(200 * time.Millisecond)
}

func TestRequeueWakesAReceiveThatWaits(t *testing.T) {
	s := startServer(t)
	c := s.connect(`, "hold": "10m", "timeout": "1m"`)
	r := s.subscribe(c, "s", "{}")
	publish(c, text("s", "x"))
	d := r.next()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	received := s.block(ctx, r)
	r.settle(d, pluginapi.Verdict{Kind: core.VerdictRequeue}, pluginapi.ResultDone)
	if b := <-received; len(b.Deliveries) != 1 {
		t.Errorf("got %+v, want the redelivery", b)
	}
}

// After the redelivery, both consumers hold the message. The first ack wins, and the second is stale.
func TestExpiredDeliveryGoesToAnotherConsumer(t *testing.T) {
	s := startServer(t)
	const more = `, "hold": "10m"`
	a, b := s.connect(more), s.connect(more)
	ra, rb := s.subscribe(a, "s", "{}"), s.subscribe(b, "s", "{}")
	publish(a, text("s", "x"))
	first := ra.next()
	rb.none(50 * time.Millisecond)
	ra.expire(first)
	second := rb.next()
	if second.Attempt != 2 {
		t.Errorf("attempt %d, want 2", second.Attempt)
	}
	ra.settle(first, pluginapi.Verdict{Kind: core.VerdictRequeue}, pluginapi.ResultStale)
	ra.settle(first, pluginapi.Verdict{Kind: core.VerdictExtend, Hold: time.Millisecond}, pluginapi.ResultStale)
	ra.ack(first, pluginapi.ResultDone)
	rb.ack(second, pluginapi.ResultStale)
	rb.none(50 * time.Millisecond)
}

// Within one process, a redelivery voids the old delivery, and a late ack voids the new
// one.
func TestExpiredDeliveryReturnsToTheSameConsumer(t *testing.T) {
	s := startServer(t)
	c := s.connect(`, "hold": "10m"`)
	r := s.subscribe(c, "s", "{}")
	publish(c, text("s", "x"))
	first := r.next()
	r.expire(first)
	second := r.next()
	if len(r.void) != 1 || r.void[0].Handles[0] != first.Handle || !r.void[0].Returns || second.Attempt != 2 {
		t.Fatalf("voids %+v and attempt %d, want the first delivery's and 2", r.void, second.Attempt)
	}
	r.void = nil
	r.ackLate(first, pluginapi.ResultDone)
	if err := r.receive(limit, pluginapi.Room{}); err != nil {
		t.Fatal(err)
	}
	if len(r.void) != 1 || r.void[0].Handles[0] != second.Handle || r.void[0].Returns {
		t.Errorf("voids %+v, want the second delivery's, permanently", r.void)
	}
	r.none(50 * time.Millisecond)
}

func TestExtendPostponesRedelivery(t *testing.T) {
	s := startServer(t)
	c := s.connect(`, "hold": "10m"`)
	r := s.subscribe(c, "s", "{}")
	publish(c, text("s", "x"))
	d := r.next()
	r.expire(d)
	r.settle(d, pluginapi.Verdict{Kind: core.VerdictExtend, Hold: 4 * time.Minute}, pluginapi.ResultDone)
	if idle := r.pending(d).Idle; idle < 6*time.Minute || idle >= 10*time.Minute {
		t.Errorf("got an idle time of %v, want an entry that is due within 4m", idle)
	}
}

// An interrupted fetch neither loses messages nor counts them twice.
func TestInterruptedFetchKeepsItsMessages(t *testing.T) {
	s := startServer(t)
	c := s.connect(`, "timeout": "1m"`)
	r := s.subscribe(c, "s", "{}")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	received := s.block(ctx, r)
	cancel()
	<-received
	s.until("the read is unblocked", func() bool {
		r.receive(time.Millisecond, wide)
		r.receive(time.Millisecond, pluginapi.Room{}) // interrupts the fetch
		return strings.Contains(s.client.Info(t.Context(), "commandstats").Val(), "cmdstat_client|unblock")
	})
	const n = 200
	published := make(chan struct{})
	go func() {
		defer close(published)
		for i := range n {
			publish(c, text("s", fmt.Sprint(i)))
		}
	}()
	s.until("all messages are delivered", func() bool {
		r.receive(time.Millisecond, wide)
		r.receive(time.Millisecond, pluginapi.Room{})
		return len(r.held) >= n
	})
	<-published
	for i, d := range r.held {
		if string(d.Message.Payload) != fmt.Sprint(i) || d.Attempt != 1 {
			t.Fatalf("delivery %d is %q, attempt %d", i, d.Message.Payload, d.Attempt)
		}
	}
}

func TestReceiveRespectsMessageAndByteLimits(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	r := s.subscribe(c, "s", "{}")
	for range 40 {
		publish(c, text("s", strings.Repeat("x", 1000)))
	}
	for _, tt := range []struct {
		room pluginapi.Room
		want int
	}{{pluginapi.Room{Messages: 3, Bytes: 1 << 20}, 3}, {pluginapi.Room{Messages: 100, Bytes: 2500}, 3}, {pluginapi.Room{Messages: 100, Bytes: 1}, 1}} {
		r.held = nil
		r.receive(limit, tt.room)
		if len(r.held) != tt.want {
			t.Errorf("room %+v: %d deliveries, want %d", tt.room, len(r.held), tt.want)
		}
		for _, d := range r.held { // redeliveries respect the limit too
			r.settle(d, pluginapi.Verdict{Kind: core.VerdictRequeue}, pluginapi.ResultDone)
		}
	}
}

func TestGroupStartPositionsAndSharedSubscriptions(t *testing.T) {
	s := startServer(t)
	c := s.connect("")
	publish(c, text("s", "old"))
	late := s.subscribe(c, "s", `{"group": "late", "start": "end"}`)
	early := s.subscribe(c, "s", `{"group": "early"}`)
	publish(c, text("s", "new"))
	for _, want := range []string{"old", "new"} {
		if got := string(early.next().Message.Payload); got != want {
			t.Errorf("from the beginning: %s, want %s", got, want)
		}
	}
	if got := string(late.next().Message.Payload); got != "new" {
		t.Errorf("from the end: %s, want new", got)
	}
	in := s.configure("").Inspect(pluginapi.Usage{
		Registrations: []pluginapi.Registration{{Name: "s"}, {ID: 1, Name: "s"}, {ID: 2, Name: "s", Options: pluginapi.NewOptions([]byte(`{"group": "x"}`))}},
		Destinations:  []pluginapi.Target{{Name: "s"}, {Name: "t"}, {}},
	})
	if diff := cmp.Diff([][]uint32{{1}, {0}, nil}, [][]uint32{in.Registrations[0].Shares, in.Registrations[1].Shares, in.Registrations[2].Shares}); diff != "" {
		t.Errorf("shares (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]uint32{0, 1, 2}, in.Destinations[0].Exactly); diff != "" || in.Destinations[1].ReturnsTo != nil || len(in.Destinations[2].Findings) != 1 {
		t.Errorf("destinations %+v", in.Destinations)
	}
}
