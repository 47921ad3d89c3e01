// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// One policy takes a different route on each of three transports.
func Example() {
	const delay = 5 * time.Second
	counting := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative}
	addressable := core.Capabilities{Ack: core.AckSingle, Address: "orders"}
	log := core.Capabilities{Ack: core.AckCumulative, FansOut: true}

	for _, source := range []core.Capabilities{counting, addressable, log} {
		// At startup, choose the route.
		policy := fate.Policy{MaxAttempts: 3, Backoff: true}
		declared := fate.Declared{LongestBackoff: delay, Journal: true}
		choice := fate.ChooseRoute(policy, []core.Capabilities{source}, declared)
		policy.Local = choice.NoNacks
		var retry fate.Route
		switch {
		case choice.NoCopies:
			retry = fate.Route{State: fate.RouteOpen, Local: true, Store: true}
		case source.Address != "":
			retry = fate.Route{State: fate.RouteOpen, To: core.Destination{Name: source.Address}}
		}

		// When a handler fails, plan the steps.
		failure := fate.Case{
			Source: source, Retry: retry, Journal: true,
			Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: delay},
		}
		var plan fate.Plan
		fate.BuildPlan(&policy, &failure, &plan)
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
	policy := fate.Policy{MaxAttempts: 3}
	c := fate.Case{
		Source:  core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow, Address: "orders", Unsettled: core.UnsettledOnDisconnect},
		Retry:   fate.Route{To: core.Destination{Name: "orders"}, State: fate.RouteOpen},
		Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError},
	}
	var plan fate.Plan
	fate.BuildPlan(&policy, &c, &plan)
	fmt.Println(plan.String())

	path := plan.Path(func(s fate.Step) fate.Result {
		if s.Do == fate.ActPublish {
			return fate.ResultTransient
		}
		return fate.ResultDone
	}, nil)
	fmt.Println(path)
	fmt.Println("host dies at the end:", fate.EndingOf(path, len(path), core.PartyHost, &c))
	// Output:
	// WARN(L-ERR); PUBLISH(retry,1); ACK
	// WARN(L-ERR); PUBLISH(retry,1)=TRANSIENT; WARN(L-COPY); HOLD(1s); REQUEUE
	// host dies at the end: kept
}
