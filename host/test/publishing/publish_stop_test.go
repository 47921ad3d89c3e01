// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// When the plugin is killed, all 1,000 pending publishes fail. Those without MaybeSent must not have
// reached the broker.
func TestKilledPluginFailsAllPendingPublishes(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond))
	mem := b.Attach(s.Host, "mem", b.Settings)
	p := host.To[[]byte](s.Host, mem.To("out"), host.InFlight(1000, 1<<20))
	s.Serve(t)
	c, err := b.Client(b.Ctx, "mem")
	b.Must(t, err)
	release := b.HoldReceipts("out")
	pending := make(map[string]*host.Pending)
	for i := range 1000 {
		text := fmt.Sprint(i)
		pending[text] = rig.Async(t, p, text)
	}
	waittest.Until(t, "a publish has arrived", func() bool { return len(b.Published("out")) > 0 })
	b.Must(t, c.Kill())
	release()
	maybe := 0
	arrived := make(map[string]bool)
	failures := make(map[string]*host.PublishError)
	for text, q := range pending {
		_, err := q.Receipt(b.Ctx)
		failures[text] = failure(t, err)
	}
	for _, m := range b.Published("out") {
		arrived[string(m.Payload)] = true
	}
	for text, e := range failures {
		switch {
		case e.MaybeSent:
			maybe++
		case arrived[text]:
			t.Errorf("%s arrived, but was reported as unsent: %v", text, e)
		case !errors.Is(e, host.ErrEndpointDown):
			t.Errorf("unsent: %v", e)
		}
	}
	if maybe == 0 || maybe < len(arrived) {
		t.Errorf("%d may have been sent, %d arrived", maybe, len(arrived))
	}
	waittest.Until(t, "the restarted plugin accepts a publish", func() bool {
		ctx, cancel := context.WithTimeout(b.Ctx, 100*time.Millisecond)
		defer cancel()
		_, err := p.PublishAsync(ctx, []byte("next"))
		return err == nil
	})
	s.ShutDown(t)
	b.NothingLeft(t)
}

// Shutdown waits for the receipts of pending publishes. Later publishes fail with ErrEndpointDown.
func TestShutdownWaitsForPendingPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		p := host.To[[]byte](x.Host, x.Mem.To("out"))
		x.Serve(t)
		release := x.HoldReceipts("out")
		q := rig.Async(t, p, "m")
		x.Held(t, "out", 1)
		x.Stop()
		synctest.Wait()
		if isDone(q) {
			t.Error("the publish completed before its receipt")
		}
		release()
		if _, err := q.Receipt(x.Ctx); err != nil {
			t.Error(err)
		}
		if err := x.Result(t); err != nil {
			t.Error(err)
		}
		for _, err := range []error{
			func() error { _, err := p.Publish(x.Ctx, nil); return err }(),
			func() error { _, err := p.PublishAsync(x.Ctx, nil); return err }(),
		} {
			if e := failure(t, err); e.MaybeSent || !errors.Is(e, host.ErrEndpointDown) {
				t.Errorf("after shutdown: %v", e)
			}
		}
	})
}

// Abort fails unconfirmed publishes with MaybeSent. A publish that still waits for the window fails as unsent.
func TestAbortFailsPendingPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, opts := range [][]host.PublisherOption{
			{host.InFlight(2, 1<<20)},
			{host.InFlight(2, 1<<20), host.OrderedReceipts()},
		} {
			x := rig.NewExchange(t, settings.Settings{})
			p := host.To[[]byte](x.Host, x.Mem.To("out"), opts...)
			x.Serve(t)
			x.HoldReceipts("out")
			one, two := rig.Async(t, p, "one"), rig.Async(t, p, "two")
			x.Held(t, "out", 2)
			waits := make(chan error)
			go func() {
				_, err := p.Publish(context.Background(), []byte("three"))
				waits <- err
			}()
			synctest.Wait()
			x.Abort()
			for _, q := range []*host.Pending{one, two} {
				_, err := q.Receipt(x.Ctx)
				if e := failure(t, err); !e.MaybeSent {
					t.Errorf("got %v", e)
				}
			}
			if e := failure(t, waittest.Receive(t, waits)); e.MaybeSent || !errors.Is(e, host.ErrEndpointDown) {
				t.Errorf("got %v", e)
			}
			var abandoned *host.AbandonedError
			if err := x.Result(t); !errors.As(err, &abandoned) || abandoned.Subscriptions[0].Publishes != 2 {
				t.Errorf("got %v, want the publishes to be listed", err)
			}
		}
	})
}

