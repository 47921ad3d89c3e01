// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// setTimers publishes 20 messages without names, the latest first. It returns their payloads in the order of their times.
func setTimers(t *testing.T, p *host.Publisher[[]byte]) (payloads []string) {
	t.Helper()
	for i := 20; i > 0; i-- {
		payloads = append(payloads, strconv.Itoa(i))
		if _, err := p.Publish(t.Context(), []byte(strconv.Itoa(i)), host.WithDelay(time.Duration(i)*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	slices.Reverse(payloads)
	return payloads
}

func TestTimersThatFallDueInAnOutageKeepTheirOrder(t *testing.T) {
	for name, begin := range map[string]func(*rig.Outage){"broker": (*rig.Outage).Disconnect, "plugin": (*rig.Outage).CrashPlugin} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := rig.NewOutage(t, false)
				o.Forward()
				p := host.To[[]byte](o.Host, o.To)
				o.Serve(t)
				want := setTimers(t, p)
				begin(o)
				time.Sleep(3 * time.Minute)
				o.End()
				if got := o.Published(); !slices.Equal(got, want) {
					t.Errorf("published %v, want %v", got, want)
				}
			})
		})
	}
}

// lateBroker is an optional endpoint that cannot connect until up is set. It drops the messages that arrive before
// its subscription is open, as an MQTT broker without the session does.
type lateBroker struct {
	*rig.Queues
	up, subscribed atomic.Bool
	later          *host.Publisher[[]byte]
	handled        chan string
}

func serveLateBroker(t *testing.T, maxDelay time.Duration) *lateBroker {
	b := &lateBroker{Queues: rig.NewQueues(), handled: make(chan string, 20)}
	b.Publishing.MaxDelay = maxDelay
	b.Connected = func(context.Context, []byte) error {
		if !b.up.Load() {
			return &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "the broker is down"}
		}
		return nil
	}
	b.Subscribed = func(context.Context, pluginapi.Registration) error {
		time.Sleep(2 * time.Second)
		b.subscribed.Store(true)
		return nil
	}
	b.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
		if b.subscribed.Load() {
			return nil
		}
		return &pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: true}
	}
	s := rig.NewService(t)
	e := s.Endpoint("broker", host.Plugin{InProcess: b.Queues, Optional: true}, nil)
	b.later = host.To[[]byte](s.Host, e.To("later"))
	host.Handle(e.Subscription("later"), func(_ context.Context, m *host.Message[[]byte]) error {
		b.handled <- string(m.Value)
		return nil
	})
	s.Launch(t)
	synctest.Wait()
	return b
}

// connect lets the endpoint connect, and returns the payloads that its handler then gets.
func (b *lateBroker) connect() (payloads []string) {
	b.up.Store(true)
	time.Sleep(2 * time.Minute)
	for len(b.handled) > 0 {
		payloads = append(payloads, <-b.handled)
	}
	return payloads
}

func TestTimersWaitUntilTheirSubscriptionIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := serveLateBroker(t, 0)
		want := setTimers(t, b.later)
		time.Sleep(30 * time.Second)
		if got := b.connect(); !slices.Equal(got, want) {
			t.Errorf("handled %v, want %v", got, want)
		}
	})
}

func TestTimerIsStoredBeforeItsEndpointHasConnected(t *testing.T) {
	for name, when := range map[string]func() host.SendOption{
		"a delay that the broker supports": func() host.SendOption { return host.WithDelay(time.Second) },
		"now":                              func() host.SendOption { return host.WithSendAt(time.Now()) },
		"a time in the past":               func() host.SendOption { return host.WithSendAt(time.Now().Add(-time.Hour)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := serveLateBroker(t, time.Hour)
				if _, err := b.later.Publish(t.Context(), []byte("timer"), when()); err != nil {
					t.Fatal(err)
				}
				if got := b.connect(); !slices.Equal(got, []string{"timer"}) {
					t.Errorf("handled %v, want the timer", got)
				}
			})
		})
	}
}
