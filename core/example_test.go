// SPDX-License-Identifier: Apache-2.0

package core_test

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
)

// One policy takes a different route on each of three transports.
func Example() {
	const delay = 5 * time.Second
	counting := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative}
	addressable := core.Capabilities{Ack: core.AckSingle, Address: "orders"}
	log := core.Capabilities{Ack: core.AckCumulative, FansOut: true}

	for _, source := range []core.Capabilities{counting, addressable, log} {
		// At startup, choose the route.
		policy := core.Policy{MaxAttempts: 3, Backoff: true}
		declared := core.Declared{LongestBackoff: delay, Journal: true, LocalJournal: true}
		choice := core.ChooseRoute(policy, []core.Capabilities{source}, declared)
		policy.Local = choice.NoNacks
		var retry core.Route
		switch {
		case choice.NoCopies:
			retry = core.Route{State: core.RouteOpen, Local: true, Store: true}
		case source.Address != "":
			retry = core.Route{State: core.RouteOpen, To: core.Destination{Name: source.Address}}
		}

		// When a handler fails, plan the steps.
		failure := core.Case{
			Source: source, Retry: retry, Journal: true,
			Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: delay},
		}
		var plan core.Plan
		core.BuildPlan(&policy, &failure, &plan)
		fmt.Printf("%s, because %s\n  %s\n", choice.Kind, choice.Reason, &plan)
	}
	// Output:
	// nack, because the transport can requeue
	//   REQUEUE(5s)
	// copy, because the transport has no nack
	//   STORE(retry,1,5s); ACK; PUBLISH+5s(retry,1); FORGET
	// local, because the transport has no nack, and a copy would reach other consumer groups
	//   STORE(retry,1,5s); ACK
}

// The source has acks but no delivery count, so a retry publishes a copy and acks the
// original once the copy is confirmed. The plan also holds the fallback for a failed
// publish.
func ExampleBuildPlan() {
	policy := core.Policy{MaxAttempts: 3}
	c := core.Case{
		Source:  core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow, Address: "orders", Unsettled: core.UnsettledOnDisconnect},
		Retry:   core.Route{To: core.Destination{Name: "orders"}, State: core.RouteOpen},
		Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError},
	}
	var plan core.Plan
	core.BuildPlan(&policy, &c, &plan)
	fmt.Println(plan.String())

	path := plan.Path(func(s core.Step) core.Result {
		if s.Do == core.ActPublish {
			return core.ResultTransient
		}
		return core.ResultDone
	}, nil)
	fmt.Println(path)
	fmt.Println("host dies at the end:", core.EndingOf(path, len(path), core.PartyHost, &c))
	// Output:
	// WARN(L-ERR); PUBLISH(retry,1); ACK
	// WARN(L-ERR); PUBLISH(retry,1)=TRANSIENT; WARN(L-COPY); HOLD(1s); REQUEUE
	// host dies at the end: kept
}
