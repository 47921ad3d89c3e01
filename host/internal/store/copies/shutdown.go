// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"container/heap"
	"context"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
)

// These constants set how long before the shutdown deadline the waiting records are published early.
const (
	flushLead          = time.Second
	flushLeadPerRecord = 200 * time.Microsecond
)

type phase uint8

const (
	phaseRunning  phase = iota
	phaseDraining       // only records that would otherwise be lost are published
	phaseFlushing       // like phaseDraining, but records are published before they are due
	phaseAborted        // nothing is published
)

// Stop begins shutdown. Saved records are left to the store. Unsaved loopback records
// are lost, because nobody will read them. The others keep waiting until shortly before
// ctx's deadline.
func (s *Scheduler) Stop(ctx context.Context) {
	if s.o.Store != nil {
		s.o.Store.Stop()
	}
	s.enter(phaseDraining)
	if deadline, ok := ctx.Deadline(); ok {
		lead := min(flushLead+time.Duration(s.Len())*flushLeadPerRecord, time.Until(deadline)/2)
		s.o.Clock.Set(&s.flush, deadline.Add(-lead))
	}
}

// Drain waits, after Stop, for the remaining records. If ctx ends first they are
// lost. It logs and returns all losses.
func (s *Scheduler) Drain(ctx context.Context) []Count {
	if s.mu.Wait(ctx, func() bool { return s.pending == 0 }) != nil {
		s.abort()
	}
	if s.o.Store != nil {
		s.pacer.markSent()
		s.o.Store.Drain(ctx)
	}
	return s.reportLost()
}

// Close abandons all records and closes the store.
func (s *Scheduler) Close(ctx context.Context) {
	s.abort()
	if s.o.Store != nil {
		s.o.Store.Close(ctx)
	}
	s.reportLost()
}

// publishEarly makes waiting records due now, since an early retry beats a lost one.
func (s *Scheduler) publishEarly() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase = max(s.phase, phaseFlushing)
	n, now := 0, time.Now()
	for _, r := range s.waiting {
		if r.bringForward(now) {
			n++
		}
	}
	if n > 0 {
		heap.Init(&s.waiting)
		s.setAlarm()
		s.mu.After(func() {
			lograte.Log(s.o.Logger, slog.LevelWarn, fate.LogEarly, "shutdown is about to time out; publishing waiting retries early",
				"count", n, "fix", addJournal+" to keep their delays")
		})
	}
}

// bringForward makes r due now if its destination outlives this process.
func (r *Record) bringForward(now time.Time) bool {
	if r.Retains != core.RetainTransport || !r.Due.After(now) {
		return false
	}
	r.Due = now
	return true
}

func (s *Scheduler) abort() {
	s.enter(phaseAborted)
	// Other goroutines may still be finishing records. Finishing an unsaved record never blocks.
	_ = s.mu.Wait(context.Background(), func() bool { return s.unsaved == 0 })
}

func (s *Scheduler) enter(p phase) {
	s.pacer.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase = max(s.phase, p)
	abandoned := s.waiting.extract(s.abandons)
	s.mu.After(func() {
		for _, r := range abandoned {
			s.abandon(r)
		}
	})
	for r, t := range s.tasks {
		if s.phase == phaseAborted {
			s.mu.After(t.Abandon)
		} else if s.abandons(r) {
			s.mu.After(func() { t.Interrupt(fate.ResultCut) })
		}
	}
}

// abandons reports whether shutdown no longer waits for r. The lock is held.
func (s *Scheduler) abandons(r *Record) bool {
	return s.phase == phaseAborted || s.phase >= phaseDraining && (r.ID != "" || r.Loopback())
}

func (s *Scheduler) abandon(r *Record) { s.onPublished(r, publish.Outcome{Result: fate.ResultCut}) }

func (s *Scheduler) reportLost() []Count {
	return s.counts(func(o *Sender) int {
		n := o.lost
		o.lost = 0
		s.mu.After(o.unrouted.Flush)
		s.mu.After(o.parks.Flush)
		if n > 0 {
			s.mu.After(func() { o.LogAbandoned(n) })
		}
		return n
	})
}
