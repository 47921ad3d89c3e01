// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// publishFixture is a publish window with a scripted plugin.
type publishFixture struct {
	t   *testing.T
	box *publish.Window
	p   *plugin
	now *generation
	gen uint64

	mu     sync.Mutex
	broken []error
}

func newPublishFixture(t *testing.T, o publish.Options, receipt func(*frame.Outgoing, int) (frame.Receipt, bool)) *publishFixture {
	b := &publishFixture{t: t}
	o.Endpoint = "out"
	o.Broken = func(_ uint64, cause error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.broken = append(b.broken, cause)
	}
	b.box = publish.New(o)
	b.attach(receipt)
	t.Cleanup(func() {
		b.box.Close()
		b.now.end()
	})
	return b
}

func (b *publishFixture) attach(receipt func(*frame.Outgoing, int) (frame.Receipt, bool)) {
	b.p = newPlugin()
	b.p.receipt = receipt
	b.gen++
	l := link.Local(b.p)
	b.now = &generation{p: b.p, link: l}
	ctx, cancel := context.WithCancel(context.Background())
	s, err := l.Publish(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	b.box.Attach(s, b.gen, cancel)
}

// crash simulates the death of the plugin's process.
func (b *publishFixture) crash() {
	b.now.end()
	b.box.Detach(&link.LostError{})
}

// collector records receipts by token, and notes duplicates.
type collector struct {
	mu       sync.Mutex
	receipts map[uint64]frame.Receipt
	twice    []uint64
}

func (c *collector) Receive(token uint64, r frame.Receipt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.receipts == nil {
		c.receipts = make(map[uint64]frame.Receipt)
	}
	if _, ok := c.receipts[token]; ok {
		c.twice = append(c.twice, token)
	}
	c.receipts[token] = r
}

func (c *collector) statuses() map[uint64]frame.ReceiptStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[uint64]frame.ReceiptStatus)
	for t, r := range c.receipts {
		out[t] = r.Status
	}
	return out
}

func outgoing(payload string) frame.Outgoing {
	return frame.Outgoing{Message: core.Message{Name: "q", Payload: []byte(payload)}}
}

// noReceipt makes the plugin withhold every receipt.
func noReceipt(*frame.Outgoing, int) (frame.Receipt, bool) { return frame.Receipt{}, false }

func TestPublish(t *testing.T) {
	refused := &core.Fault{Code: core.FaultDenied, Message: "no"}
	tests := map[string]struct {
		receipt func(*frame.Outgoing, int) (frame.Receipt, bool)
		want    frame.ReceiptStatus
	}{
		"confirmed": {nil, frame.ReceiptConfirmed},
		"refused": {func(*frame.Outgoing, int) (frame.Receipt, bool) {
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: refused}, true
		}, frame.ReceiptRefused},
		"unknown": {func(*frame.Outgoing, int) (frame.Receipt, bool) {
			return frame.Receipt{Status: frame.ReceiptUnknown}, true
		}, frame.ReceiptUnknown},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newPublishFixture(t, publish.Options{}, tt.receipt)
				got, err := send(t.Context(), b.box, outgoing("x"))
				if err != nil || got.Status != tt.want {
					t.Errorf("receipt %+v, %v", got, err)
				}
				if n := b.box.Missing(); n != 0 {
					t.Errorf("%d missing", n)
				}
			})
		})
	}
}

func TestPublishWhileDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{}, nil)
		b.crash()
		r, err := send(t.Context(), b.box, outgoing("x"))
		if !errors.Is(err, publish.ErrDown) || r.Status != frame.ReceiptRefused {
			t.Errorf("receipt %+v, %v; want ErrDown at once", r, err)
		}
		// A retry copy waits for the plugin to restart.
		var c collector
		b.box.Send(&publish.Item{Out: outgoing("copy"), Kind: publish.KindCopy, Receiver: &c, Token: 1})
		synctest.Wait()
		if got := c.statuses(); len(got) != 0 {
			t.Errorf("receipts %v while down", got)
		}
		b.attach(nil)
		synctest.Wait()
		if diff := cmp.Diff(map[uint64]frame.ReceiptStatus{1: frame.ReceiptConfirmed}, c.statuses()); diff != "" {
			t.Error(diff)
		}
	})
}

func TestPublishTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{}, nil)
		o := frame.Outgoing{Message: core.Message{Name: "q", Payload: make([]byte, frame.MaxPayload+1)}}
		r, err := send(t.Context(), b.box, o)
		if err != nil || r.Status != frame.ReceiptRefused || r.Fault.Code != core.FaultTooLarge || r.Fault.Transient {
			t.Errorf("receipt %+v, %v", r, err)
		}
		if got := b.p.outgoing(); len(got) != 0 {
			t.Error("the oversized message reached the plugin")
		}
	})
}

// The window limits unconfirmed publishes. A quarter of it is reserved for retry copies.
func TestPublishWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{Messages: 8}, noReceipt)
		errs := make(chan error, 20)
		ctx, cancel := context.WithCancel(t.Context())
		for i := range 20 {
			go func() {
				_, err := send(ctx, b.box, outgoing(fmt.Sprint(i)))
				errs <- err
			}()
		}
		synctest.Wait()
		if got := len(b.p.outgoing()); got != 6 {
			t.Errorf("%d application publishes are in flight, want three quarters of 8", got)
		}
		var c collector
		for i := range uint64(5) {
			b.box.Send(&publish.Item{Out: outgoing("copy"), Kind: publish.KindCopy, Receiver: &c, Token: i})
		}
		synctest.Wait()
		if got := len(b.p.outgoing()); got != 8 {
			t.Errorf("%d are in flight, want the window of 8", got)
		}
		cancel()
		for range 20 {
			if err := <-errs; !errors.Is(err, context.Canceled) {
				t.Errorf("publish ended with %v", err)
			}
		}
		// The six publishes that were sent, and the five copies, still await their receipts.
		if got := b.box.Missing(); got != 6+5 {
			t.Errorf("%d missing, want 11", got)
		}
		for id := range uint64(8) {
			b.p.receipts <- frame.Receipt{ID: id + 1, Status: frame.ReceiptConfirmed}
		}
		synctest.Wait()
		if got := len(b.p.outgoing()); got != 11 {
			t.Errorf("%d were sent, want all 11", got)
		}
	})
}

func TestPublishWindowOfBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{Bytes: 1000}, noReceipt)
		var c collector
		for i := range uint64(10) {
			o := frame.Outgoing{Message: core.Message{Name: "q", Payload: make([]byte, 300)}}
			b.box.Send(&publish.Item{Out: o, Kind: publish.KindCopy, Receiver: &c, Token: i})
		}
		synctest.Wait()
		if got := len(b.p.outgoing()); got != 4 { // the last message may exceed the limit
			t.Errorf("%d are in flight, want 4", got)
		}
	})
}

// When the stream breaks, publishes in flight get an unknown result and queued ones are refused. Queued
// retry copies wait for the plugin to restart.
func TestPublishStreamBreaks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{Messages: 4}, noReceipt)
		got := make(chan frame.Receipt, 10)
		for i := range 5 {
			go func() {
				r, _ := send(t.Context(), b.box, outgoing(fmt.Sprint(i)))
				got <- r
			}()
		}
		synctest.Wait() // three are in flight
		var c collector
		for i := range uint64(3) {
			b.box.Send(&publish.Item{Out: outgoing("copy"), Kind: publish.KindCopy, Receiver: &c, Token: i})
		}
		synctest.Wait() // one copy is in flight
		b.crash()
		count := map[frame.ReceiptStatus]int{}
		for range 5 {
			count[(<-got).Status]++
		}
		want := map[frame.ReceiptStatus]int{frame.ReceiptUnknown: 3, frame.ReceiptRefused: 2}
		if diff := cmp.Diff(want, count); diff != "" {
			t.Error(diff)
		}
		b.attach(nil)
		synctest.Wait()
		if diff := cmp.Diff(map[uint64]frame.ReceiptStatus{
			0: frame.ReceiptUnknown, 1: frame.ReceiptConfirmed, 2: frame.ReceiptConfirmed,
		}, c.statuses()); diff != "" {
			t.Error(diff)
		}
		if len(c.twice) > 0 {
			t.Errorf("two receipts for %v", c.twice)
		}
		if n := b.box.Missing(); n != 0 {
			t.Errorf("%d missing", n)
		}
	})
}

func TestUnexpectedReceiptIsAProtocolViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{}, nil)
		b.p.receipts <- frame.Receipt{ID: 77, Status: frame.ReceiptConfirmed}
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		var f *core.Fault
		if len(b.broken) != 1 || !errors.As(b.broken[0], &f) {
			t.Errorf("broken %v, want a fault that names the receipt", b.broken)
		}
	})
}

func TestOnlyUnsentPublishesCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{Messages: 1}, noReceipt)
		var c collector
		first := &publish.Item{Out: outgoing("1"), Kind: publish.KindCopy, Receiver: &c, Token: 1}
		second := &publish.Item{Out: outgoing("2"), Kind: publish.KindCopy, Receiver: &c, Token: 2}
		b.box.Send(first)
		b.box.Send(second)
		synctest.Wait()
		if b.box.Cancel(first) {
			t.Error("Cancel succeeded for a publish in flight")
		}
		if !b.box.Cancel(second) || b.box.Cancel(second) {
			t.Error("Cancel of a queued publish must succeed exactly once")
		}
		if n := b.box.Missing(); n != 1 {
			t.Errorf("%d missing, want 1", n)
		}
		early := &publish.Item{Out: outgoing("3"), Kind: publish.KindCopy, Receiver: &c, Token: 3}
		if !b.box.Cancel(early) {
			t.Error("Cancel failed before Send")
		}
		b.box.Send(early)
		b.box.Close()
		want := map[uint64]frame.ReceiptStatus{1: frame.ReceiptUnknown}
		if diff := cmp.Diff(want, c.statuses()); diff != "" {
			t.Error(diff)
		}
		b.box.Send(&publish.Item{Out: outgoing("4"), Kind: publish.KindCopy, Receiver: &c, Token: 4})
		c.mu.Lock()
		defer c.mu.Unlock()
		if f := c.receipts[4].Fault; f == nil || f.Code != core.FaultClosed || f.Transient {
			t.Errorf("after Close: %+v, want a permanent refusal", f)
		}
	})
}

func TestPublishWindowDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{}, noReceipt)
		var c collector
		for i := range uint64(3) {
			b.box.Send(&publish.Item{Out: outgoing("copy"), Kind: publish.KindCopy, Receiver: &c, Token: i})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if n := b.box.Drain(ctx); n != 3 {
			t.Errorf("drain left %d, want 3", n)
		}
		go func() {
			for id := range uint64(3) {
				time.Sleep(time.Second)
				b.p.receipts <- frame.Receipt{ID: id + 1, Status: frame.ReceiptConfirmed}
			}
		}()
		if n := b.box.Drain(t.Context()); n != 0 {
			t.Errorf("drain left %d, want none", n)
		}
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) > 0 {
			t.Errorf("a clean shutdown was reported as a failure: %v", b.broken)
		}
	})
}
