// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// RouteState says whether a destination can be published to.
type RouteState uint8

// The states of a route.
const (
	RouteNone    RouteState = iota // no destination
	RouteOpen                      // the destination accepts publishes
	RouteRefused                   // the transport refused the destination
)

// Route is a destination with its capabilities and state.
type Route struct {
	To       core.Destination
	Caps     core.Publishing
	State    RouteState
	Restarts bool // the destination's plugin is restarted after a crash
	Own      bool // the destination is on the subscription's endpoint, so both use one plugin and broker
	Store    bool // messages are stored in the journal, as dead letters or local retries, and not published
	Local    bool // the host redelivers the message to the subscription itself and publishes no copy
	Drops    bool // the destination can discard a confirmed message when a consumer falls behind
	// Returns means that every copy sent here comes back to this host. It is set only
	// together with Drops. The host can then detect a dropped copy, so a stored copy
	// keeps its journal row until it has been received and settled.
	Returns bool
}

// Void says whether a delivery became invalid while in flight, for example through
// a lost connection.
type Void uint8

// The states of an in-flight delivery.
const (
	VoidLive    Void = iota // the delivery can still be settled
	VoidReturns             // it can no longer be settled, and the source will redeliver it
	VoidGone                // it can no longer be settled and will not be redelivered
)

// Case is the input to [BuildPlan] for one delivery.
type Case struct {
	Source  core.Capabilities
	Retry   Route // where retries go: a local route, RetryTo, or else the subscription's own address
	Dead    Route // where dead letters go
	Attempt Attempt
	Outcome core.Outcome
	Held    time.Duration // time since the delivery was received
	Floor   time.Duration // minimum delay before a requeue, as computed by the function [Floor]
	Void    Void
	Spent   bool // this is the last attempt: MaxElapsed has passed, or the error is never retried
	Journal bool // a journal is configured
	Full    bool // the host's memory for copies that wait for their delay is full
}

// Act is what a step does.
type Act uint8

// The actions.
const (
	ActNone         Act = iota
	ActNoRun            // the handler is not called
	ActAck              // send VerdictAck
	ActRequeue          // send VerdictRequeue with Delay
	ActReject           // send VerdictReject
	ActRelease          // send VerdictRelease
	ActHold             // wait unacked for Delay, at most 90% of an ack timeout that cannot be extended; the worker is free meanwhile
	ActKeep             // stay unacked and keep retrying the publish; ack when it succeeds, or release at shutdown
	ActPublish          // publish to the step's target now; the destination delays delivery by Delay
	ActPublishLater     // wait for Delay, then publish to the step's target
	ActStore            // write to the journal: a copy or local retry that is due after Delay, or a dead letter
	ActForget           // delete the journal row
	ActForgetLater      // delete the journal row once the copy has been received and settled; see [core.JournalHeader]
	ActPark             // store a message in the journal after its publish failed
	ActLog              // log Code at Level
	ActStop             // shut down the host with the failure
	ActRedeliver        // keep unacked, and run the handler again after Delay
)

// isVerdict reports whether the action decides what happens to the delivery at its
// source. At most one such step takes effect in a plan.
func (a Act) isVerdict() bool {
	switch a {
	case ActAck, ActReject, ActRequeue, ActRelease, ActKeep:
		return true
	default:
		return false
	}
}

// Target says whether a step publishes to [Case.Retry] or [Case.Dead].
type Target uint8

// The targets.
const (
	TargetNone Target = iota
	TargetRetry
	TargetDead
)

// Step is one step of a plan.
type Step struct {
	Do    Act
	To    Target
	Level LogLevel
	Code  LogCode
	Else  uint8  // index of the next step if this one fails; 0 = end the plan
	Again bool   // repeat the publish if its result is unknown
	End   bool   // the plan ends if this step succeeds
	Max   bool   // Delay is the source's maximum; this flag affects only printing
	Count uint64 // value of the copy's CountHeader, for a publish, store or park
	Delay time.Duration
}

// MaxSteps is the maximum length of a plan, including failure branches.
const MaxSteps = 16

// Plan is the sequence of steps that settles one delivery. Plans are comparable.
type Plan struct {
	Steps [MaxSteps]Step
	N     uint8 // number of entries of Steps in use
	Notes Note
}

// Note is a set of flags that describe a plan.
type Note uint8

// The notes.
const (
	NoteWindow  Note = 1 << iota // the copy waits in memory after the ack, so a crash loses it
	NoteCap                      // this attempt reaches the attempt limit
	NoteOverCap                  // the source's count exceeds the attempt limit, so the handler does not run
	NoteDelay                    // the requested delay is not possible
)

// noteNames holds the names of the notes in bit order.
var noteNames = [...]string{"window", "cap", "over-cap", "delay"}

// String returns the names of the flags, joined by "|".
func (n Note) String() string {
	var words []string
	for i, w := range noteNames {
		if n&(1<<i) != 0 {
			words = append(words, w)
		}
	}
	return strings.Join(words, "|")
}

// Result is the result of executing a step.
type Result uint8

// The results of steps.
const (
	ResultDone         Result = iota // the step succeeded
	ResultFailed                     // the verdict or journal write failed
	ResultStaleReturns               // the delivery is void and will be redelivered
	ResultStaleGone                  // the delivery is void and will not be redelivered
	ResultTransient                  // the publish kept failing until its retries ran out
	ResultRefused                    // the publish was refused permanently
	ResultUnknown                    // the publish may or may not have succeeded
	ResultCut                        // shutdown interrupted the step
)
