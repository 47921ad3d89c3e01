// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// tally records the handled payloads in order, and counts each.
type tally struct {
	mu   sync.Mutex
	runs map[string]int
	list []string
}

func (c *tally) add(m *host.Message[[]byte]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.runs == nil {
		c.runs = make(map[string]int)
	}
	c.runs[string(m.Value)]++
	c.list = append(c.list, string(m.Value))
}

// counts returns a copy of the counts, and their total.
func (c *tally) counts() (map[string]int, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.runs), len(c.list)
}

func (c *tally) order() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.list)
}

// After a seek to the earliest message under load, every message is handled again, even if a handler
// that started before the seek acks it.
func TestSeekUnderLoadThroughARealProcess(t *testing.T) {
	const n = 1000
	b := rig.NewProcesses(t)
	s := b.Service(t)
	in := b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue()))
	orders := in.Subscription("orders")
	var handled tally
	var once sync.Once
	half := make(chan struct{})
	host.Handle(orders, func(_ context.Context, m *host.Message[[]byte]) error {
		handled.add(m)
		if _, n := handled.counts(); n >= 500 { // concurrent workers can skip past exactly 500
			once.Do(func() { close(half) })
		}
		return nil
	}, host.Workers(8))
	var ms []memory.Message
	for i := range n {
		ms = append(ms, memory.Message{Payload: fmt.Append(nil, i)})
	}
	b.Publish("orders", ms...)
	s.Serve(t)
	waittest.Receive(t, half)
	before, _ := handled.counts()
	if err := orders.Seek(b.Ctx, host.Earliest()); err != nil {
		t.Fatal(err)
	}
	b.WaitIdle(t, s.Host)
	after, _ := handled.counts()
	for i := range n {
		if p := fmt.Sprint(i); after[p] <= before[p] {
			t.Errorf("message %s was not handled after the seek", p)
		}
	}
	if a := b.Totals("orders"); a.Acked != n || a.Lost != 0 {
		t.Errorf("broker totals: %v", a)
	}
	s.ShutDown(t)
	if n := len(s.Log.Lines("subscription was moved", "endpoint=mem", "subscription=orders", "the earliest message")); n != 1 {
		t.Errorf("got %d log lines about the seek, want 1", n)
	}
}

// Seek accepts every kind of position, including a delivery's, and works while the subscription is paused.
func TestSeekToEachKindOfPosition(t *testing.T) {
	for name, tt := range map[string]struct {
		to   func(third []byte) host.Position
		want []string
	}{
		"earliest":  {func([]byte) host.Position { return host.Earliest() }, []string{"1", "2", "3", "4", "new"}},
		"latest":    {func([]byte) host.Position { return host.Latest() }, []string{"new"}},
		"position":  {host.AtPosition, []string{"3", "4", "new"}},
		"time":      {func([]byte) host.Position { return host.PublishedAfter(time.Now().Add(-15 * time.Second)) }, []string{"3", "4", "new"}},
		"long past": {func([]byte) host.Position { return host.PublishedAfter(time.Unix(0, 0)) }, []string{"1", "2", "3", "4", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := hosttest.NewBroker()
				h := newHost(t, b)
				orders := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil).Subscription("orders")
				var handled tally
				var third []byte
				host.Handle(orders, func(_ context.Context, m *host.Message[[]byte]) error {
					handled.add(m)
					if string(m.Value) == "3" {
						third = m.Clone().Position()
					}
					return nil
				})
				s := hosttest.Start(t, h, b)
				for i := range 4 {
					b.Deliver("orders", hosttest.Text(fmt.Sprint(i+1)))
					if i == 1 {
						time.Sleep(10 * time.Second)
					}
				}
				time.Sleep(10 * time.Second)
				s.Wait()
				orders.Pause()
				_, before := handled.counts()
				if err := orders.Seek(t.Context(), tt.to(third)); err != nil {
					t.Fatal(err)
				}
				b.Deliver("orders", hosttest.Text("new"))
				orders.Resume()
				s.Wait()
				if d := cmp.Diff(tt.want, handled.order()[before:]); d != "" {
					t.Errorf("handled after the seek (-want +got):\n%s", d)
				}
			})
		})
	}
}

// A handler may call Seek on its own subscription. The current message is replayed even if the handler acks it.
func TestSeekFromAHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := newHost(t, b)
		orders := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil).Subscription("orders")
		var handled tally
		host.Handle(orders, func(ctx context.Context, m *host.Message[[]byte]) error {
			handled.add(m)
			if _, n := handled.counts(); n == 2 {
				return orders.Seek(ctx, host.Earliest())
			}
			return nil
		})
		s := hosttest.Start(t, h, b)
		b.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("3"))
		s.Wait()
		if d := cmp.Diff([]string{"1", "2", "1", "2", "3"}, handled.order()); d != "" {
			t.Errorf("handled (-want +got):\n%s", d)
		}
	})
}

