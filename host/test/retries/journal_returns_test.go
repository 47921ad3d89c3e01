// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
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

// mqttQueues returns a transport like MQTT: its broker can drop messages, and each queue has one reader.
func mqttQueues() *rig.Queues {
	q := rig.NewQueues()
	q.Source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own", Exclusive: true}
	q.Publishing.Drops = true
	return q
}

func TestDroppedCopyIsPublishedAgainOnceItsReaderIsIdle(t *testing.T) {
	for name, hold := range map[string]func(q *rig.Queues, orders *host.Subscription){
		"paused": func(_ *rig.Queues, orders *host.Subscription) {
			orders.Pause()
			time.AfterFunc(rig.LongWait(), orders.Resume)
		},
		"busy":         func(q *rig.Queues, _ *host.Subscription) { q.Put("orders", "slow") },
		"sibling busy": func(q *rig.Queues, _ *host.Subscription) { q.Put("other", "slow") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, j := mqttQueues(), rig.NewJournal().Open() // polling SQLite through the long wait would be slow
				var copies atomic.Int64
				q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
					if copies.Add(1) == 1 {
						return new(pluginapi.Confirmed()) // confirms the first copy, but drops it
					}
					return nil
				}
				s := rig.NewService(t, host.WithJournal(j))
				in := rig.Attach(s.Host, "in", q)
				handler := func(ctx context.Context, m *rig.RawMessage) error {
					if string(m.Value) == "slow" {
						time.Sleep(rig.LongWait())
						return nil
					}
					return rig.RetryOnceAfter(time.Second)(ctx, m)
				}
				orders := in.Subscription("orders")
				host.Handle(orders, handler, viaCopies)
				host.Handle(in.Subscription("other"), handler)
				s.Launch(t)
				q.Put("orders", "one")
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
				expect(rig.LongWait(), 1, 1)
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
			q.Put("orders", strconv.Itoa(i))
		}
		serveWithCopies(t, q, func(ctx context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "new" {
				handled.Store(true)
				return nil
			}
			if m.Attempt() > 1 {
				time.Sleep(20 * time.Millisecond)
			}
			return rig.RetryOnceAfter(time.Minute)(ctx, m)
		})
		time.Sleep(time.Minute + time.Second)
		q.Put("orders", "new")
		time.Sleep(500 * time.Millisecond) // enough time for a window of 24 retries, at 20ms each
		if !handled.Load() {
			t.Error("the new message still waits behind the retries")
		}
		time.Sleep(10 * time.Second)
		if copies := len(q.Took("orders")) - 501; copies != 500 {
			t.Errorf("got %d copies, want 500", copies)
		}
	})
}

// The broker redelivers an unacked copy like any other message, so the journal need not keep it.
func TestCopyThatIsLeftToTheBrokerIsNotPublishedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := mqttQueues(), rig.OpenSQLite(t)
		s := rig.NewService(t, host.WithJournal(j))
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), func(ctx context.Context, m *rig.RawMessage) error {
			if m.Attempt() > 1 {
				return host.Leave()
			}
			return rig.RetryOnceAfter(time.Second)(ctx, m)
		}, viaCopies)
		s.Launch(t)
		q.Put("orders", "one")
		time.Sleep(5 * time.Minute)
		if took, rows := len(q.Took("orders")), storedRows(t, j); took != 2 || rows != 0 {
			t.Errorf("got %d messages and %d rows, want the original, one copy and no row", took, rows)
		}
	})
}
