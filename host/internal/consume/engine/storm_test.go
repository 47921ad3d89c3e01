// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// dice is a random number generator that is safe for concurrent use.
type dice struct {
	mu sync.Mutex
	r  *rand.Rand
}

func newDice(seed uint64) *dice { return &dice{r: rand.New(rand.NewPCG(seed, 1))} }

func (d *dice) n(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.r.IntN(n)
}

// shake makes the plugin fail publishes and verdicts at random.
func (s storm) shake(p *plugin, d *dice) {
	p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
		if d.n(10) >= s.failures {
			return frame.Receipt{Status: frame.ReceiptConfirmed}, true
		}
		switch d.n(5) {
		case 0:
			return frame.Receipt{Status: frame.ReceiptUnknown}, true
		case 1:
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no"}}, true
		case 2:
			id := o.ID
			time.AfterFunc(time.Duration(d.n(5000))*time.Millisecond, func() {
				p.receipts <- frame.Receipt{ID: id, Status: frame.ReceiptConfirmed}
			})
			return frame.Receipt{}, false
		default:
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no", Transient: true}}, true
		}
	}
	p.answer = func(v frame.VerdictRun) (frame.SettleStatus, *core.Fault) {
		if d.n(10) >= s.failures {
			return frame.SettleDone, nil
		}
		return []frame.SettleStatus{frame.SettleStale, frame.SettleFailed, frame.SettleUnsupported}[d.n(3)], nil
	}
}

// leaks reports the frames that were never fully released. It detects a released frame by the panic of an
// extra Release, and then restores the reference count with Retain.
func leaks(frames map[*frame.Deliveries]bool) string {
	held := 0
	for f := range frames {
		if !panics(f.Release) {
			held++
			continue
		}
		panics(func() { f.Retain(1) })
	}
	if held > 0 {
		return fmt.Sprintf("%d of %d frames are still held", held, len(frames))
	}
	return ""
}

func panics(f func()) (yes bool) {
	defer func() { yes = recover() != nil }()
	f()
	return false
}

// shakeJournal returns a link that fails journal calls at random, some of them after their commit. It
// fails none until on is set.
func (s storm) shakeJournal(d *dice, on *atomic.Bool) memjournal.Link {
	return func(_ context.Context, _ memjournal.Call, transact func()) error {
		fails := on.Load() && d.n(10) < s.failures
		if !fails || d.n(2) == 0 {
			transact()
		}
		if fails {
			return errDisk
		}
		return nil
	}
}
