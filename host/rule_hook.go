// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// Result is the final state of a delivery.
type Result uint8

// The results.
const (
	ResultAcked        = Result(settlement.ResultAcked)        // acknowledged
	ResultRetried      = Result(settlement.ResultRetried)      // requeued, republished, or stored in the journal
	ResultDropped      = Result(settlement.ResultDropped)      // discarded without a dead letter
	ResultDeadLettered = Result(settlement.ResultDeadLettered) // published as a dead letter
	ResultParked       = Result(settlement.ResultParked)       // could not be published; saved in the journal
	ResultReleased     = Result(settlement.ResultReleased)     // left unsettled with the transport
	ResultStale        = Result(settlement.ResultStale)        // reclaimed by the transport before it was settled
)

var resultNames = [...]string{
	ResultAcked: "acked", ResultRetried: "retried", ResultDropped: "dropped", ResultDeadLettered: "dead-lettered",
	ResultParked: "parked", ResultReleased: "released", ResultStale: "stale",
}

// String returns the result's name.
func (r Result) String() string {
	if int(r) < len(resultNames) {
		return resultNames[r]
	}
	return "unknown"
}

// Settled describes a delivery that the host has finished settling.
type Settled struct {
	Endpoint     string
	Subscription string
	Message      core.Message  // a copy of the message as received; safe to retain
	Attempt      uint64        // 1 for the first attempt, 0 if unknown
	Outcome      core.Outcome  // the handler's outcome and its cause
	Err          error         // the underlying error, if any
	Result       Result        // what happened to the delivery
	Took         time.Duration // time from arrival at the host to the end of settlement
}

// Failure describes a message that failed permanently.
type Failure struct {
	Settled
	DeadLetter core.Destination // zero if the message was not dead-lettered
	Lost       bool             // the message was lost, contrary to the policy; an error was logged
}

// AfterSettle calls f after each delivery is settled, whether or not the transport
// accepted the verdict. It skips deliveries left unsettled by [Leave] or
// [FailFast], or released unhandled at shutdown. Each message is copied for f.
//
// With a journal, a delayed retry is reported as [ResultRetried] once it is stored
// and acked. Otherwise it is reported after the delay, when its copy is published.
//
// Calls run one at a time on a separate goroutine per subscription, in the order
// settlements finish. Dispatch pauses while 1024 calls are queued. Shutdown waits
// for the calls until the drain limit and then cancels ctx. A panic or
// runtime.Goexit in f is logged and affects only that call.
func AfterSettle(f func(ctx context.Context, s Settled)) Rule {
	return Rule{"AfterSettle", caller(), func(s *ruleSet) *problem {
		s.afterSettle = f
		if f == nil {
			return &problem{"has no function", "pass one, or omit the rule"}
		}
		return nil
	}}
}

// OnFinalFailure calls f once for each message that is dead-lettered, dropped,
// rejected or lost, including messages that arrive over their attempt limit. f runs
// under the same conditions as [AfterSettle], and after it if both are set.
func OnFinalFailure(f func(ctx context.Context, x Failure)) Rule {
	return Rule{"OnFinalFailure", caller(), func(s *ruleSet) *problem {
		s.onFinalFailure = f
		if f == nil {
			return &problem{"has no function", "pass one, or omit the rule"}
		}
		return nil
	}}
}
