// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
)

// mqttQueues are queues that the host takes for a broker that can drop messages.
type mqttQueues struct{ *queues }

func (q mqttQueues) Describe() pluginapi.Spec {
	spec := q.queues.Describe()
	spec.Name = "mqtt"
	return spec
}

func TestDroppedCopyIsPublishedAgainOnceItsReaderIsIdle(t *testing.T) {
	for name, hold := range map[string]func(q *queues, orders *host.Subscription){
		"paused":       func(_ *queues, orders *host.Subscription) { orders.Pause(); time.AfterFunc(longWait(), orders.Resume) },
		"busy":         func(q *queues, _ *host.Subscription) { q.put("orders", "slow") },
		"sibling busy": func(q *queues, _ *host.Subscription) { q.put("other", "slow") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, j := newQueues(), openSQLite(t)
				q.source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own"}
				var copies atomic.Int64
				q.published = func(pluginapi.Outgoing) *pluginapi.Receipt {
					if copies.Add(1) == 1 {
						return new(pluginapi.Confirmed()) // and dropped
					}
					return nil
				}
				s := newService(host.WithJournal(j))
				in := s.Endpoint("in", host.Plugin{InProcess: mqttQueues{q}}, nil)
				handler := func(ctx context.Context, m *rawMessage) error {
					if string(m.Value) == "slow" {
						time.Sleep(longWait())
						return nil
					}
					return retryOnceAfter(time.Second)(ctx, m)
				}
				orders := in.Subscription("orders")
				host.Handle(orders, handler)
				host.Handle(in.Subscription("other"), handler)
				s.run(t)
				q.put("orders", "one")
				synctest.Wait()
				hold(q, orders)
				expect := func(after time.Duration, published int64, rows int) {
					t.Helper()
					time.Sleep(after)
					synctest.Wait()
					if got := storedRows(t, j); copies.Load() != published || got != rows {
						t.Fatalf("got %d copies and %d rows, want %d and %d", copies.Load(), got, published, rows)
					}
				}
				expect(longWait(), 1, 1)
				expect(6*time.Second, 2, 0)
			})
		})
	}
}

func TestNewMessageTakesTurnsWithLoopbackRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := loopbackQueues()
		var handled atomic.Bool
		for i := range 500 {
			q.put("orders", strconv.Itoa(i))
		}
		serveOrders(t, q, func(ctx context.Context, m *rawMessage) error {
			if string(m.Value) == "new" {
				handled.Store(true)
				return nil
			}
			if m.Attempt() > 1 {
				time.Sleep(20 * time.Millisecond)
			}
			return retryOnceAfter(time.Minute)(ctx, m)
		}, host.WithJournal(openSQLite(t)))
		time.Sleep(time.Minute + time.Second)
		q.put("orders", "new")
		time.Sleep(500 * time.Millisecond) // a window of at most 24
		if !handled.Load() {
			t.Error("the new message still waits behind the retries")
		}
		time.Sleep(10 * time.Second)
	})
}

// Left to a broker that redelivers it, a copy is as safe as any other unacked message.
func TestCopyThatIsLeftToTheBrokerIsNotPublishedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := newQueues(), openSQLite(t)
		q.source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own"}
		s := newService(host.WithJournal(j))
		in := s.Endpoint("in", host.Plugin{InProcess: mqttQueues{q}}, nil)
		host.Handle(in.Subscription("orders"), func(ctx context.Context, m *rawMessage) error {
			if m.Attempt() > 1 {
				return host.Leave()
			}
			return retryOnceAfter(time.Second)(ctx, m)
		})
		s.run(t)
		q.put("orders", "one")
		time.Sleep(time.Hour)
		if took, rows := len(q.took("orders")), storedRows(t, j); took != 2 || rows != 0 {
			t.Errorf("got %d messages and %d rows, want the original, one copy and no row", took, rows)
		}
	})
}
