// SPDX-License-Identifier: Apache-2.0

package core

import (
	"slices"
	"strings"
)

// Party identifies a process that can crash. A crashed process is assumed to restart,
// unless it is a plugin whose description forbids restarts.
type Party uint8

// The parties.
const (
	PartyNobody       Party = iota // no crash
	PartyHost                      // the host process and all its plugins
	PartySourcePlugin              // the plugin that the delivery came from
	PartySourceBroker              // the broker, peer or file system that the source plugin uses
	PartyTargetPlugin              // the plugin that the copy goes to
	PartyTargetBroker              // the broker, peer or file system that the target plugin uses
)

// Ending is a set of possible final states of a message.
type Ending uint8

// The endings.
const (
	EndingDone    Ending = 1 << iota // the outcome took effect
	EndingKept                       // the message still exists and will be processed
	EndingLost                       // the message is lost
	EndingDoubled                    // the message is duplicated
)

// endingNames returns the names of the endings in bit order.
func endingNames() []string { return []string{"done", "kept", "lost", "doubled"} }

// String returns the endings of the set, joined by " or ".
func (e Ending) String() string {
	var words []string
	for i, w := range endingNames() {
		if e&(1<<i) != 0 {
			words = append(words, w)
		}
	}
	return strings.Join(words, " or ")
}

// MarshalText implements [encoding.TextMarshaler].
func (e Ending) MarshalText() ([]byte, error) { return []byte(e.String()), nil }

// UnmarshalText parses the output of String.
func (e *Ending) UnmarshalText(text []byte) error {
	*e = 0
	if len(text) == 0 {
		return nil
	}
	for w := range strings.SplitSeq(string(text), " or ") {
		i := slices.Index(endingNames(), w)
		if i < 0 {
			return &WordError{Kind: "ending", Text: w, Words: endingNames()}
		}
		*e |= 1 << i
	}
	return nil
}

// String returns the name of v.
func (v Party) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Party) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Party) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Party) names() (string, []string) {
	return "party", []string{
		"nobody", "host", "source-plugin", "source-broker", "target-plugin", "target-broker",
	}
}

// Stage is a phase in the life of a message. Crash guarantees are given per stage.
type Stage string

// The stages.
const (
	// StageInFlight is a message that the source has sent and that is not yet settled,
	// stored or republished. It includes prefetched and snoozed messages.
	StageInFlight Stage = "in-flight"
	// StageRetryWaiting is a retry that is waiting for its delay to pass.
	StageRetryWaiting Stage = "retry-waiting"
	// StageRetrySent is a retry that is due and on its way back to a handler.
	StageRetrySent Stage = "retry-sent"
	// StageDeadLetter is a dead letter that has been stored or published.
	StageDeadLetter Stage = "dead-letter"
	// StageOutput is a message that a handler produces: a forward, a reply, or a
	// publish that is queued until the handler returns.
	StageOutput Stage = "output"
)

// Guarantee says what the crash of one party can do to messages in one stage. A
// message is safe from that crash if no stage that it passes through may lose it.
//
// A guarantee assumes that nothing else fails, that a crashed plugin or broker
// returns before publishes time out, and that destinations have consumers. It
// does not cover messages that the policy discards, or a log that is read again
// from an earlier position.
type Guarantee struct {
	Crash        Party `json:"crash"`
	Stage        Stage `json:"stage"`
	MayLose      bool  `json:"may_lose"`
	MayDuplicate bool  `json:"may_duplicate"`
}
