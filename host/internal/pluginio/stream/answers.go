// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"
	"slices"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// answers tracks the verdicts that the plugin has yet to answer.
type answers struct {
	awaited  map[uint64]*Item
	stray    map[uint64]int // the number of unanswered lease extensions, by the ID of a recycled item
	barriers []func()
}

func (a *answers) len() uint64 { return uint64(len(a.awaited) + len(a.stray)) }

func (a *answers) forget(i *Item) {
	delete(a.awaited, i.ID)
	if i.extensions > 0 {
		a.stray[i.ID] = i.extensions
	}
	i.awaited, i.extensions = false, 0
}

func (a *answers) passBarrier() {
	if len(a.barriers) > 0 {
		passed := a.barriers[0]
		a.barriers = a.barriers[1:]
		passed()
	}
}

// onAnswers handles verdict results. A plugin sends the results that the host asked for, and every failure.
func (c *conn) onAnswers(results []frame.SettleResult) error {
	for k := range results {
		r := &results[k]
		n := max(r.Count, 1)
		if n > c.lastID+1 || r.First > c.lastID+1-n {
			return c.violation("answered verdicts for deliveries %d to %d of %d", r.First, r.First+n-1, c.lastID)
		}
		if r.First == 0 {
			c.answers.passBarrier()
			r.First, n = 1, n-1 // ID 0 is the barrier; the rest of the run covers deliveries from ID 1
		}
		if n > 0 {
			c.requeues.accepted(r.First, n)
			c.countUnasked(r, n-c.answerRun(r, n))
		}
	}
	return nil
}

// answerRun applies r to n deliveries in order, and returns how many of them were awaiting an answer.
func (c *conn) answerRun(r *frame.SettleResult, n uint64) (expected uint64) {
	if n <= c.answers.len() {
		for k := range n {
			if c.answer(r.First+k, r) {
				expected++
			}
		}
		return expected
	}
	// The plugin chooses n, which may be huge, so loop over the tracked deliveries instead.
	ids := slices.AppendSeq(slices.Sorted(maps.Keys(c.answers.awaited)), maps.Keys(c.answers.stray))
	for _, id := range ids {
		if id-r.First < n && c.answer(id, r) {
			expected++
		}
	}
	return expected
}

func (c *conn) answer(id uint64, r *frame.SettleResult) (expected bool) {
	a := &c.answers
	i := a.awaited[id]
	switch {
	case i == nil:
		if a.stray[id] == 0 {
			return false
		}
		a.stray[id]--
		if a.stray[id] == 0 {
			delete(a.stray, id)
		}
	case i.extensions > 0:
		// Answers come in verdict order, so this one is for a lease extension. A stale result can be ignored,
		// because a Void or a stale verdict follows.
		if r.Status == frame.SettleFailed {
			i.extendAgain()
		}
		i.extensions--
		if i.extensions == 0 && !i.awaited {
			a.forget(i)
		}
	default:
		a.forget(i)
		c.requeues.answered(id)
		result := fate.ResultDone
		if r.Status != frame.SettleDone {
			c.source.status.Failed++
			result = fate.ResultFailed
			if r.Status == frame.SettleStale {
				result = i.staleResult()
			}
		}
		i.Watcher.Answered(result, errtext.SanitizeFault(r.Fault))
	}
	return true
}

// countUnasked records the failure of n verdicts that nobody was waiting for.
func (c *conn) countUnasked(r *frame.SettleResult, n uint64) {
	if n == 0 || r.Status == frame.SettleDone {
		return
	}
	c.source.status.Failed += n
	status := "FAILED"
	switch r.Status {
	case frame.SettleStale:
		return
	case frame.SettleUnsupported:
		status = "UNSUPPORTED"
	}
	c.mu.After(func() {
		c.source.failures.Warn("settling failed; the broker still has the message",
			"delivery", r.First, "count", n, "status", status, "error", errtext.Fault(r.Fault))
	})
}
