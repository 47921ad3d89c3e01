// SPDX-License-Identifier: Apache-2.0

// Package wire is the protocol between the memory broker and its plugin. Frames on one
// socket carry messages, verdicts, receipts and fault injection commands.
package wire

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Kind is the type of a frame.
type Kind uint8

// The frames that a plugin sends. The comments name the fields of Frame that each one uses.
// Frame.Sub identifies the subscription, where there is one. The broker also answers Subscribe, Unsubscribe
// and Seek with Reply. It does not answer Handoff or Released.
const (
	_            Kind = iota
	Hello             // gives the endpoint (Text), session (Data), PID (Num) and generation (Num2); Flag opens the session
	ReachedPoint      // reports a lifecycle point (Text) and its subscription (Name); the broker sends Reply
	Subscribe         // opens Name with Profiles; Flag asks for identities, and Num is a group's session timeout
	Unsubscribe       // closes a subscription; Items lists the deliveries that never reached the host
	Credit            // sets the total message (Num2) and byte (Num3) limits; Num counts deliveries passed to the host
	Settle            // carries verdicts in Items; the broker answers with Results
	Publish           // carries messages in Items; the broker answers with Receipts
	Request           // carries one request message in Items; the broker's Reply carries the response
	Seek              // moves a subscription to a position, given by its kind (Num) and a time (Num2) or value (Data)
	Bye               // announces a clean shutdown; the broker sends Reply
	CommandDone       // reports that a Command has run; Fault is set if it failed
	Handoff           // reports how many deliveries (Num) reached the host; Flag means that no more will
	Released          // lists, in Items, the deliveries that the host has released
	Heartbeat         // keeps a group member alive; an expired member gets Expired before the Reply, and joins again
	HandOver          // confirms a Revoke, and repeats its Num and Items
)

// The frames that a broker sends. Frame.Sub identifies the subscription, where there is one.
const (
	Welcome  Kind = iota + 64 // answers Hello with the session name (Data); Flag means that the session was resumed
	Deliver                   // carries deliveries in Items
	Voided                    // voids Items; Flag means no delivery is left, and Flag2 that they will be redelivered
	Report                    // reports an error (Fault) that belongs to no delivery; Text is its position in the queue
	CaughtUp                  // reports that the subscription has read all messages
	End                       // ends a subscription, with an error if Fault is set
	Reply                     // answers the request whose ID is Req, with an error (Fault) or a result (Items)
	Results                   // carries the results of verdicts in Items
	Receipts                  // carries the results of publishes in Items
	Command                   // asks the plugin to run the command in Text; Num, Name and Data are its arguments
	Revoke                    // asks a group member to give up the partitions in Items; Num identifies its session
	Expired                   // tells a group member that it has lost all its partitions
)

// Frame is one message of the protocol. Kind determines which fields are used.
type Frame struct {
	Kind     Kind
	Req      uint64 // matches a reply to its request
	Sub      uint32
	Num      int64
	Num2     int64
	Num3     int64
	Flag     bool
	Flag2    bool
	Text     string
	Name     string
	Data     []byte
	Fault    *core.Fault
	Profiles []core.Capabilities
	Items    []Item
}

// Item is one delivery, verdict, result, message or receipt.
type Item struct {
	ID       uint64
	Kind     uint8  // a verdict kind, a publish purpose or a status, depending on the frame
	Attempt  uint32 // delivery count, for a delivery
	Profile  uint32
	Flag     bool // marks an unrouted receipt or a late ack
	Retain   uint8
	Dedup    bool
	Name     string
	Headers  core.Headers
	Payload  []byte
	Scope    string
	Identity []byte
	Position []byte
	Carry    []byte
	Options  []byte
	Text     string // reject reason, or dedup ID of a publish
	Dur      time.Duration
	Time     int64 // nanoseconds since 1970, 0 = unknown
	Fault    *core.Fault
	Link     Link
}

// Size estimates the item's encoded size in bytes.
func (it *Item) Size() int {
	n := 64 + len(it.Name) + len(it.Payload) + len(it.Scope) + len(it.Identity) + len(it.Position) +
		len(it.Carry) + len(it.Options) + len(it.Text)
	for _, h := range it.Headers {
		n += 8 + len(h.Name) + len(h.Value)
	}
	return n
}

// Link is the position of a publish in a chain of ordered publishes, or zero. See pluginapi.Outgoing.
type Link struct{ Chain, Index uint64 }

// The statuses of results and receipts.
const (
	StatusDone uint8 = iota + 1
	StatusStale
	StatusUnsupported
	StatusFailed
	StatusConfirmed
	StatusRefused
	StatusUnknown
)
