// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// When a wait times out, its failure message reports what did arrive, and the state of every message.
func TestFailedWaitReportsWhereMessagesAre(t *testing.T) {
	bubble(t, func(t *testing.T) {
		text := fails(t, func(tb testing.TB) {
			b := hosttest.NewBroker()
			h := host.New(b.Replace(), hosttest.Logger(t))
			in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
			host.Handle(in.Subscription("orders", host.Window(1, 0)), func(ctx context.Context, m *host.Message[[]byte]) error {
				if string(m.Value) == "two" {
					<-ctx.Done()
				}
				return nil
			}, host.Forward(in.To("shipped")), host.Timeout(48*time.Hour))
			hosttest.Start(tb, h, b)
			b.Lose("orders", 1)
			b.Deliver("orders", hosttest.Text("zero"), hosttest.Text("one"), hosttest.Text("two"), hosttest.Text("three"))
			b.WaitPublished(tb, "shipped", 2)
		})
		wantContains(t, text, `hosttest: waited 24h0m0s for 2 messages published to "shipped": 1 message came`,
			"  the host is ready\n",
			`  "orders", read by 1 subscription: 4 messages`,
			`1 "zero": lost in transit (injected fault), unsettled`,
			`2 "one": acked`, `3 "two": delivered, not yet settled`,
			`4 "three": queued; the host has not asked for it`,
			`"shipped", no subscribers: 1 message`, `5 "one": queued, published by in`)
	})
}

func TestOneNameOnTwoTransportsFailsAtOnce(t *testing.T) {
	const want = `on kafka would reach the subscription "orders`
	build := func(b *hosttest.Broker) (h *host.Host, in, out *host.Endpoint) {
		h = host.New(b.Replace())
		return h, h.Endpoint("in", host.Plugin{Name: "mqtt"}, nil), h.Endpoint("out", host.Plugin{Name: "kafka"}, nil)
	}
	bubble(t, func(t *testing.T) {
		atStartup := fails(t, func(tb testing.TB) {
			h, in, out := build(hosttest.NewBroker())
			host.Handle[[]byte](in.Subscription("orders"), nil, host.Forward(out.To("orders")))
			hosttest.Start(tb, h)
		})
		wantContains(t, atStartup, want, "ReplaceEach")

		b := hosttest.NewBroker()
		atPublish := fails(t, func(tb testing.TB) {
			h, in, out := build(b)
			host.Handle[[]byte](in.Subscription("orders*"), nil, host.Forward(out.To("orders.eu")))
			s := hosttest.Start(tb, h)
			b.Deliver("orders.eu", hosttest.Text("x"))
			s.Wait()
		})
		wantContains(t, atPublish, want, "ReplaceEach")
		if got := len(b.Published("orders.eu")); got > 1 {
			t.Errorf("the message was forwarded %d times, want at most once", got)
		}
	})
}

func TestWaitLimitAppliesOutsideSynctest(t *testing.T) {
	text := fails(t, func(tb testing.TB) {
		hosttest.NewBroker(hosttest.WaitLimit(10*time.Millisecond)).WaitVerdicts(tb, "orders", 1)
	})
	wantContains(t, text, `for 1 verdict on "orders": 0 verdicts came`, "WaitLimit", "no host was started on this broker with Start")
}

// When the host exits, a pending wait fails immediately instead of timing out.
func TestWaitEndsWithTheHost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		began := time.Now()
		text := fails(t, func(tb testing.TB) {
			b := hosttest.NewBroker()
			h := host.New(b.Replace())
			in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
			host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
				panic("a bug")
			}, host.OnPanic(host.FailFast))
			hosttest.Start(tb, h, b)
			b.Deliver("orders", hosttest.Text("one"))
			b.WaitPublished(tb, "shipped", 1)
		})
		wantContains(t, text, "for 1 message published to \"shipped\", and the host has ended: 0 messages came", "handler panicked: a bug")
		if took := time.Since(began).Round(time.Millisecond); took != 0 {
			t.Errorf("the wait took %v, want 0", took)
		}
	})
}

