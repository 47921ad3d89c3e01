// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestPublishAsyncKeepsOrder(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{})
	p := host.To[[]byte](x.Host, x.Mem.To("out"))
	x.Serve(t)
	var want []string
	var ps []*host.Pending
	for i := range 500 {
		text := fmt.Sprint(i)
		want = append(want, text)
		ps = append(ps, rig.Async(t, p, text))
	}
	for _, p := range ps {
		if _, err := p.Receipt(x.Ctx); err != nil {
			t.Fatal(err)
		}
		if !isDone(p) {
			t.Error("a publish with a receipt is not done")
		}
	}
	if diff := cmp.Diff(want, x.Texts("out")); diff != "" {
		t.Error(diff)
	}
}

func TestPublishAsyncBlocksOnlyWhileTheWindowIsFull(t *testing.T) {
	for name, opt := range map[string]host.PublisherOption{
		"messages": host.InFlight(2, 1<<20),
		"bytes":    host.InFlight(100, 6), // the second five-byte message exceeds this limit
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := rig.NewExchange(t, settings.Settings{})
				p := host.To[[]byte](x.Host, x.Mem.To("out"), opt)
				x.Serve(t)
				release := x.HoldReceipts("out")
				first, second := rig.Async(t, p, "one.."), rig.Async(t, p, "two..")
				x.Held(t, "out", 2)
				ctx, cancel := context.WithCancel(t.Context())
				full := make(chan error)
				go func() {
					_, err := p.PublishAsync(ctx, []byte("three"))
					full <- err
				}()
				synctest.Wait()
				select {
				case err := <-full:
					t.Fatalf("there was room: %v", err)
				default:
				}
				cancel()
				if e := failure(t, waittest.Receive(t, full)); e.MaybeSent || !errors.Is(e, context.Canceled) {
					t.Errorf("got %v, want context.Canceled without MaybeSent", e)
				}
				if isDone(first) || isDone(second) {
					t.Error("a publish without a receipt is done")
				}
				short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				var e *host.PublishError
				if _, err := first.Receipt(short); !errors.Is(err, context.DeadlineExceeded) || errors.As(err, &e) {
					t.Errorf("got %v, want the context's error and no PublishError", err)
				}
				go func() {
					_, err := p.PublishAsync(t.Context(), []byte("three"))
					full <- err
				}()
				release()
				if err := waittest.Receive(t, full); err != nil {
					t.Error(err)
				}
				for _, p := range []*host.Pending{first, second} {
					if _, err := p.Receipt(x.Ctx); err != nil {
						t.Error(err)
					}
				}
			})
		})
	}
}

// Many goroutines share a window of one message. Publishes that time out must not block the others.
func TestPublishesThatTimeOutDoNotLeakTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		p := host.To[[]byte](x.Host, x.Mem.To("out"), host.InFlight(1, 1))
		x.Serve(t)
		var all sync.WaitGroup
		for i := range 200 {
			all.Go(func() {
				ctx := x.Ctx
				if i%3 == 0 {
					short, cancel := context.WithTimeout(ctx, time.Duration(i)*10*time.Microsecond)
					defer cancel()
					ctx = short
				}
				_, err := p.Publish(ctx, []byte("m"))
				if err != nil && i%3 != 0 {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if _, err := p.Publish(x.Ctx, []byte("last")); err != nil {
			t.Error(err)
		}
	})
}

func TestMessageLargerThanTheWindowIsPublished(t *testing.T) {
	x := rig.NewExchange(t, settings.Settings{})
	p := host.To[[]byte](x.Host, x.Mem.To("out"), host.InFlight(10, 8))
	x.Serve(t)
	big := strings.Repeat("x", 1000)
	for range 3 {
		if _, err := p.Publish(x.Ctx, []byte(big)); err != nil {
			t.Fatal(err)
		}
	}
}

// A publish that times out while it waits for the window is reported as unsent.
// One that times out while it waits for its receipt has MaybeSent set.
func TestPublishTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		p := host.To[[]byte](x.Host, x.Mem.To("out"), host.InFlight(1, 1<<20), host.PublishTimeout(3*time.Second))
		x.Serve(t)
		release := x.HoldReceipts("out")
		began := time.Now()
		late := func(what string, err error, maybe bool, after time.Duration) {
			t.Helper()
			if e := failure(t, err); e.MaybeSent != maybe || !errors.Is(e, context.DeadlineExceeded) || time.Since(began) != after {
				t.Errorf("%s: got %v after %v, want MaybeSent %v after %v", what, err, time.Since(began), maybe, after)
			}
			began = time.Now()
		}
		_, err := p.Publish(t.Context(), []byte("sent"))
		late("in flight", err, true, 3*time.Second)
		_, err = p.Publish(t.Context(), []byte("full"), host.WithTimeout(time.Second))
		late("no room", err, false, time.Second)
		_, err = p.PublishAsync(t.Context(), []byte("full"))
		late("no room, not waiting", err, false, 3*time.Second)
		release() // the late receipt frees the window, although its caller has gone
		synctest.Wait()
		release = x.HoldReceipts("out")
		pending := rig.Async(t, p, "pending", host.WithTimeout(2*time.Second))
		_, err = pending.Receipt(t.Context())
		late("pending", err, true, 2*time.Second)
		release()
		synctest.Wait()
		if _, again := pending.Receipt(t.Context()); again != err { //nolint:errorlint // a repeated call must return the identical error
			t.Errorf("got %v, then %v", err, again)
		}
		if _, err := p.Publish(t.Context(), []byte("after")); err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff([]string{"sent", "pending", "after"}, x.Texts("out")); diff != "" {
			t.Error(diff)
		}
		_, err = p.Publish(t.Context(), []byte("never"), host.WithTimeout(0))
		if e := failure(t, err); e.MaybeSent || !strings.Contains(e.Error(), "WithTimeout") {
			t.Errorf("got %v", err)
		}
		x.ShutDown(t)
	})
}

