// SPDX-License-Identifier: Apache-2.0

package core

// Cursor iterates over the steps of a plan. Copying a Cursor gives an independent
// iterator.
type Cursor struct {
	plan    *Plan
	at      uint8 // index of the step handed out last
	begun   bool
	over    bool
	settled bool // a verdict was carried out: no other one follows
	stored  bool // the copy is in the journal
	out     bool // the copy is published
	stale   bool // the delivery comes back by itself
	maybe   bool // a receipt was unknown: the copy may be out
}

// Start returns a cursor before the first step of p. p must not change while
// the cursor is in use.
func (p *Plan) Start() Cursor { return Cursor{plan: p} }

// On returns a cursor at the same position in p, which must equal the cursor's
// plan. On(nil) detaches the cursor until the next call to On.
func (c Cursor) On(p *Plan) Cursor {
	c.plan = p
	return c
}

// Next takes the result of the previous step and returns the next step, or false
// at the end of the plan. The first call ignores r.
//
// [ResultUnknown] repeats a step that has Again set. The caller limits the repeats
// and then reports [ResultTransient].
//
// After [ResultStaleReturns] the source will redeliver the message, so no copy is
// made. The remaining steps delete its journal row, or log [LogDouble] if a copy
// may already be published. [ResultStaleGone] counts as success for an ack or
// reject, and as failure for a requeue.
func (c *Cursor) Next(r Result) (Step, bool) {
	if c.over || c.plan == nil {
		return Step{}, false
	}
	i := uint8(0)
	if c.begun {
		s := &c.plan.Steps[c.at]
		switch {
		case r == ResultUnknown && s.Again:
			c.maybe = true
			return *s, true
		case r == ResultCut:
			return c.end()
		case r == ResultStaleReturns && !c.settled:
			return c.returns(s)
		case c.passed(s, r):
			if s.End {
				return c.end()
			}
			i = c.at + 1
		case s.Else == 0:
			return c.end()
		default:
			i = s.Else
		}
	}
	c.begun = true
	return c.seek(i)
}

// passed reports whether s, answered by r, leads to the step after it, and
// remembers what it did.
func (c *Cursor) passed(s *Step, r Result) bool {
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
		// Nothing goes to the source, so nothing can fail that changes what follows.
		c.settled = true
		return true
	case ActStore:
		c.stored = r == ResultDone
		return c.stored
	case ActPark:
		// A stored row that does not become a parked one is still there.
		return r == ResultDone || c.stored
	case ActPublish, ActPublishLater:
		c.out = r == ResultDone || r == ResultUnknown || r == ResultStaleGone
		return c.out
	default:
		// A hold cut short, a row not removed, a line not written: go on.
		return true
	}
}

// returns finishes the plan of a message that the source will redeliver. It
// deletes the row of an unpublished copy, or logs the duplicate.
func (c *Cursor) returns(s *Step) (Step, bool) {
	c.stale = true
	from := c.at
	if s.Do.verdict() {
		if from = s.Else; from == 0 {
			return c.end()
		}
	}
	for i := from; i < c.plan.N; i++ {
		t := &c.plan.Steps[i]
		if c.stored && (t.Do == ActForget || t.Do == ActForgetLater) || (c.out || c.maybe) && t.Code == LogDouble {
			return c.seek(i)
		}
	}
	return c.end()
}

// seek hands out the first step from i on that still has a meaning.
func (c *Cursor) seek(i uint8) (Step, bool) {
	for ; i < c.plan.N; i++ {
		s := &c.plan.Steps[i]
		if !c.skip(s) {
			c.at = i
			t := *s
			if t.Do == ActForgetLater && !c.out {
				// There is no copy whose settling would remove the row.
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

// skip reports whether s has lost its meaning: a second verdict, the removal
// of a row that was not stored, a complaint about a verdict that went through
// or that a returning delivery does not need.
func (c *Cursor) skip(s *Step) bool {
	if s.Do.verdict() {
		return c.settled || c.stale
	}
	switch s.Do {
	case ActForget, ActForgetLater:
		return !c.stored
	case ActLog:
		if s.Code == LogUnsettled || s.Code == LogNack {
			return c.settled || c.stale
		}
	default:
	}
	return false
}

func (c *Cursor) end() (Step, bool) {
	c.over = true
	return Step{}, false
}
