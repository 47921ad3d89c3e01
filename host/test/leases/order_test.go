// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// eachOrder runs test for each kind of ordering that the host enforces without the broker's help.
// The backlog has 16 keys.
func eachOrder(t *testing.T, test func(*world)) {
	byTenant := host.ByKeyFunc(func(m core.Message) string { return m.Headers.Value("tenant") })
	for _, c := range []struct {
		name, header string
		source       core.Capabilities
		workers      int
		order        []host.Rule
	}{
		{"one worker", "partition-key", unordered, 1, nil},
		{"ByKey", "partition-key", unordered, 4, byKey},
		{"KeepOrder with ByKeyFunc", "tenant", refunding, 4, []host.Rule{byTenant, host.KeepOrder()}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, c.source, func(w *world) {
				w.keyHeader, w.workers, w.order, w.excess = c.header, c.workers, c.order, 2
				for i := range 1200 {
					w.publish(fmt.Sprint("k", i%16, "-"), 1)
				}
				test(w)
				w.drain()
				w.wantKeyOrder()
			})
		})
	}
}

// interruptBacklog installs a fast handler. Each call first passes its sequence number to the callback.
func (w *world) interruptBacklog(interrupt func(r *replica, call int32)) {
	var calls atomic.Int32
	w.work = func(_ context.Context, r *replica, _ string) error {
		interrupt(r, calls.Add(1))
		time.Sleep(20 * time.Microsecond)
		return nil
	}
}

// pauseInBacklog returns a replica that pauses itself at its 300th call, with many prefetched messages.
func (w *world) pauseInBacklog() *replica {
	w.interruptBacklog(func(r *replica, call int32) {
		if call == 300 {
			r.sub.Pause()
		}
	})
	return w.add("a")
}

func TestHangingHandlersDoNotReorderPrefetchedMessages(t *testing.T) {
	eachOrder(t, func(w *world) {
		w.interruptBacklog(func(_ *replica, call int32) {
			if call >= 300 && call < 308 {
				time.Sleep(lease)
			}
		})
		w.add("a")
	})
}

func TestIdleWorkerGetsAMessageAfterAnotherHasSkippedABusyKey(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order, w.workers = byKey, 3
		w.work = func(ctx context.Context, r *replica, m string) error {
			if m == "a1" || m == "b1" {
				return takes(10*time.Second)(ctx, r, m)
			}
			return nil
		}
		w.publish("a", 2)
		w.publish("b", 1)
		w.publish("c", 1)
		w.add("a")
		time.Sleep(time.Second)
		w.wantRuns("c", "1")
	})
}

func TestPausedReplicaReturnsAllItsMessagesAndResumesInOrder(t *testing.T) {
	eachOrder(t, func(w *world) {
		r := w.pauseInBacklog()
		time.Sleep(lease)
		w.wantLeased("paused", 0)
		r.sub.Resume()
	})
}

// resumeDuringRefund resumes the replica while the requeue of its prefetched messages is still in flight.
// The argument d is the time until that requeue starts.
func (r *replica) resumeDuringRefund(d time.Duration) {
	time.Sleep(d - 100*time.Millisecond)
	r.inject(delayed, 200*time.Millisecond)
	time.Sleep(300 * time.Millisecond)
	r.sub.Resume()
}

func TestFetchDoesNotOvertakeThePluginsRefund(t *testing.T) {
	eachOrder(t, func(w *world) { w.pauseInBacklog().resumeDuringRefund(lease / 5) })
}

func TestFetchDoesNotOvertakeTheHostsRefund(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order, w.work = byKey, takes(time.Millisecond)
		w.publish("k", 2)
		r := w.add("a")
		r.sub.Pause()
		synctest.Wait()
		w.publish("k", 1)
		r.resumeDuringRefund(lease * 9 / 10)
		w.drain()
		w.wantRuns("k", "1 2 3")
	})
}

func TestFailedRefundsAreSentAgain(t *testing.T) {
	eachOrder(t, func(w *world) {
		r := w.pauseInBacklog()
		time.Sleep(lease - 6*time.Second)
		r.inject(cutOff, 6*time.Second)
		time.Sleep(10 * time.Second)
		if n := w.count(func(m *message) bool { return isLeased(m) || m.Deliveries > 0 }); n > 0 {
			w.t.Errorf("%d messages are leased or have used an attempt", n)
		}
		r.sub.Resume()
	})
}

func TestKeyContinuesSoonAfterARefusedAck(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.work = takes(100 * time.Millisecond)
		w.publish("k", 4)
		w.add("a")
		w.queue.Restart()
		time.Sleep(3 * time.Second)
		w.wantRuns("k", "1 1 2 3 4")
		w.queue.Each(func(m *message) {
			if m.Deliveries != 1 {
				w.t.Errorf("message %s has used %d attempts, want 1", m.Payload, m.Deliveries)
			}
		})
	})
}

func TestKeyContinuesSoonAfterAnExtensionThatCameTooLate(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.work = func(ctx context.Context, r *replica, _ string) error {
			if len(w.log.Lines("L-REASSIGN")) == 0 {
				r.inject(cutOff, lease*9/10)
				<-ctx.Done()
			}
			return ctx.Err()
		}
		w.publish("k", 2)
		w.add("a")
		time.Sleep(lease + 3*time.Second)
		w.wantRuns("k", "1 2")
	})
}
