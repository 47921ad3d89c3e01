// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// Each plan of a failure must keep the message, hand it to a dead-letter queue or stop the host.
func TestLosslessPlansNeverDiscardAFailedMessage(t *testing.T) {
	failures := []core.OutcomeKind{core.OutcomeRetry, core.OutcomeRetryAfter, core.OutcomeDeadLetter}
	checked := 0
	for s := range everyDecision(step()) {
		// The broker cannot take a dead letter whose delivery is void.
		needsBroker := !s.policy.DeadLetter && s.c.Source.Reject == core.RejectDeadLetters
		if !slices.Contains(failures, s.c.Outcome.Kind) || needsBroker && s.c.Void == fate.VoidGone {
			continue
		}
		s.policy.Lossless = true
		fate.BuildPlan(&s.policy, &s.c, &s.plan)
		if why := wellFormed(s); why != "" {
			t.Fatalf("%s\n%s", why, s)
		}
		if path := s.plan.Path(func(fate.Step) fate.Result { return fate.ResultDone }, nil); !keepsMessage(s, path) {
			t.Fatalf("the message is discarded on the path %s\n%s", path, s)
		}
		if s.plan.Notes&fate.NoteWindow != 0 && s.c.Source.Ack != core.AckNone && s.c.Void == fate.VoidLive {
			t.Fatalf("the message is acked before its copy is published\n%s", s)
		}
		checked++
	}
	if checked == 0 {
		t.Error("no plan was checked")
	}
}

func keepsMessage(s *decision, path fate.Path) bool {
	source := &s.c.Source
	return slices.ContainsFunc(path, func(d fate.Done) bool {
		switch d.Step.Do {
		case fate.ActPublish, fate.ActPublishLater, fate.ActStore, fate.ActRequeue, fate.ActRedeliver, fate.ActStop:
			return true
		case fate.ActReject:
			return source.Reject == core.RejectDeadLetters
		case fate.ActRelease:
			return source.Unsettled != core.UnsettledLost
		default:
			return false
		}
	})
}
