// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// OutcomeKind is a handler's decision about a message.
type OutcomeKind uint8

// The outcomes. The zero value neither acks nor rejects the message.
const (
	OutcomeLeave      OutcomeKind = iota // leave unacked; [Capabilities.Unsettled] says whether it is redelivered
	OutcomeAck                           // success
	OutcomeRetry                         // retry according to the policy
	OutcomeRetryAfter                    // retry after Outcome.After, within the policy's limits
	OutcomeDrop                          // discard without dead-lettering
	OutcomeDeadLetter                    // dead-letter without further attempts
	OutcomeFailFast                      // leave unacked and shut down the service
)

// Cause says what led to an outcome. It determines what the plan logs first.
type Cause uint8

// The causes.
const (
	CauseReturned    Cause = iota // the handler chose the outcome; nothing is logged
	CauseError                    // the handler returned an error (L-ERR)
	CausePanic                    // the handler panicked (L-PAN)
	CauseUndecodable              // the message could not be decoded (L-DEC); the handler did not run
	CauseReplyFailed              // the reply could not be published (L-REPLY)
)

// Outcome is the result of handling a message.
type Outcome struct {
	Kind  OutcomeKind
	Cause Cause
	After time.Duration // delay for OutcomeRetryAfter; 0 = immediately, with no minimum delay
}

// VerdictKind is the settlement operation that the host sends to a transport.
type VerdictKind uint8

// The verdicts.
const (
	VerdictUnspecified VerdictKind = iota
	VerdictAck                     // acknowledge the message
	VerdictRequeue                 // nack: redeliver immediately or after a delay
	VerdictReject                  // refuse the message permanently
	VerdictRelease                 // free its flow-control credit without notifying the broker
	VerdictExtend                  // extend the ack timeout
)
