// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/outq"
)

// tell answers a ticket.
func tell(t outq.Ticket, r pluginapi.Receipt) {
	if t.Done != nil {
		t.Done(t.I, r)
	}
}

// refuse answers a ticket whose message was not sent.
func refuse(t outq.Ticket, why *core.Fault) { tell(t, pluginapi.Refused(why)) }

// noPeer is the fault of a message that nobody was there for.
func noPeer(what, address, name string, wait time.Duration) *core.Fault {
	return fault.Passing(core.FaultUnavailable, "start the peer, or correct the address; reconnection is automatic",
		"%s: no connected %s at %s after %v", fault.PublishTo(name), what, address, wait)
}

// closed is the fault of a message that was not sent before the end.
func closed(name string) *core.Fault {
	f := fault.Closed(fault.PublishTo(name))
	f.Message += "; the message was not sent"
	return f
}

// tooMany is the fault of a message beyond the bounds of what waits.
func tooMany(name string, messages int, bytes int64) *core.Fault {
	return fault.Passing(core.FaultExhausted, "publish more slowly, or start more readers",
		"%s: %d messages (%d bytes) are already waiting for a peer", fault.PublishTo(name), messages, bytes)
}

// noRoom is the fault of a message to a peer that does not read.
func noRoom(name, peer string, messages int, bytes int64) *core.Fault {
	return fault.Passing(core.FaultExhausted, "make the peer read its replies, or send fewer requests at a time",
		"%s: the send queue of peer %s is full (%d messages, %d bytes)", fault.PublishTo(name), peer, messages, bytes)
}

// peerGone is the fault of a reply to a peer that is not there.
func peerGone(name, address string) *core.Fault {
	f := fault.Refusal(core.FaultNotFound, "%s: the requester disconnected from %s", fault.PublishTo(name), address)
	f.Diagnostics = []core.Diagnostic{{Fix: "raise the requester's timeout, or reply sooner"}}
	return f
}

// canceled is the fault of a message that was given up while it waited.
func canceled(name string, cause error) *core.Fault {
	f := fault.Passing(core.FaultTimeout, "raise the timeout, or start more responders",
		"%s: all send queues were full; the message was not sent: %v", fault.PublishTo(name), cause)
	if !errors.Is(cause, context.DeadlineExceeded) {
		f.Code, f.Transient, f.Diagnostics = core.FaultCanceled, false, nil
	}
	return f
}
