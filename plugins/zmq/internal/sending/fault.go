// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// complete passes r to the ticket's callback, if it has one.
func complete(t sendqueue.Ticket, r pluginapi.Receipt) {
	if t.Done != nil {
		t.Done(t.Index, r)
	}
}

// refuse completes the ticket of a message that was not sent.
func refuse(t sendqueue.Ticket, why *core.Fault) { complete(t, pluginapi.Refused(why)) }

func noPeerFault(peerKind, address, name string, wait time.Duration) *core.Fault {
	return fault.Transient(core.FaultUnavailable, "start the peer, or correct the address; reconnection is automatic",
		"%s: no connected %s at %s after %v", fault.PublishTo(name), peerKind, address, wait)
}

func closedFault(name string) *core.Fault {
	f := fault.Closed(fault.PublishTo(name))
	f.Message += "; the message was not sent"
	return f
}

func backlogFullFault(name string, messages int, bytes int64) *core.Fault {
	return fault.Transient(core.FaultExhausted, "publish more slowly, or start more readers",
		"%s: %d messages (%d bytes) are already waiting for a peer", fault.PublishTo(name), messages, bytes)
}

func queueFullFault(name, peer string, messages int, bytes int64) *core.Fault {
	return fault.Transient(core.FaultExhausted, "make the peer read its replies, or send fewer requests at a time",
		"%s: the send queue of peer %s is full (%d messages, %d bytes)", fault.PublishTo(name), peer, messages, bytes)
}

func peerAwayFault(name, address string) *core.Fault {
	return fault.Transient(core.FaultUnavailable, "publish again, or raise peer_wait if requesters take longer to reconnect",
		"%s: the requester has not connected to %s since startup", fault.PublishTo(name), address)
}

func peerGoneFault(name, address string) *core.Fault {
	f := fault.Permanent(core.FaultNotFound, "%s: the requester disconnected from %s", fault.PublishTo(name), address)
	f.Diagnostics = []core.Diagnostic{{Fix: "raise the requester's timeout, or reply sooner"}}
	return f
}

// canceledFault returns the fault for a message whose context ended while it waited for
// room.
func canceledFault(name string, cause error) *core.Fault {
	f := fault.Transient(core.FaultTimeout, "raise the timeout, or start more responders",
		"%s: all send queues were full; the message was not sent: %v", fault.PublishTo(name), cause)
	if !errors.Is(cause, context.DeadlineExceeded) {
		f.Code, f.Transient, f.Diagnostics = core.FaultCanceled, false, nil
	}
	return f
}
