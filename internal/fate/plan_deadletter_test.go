// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

func TestStoredDeadLettersAreSettledOnlyAfterTheWrite(t *testing.T) {
	policy, store := fate.Policy{DeadLetter: true}, fate.Route{State: fate.RouteOpen, Store: true}
	for want, source := range map[string]core.Capabilities{
		"STORE(dead,1,0s); ACK | STORE(dead,1,0s)=FAILED; WARN(L-COPY); RELEASE":      {Ack: core.AckSingle, Unsettled: core.UnsettledOnResume},
		"STORE(dead,1,0s); RELEASE | STORE(dead,1,0s)=FAILED; ERROR(L-LOST); RELEASE": {},
	} {
		var plan fate.Plan
		fate.BuildPlan(&policy, &fate.Case{Source: source, Dead: store, Journal: true, Outcome: core.Outcome{Kind: core.OutcomeRetry}}, &plan)
		failed := plan.Path(func(s fate.Step) fate.Result {
			if s.Do == fate.ActStore {
				return fate.ResultFailed
			}
			return fate.ResultDone
		}, nil)
		if got := plan.String() + " | " + failed.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		got := fate.Explain(policy, []core.Capabilities{source}, fate.Route{}, store, fate.Declared{Journal: true}).Profiles[0].Guarantees
		if safe := (core.Guarantee{Crash: core.PartyHost, Stage: core.StageDeadLetter, MayDuplicate: source.Ack != core.AckNone}); !slices.Contains(got, safe) {
			t.Errorf("got %v, want %v among them", got, safe)
		}
	}
}
