// SPDX-License-Identifier: Apache-2.0

package core_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
)

func TestStoredDeadLettersAreSettledOnlyAfterTheWrite(t *testing.T) {
	policy, store := core.Policy{DeadLetter: true}, core.Route{State: core.RouteOpen, Store: true}
	for want, source := range map[string]core.Capabilities{
		"STORE(dead,1,0s); ACK | STORE(dead,1,0s)=FAILED; WARN(L-COPY); RELEASE":      {Ack: core.AckSingle, Unsettled: core.UnsettledOnResume},
		"STORE(dead,1,0s); RELEASE | STORE(dead,1,0s)=FAILED; ERROR(L-LOST); RELEASE": {},
	} {
		var plan core.Plan
		core.BuildPlan(&policy, &core.Case{Source: source, Dead: store, Journal: true, Outcome: core.Outcome{Kind: core.OutcomeRetry}}, &plan)
		failed := plan.Path(func(s core.Step) core.Result {
			if s.Do == core.ActStore {
				return core.ResultFailed
			}
			return core.ResultDone
		}, nil)
		if got := plan.String() + " | " + failed.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		got := core.Explain(policy, []core.Capabilities{source}, core.Route{}, store, core.Declared{Journal: true}).Profiles[0].Guarantees
		if safe := (core.Guarantee{Crash: core.PartyHost, Stage: core.StageDeadLetter, MayDuplicate: source.Ack != core.AckNone}); !slices.Contains(got, safe) {
			t.Errorf("got %v, want %v among them", got, safe)
		}
	}
}