// A seek discards the messages of an incomplete batch. A delayed retry copy is still published when it is due.
func TestSeekWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := newHost(t, b)
		shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
		orders, late := shop.Subscription("orders"), shop.Subscription("late")
		var batches []int
		host.HandleBatch(orders, 10, time.Minute, func(_ context.Context, ms []*host.Message[[]byte]) []error {
			batches = append(batches, len(ms))
			return nil
		})
		var handled tally
		host.Handle(late, func(_ context.Context, m *host.Message[[]byte]) error {
			handled.add(m)
			if m.Attempt() == 1 {
				return host.RetryAfter(time.Minute, errors.New("not yet"))
			}
			return nil
		}, host.RetryTo(shop.To("late")))
		s := hosttest.Start(t, h, b)
		b.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("3"))
		b.Deliver("late", hosttest.Text("copied"))
		time.Sleep(time.Second)
		synctest.Wait()
		for sub, to := range map[*host.Subscription]host.Position{orders: host.Earliest(), late: host.Latest()} {
			if err := sub.Seek(t.Context(), to); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		s.Wait()
		if d := cmp.Diff([]int{3}, batches); d != "" {
			t.Errorf("batches (-want +got):\n%s", d)
		}
		if d := cmp.Diff([]string{"copied", "copied"}, handled.order()); d != "" {
			t.Errorf("handled (-want +got):\n%s", d)
		}
		if got := b.Published("late"); len(got) != 1 {
			t.Errorf("got the copies %v, want one", got)
		}
	})
}

// A failed Seek returns a SeekError that gives the cause and the fix.
func TestSeekErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		s := rig.NewService(t, windowtest.Automatic(b), host.StayUp(), host.WithRestartBackoff(10*time.Second, 10*time.Second))
		orders := s.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil).Subscription("orders")
		host.Handle(orders, rig.Acks)
		fails := func(when string, to host.Position, ctx context.Context, want error, text string) {
			t.Helper()
			err := orders.Seek(ctx, to)
			var e *host.SeekError
			switch {
			case !errors.As(err, &e) || e.Endpoint != "shop" || e.Subscription != "orders" || e.MaybeMoved:
				t.Errorf("%s: %#v", when, err)
			case want != nil && !errors.Is(err, want), !strings.Contains(err.Error(), text):
				t.Errorf("%s: %v, want %v with %q", when, err, want, text)
			}
		}
		invalid := func(when string, to host.Position, text string) {
			t.Helper()
			fails(when, to, t.Context(), nil, text)
			var f *core.Fault
			if err := orders.Seek(t.Context(), to); !errors.As(err, &f) || f.Code != core.FaultInvalid {
				t.Errorf("%s: %v, want a fault", when, err)
			}
		}
		fails("before Run", host.Earliest(), t.Context(), host.ErrEndpointDown, "try again when the host is ready")
		s.Launch(t)
		synctest.Wait()
		over, cancel := context.WithCancel(t.Context())
		cancel()
		fails("ended context", host.Earliest(), over, context.Canceled, "the earliest message")
		invalid("no position", host.Position{}, "AtPosition")
		invalid("empty position", host.AtPosition(nil), "does not report message positions")
		invalid("long position", host.AtPosition(make([]byte, 1<<20)), "the limit is 524288")
		invalid("year 1", host.PublishedAfter(time.Time{}), "1970")
		invalid("year 2300", host.PublishedAfter(time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC)), "2262")
		invalid("a position that the transport refuses", host.AtPosition([]byte("x")), "to position x: ")
		b.Crash(t, "shop")
		synctest.Wait()
		fails("while its plugin is down", host.Latest(), t.Context(), host.ErrEndpointDown, "the latest message")
		time.Sleep(11 * time.Second)
		synctest.Wait()
		if err := orders.Seek(t.Context(), host.Latest()); err != nil {
			t.Errorf("after the plugin restarted: %v", err)
		}
		b.End("orders")
		synctest.Wait()
		fails("after the source has ended", host.Latest(), t.Context(), host.ErrSubscriptionEnded, "start a new host")
		s.ShutDown(t)
		fails("after shutdown", host.Latest(), t.Context(), host.ErrEndpointDown, "")
	})
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewService(t)
		orders := rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders")
		host.Handle(orders, rig.Acks)
		s.Launch(t)
		synctest.Wait()
		if err := orders.Seek(t.Context(), host.Latest()); !errors.Is(err, host.ErrNoSeek) {
			t.Errorf("a transport that cannot seek: %v", err)
		}
		s.ShutDown(t)
	})
}
