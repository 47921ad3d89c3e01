// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// A publish is confirmed even if the subscription that reads its destination is paused or has an open circuit
// breaker. This also holds when the host publishes a retry copy for that subscription.
func TestReceiptsDoNotWaitForCredit(t *testing.T) {
	withheld := map[string]func(sub *host.Subscription, first bool) error{
		"paused": func(sub *host.Subscription, first bool) error {
			if first {
				sub.Pause()
				return errors.New("no")
			}
			return nil
		},
		"tripped": func(_ *host.Subscription, first bool) error {
			if first {
				return errors.New("no")
			}
			return nil
		},
	}
	for name, handle := range withheld {
		for kind, source := range map[string]core.Capabilities{"queue": hosttest.Queue(), "stream": hosttest.Stream()} {
			t.Run(name+" "+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := hosttest.NewBroker()
					b.Source("x", source)
					h := host.New(withJournal(), b.Replace(), hosttest.Logger(t))
					e := h.Endpoint("shop", host.Plugin{Name: "pipe"}, nil)
					sub, own := e.Subscription("x"), host.To[string](h, e.To("x"))
					rules := []host.Rule{host.RetryTo(e.To("x")), host.Backoff(host.Constant(time.Millisecond))}
					if name == "tripped" {
						rules = append(rules, host.CircuitBreaker(host.Circuit{Of: 1, Pause: time.Hour}))
					}
					runs := 0
					host.Handle(sub, func(context.Context, *host.Message[[]byte]) error {
						runs++
						return handle(sub, runs == 1)
					}, rules...)
					s := hosttest.Start(t, h, b)
					b.Deliver("x", hosttest.Text(`"1"`))
					time.Sleep(time.Second)
					c := h.Health().Endpoints[0]
					if c.Published.Missing != 0 || c.Subscriptions[0].Counters.Retried != 1 {
						t.Errorf("missing receipts %d, counters %+v; want one completed retry", c.Published.Missing, c.Subscriptions[0].Counters)
					}
					if _, err := own.Publish(t.Context(), "2", host.WithTimeout(10*time.Second)); err != nil {
						t.Error(err)
					}
					if runs != 1 {
						t.Errorf("got %d runs before Resume, want 1", runs)
					}
					sub.Resume()
					s.Wait()
					if runs != 3 {
						t.Errorf("got %d runs, want 3: the original, its retry copy and the published message", runs)
					}
				})
			})
		}
	}
}

// A handler's publish to its own subscription is confirmed for any window size. After CatchUp, the host
// still handles that message before it exits.
func TestReceiptsWithinAHandler(t *testing.T) {
	for kind, source := range map[string]core.Capabilities{"queue": hosttest.Queue(), "stream": hosttest.Stream()} {
		for _, window := range []int{0, 1, 2} {
			t.Run(fmt.Sprint(kind, " ", window), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := hosttest.NewBroker()
					b.Source("x", source)
					h := host.New(withJournal(), b.Replace(), hosttest.Logger(t))
					e := h.Endpoint("shop", host.Plugin{Name: "pipe"}, nil)
					own := host.To[order](h, e.To("x"))
					var got []int
					host.Handle(e.Subscription("x", host.Window(window, 0)), func(ctx context.Context, m *host.Message[order]) error {
						got = append(got, m.Value.ID)
						if m.Value.ID > 1 {
							return nil
						}
						time.Sleep(time.Minute)
						_, err := own.Publish(ctx, order{2}, host.WithTimeout(10*time.Second))
						return err
					})
					b.Deliver("x", hosttest.JSON(order{1}))
					b.CatchUp()
					if err := hosttest.Start(t, h, b).Ended(); err != nil {
						t.Error(err)
					}
					if fmt.Sprint(got) != "[1 2]" {
						t.Errorf("handled %v", got)
					}
				})
			})
		}
	}
}

func TestDefaultWindowIsFixed(t *testing.T) {
	for want, source := range map[uint64]core.Capabilities{1024: hosttest.Queue(), 64: hosttest.Stream()} {
		synctest.Test(t, func(t *testing.T) {
			b, release := hosttest.NewBroker(), make(chan struct{})
			defer close(release)
			h := host.New(withJournal(), hosttest.Logger(t))
			host.Handle(h.Endpoint("in", b.Plugin(source), nil).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
				<-release
				return nil
			})
			b.Deliver("orders", make([]hosttest.Message, want+1)...)
			hosttest.Start(t, h)
			synctest.Wait()
			if got := h.Health().Endpoints[0].Subscriptions[0].Counters.Received; got != want {
				t.Errorf("received %d messages while the handler blocks, want %d", got, want)
			}
		})
	}
}
