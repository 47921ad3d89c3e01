// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/crash"
)

var errCrashes = fmt.Errorf("the host crashed %d times while it was handling this message", crash.Limit)

// Isolate applies crash detection, after Open. It writes a crash mark for a suspect message, and waits while
// any message must run alone. The caller calls leave, unless it is nil, when the handler has returned. If run
// is false the handler must not run, and the caller passes an empty result to Decide.
//
// For the member of a batch, leave is nil unless the message must run alone.
func (a *attempt) Isolate(inBatch bool) (leave func(), run bool) {
	watch := a.e.o.Crashes
	if !watch.Active() {
		return nil, true
	}
	var crashes int
	var err error
	suspect := a.suspect(watch) && watch.CanMark()
	if suspect {
		crashes, err = watch.Crashes(a.e.running, a.Delivery.ID())
	}
	if crashes >= crash.Limit {
		a.admission = crashing
		return nil, false
	}
	alone := crashes == crash.Limit-1
	if err == nil {
		leave, err = watch.Enter(a.e.running, alone)
	}
	// The waits can be long, so the message may belong to another replica by now.
	run = (err == nil || !a.item.Returns()) && a.item.Void() != core.VoidReturns && !a.takenOver()
	if run && suspect && err == nil {
		a.mark = watch.Mark(a.Delivery.ID(), crashes)
		run = !a.takenOver()
	}
	if !run {
		a.admission = withdrawn
	}
	switch {
	case leave == nil:
	case alone: // delete the mark before other messages start, or their crashes would count against this one
		return a.unmarkBefore(leave), run
	case inBatch: // a batch can take long to fill, so EnterBatch registers the call instead
		leave()
		return nil, run
	}
	return leave, run
}

// unmarkBefore returns a function that deletes the delivery's crash mark and then calls leave.
func (a *attempt) unmarkBefore(leave func()) func() {
	mark := a.mark
	a.mark = crash.Mark{}
	return func() {
		mark.Delete()
		leave()
	}
}

// EnterBatch waits, before the call of a batch handler, while a message must run alone. The caller
// calls leave, unless it is nil, when the handler has returned.
func (e *Executor) EnterBatch() (leave func()) {
	if e.o.Crashes.Active() {
		leave, _ = e.o.Crashes.Enter(e.running, false) // at shutdown the batch runs at once
	}
	return leave
}

// takenOver reports whether another replica may have claimed the delivery since this one did.
func (a *attempt) takenOver() bool {
	return a.stored() && a.item.Local.LeasedUntil != nil && !time.Now().Before(a.item.Local.LeasedUntil())
}

// suspect reports whether a host that crashed may have been handling the message. A broker can redeliver
// it much later, so a count over the attempt limit always makes it a suspect.
func (a *attempt) suspect(watch *crash.Watch) bool {
	if !a.item.Returns() && a.ticket == nil || a.replayed() { // the replayer detects crashes of replayed letters itself
		return false
	}
	count := a.item.Delivery().Attempt
	if a.stored() && a.item.Local.Recovered || a.e.rules.IsOver(uint64(count)) {
		return true
	}
	d := crash.Delivery{
		Scope: a.Delivery.Scope, Received: a.item.Received, Stored: a.stored(),
		Redelivered: a.fromPlugin() && count > 1, Unsettled: a.item.Caps.Unsettled,
	}
	return watch.Suspect(d) || watch.AnyMarked() && watch.Marked(a.Delivery.ID())
}
