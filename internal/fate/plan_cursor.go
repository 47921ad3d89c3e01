// SPDX-License-Identifier: Apache-2.0

package fate

// Cursor iterates over the steps of a plan. Copying a Cursor gives an independent
// iterator.
type Cursor struct {
	plan           *Plan
	current        uint8 // index of the step last returned
	started        bool
	finished       bool
	settled        bool // a verdict was applied, so later ones are skipped
	stored         bool // the copy is in the journal
	published      bool // the copy was published
	willRedeliver  bool // the delivery is void and the source will redeliver it
	maybePublished bool // a publish had an unknown result
}

// Start returns a cursor before the first step of p. p must not change while
// the cursor is in use.
func (p *Plan) Start() Cursor { return Cursor{plan: p} }

// On returns a cursor at the same position in p, which must equal the cursor's plan.
// Use it after copying the plan. On(nil) returns a cursor that keeps its position but
// yields no steps until On is called with a plan.
func (c Cursor) On(p *Plan) Cursor {
	c.plan = p
	return c
}

// Next takes the result of the previous step and returns the next step, or false at the
// end of the plan. The first call ignores r.
//
// If r is [ResultUnknown] and the step has Again set, Next returns the same step. The
// caller must limit these repeats, and pass [ResultTransient] when it gives up.
//
// After [ResultStaleReturns] the source will redeliver the message, so no copy is made.
// The remaining steps delete the copy's journal row, or log [LogDouble] if the copy may
// already be published. [ResultStaleGone] counts as success for an ack or reject, and
// as failure for a requeue.
func (c *Cursor) Next(r Result) (Step, bool) {
	if c.finished || c.plan == nil {
		return Step{}, false
	}
	i := uint8(0)
	if c.started {
		s := &c.plan.Steps[c.current]
		switch {
		case r == ResultUnknown && s.Again:
			c.maybePublished = true
			return *s, true
		case r == ResultCut:
			return c.end()
		case r == ResultStaleReturns && !c.settled:
			return c.skipToCleanup(s)
		case c.recordResult(s, r):
			if s.End {
				return c.end()
			}
			i = c.current + 1
		case s.Else == 0:
			return c.end()
		default:
			i = s.Else
		}
	}
	c.started = true
	return c.advanceTo(i)
}

// recordResult records the effect of step s and reports whether the plan continues on
// its success branch.
func (c *Cursor) recordResult(s *Step, r Result) bool {
	switch s.Do {
	case ActAck, ActReject:
		if r == ResultDone || r == ResultStaleGone {
			c.settled = true
			return true
		}
		return false
	case ActRequeue:
		c.settled = r == ResultDone
		return c.settled
	case ActRelease, ActKeep:
		// These steps send nothing to the source, so they cannot fail.
		c.settled = true
		return true
	case ActStore:
		c.stored = r == ResultDone
		return c.stored
	case ActPark:
		// If parking fails, an already stored row still holds the message.
		return r == ResultDone || c.stored
	case ActPublish, ActPublishLater:
		c.published = r == ResultDone || r == ResultUnknown || r == ResultStaleGone
		return c.published
	default:
		// The plan continues even if a wait, row deletion or log step fails.
		return true
	}
}

// skipToCleanup finishes the plan of a message that the source will redeliver. It skips
// to the step that deletes the copy's journal row, or that logs a duplicate if the copy
// may already be published.
func (c *Cursor) skipToCleanup(s *Step) (Step, bool) {
	c.willRedeliver = true
	from := c.current
	if s.Do.isVerdict() {
		from = s.Else
		if from == 0 {
			return c.end()
		}
	}
	for i := from; i < c.plan.N; i++ {
		t := &c.plan.Steps[i]
		if c.stored && (t.Do == ActForget || t.Do == ActForgetLater) || (c.published || c.maybePublished) && t.Code == LogDouble {
			return c.advanceTo(i)
		}
	}
	return c.end()
}

// advanceTo returns the first step at or after i that is not skipped.
func (c *Cursor) advanceTo(i uint8) (Step, bool) {
	for ; i < c.plan.N; i++ {
		s := &c.plan.Steps[i]
		if !c.shouldSkip(s) {
			c.current = i
			t := *s
			if t.Do == ActForgetLater && !c.published {
				// Delete the row now. No copy was published, so nothing would delete it
				// later.
				t.Do = ActForget
			}
			return t, true
		}
		if s.End {
			break
		}
	}
	return c.end()
}

// shouldSkip reports whether earlier results have made s unnecessary. It skips a second
// verdict, and the deletion of a row that was never stored. It also skips the log step
// for a failed verdict if the delivery was settled or will be redelivered.
func (c *Cursor) shouldSkip(s *Step) bool {
	if s.Do.isVerdict() {
		return c.settled || c.willRedeliver
	}
	switch s.Do {
	case ActForget, ActForgetLater:
		return !c.stored
	case ActLog:
		if s.Code == LogUnsettled || s.Code == LogNack {
			return c.settled || c.willRedeliver
		}
	default:
	}
	return false
}

func (c *Cursor) end() (Step, bool) {
	c.finished = true
	return Step{}, false
}
