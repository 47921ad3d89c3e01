// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// The limits of frames (docs/internals/protocol.md).
const (
	MaxItems    = 256       // messages per frame
	MaxBytes    = 128 << 10 // bytes per frame; a larger message gets its own frame
	MaxPayload  = 64 << 20  // payload and headers of one message
	MaxWireSize = 65 << 20  // bytes per gRPC message, in both directions
	// MaxControl limits the bytes of a plugin response that carries no messages,
	// results or receipts. It is low because decoding can expand a response 70-fold.
	MaxControl = 2 << 20
	MaxHeaders = 64 << 10 // headers per frame; MaxBytes cannot hold more
	MaxEntries = 4096     // verdict runs, results or receipts per frame
)

// Weight returns the size of a message for windows and limits. It is the total length
// of the payload and of all header names and values.
func Weight(m *core.Message) int {
	n := len(m.Payload)
	for i := range m.Headers {
		n += len(m.Headers[i].Name) + len(m.Headers[i].Value)
	}
	return n
}

// Check returns a fault if o is too large or has a string that is not UTF-8. Check each
// message before adding it to a frame, so that one bad message cannot fail the whole
// frame.
func (o *Outgoing) Check() *core.Fault {
	if f := o.CheckSize(); f != nil {
		return f
	}
	if !utf8.ValidString(o.Message.Name) {
		return invalidUTF8("name", o.Message.Name)
	}
	for i := range o.Message.Headers {
		if n := o.Message.Headers[i].Name; !utf8.ValidString(n) {
			return invalidUTF8("header name", n)
		}
	}
	if !utf8.ValidString(o.DedupID) {
		return invalidUTF8("dedup id", o.DedupID)
	}
	return nil
}

// CheckSize returns a fault if o exceeds a protocol limit.
func (o *Outgoing) CheckSize() *core.Fault { return checkSize(&o.Message, sizeOutgoing(o)) }

// CheckSize returns a fault if d exceeds a protocol limit.
func (d *Delivery) CheckSize() *core.Fault { return checkSize(&d.Message, sizeDelivery(d)) }

// invalidUTF8 returns the fault for a string that is not UTF-8, which protobuf
// requires.
func invalidUTF8(what, text string) *core.Fault {
	return &core.Fault{
		Code:    core.FaultInvalid,
		Message: fmt.Sprintf("message's %s %q is not UTF-8; send such bytes in a header's value or the payload", what, text),
	}
}

// checkSize returns a fault if m exceeds a limit. wireSize is the encoded size of the
// item that contains m.
func checkSize(m *core.Message, wireSize int) *core.Fault {
	if n := Weight(m); n > MaxPayload {
		return TooLarge("payload and headers of a message", n, MaxPayload)
	}
	if n := len(m.Headers); n > MaxHeaders {
		return &core.Fault{
			Code:    core.FaultTooLarge,
			Message: fmt.Sprintf("message has %d headers, the limit is %d", n, MaxHeaders),
		}
	}
	if n := wireSize + entryOverhead; n > MaxWireSize {
		return TooLarge("a message on the wire", n, MaxWireSize)
	}
	return nil
}

// TooLarge returns the fault for exceeding a protocol size limit.
func TooLarge(what string, size, limit int) *core.Fault {
	return &core.Fault{
		Code:    core.FaultTooLarge,
		Message: fmt.Sprintf("%s: %d bytes is over the limit of %d; send a reference to the data instead", what, size, limit),
	}
}

// entryTooLarge returns the fault for an entry whose strings do not fit in a wire message.
func entryTooLarge(what string) *core.Fault {
	return &core.Fault{
		Code:    core.FaultTooLarge,
		Message: fmt.Sprintf("%s is over the limit of %d bytes on the wire; shorten its text", what, MaxWireSize),
	}
}
