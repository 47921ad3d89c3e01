// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
)

// Reaction is the outcome to use for an error, a panic or an undecodable message.
// See [OnError], [OnPanic] and [OnUndecodable].
type Reaction int64

// The fixed reactions. See also [AsRetryAfter].
const (
	FailFast     Reaction = -1 - iota // leave the delivery unsettled and shut down the host
	AsAck                             // ack and skip the message
	AsRetry                           // retry under the subscription's policy
	AsDrop                            // discard without a dead letter
	AsDeadLetter                      // dead-letter immediately
	NeverRetry                        // treat as the last attempt: dead-letter if configured, otherwise reject
)

// reactionNames are the names of the constants, in their order.
var reactionNames = [...]string{"FailFast", "AsAck", "AsRetry", "AsDrop", "AsDeadLetter", "NeverRetry"}

// String returns the reaction as it is written in Go.
func (r Reaction) String() string {
	switch i := int64(-1 - r); {
	case r >= 0:
		return "AsRetryAfter(" + time.Duration(r).String() + ")"
	case i < int64(len(reactionNames)):
		return reactionNames[i]
	}
	return "Reaction(" + strconv.FormatInt(int64(r), 10) + ")"
}

// AsRetryAfter returns a reaction that retries after d, like [RetryAfter]. A
// negative d is treated as 0.
func AsRetryAfter(d time.Duration) Reaction { return Reaction(max(d, 0)) }

func (r Reaction) outcome(cause core.Cause) core.Outcome {
	o := core.Outcome{Cause: cause}
	switch {
	case r >= 0:
		o.Kind, o.After = core.OutcomeRetryAfter, time.Duration(r)
	case r == FailFast:
		o.Kind = core.OutcomeFailFast
	case r == AsAck:
		o.Kind = core.OutcomeAck
	case r == AsRetry, r == NeverRetry:
		o.Kind = core.OutcomeRetry
	case r == AsDrop:
		o.Kind = core.OutcomeDrop
	case r == AsDeadLetter:
		o.Kind = core.OutcomeDeadLetter
	}
	return o
}

func (r Reaction) handlerResult(cause core.Cause, err error) settlement.HandlerResult {
	return settlement.HandlerResult{Outcome: r.outcome(cause), Err: err, Spent: r == NeverRetry}
}

// declared converts r for Explain and the startup checks.
func (r Reaction) declared() fate.Reaction {
	return fate.Reaction{Outcome: r.outcome(core.CauseReturned), Spent: r == NeverRetry}
}

func (r Reaction) valid() bool { return r >= NeverRetry }
