// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"container/list"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/fate"
)

// An unlimited requeue is immediate the first time. After that it waits, so that a
// failing handler does not spin.
const (
	firstMinDelay   = 50 * time.Millisecond
	defaultMinDelay = time.Second
)

// history remembers recent messages that the broker itself redelivers, since those
// cannot carry headers from one attempt to the next. A forgotten message starts over.
type history struct {
	o             *Options
	log           *slog.Logger
	returns       recent[uint32]
	lastAttempts  recent[uint32] // messages whose last attempt this process has run
	firstFailures recent[time.Time]
	spans         recent[string]
	overruns      overruns // guarded by the executor's lock
	warned        sync.Once
}

// minDelay returns the minimum retry delay (fate.Case.Floor) of a delivery, and counts its redelivery.
func (h *history) minDelay(d *Delivery, c *fate.Case) time.Duration {
	p := &h.o.Policy
	if h.o.NoFloor || p.MaxAttempts > 0 || p.Backoff || c.Outcome.Kind != core.OutcomeRetry ||
		!p.Local && (c.Source.Requeue == core.RequeueNone || c.Void != fate.VoidLive) {
		return 0
	}
	returns := uint32(2) // with no count or identity, assume that the message was redelivered before
	if c.Attempt.Native > 0 || p.Local {
		returns = saturate(d.Number)
	} else if len(d.Identity) > 0 {
		returns = h.returns.update(d.Identity, increment)
	}
	if returns < 2 {
		return 0
	}
	return backoff.Delay(firstMinDelay, cmp.Or(h.o.Floor, defaultMinDelay), int(min(returns-2, math.MaxInt32)))
}

// countReturn counts a message's delayed requeues if the broker does not, so that its backoff can grow.
// It forgets messages that are done.
func (h *history) countReturn(d *Delivery, c *decision) {
	switch {
	case len(d.Identity) == 0, c.Outcome.Kind == core.OutcomeRetry: // minDelay does any counting for an immediate retry
	case !h.o.Policy.Backoff, c.Outcome.Kind != core.OutcomeRetryAfter, c.Source.Counts == core.CountNative:
		h.returns.forget(d.Identity)
	default:
		i := slices.IndexFunc(c.plan.Steps[:], func(s fate.Step) bool { return s.Do != fate.ActLog && s.Do != fate.ActHold })
		if c.plan.Steps[i].Do == fate.ActRequeue {
			h.returns.update(d.Identity, increment)
		}
	}
}

// firstFailure returns when a message first failed, or zero if that is unknown or not needed.
func (h *history) firstFailure(d *Delivery, past *stream.Past) time.Time {
	if h.o.MaxElapsed <= 0 {
		return time.Time{}
	}
	first, known := d.Message.Headers.FirstFailure()
	switch {
	case known:
	case past != nil:
		first = past.FirstFailure
	default:
		first, _ = h.firstFailures.get(d.Identity)
	}
	if now := time.Now(); first.After(now) { // another host's clock is ahead
		return now
	}
	return first
}

// elapsed returns the time since the message first failed, or 0 if that is unknown.
func (h *history) elapsed(d *Delivery, past *stream.Past) time.Duration {
	first := h.firstFailure(d, past)
	if first.IsZero() {
		return 0
	}
	return time.Since(first)
}

// noteOutcome remembers a message's first failure, and forgets it once the message is done. It
// returns the time of the first failure, which may be this one.
func (h *history) noteOutcome(d *Delivery, c *fate.Case, past *stream.Past) time.Time {
	if h.o.MaxElapsed <= 0 {
		return time.Time{}
	}
	first := h.firstFailure(d, past)
	switch c.Outcome.Kind {
	case core.OutcomeRetry, core.OutcomeRetryAfter:
		if first.IsZero() {
			first = time.Now()
			if past == nil && !h.o.Policy.Local {
				h.noteFirstFailure(d, c, first)
			}
		}
	case core.OutcomeLeave, core.OutcomeFailFast:
	default:
		h.firstFailures.forget(d.Identity)
	}
	return first
}

func (h *history) noteFirstFailure(d *Delivery, c *fate.Case, at time.Time) {
	if len(d.Identity) > 0 {
		h.firstFailures.update(d.Identity, func(time.Time) time.Time { return at })
	} else if c.Source.Counts == core.CountNative {
		h.warned.Do(func() {
			lograte.Log(h.log, slog.LevelWarn, fate.LogCheck, "MaxElapsed has no effect: this transport does not identify redelivered messages",
				"option", "MaxElapsed", "fix", "declare MaxAttempts as well", "place", h.o.MaxElapsedAt)
		})
	}
}

// increment returns n+1, or n if that would overflow.
func increment(n uint32) uint32 { return max(n, n+1) }

// recallSpan links a redelivery to its previous attempt.
func (h *history) recallSpan(d *Delivery) {
	if span, ok := h.spans.get(d.Identity); ok {
		h.spans.forget(d.Identity)
		d.Trace = &Trace{Failed: span}
	}
}

// maxRecent is how many messages a recent remembers. The oldest is evicted first.
const maxRecent = 4096

// recent is a bounded map keyed by message identity. It is safe for concurrent use, and
// takes no lock while it is empty, because every ack calls forget.
type recent[V any] struct {
	limit int // 0 means maxRecent
	inUse atomic.Bool

	mu      sync.Mutex
	entries map[string]*list.Element
	order   list.List // of *entry[V], oldest first
}

type entry[V any] struct {
	identity string
	value    V
}

func (r *recent[V]) get(identity []byte) (value V, ok bool) {
	if !r.inUse.Load() {
		return value, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[string(identity)]; e != nil {
		return e.Value.(*entry[V]).value, true
	}
	return value, false
}

// update stores and returns f of the current value, which starts at zero.
func (r *recent[V]) update(identity []byte, f func(V) V) V {
	r.mu.Lock()
	defer r.mu.Unlock()
	element := r.entries[string(identity)]
	if element == nil {
		if r.entries == nil {
			r.entries = make(map[string]*list.Element)
		} else if len(r.entries) == cmp.Or(r.limit, maxRecent) {
			r.remove(r.order.Front())
		}
		key := string(identity)
		element = r.order.PushBack(&entry[V]{identity: key})
		r.entries[key] = element
		r.inUse.Store(true)
	}
	e := element.Value.(*entry[V])
	e.value = f(e.value)
	return e.value
}

func (r *recent[V]) forget(identity []byte) {
	if !r.inUse.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[string(identity)]; e != nil {
		r.remove(e)
	}
}

func (r *recent[V]) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = nil
	r.order.Init()
	r.inUse.Store(false)
}

func (r *recent[V]) remove(e *list.Element) {
	delete(r.entries, r.order.Remove(e).(*entry[V]).identity)
	r.inUse.Store(len(r.entries) > 0)
}