func TestMissingReceiptDelaysShutdownOnlyUntilTheDrainLimit(t *testing.T) {
	synctest.Test(t, testMissingReceiptDelaysShutdown)
}

func testMissingReceiptDelaysShutdown(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{}, host.WithDrainLimit(50*time.Millisecond))
	p := host.To[[]byte](x.Host, x.Mem.To("out"))
	x.Serve(t)
	x.HoldReceipts("out")
	q := rig.Async(t, p, "m")
	x.Held(t, "out", 1)
	began := time.Now()
	x.Stop()
	var abandoned *host.AbandonedError
	if err := x.Result(t); !errors.As(err, &abandoned) || len(abandoned.Subscriptions) != 1 || abandoned.Subscriptions[0].Publishes != 1 {
		t.Errorf("got %v, want the publish to be listed", err)
	}
	if took := x.StopTook(began); took != 50*time.Millisecond+rig.CloseGrace {
		t.Errorf("shutdown took %v, want the drain limit and %v", took, rig.CloseGrace)
	}
	_, err := q.Receipt(x.Ctx)
	if e := failure(t, err); !e.MaybeSent {
		t.Errorf("got %v", e)
	}
	if n := len(x.Log.Lines("shutdown abandoned unconfirmed publishes", "count=1")); n != 1 {
		t.Errorf("got %d log lines about the abandoned publish, want 1", n)
	}
}

// A full publish window must not deadlock handlers that publish. A quarter of the window is reserved for
// retry copies.
func TestHandlersPublishWhileTheWindowIsFull(t *testing.T) {
	for name, own := range map[string]string{"elsewhere": "out", "to the own address": "orders"} {
		t.Run(name, func(t *testing.T) {
			set := settings.Settings{}.With("orders", settings.Queue())
			x := rig.NewExchange(t, set, host.WithPublishWindow(4, 1<<20))
			to := host.To[[]byte](x.Host, x.Mem.To(own), host.InFlight(2, 1<<20))
			var handled atomic.Int64
			host.Handle(x.Mem.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
				handled.Add(1)
				if string(m.Value) == "more" {
					return nil
				}
				if m.Attempt() == 1 {
					return host.Retry(nil) // makes the host publish a retry copy
				}
				for range 3 {
					if _, err := to.Publish(ctx, []byte("more")); err != nil {
						return err
					}
				}
				return nil
			}, host.RetryTo(x.Mem.To("orders")), rig.Every(time.Millisecond))
			x.Publish("orders", make([]memory.Message, 100)...)
			x.Serve(t)
			var flood sync.WaitGroup
			for range 8 { // these goroutines keep the window full
				flood.Go(func() {
					for range 50 {
						if _, err := to.Publish(x.Ctx, []byte("more")); err != nil {
							t.Error(err)
						}
					}
				})
			}
			flood.Wait()
			if err := x.Wait(x.Ctx, "all is settled", func(v memory.View) bool {
				a := v.Totals("orders")
				return a.Queued == 0 && a.Outstanding == 0 && a.Published >= 200 && len(v.Published(own)) >= 300+400
			}); err != nil {
				t.Fatal(err)
			}
			if got := len(slices.DeleteFunc(x.Texts("orders"), func(text string) bool { return text == "more" })); got != 200 {
				t.Errorf("the queue got %d orders, want 100 and a copy of each", got)
			}
		})
	}
}

func TestCallerMayReuseBuffersOncePublishReturns(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t)
	mem := b.Attach(s.Host, "mem", b.Settings)
	p := host.To[core.Message](s.Host, mem.To("out"), host.InFlight(4, 1<<20))
	s.Serve(t)
	var all sync.WaitGroup
	for g := range 4 {
		all.Go(func() {
			buffer := make([]byte, 4096)
			value := make([]byte, 64)
			for i := range 100 {
				for j := range buffer {
					buffer[j] = byte('a' + (g*100+i)%26)
				}
				copy(value, buffer)
				ctx, cancel := context.WithTimeout(b.Ctx, time.Duration(i%7)*100*time.Microsecond)
				if i%7 == 0 {
					ctx = b.Ctx
				}
				// Even if the publish times out, the buffers must be free for reuse when it returns.
				_, _ = p.Publish(ctx, core.Message{Payload: buffer, Headers: core.Headers{{Name: "v", Value: value}}})
				cancel()
			}
		})
	}
	all.Wait()
	for _, m := range b.Published("out") {
		v, _ := m.Header("v")
		for _, c := range m.Payload {
			if c != m.Payload[0] || v[0] != c {
				t.Fatalf("a message was changed after it was published: %q, header %q", m.Payload, v)
			}
		}
	}
}
