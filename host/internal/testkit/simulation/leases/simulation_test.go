// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

var (
	firstSeed = flag.Int("seed", 1, "the first seed, or 0 for a random one")
	seeds     = flag.Int("seeds", 40, "the number of seeds")
)

const (
	keys     = 4
	steps    = 14
	maxPause = 20 * time.Second // between two steps
)

func TestSimulation(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // a seed then repeats more often
	first, count := cmp.Or(*firstSeed, 1+rand.IntN(1e9)), *seeds
	if testing.Short() {
		count /= 5
	}
	var checked, all int
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			dice := rand.New(rand.NewPCG(uint64(seed), 0))
			tight := limited
			tight.MaxDeliveries = 2
			simulate(t, []core.Capabilities{refunding, limited, tight}[dice.IntN(3)], func(w *world) {
				onlyRestarts := dice.IntN(4) == 0
				w.play(dice, onlyRestarts)
				w.drain()
				if onlyRestarts && w.journal != nil && len(w.givenUp) > 0 {
					w.t.Errorf("restarts have made the broker give up %v", w.givenUp)
				}
				time.Sleep(2 * lease) // for any late run
				checked += w.wantKeyOrder()
				all += len(w.versions)
			})
		})
	}
	fmt.Printf("leases: %d seeds from SEED=%d; %d of %d keys stayed below the delivery limit, and were checked\n", count, first, checked, all)
}

// play draws the service, and then takes random steps. Every fault ends by itself.
func (w *world) play(dice *rand.Rand, onlyRestarts bool) {
	if dice.IntN(2) == 0 {
		w.journal = memjournal.New()
	}
	w.workers = []int{1, 4, 16}[dice.IntN(3)]
	h := &handler{dice: rand.New(rand.NewPCG(dice.Uint64(), 0)), started: make(map[string]int), mayCut: !onlyRestarts}
	w.work = h.work
	for i := range 2 + dice.IntN(2) {
		w.add(string(rune('a' + i)))
	}
	upTo := func(limit time.Duration) time.Duration { return time.Duration(dice.Int64N(int64(limit))) }
	for range steps {
		w.publish(string(rune('p'+dice.IntN(keys))), 1+dice.IntN(6))
		time.Sleep(upTo(2 * time.Second))
		r, length := w.replicas[dice.IntN(len(w.replicas))], upTo(2*lease)
		switch step := dice.IntN(8); {
		case step == 0:
			w.t.Logf("%s: %s restarts", now(), r.name)
			r.restart()
		case step == 1, onlyRestarts:
			w.t.Logf("%s: all replicas restart twice", now())
			for _, r := range slices.Repeat(w.replicas, 2) {
				r.restart()
				time.Sleep(upTo(time.Second))
			}
		case step == 2:
			w.t.Logf("%s: %s pauses for %v", now(), r.name, length)
			r.sub.Pause()
			time.AfterFunc(length, r.sub.Resume)
		default:
			f := []fault{cutOff, cutOff, losesAcks, losesReplies, failsExtensions}[step-3]
			w.t.Logf("%s: %s %s for %v", now(), r.name, f, length)
			r.inject(f, length)
		}
		time.Sleep(upTo(maxPause))
		w.startStopped()
	}
	h.calm()
	time.Sleep(lease)
	w.startStopped()
}

func (w *world) startStopped() {
	for _, r := range w.replicas {
		select {
		case <-r.stopped:
			r.start()
		default:
		}
	}
}

// handler takes a random time. Some calls also begin a fault, when it does the most harm.
type handler struct {
	mu      sync.Mutex
	dice    *rand.Rand
	started map[string]int // by message
	mayCut  bool
	isCalm  bool
}

func (h *handler) calm() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isCalm = true
}

func (h *handler) work(ctx context.Context, r *replica, m string) error {
	h.mu.Lock()
	d := []time.Duration{time.Millisecond, time.Millisecond, time.Second, time.Second, 3 * time.Second, 15 * time.Second}[h.dice.IntN(6)]
	switch chance := h.dice.IntN(12); {
	case h.isCalm:
	case chance == 0 && h.mayCut:
		r.w.t.Logf("%s: %s %s during %s", now(), r.name, cutOff, m)
		r.inject(cutOff, lease+lease/3)
	case chance <= 2, chance <= 6 && h.started[m] == 1:
		r.w.t.Logf("%s: %s shuts down during %s", now(), r.name, m)
		r.shutDown()
	}
	h.started[m]++
	h.mu.Unlock()
	return takes(d)(ctx, r, m)
}

func now() string { return time.Now().UTC().Format(time.TimeOnly) }
