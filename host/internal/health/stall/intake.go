// SPDX-License-Identifier: Apache-2.0

package stall

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
)

const (
	// minGrowth is how much a backlog must grow to prove that it has messages for this replica.
	// The broker would have sent this replica some of that many new messages, even with competing replicas.
	minGrowth = 100
	// minUncommitted is the lowest count of uncommitted messages at which any transport stops reading.
	minUncommitted = 4096
)

// Reading is one sample of a subscription that has free credit.
type Reading struct {
	Profiles  []core.Capabilities
	Delivered uint64 // deliveries from the plugin on the current stream
	Busy      bool   // some of those deliveries are in flight
	Released  uint64 // deliveries that were left unsettled with the broker
	Delaying  bool   // requeued messages are not due yet
	Alone     bool   // the journal shows that no other replica has the subscription

	Backlog     *uint64 // nil if unknown
	Indirect    bool    // the backlog is measured over another connection than the deliveries use
	Uncommitted uint64
	Withheld    string // the plugin's reason for holding back new messages
}

// Intake judges why a subscription gets no deliveries. Its zero value is ready to use.
//
// A backlog alone proves little, because it can include delayed messages, transaction markers, and
// the messages and partitions of other replicas.
type Intake struct {
	known  bool // the broker has reported a backlog at some time
	latest Reading
	// The remaining fields start over with each delivery, and each time the backlog shrinks.
	progress uint64
	lowest   uint64 // the backlog when these fields were last reset
	quiet    int    // the number of samples since the last delivery
}

// Pause notes a sample in which the subscription could not take deliveries.
func (in *Intake) Pause() {
	in.latest, in.quiet = Reading{}, 0
}

// Sample returns what the subscription waits for, if anything. Its Place is unset.
func (in *Intake) Sample(r Reading) (w Wait, waits bool) {
	in.note(r)
	w = Wait{For: Broker, Progress: in.progress}
	switch {
	case r.Withheld != "": // leave Progress unset, because redeliveries must not count as progress
		w.Check, w.Reason, w.Err, w.Progress = "withheld", "new messages are held back", Reported(r.Withheld), nil
	case r.Busy:
		return w, false
	case in.blocked():
		w.Check, w.Reason = "commit", in.blockedReason()
	case r.Backlog == nil && in.known && !r.Indirect:
		w.Check, w.Reason = "silence", "the broker delivers nothing, and no longer reports the backlog"
	case r.Backlog != nil && in.hasUnread():
		w.Check, w.Reason = "backlog", fmt.Sprintf("the broker reports a backlog of %d, but delivers nothing", *r.Backlog)
	default:
		return w, false
	}
	return w, true
}

// Blocked returns a Blockage if an unsettled message has stopped the transport from reading for a
// minute. This is not a stall while that message is in a handler or waits for a retry.
func (in *Intake) Blocked() Blockage {
	if in.quiet < Samples || !in.blocked() {
		return Blockage{}
	}
	return Blockage{Reason: in.blockedReason()}
}

func (in *Intake) note(r Reading) {
	before := in.latest
	in.latest, in.known = r, in.known || r.Backlog != nil
	delivered := r.Delivered != before.Delivered || r.Uncommitted != before.Uncommitted
	in.quiet++
	if delivered {
		in.quiet = 0
	}
	if delivered || r.Backlog != nil && (before.Backlog == nil || *r.Backlog < *before.Backlog) {
		in.progress++
		if r.Backlog != nil {
			in.lowest = *r.Backlog
		}
	}
}

// blocked reports whether the transport may have stopped reading because it cannot commit.
func (in *Intake) blocked() bool {
	r := &in.latest
	return r.Uncommitted >= minUncommitted && (r.Backlog == nil || *r.Backlog > r.Uncommitted)
}

func (in *Intake) blockedReason() string {
	return fmt.Sprintf("reading has stopped, because %d messages cannot be committed until an earlier one is settled", in.latest.Uncommitted)
}

// hasUnread reports whether the known backlog has messages that this replica should get now.
func (in *Intake) hasUnread() bool {
	r := &in.latest
	some := func(has func(core.Capabilities) bool) bool { return slices.ContainsFunc(r.Profiles, has) }
	alone := r.Alone || !some(func(c core.Capabilities) bool { return !c.Exclusive })
	grown := *r.Backlog >= in.lowest+minGrowth
	switch {
	case r.Delaying, *r.Backlog <= r.Released:
		return false
	case !alone:
		// An ordered source gives each partition to one replica. A replica that has never had a
		// delivery may be a standby.
		return grown && r.Delivered > 0 && !some(func(c core.Capabilities) bool { return c.Order != core.OrderNone || c.OrdersKeys })
	default:
		// A backlog can consist of messages delayed by an earlier run, or of log offsets without a message.
		return grown || !some(func(c core.Capabilities) bool { return c.Requeue == core.RequeueDelayed || c.Ack == core.AckCumulative })
	}
}
