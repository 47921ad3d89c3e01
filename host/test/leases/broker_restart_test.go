// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// restartBroker cuts all replicas off for the given time, and then restarts the broker.
func (w *world) restartBroker(down time.Duration) {
	for _, r := range w.replicas {
		r.inject(cutOff, down)
	}
	time.Sleep(down)
	w.queue.Restart()
}

// hangFirstRun makes the first run of the message m take the time d, whatever its context says.
func (w *world) hangFirstRun(m string, d time.Duration) {
	var hung atomic.Bool
	w.work = func(_ context.Context, _ *replica, got string) error {
		if got == m && !hung.Swap(true) {
			time.Sleep(d)
		}
		return nil
	}
}

func (w *world) wantNoAttemptSpent() {
	w.t.Helper()
	spent := 0
	w.queue.Each(func(m *message) {
		if m.Deliveries > 1 {
			spent++
		}
	})
	if spent > 0 {
		w.t.Errorf("%d messages have lost an attempt", spent)
	}
}

func TestBrokerRestartKeepsTheOrderAndAttemptsOfPrefetchedMessages(t *testing.T) {
	const downAt, handlerTime = 300, 200 * time.Millisecond
	for name, downs := range map[string][]time.Duration{
		"at once": {0}, "twice": {0, 0, time.Second}, "briefly": {2 * time.Second}, "for most of a lease": {lease * 2 / 3},
	} {
		t.Run(name, func(t *testing.T) {
			eachOrder(t, func(w *world) {
				w.interruptBacklog(func(_ *replica, call int32) {
					if call >= downAt {
						time.Sleep(handlerTime)
					}
				})
				w.add("a")
				time.Sleep(time.Second)
				var down time.Duration
				for _, d := range downs {
					w.restartBroker(d)
					time.Sleep(handlerTime / 2)
					down += d
				}
				w.drain()
				w.wantNoAttemptSpent()
				// Handlers keep running until the replica has reconnected, which can take as long again as a short outage.
				down += min(down, 3*time.Second)
				if got, most := len(w.allRuns())-1200, w.workers*(int(down/handlerTime)+2*len(downs)); got > most {
					w.t.Errorf("%d messages ran twice, want at most %d", got, most)
				}
			})
		})
	}
}

func TestBrokerRestartRefundsLeasesThatExpiredDuringIt(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order = byKey
		w.hangFirstRun("a1", 2*lease)
		w.publish("a", 3)
		w.add("a")
		time.Sleep(time.Second)
		w.restartBroker(3 * lease)
		w.publish("a", 1)
		w.drain()
		w.wantRuns("a", "1 1 2 3 4")
		w.wantNoAttemptSpent()
	})
}

func TestHandlerThatHangsThroughABrokerRestartKeepsItsLockedKey(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.hangFirstRun("a1", 3*lease)
		w.publish("a", 3)
		w.add("first")
		time.Sleep(time.Second)
		w.add("second")
		w.restartBroker(time.Second)
		w.drain()
		w.wantRuns("a", "1 1 2 3")
		w.wantNoAttemptSpent()
	})
}

func TestHandlerThatHangsThroughABrokerRestartDelaysOtherKeysOnlyBriefly(t *testing.T) {
	// The restarts meet the handler's lease at each stage between two extensions.
	for after := time.Second; after < lease; after += 2 * time.Second {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			simulate(t, unordered, func(w *world) {
				w.order = byKey
				w.hangFirstRun("a1", 3*lease)
				w.publish("a", 3)
				w.add("a")
				time.Sleep(after)
				w.restartBroker(0)
				w.publish("b", 1)
				time.Sleep(4 * time.Second)
				w.wantRuns("b", "1")
				w.drain()
				w.wantRuns("a", "1 1 2 3")
				w.wantNoAttemptSpent()
			})
		})
	}
}

func TestShutdownJustAfterABrokerRestartSpendsNoAttempt(t *testing.T) {
	for _, handlerTime := range []time.Duration{3 * time.Second, 10 * time.Second} {
		simulate(t, unordered, func(w *world) {
			w.order = byKey
			w.hangFirstRun("a1", handlerTime)
			w.publish("a", 3)
			r := w.add("a")
			time.Sleep(time.Second)
			w.restartBroker(0)
			time.Sleep(time.Second)
			r.restart()
			w.drain()
			w.wantRuns("a", "1 1 2 3")
			w.wantNoAttemptSpent()
		})
	}
}

func TestHandlerThatHangsThroughABrokerRestartKeepsItsMessageFromOtherReplicas(t *testing.T) {
	const handlerTime = 15 * time.Second // within the drain limit
	for order, configure := range map[string]func(*world){
		"one worker": func(w *world) { w.order, w.workers = nil, 1 },
		"by key":     func(w *world) { w.order = byKey },
		"batches":    func(w *world) { w.batches = true },
		"keep order": func(w *world) {
			w.order = []host.Rule{host.ByKeyFunc(func(core.Message) string { return "a" }), host.KeepOrder()}
		},
	} {
		for state, enter := range map[string]func(*replica){
			"paused":        func(r *replica) { r.sub.Pause() },
			"shutting down": func(r *replica) { r.shutDown() },
			"running":       func(*replica) {},
		} {
			t.Run(order+"/"+state, func(t *testing.T) {
				simulate(t, unordered, func(w *world) {
					configure(w)
					w.hangFirstRun("a1", handlerTime)
					w.publish("a", 1)
					first := w.add("first")
					time.Sleep(time.Second)
					w.add("second")
					enter(first)
					for range 2 {
						w.restartBroker(0)
						time.Sleep(6 * time.Second)
						w.wantRuns("a", "")
					}
					time.Sleep(4 * time.Second)
					w.wantRuns("a", "1 1")
					w.wantNoAttemptSpent()
				})
			})
		}
	}
}

func TestHandlerThatHangsThroughABrokerRestartIsNotOvertaken(t *testing.T) {
	eachOrder(t, func(w *world) {
		w.hangFirstRun("k3-5", 3*lease)
		w.add("a")
		time.Sleep(time.Second)
		w.restartBroker(0)
		time.Sleep(lease)
		w.publish("k3-", 1)
		w.drain()
		w.wantNoAttemptSpent()
		if got, want := len(w.allRuns()), 1202; got != want {
			w.t.Errorf("got %d runs, want %d", got, want)
		}
	})
}
