// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Waiter represents messages that wait for a failing destination outside the window, as in the outbox.
// It tells their owner when to try again, and keeps the destination listed as failing until End.
// Calls to a Waiter must not overlap.
type Waiter struct {
	w    *Window
	d    *destination
	wake func()
	turn *turn // the latest request to the retry rate limiter
}

// Head is the failing message that blocks the rest of a destination's outbox.
type Head struct {
	OutboxID  string
	MessageID string
	Fault     *core.Fault // the fault of the message's latest try
}

// blockedOutbox is the state of a destination's blocked outbox. It is separate from the destination's
// refusals, because a nearly full queue refuses a large message while it accepts small ones.
type blockedOutbox struct {
	Head
	since  time.Time
	waiter *Waiter
}

// NewWaiter returns a Waiter for the named destination. wake must not block.
func (w *Window) NewWaiter(name string, wake func()) *Waiter {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.lookUpOrAdd(name)
	d.waiters++
	return &Waiter{w: w, d: d, wake: wake}
}

// Retry calls wake once, on another goroutine, when the destination may be tried again. That is
// after the delay, or later if many destinations of the endpoint are failing.
func (x *Waiter) Retry(delay time.Duration) {
	x.w.turns.cancel(x.turn)
	x.turn = x.w.turns.request(x.d.family, delay, x.wake)
}

// ReportOutbox reports, in health and in the log, that head blocks the outbox.
func (x *Waiter) ReportOutbox(head Head) {
	x.w.mu.Lock()
	defer x.w.mu.Unlock()
	if x.d.outbox == nil {
		x.d.outbox = &blockedOutbox{since: time.Now()}
	}
	x.d.outbox.Head, x.d.outbox.waiter = head, x
	x.w.logFailure(x.d)
}

// End ends the wait, and must be called once. succeeded means that the destination accepts the messages
// again, so that similar destinations are worth trying. A call of wake may still be running.
func (x *Waiter) End(succeeded bool) {
	w, d := x.w, x.d
	w.turns.cancel(x.turn)
	if succeeded {
		w.turns.succeeded(d.family)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	d.waiters--
	if d.outbox != nil && d.outbox.waiter == x {
		d.outbox = nil
	}
	if succeeded {
		w.logRecovery(d)
	}
}