// Cancelling a publish that waits for its receipt returns context.Canceled, and does not leak the window.
func TestPublishIsCancelledInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		p := host.To[[]byte](x.Host, x.Mem.To("out"), host.InFlight(3, 1<<20))
		x.Serve(t)
		release := x.HoldReceipts("out")
		for range 3 {
			ctx, cancel := context.WithCancel(t.Context())
			result := make(chan error)
			go func() {
				_, err := p.Publish(ctx, []byte("m"))
				result <- err
			}()
			synctest.Wait()
			cancel()
			if e := failure(t, waittest.Receive(t, result)); !errors.Is(e, context.Canceled) {
				t.Errorf("got %v", e)
			}
		}
		release()
		for range 10 {
			if _, err := p.Publish(x.Ctx, []byte("m")); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestOrderedReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		var hold [2]func()
		slow := func(m memory.Message) bool { return string(m.Payload) == "refused" }
		p := host.To[[]byte](x.Host, x.Mem.To("out"), host.OrderedReceipts())
		x.Serve(t)
		x.FailPublishes("out", memory.PublishFault{Only: slow, Status: memory.PublishRefused})
		hold[0] = x.HoldReceipts("out")
		first := rig.Async(t, p, "first")
		x.Held(t, "out", 1)
		hold[1] = x.HoldReceipts("out") // applies to later publishes only
		second := rig.Async(t, p, "second")
		x.Held(t, "out", 1)
		refused := rig.Async(t, p, "refused")
		last := rig.Async(t, p, "last")
		x.Held(t, "out", 3)
		hold[1]()
		synctest.Wait()
		for i, q := range []*host.Pending{first, second, refused, last} {
			if isDone(q) {
				t.Errorf("number %d is done before the first", i+1)
			}
		}
		hold[0]()
		if _, err := last.Receipt(x.Ctx); err != nil {
			t.Error(err)
		}
		for i, q := range []*host.Pending{first, second, refused} {
			if !isDone(q) {
				t.Errorf("number %d is not done after the last", i+1)
			}
		}
		_, err := refused.Receipt(x.Ctx)
		if e := failure(t, err); e.MaybeSent || faultCode(t, err) != core.FaultUnavailable {
			t.Errorf("got %v", e)
		}
	})
}

// With delayed receipts and publishes that time out, publishes still complete in order, and the window is
// not leaked.
func TestOrderedReceiptsOfManyGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		p := host.To[[]byte](x.Host, x.Mem.To("out"), host.OrderedReceipts(), host.InFlight(8, 1<<20), host.PublishTimeout(50*time.Millisecond))
		x.Serve(t)
		stop := make(chan struct{})
		var faults sync.WaitGroup
		faults.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					release := x.HoldReceipts("out")
					time.Sleep(3 * time.Millisecond)
					release()
				}
			}
		})
		var all sync.WaitGroup
		for g := range 8 {
			all.Go(func() {
				var former *host.Pending
				for i := range 50 {
					ctx, cancel := context.WithTimeout(x.Ctx, time.Duration(1+i%5)*time.Millisecond)
					if g%2 == 0 {
						_, _ = p.Publish(ctx, []byte("m"))
					} else if pending, err := p.PublishAsync(ctx, []byte("m")); err == nil {
						if former != nil {
							_, _ = pending.Receipt(x.Ctx)
							if !isDone(former) {
								t.Error("a later publish has ended before an earlier one")
							}
						}
						former = pending
					}
					cancel()
				}
			})
		}
		all.Wait()
		close(stop)
		faults.Wait()
		for range 20 { // more than the window holds, so leaked slots would block
			if _, err := p.Publish(x.Ctx, []byte("m"), host.WithTimeout(waittest.Timeout)); err != nil {
				t.Fatal(err)
			}
		}
	})
}
