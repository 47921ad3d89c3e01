// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// After a crash before the first step, the message's fate depends on whether the source redelivers it.
func fateBeforeTheFirstStep(s *decision, path fate.Path) string {
	if s.c.Void != fate.VoidLive {
		return ""
	}
	o := s.c.Outcome.Kind
	more := o != core.OutcomeAck && o != core.OutcomeDrop
	if logsAny(path, fate.LogCapReject, fate.LogRefused) || o == core.OutcomeDeadLetter && !s.policy.DeadLetter && !s.capped {
		more = false
	}
	if s.plan.Notes&fate.NoteOverCap != 0 {
		more = s.policy.DeadLetter
	}
	want := core.EndingKept
	switch lost := s.c.Source.Unsettled == core.UnsettledLost; {
	case lost && more:
		want = core.EndingLost
	case lost:
		want = core.EndingDone
	case !more:
		want = core.EndingDoubled
	}
	for _, dies := range []core.Party{core.PartyHost, core.PartySourcePlugin, core.PartySourceBroker} {
		if got := fate.EndingOf(path, 0, dies, &s.c); got != want {
			return fmt.Sprintf("fate if %s dies is %s, want %s", dies, got, want)
		}
	}
	return ""
}

// No plan leaks a journal row. Each is deleted, parked, deleted once its copy is settled, or left
// for the next startup.
func noOrphanedRows(s *decision, path fate.Path) string {
	row, out := false, false
	for _, d := range path {
		ok := d.Result == fate.ResultDone
		switch d.Step.Do {
		case fate.ActStore:
			row = ok && !s.c.Retry.Store || ok && d.Step.To != fate.TargetRetry // the row of a local retry stays until the retry runs
		case fate.ActPublish, fate.ActPublishLater:
			out = out || ok || d.Result == fate.ResultUnknown && !d.Step.Again
		case fate.ActForget:
			if !row {
				return "a row is removed that was not stored"
			}
			row = false
		case fate.ActPark:
			row = false // even if parking fails, the next startup finds the row
		case fate.ActForgetLater:
			if !out {
				return "a row is kept for a copy that was not published"
			}
			row = false
		default:
		}
	}
	if len(path) == 0 {
		return ""
	}
	last := path[len(path)-1]
	if row && last.Result != fate.ResultCut && (last.Step.Code != fate.LogDouble || !s.retainsProcess(path)) {
		return "the row is never deleted"
	}
	return ""
}

// stored reports whether the path stores a message in the journal.
func stored(path fate.Path) bool {
	for _, d := range path {
		if d.Step.Do == fate.ActStore && d.Result == fate.ResultDone {
			return true
		}
	}
	return false
}

// retainsProcess reports whether the retry copy goes to a queue in this process's memory.
func (s *decision) retainsProcess(path fate.Path) bool {
	for _, d := range path {
		if d.Step.To == fate.TargetRetry {
			return s.c.Retry.Caps.Retains == core.RetainProcess
		}
	}
	return false
}

// If the source redelivers unacked messages, no crash loses one, unless the plan notes
// or logs the loss or the destination's guarantee is too weak.
func crashLosesNothing(s *decision, path fate.Path) string {
	parties := []core.Party{core.PartyNobody, core.PartyHost, core.PartySourcePlugin, core.PartySourceBroker, core.PartyTargetPlugin, core.PartyTargetBroker}
	src := &s.c.Source
	weak := s.c.Retry.Caps.Retains == core.RetainProcess && !stored(path)
	if src.Unsettled == core.UnsettledLost || weak || s.c.Void == fate.VoidGone || s.plan.Notes&fate.NoteWindow != 0 {
		return ""
	}
	// If the plan logs a failed publish as a loss, a crash of the destination's plugin may lose the message.
	logsLoss := slices.ContainsFunc(s.plan.Steps[:], func(st fate.Step) bool { return st.Code == fate.LogLost })
	for done := range len(path) + 1 {
		logged := logsAny(path[:done], fate.LogLost, fate.LogUnsettled, fate.LogDelay, fate.LogDecode) || cutShort(path) || logsAny(path, fate.LogLost)
		gone := false
		for _, d := range path[:done] {
			gone = gone || d.Result == fate.ResultStaleGone
		}
		for _, dies := range parties {
			end := fate.EndingOf(path, done, dies, &s.c)
			if end == 0 {
				return fmt.Sprintf("no ending if %s dies after %d steps", dies, done)
			}
			target := dies == core.PartyTargetPlugin && logsLoss
			if end&core.EndingLost != 0 && !logged && !gone && !target {
				return fmt.Sprintf("lost if %s dies after %d steps", dies, done)
			}
		}
	}
	return ""
}

// If nothing fails or crashes, no message is duplicated, and a final outcome results in EndingDone.
func noDuplicatesWithoutFailure(s *decision) string {
	path := s.plan.Path(func(fate.Step) fate.Result { return fate.ResultDone }, nil)
	end := fate.EndingOf(path, len(path), core.PartyNobody, &s.c)
	switch o := s.c.Outcome.Kind; {
	case end&core.EndingDoubled != 0:
		return "the message is duplicated"
	case (o == core.OutcomeAck || o == core.OutcomeDrop) && !s.capped && end != core.EndingDone:
		return "the message ends as " + end.String()
	}
	return ""
}
