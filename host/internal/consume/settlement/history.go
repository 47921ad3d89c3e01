// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/backoff"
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
	warned        sync.Once
}

// minDelay returns the minimum retry delay (core.Case.Floor) of a delivery, and counts its redelivery.
func (h *history) minDelay(d *Delivery, c *core.Case) time.Duration {
	p := &h.o.Policy
	if h.o.NoFloor || p.MaxAttempts > 0 || p.Backoff || c.Outcome.Kind != core.OutcomeRetry ||
		!p.Local && (c.Source.Requeue == core.RequeueNone || c.Void != core.VoidLive) {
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
		i := slices.IndexFunc(c.plan.Steps[:], func(s core.Step) bool { return s.Do != core.ActLog && s.Do != core.ActHold })
		if c.plan.Steps[i].Do == core.ActRequeue {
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
func (h *history) noteOutcome(d *Delivery, c *core.Case, past *stream.Past) time.Time {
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

func (h *history) noteFirstFailure(d *Delivery, c *core.Case, at time.Time) {
	if len(d.Identity) > 0 {
		h.firstFailures.update(d.Identity, func(time.Time) time.Time { return at })
	} else if c.Source.Counts == core.CountNative {
		h.warned.Do(func() {
			lograte.Log(h.log, slog.LevelWarn, core.LogCheck, "MaxElapsed has no effect: this transport does not identify redelivered messages",
				"option", "MaxElapsed", "fix", "declare MaxAttempts as well", "place", h.o.MaxElapsedAt)
		})
	}
}

// increment returns n+1, or n if that would overflow.
func increment(n uint32) uint32 { return max(n, n+1) }
