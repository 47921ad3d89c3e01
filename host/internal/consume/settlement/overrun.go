// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
)

// Some sources enforce their ack timeout by disconnecting, which takes back every delivery. A handler that overruns
// the timeout would then run again and again, and the messages behind it never. After such an overrun, redelivered
// messages are therefore stored on arrival, and run from the journal, which has no timeout.
//
// The methods in this file need the lock.

// overruns tracks the deliveries that such a source took back while their handlers ran.
type overruns struct {
	byMessage recent[uint32] // how often that has happened, by message ID
	seen      bool           // a handler has overrun the ack timeout
}

// noteOverrun records that the source has taken back the delivery, if its handler is running.
func (a *attempt) noteOverrun() {
	e, timeout := a.e, stream.AckTimeout(a.caps)
	disconnects := timeout > 0 && a.caps.Unsettled == core.UnsettledOnDisconnect
	takenBack := a.fromPlugin() && a.item.Running() && a.item.Void() == fate.VoidReturns
	canStore := e.rules.Journal && (e.rules.LocalRetries || e.rules.DeadLetter) // otherwise dead letters are left to the source
	if !disconnects || !takenBack || !canStore || a.overrunNoted || e.Phase() != Running {
		return
	}
	a.overrunNoted = true
	o := &e.history.overruns
	times := o.byMessage.update([]byte(a.item.Delivery().Message.ID()), increment)
	// A lost connection takes a message back once. If that repeats, the real timeout is shorter than the declared one.
	timedOut := times > 1 || time.Since(a.item.Received) >= fate.UsableAckTimeout(timeout)
	if timedOut && !o.seen {
		o.seen = true
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelWarn, fate.LogCheck,
				"the broker took a message back before its handler had finished; redelivered messages now run from the journal",
				"fix", "raise the broker's ack timeout above the time that a handler needs")
		})
	}
}

// followsOverrun reports whether a queued item is a redelivery that must be stored because of an overrun. If the
// source counts no deliveries, only the messages whose handlers were running are known to be redelivered.
func (e *Executor) followsOverrun(item *stream.Item) bool {
	o := &e.history.overruns
	if !o.seen || item.Origin != stream.FromPlugin || item.Void() != fate.VoidLive {
		return false
	}
	if item.Caps.Counts == core.CountNative {
		return item.Delivery().Attempt > 1
	}
	_, wasRunning := o.byMessage.get([]byte(item.Delivery().Message.ID()))
	return wasRunning
}
