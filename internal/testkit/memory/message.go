// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Message is a message stored in the broker. To publish one, a test sets Payload and
// optionally Headers, Scope, Profile and Undecodable.
type Message struct {
	ID        uint64 // a number that increases across all queues, and is used as the delivery's identity
	Queue     string
	Headers   core.Headers
	Payload   []byte
	Scope     string // partition; defaults to the partition-key header
	Profile   uint32 // index of the subscription profile to deliver it under
	DeliverAs string // overrides the queue name in deliveries
	// Undecodable makes the transport report the message as unreadable.
	Undecodable *core.Fault

	// Publisher is the endpoint that published the message, or "" for the test. The
	// fields below come from that publish.
	Publisher    string
	Purpose      uint8 // a pluginapi.Purpose value
	Carry        []byte
	DedupID      string
	DeliverAfter time.Duration
	Options      []byte
	PublishedAt  time.Time

	// DuplicateOf is the ID of the original if [Broker.Duplicate] created this message,
	// and 0 otherwise.
	DuplicateOf uint64
}

// Text returns a message with this payload.
func Text(payload string) Message { return Message{Payload: []byte(payload)} }

// Header returns the last header with the given case-insensitive name, and whether it
// exists.
func (m Message) Header(name string) (string, bool) {
	v, ok := m.Headers.Get(name)
	return string(v), ok
}

// State is the delivery state of a message.
type State uint8

// The states.
const (
	Queued       State = iota // in the broker, ready or delayed
	Outstanding               // delivered, no verdict yet
	Acked                     // settled by an ack
	Rejected                  // rejected and dropped
	DeadLettered              // rejected and republished to the dead-letter queue
	Sent                      // delivered by a source without acks
	Lost                      // discarded without being settled
)

// String returns the state's name.
func (s State) String() string {
	return [...]string{"queued", "outstanding", "acked", "rejected", "dead-lettered", "sent", "lost"}[s]
}

// Settlement is a message with its current state.
type Settlement struct {
	Message
	State         State
	Deliveries    uint32 // number of deliveries, including redeliveries
	LostInTransit bool   // outstanding, but Broker.Lose dropped the delivery
	Released      bool   // outstanding, but the host will send no verdict for it
	Delayed       bool   // queued, but not yet due
	Reason        string // why it was rejected or lost
}
