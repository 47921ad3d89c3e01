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

// With every predefined source profile, a failed message is retried once, after the backoff delay.
func TestEveryProfileRetries(t *testing.T) {
	for name, source := range map[string]core.Capabilities{
		"queue": hosttest.Queue(), "counting queue": hosttest.CountingQueue(), "delay queue": hosttest.DelayQueue(),
		"counting topic": hosttest.CountingTopic(), "session": hosttest.Session(), "lease": hosttest.Lease(),
		"counting lease": hosttest.CountingLease(), "stream": hosttest.Stream(), "group": hosttest.Group(),
		"kafka": hosttest.Kafka(), "nats": hosttest.NATS(), "rabbitmq": hosttest.RabbitMQ(),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := hosttest.NewBroker()
				b.Source("orders", source)
				h := host.New(withJournal(), b.Replace(), hosttest.Logger(t))
				var runs []string
				began := time.Now()
				host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					runs = append(runs, fmt.Sprint(m.Attempt(), " ", time.Since(began)))
					return errors.New("no")
				}, host.MaxAttempts(2), host.Backoff(host.Constant(time.Second).Jitter(0)))
				s := hosttest.Start(t, h)
				b.Deliver("orders", hosttest.Text("x"))
				s.Wait()
				if got := fmt.Sprint(runs); got != "[1 0s 2 1s]" {
					t.Errorf("runs %v", got)
				}
			})
		})
	}
}

func TestOrdersKeysHoldsAKeyUntilItsLeaseExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.NATS()
		source.OrdersKeys = true
		b := hosttest.NewBroker()
		b.Source("orders", source)
		h := host.New(withJournal(), b.Replace(), hosttest.Logger(t))
		var handled []string
		host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			handled = append(handled, string(m.Value))
			return nil
		})
		s := hosttest.Start(t, h)
		keyed := func(key, text string) hosttest.Message {
			return hosttest.Message{Payload: []byte(text), Headers: core.Headers{{Name: "partition-key", Value: []byte(key)}}}
		}
		b.Lose("orders", 1)
		b.Deliver("orders", keyed("a", "a1"))
		synctest.Wait()
		b.Deliver("orders", keyed("a", "a2"), keyed("b", "b1"))
		s.Wait()
		if got := fmt.Sprint(handled); got != "[b1 a1 a2]" {
			t.Errorf("handled %v, want a2 to wait for a1", got)
		}
	})
}

// On a destination that wraps headers in an envelope, a dead letter has only the message's original
// headers, without the failure reason.
func TestEnveloped(t *testing.T) {
	for name, p := range map[string]core.Publishing{"stored": hosttest.Stored(), "enveloped": hosttest.Enveloped()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := hosttest.NewBroker()
				b.Destination("dead", p)
				h := host.New(b.Replace(), hosttest.Logger(t))
				in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					return host.DeadLetter(errors.New("no"))
				}, host.DeadLetterTo(in.To("dead")), host.MaxAttempts(2))
				hosttest.Start(t, h)
				b.Deliver("orders", hosttest.Text("x").With("tenant", "acme"))
				dead := b.WaitPublished(t, "dead", 1)[0]
				if dead.Header("tenant") != "acme" || (dead.Header("x-longshore-reason") == "no") != (name == "stored") {
					t.Errorf("headers %v", dead.Headers)
				}
			})
		})
	}
}
