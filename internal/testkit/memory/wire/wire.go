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

// The frames that a plugin sends. The comments list the fields that each one uses.
const (
	_            Kind = iota
	Hello             // Text: endpoint; Data: session; Num: PID; Num2: generation; Flag: open the session
	ReachedPoint      // Text: the point; Name: subscription; answered by Reply
	Subscribe         // Sub, Name, Profiles; Flag: send identities; Num: session timeout in a group; answered by Reply
	Unsubscribe       // Sub; Items: deliveries never passed to the host; answered by Reply
	Credit            // Sub; Num: deliveries passed to the host; Num2, Num3: cumulative message and byte limits
	Settle            // Sub; Items: verdicts; answered by Results
	Publish           // Items: messages; answered by Receipts
	Request           // Items: one message; answered by Reply with one item
	Seek              // Sub; Num: position kind; Num2: time; Data: position; answered by Reply
	Bye               // clean shutdown; answered by Reply
	CommandDone       // answers Command; Fault: set on failure
	Handoff           // Sub; Num: deliveries passed to the host; Flag: intake has stopped; not answered
	Released          // Sub; Items: released deliveries; not answered
	Heartbeat         // Sub; answered by Reply; an expired member gets Expired first, and joins again
	HandOver          // answers Revoke; Sub, Num, Items: copied from it
)

// The frames that a broker sends. The comments list the fields that each one uses.
const (
	Welcome  Kind = iota + 64 // Data: session; Flag: the session was resumed
	Deliver                   // Sub, Items
	Voided                    // Sub; Items: voided deliveries; Flag: none is left unsettled; Flag2: they will be redelivered
	Report                    // Sub, Fault; Text: position
	CaughtUp                  // Sub
	End                       // Sub, Fault
	Reply                     // Req: the request that it answers; Fault, Items
	Results                   // Sub, Items
	Receipts                  // Items
	Command                   // Text: the command; Num, Name, Data: arguments; answered by CommandDone
	Revoke                    // Sub; Num: the session; Items: scopes; answered by HandOver
	Expired                   // Sub; the member has lost all its partitions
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

// Link is the place of a publish in a chain, or zero. See pluginapi.Outgoing.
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
