// SPDX-License-Identifier: Apache-2.0

// Package frame encodes the high-volume messages of the plugin protocol: deliveries,
// verdicts, publishes and receipts. It uses plain structs and a hand-written, pooled
// codec. The wire format is the protobuf defined in
// pluginapi/proto/longshore/transport/v1. All other messages use generated code.
//
// The codec is hand-written because generated code spends most of its time allocating. Add each new
// field to both codecs.
//
// To send, call an encoder's Reset with a batch. The encoder splits the batch into wire
// messages that fit the limits. For each one, call Next, then Size and Append.
//
// To receive, copy a wire message into a slab (a buffer from [Pool]) and decode it. The
// items of [Deliveries] and [Publishes] point into the slab. Those frames are reference
// counted, and the last Release returns the slab to the pool.
package frame

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// SubscribeRequest is a message from the host on a Subscribe stream. Exactly one field
// is set.
type SubscribeRequest struct {
	Start  *transportpb.SubscribeStart
	Credit *Credit
	Settle []VerdictRun
	Seek   *transportpb.Seek
	Stop   *transportpb.SubscribeStop

	ConfirmOwnership bool
}

// Credit sets the window, the limit on unsettled deliveries. The values are absolute,
// not increments.
type Credit struct {
	Messages uint64
	Bytes    uint64
}

// VerdictRun applies one verdict to Count deliveries with consecutive IDs.
type VerdictRun struct {
	First      uint64
	Count      uint64 // number of deliveries; 0 means 1
	Kind       core.VerdictKind
	Delay      time.Duration
	Hold       time.Duration
	Reason     string
	WantResult bool
	Refund     bool
	LastError  string
}

// SubscribeResponse is a message from the plugin on a Subscribe stream. Exactly one
// field is set.
type SubscribeResponse struct {
	Started    *transportpb.Started
	Deliveries *Deliveries
	Settled    []SettleResult
	Void       *transportpb.Void
	Sought     *transportpb.Sought
	CaughtUp   bool
	Report     *transportpb.Report
	Ended      *transportpb.Ended
	Handover   *transportpb.Handover
	Ownership  *transportpb.Ownership
}

// Delivery is one received message. After decoding, its byte slices point into the
// frame's slab and are valid until the frame is released. Its strings stay valid.
type Delivery struct {
	ID          uint64
	Message     core.Message
	Attempt     uint32
	Profile     uint32
	Scope       string
	Identity    []byte
	Position    []byte
	Carry       []byte
	PublishedAt int64 // nanoseconds since 1970, 0 = unknown
	Undecodable *core.Fault
	LastError   string
}

// SettleResult is the result of the verdicts for Count deliveries with consecutive IDs.
type SettleResult struct {
	First  uint64
	Count  uint64 // number of deliveries; 0 means 1
	Status SettleStatus
	Fault  *core.Fault
}

// SettleStatus is the result of a verdict. The values match the protocol's.
type SettleStatus uint8

// The statuses.
const (
	SettleUnspecified SettleStatus = iota
	SettleDone
	SettleStale
	SettleUnsupported
	SettleFailed
)

// Outgoing is a message to publish.
type Outgoing struct {
	ID           uint64
	Message      core.Message
	Purpose      uint8 // a transportpb.Purpose value
	Carry        []byte
	DeliverAfter time.Duration
	DedupID      string
	Chain        uint64
	ChainIndex   uint64
	Options      []byte    // one JSON object, nil = none
	Schedule     *Schedule // nil if the message has no send time or schedule name; never leaves the host
}

// Schedule is the time at which the application wants a message to be sent.
type Schedule struct {
	Name string // optional; used to replace or cancel the message
	At   time.Time
}

// ScheduleName returns the name of a scheduled message, or "".
func (o *Outgoing) ScheduleName() string {
	if o.Schedule == nil {
		return ""
	}
	return o.Schedule.Name
}

// Receipt is the result of publishing one Outgoing message.
type Receipt struct {
	ID       uint64
	Status   ReceiptStatus
	Unrouted bool
	Fault    *core.Fault
	Position []byte
}

// ReceiptStatus is the result of a publish. The values match the protocol's.
type ReceiptStatus uint8

// The statuses.
const (
	ReceiptUnspecified ReceiptStatus = iota
	ReceiptConfirmed
	ReceiptRefused
	ReceiptUnknown
)