// An endless message loop fails the test at MessageLimit. A timeout would not catch it under synctest,
// because the fake clock never advances.
func TestEndlessLoopFailsTheTest(t *testing.T) {
	for name, register := range map[string]func(h *host.Host, in *host.Endpoint){
		"requeues": func(_ *host.Host, in *host.Endpoint) {
			host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
				return host.Retry(nil)
			}, host.Floor(0))
		},
		"publishes": func(h *host.Host, in *host.Endpoint) {
			out := host.To[[]byte](h, in.To("orders"))
			host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
				_, err := out.Publish(ctx, m.Value)
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				text := fails(t, func(tb testing.TB) {
					b := hosttest.NewBroker(hosttest.MessageLimit(100))
					h := host.New(b.Replace())
					register(h, h.Endpoint("in", host.Plugin{Name: "x"}, nil))
					s := hosttest.Start(tb, h, b)
					b.Deliver("orders", hosttest.Text("one"))
					s.Wait()
				})
				wantContains(t, text, "the broker has made 100 deliveries or accepted as many messages, reaching its MessageLimit: check for a message loop")
			})
		})
	}
}

func TestStartFailureNamesTheFinding(t *testing.T) {
	text := fails(t, func(tb testing.TB) {
		h := host.New()
		b := hosttest.NewBroker()
		h.Endpoint("in", b.Plugin(), nil).Subscription("orders")
		hosttest.Start(tb, h, b)
	})
	wantContains(t, text, "hosttest: the host did not start", "subscription orders of endpoint in: Handle: has no handler", "call host.Handle for it")
}

// If Run returns an error, the test fails, unless the test has retrieved that error with Ended.
func TestErrorOfRunFailsTheTest(t *testing.T) {
	test := func(tb testing.TB, ask bool) {
		b := hosttest.NewBroker()
		h := host.New(b.Replace())
		host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders"), acks)
		s := hosttest.Start(tb, h, b)
		b.Break("orders", &core.Fault{Code: core.FaultDenied, Message: "no more"})
		if ask {
			var lost *host.EndpointError
			if err := s.Ended(); !errors.As(err, &lost) {
				tb.Errorf("got %v", err)
			}
			return
		}
		synctest.Wait()
	}
	bubble(t, func(t *testing.T) {
		text := fails(t, func(tb testing.TB) { test(tb, false) })
		wantContains(t, text, "hosttest: the host ended with an error", "no more")
	})
	bubble(t, func(t *testing.T) { test(t, true) })
}

// A handler that ignores its context does not hang the test. Cleanup fails it and names the subscription.
func TestHandlerThatHangsFailsTheStop(t *testing.T) {
	bubble(t, func(t *testing.T) {
		hang := make(chan bool)
		text := fails(t, func(tb testing.TB) {
			b := hosttest.NewBroker()
			h := host.New(b.Replace())
			host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
				<-hang
				return nil
			})
			hosttest.Start(tb, h, b)
			b.Deliver("orders", hosttest.Text("one"))
			b.WaitDelivered(tb, "orders", 1)
			synctest.Wait()
		})
		wantContains(t, text, "hosttest: the host did not stop within 24h0m0s and was aborted", "subscription orders of endpoint in: 1 handlers did not return",
			"set a timeout with host.WithDrainLimit", `1 "one": delivered, not yet settled`)
		close(hang)
	})
}

// A test may end while messages are in flight. Cleanup shuts the host down without failing the test.
func TestCleanupWithMessagesInFlight(t *testing.T) {
	both(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := host.New(b.Replace())
		register(h)
		hosttest.Start(t, h, b)
		for range 200 {
			b.Deliver("orders", hosttest.JSON(order{7}))
		}
	})
}

func TestCrashOfAnUnknownEndpointFailsTheTest(t *testing.T) {
	text := fails(t, func(tb testing.TB) { hosttest.NewBroker().Crash(tb, "in") })
	wantContains(t, text, `crash endpoint "in": it has no plugin on this broker; endpoints on this broker: none`)
}

func TestMisusePanics(t *testing.T) {
	b := hosttest.NewBroker()
	for name, f := range map[string]func(){
		"Lose: 0 is not a valid count":                func() { b.Lose("x", 0) },
		"FailVerdicts: -2 is not a valid count":       func() { b.FailVerdicts("x", -2) },
		"FailPublishes: 9 is not a failure mode":      func() { b.FailPublishes("x", 9, 1) },
		"WaitLimit: 0s is not a valid timeout":        func() { hosttest.WaitLimit(0) },
		"MessageLimit: 0 is not a valid limit":        func() { hosttest.MessageLimit(0) },
		"Break without a cause":                       func() { b.Break("x", nil) },
		"message of chan int: json: unsupported type": func() { hosttest.JSON(make(chan int)) },
		"source x: ": func() { b.Source("x", core.Capabilities{Requeue: core.RequeueNow}) },
	} {
		func() {
			defer func() {
				if text, _ := recover().(string); !strings.Contains(text, name) || !strings.HasPrefix(text, "hosttest: ") {
					t.Errorf("got %q, want %q", text, name)
				}
			}()
			f()
		}()
	}
}
