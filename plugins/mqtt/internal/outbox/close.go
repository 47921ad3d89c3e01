// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Close waits until every message has its receipt, even across a reconnect. If ctx
// ends first, unsent messages are refused and the rest are reported as unknown.
func (o *Outbox) Close(ctx context.Context) error {
	o.mu.Lock()
	o.closed = true
	idle := o.await()
	o.pump()
	o.unlock()
	var err error
	select {
	case <-idle:
	case <-ctx.Done():
		err = ctx.Err()
		o.end(fault.Transient(core.FaultUnavailable, "raise the shutdown timeout", "the endpoint was closed before the broker answered"))
		<-idle
	}
	o.mu.Lock()
	o.stopTimer()
	o.suspect.endIsolation(o)
	expired := o.expired.take(true)
	o.mu.Unlock()
	o.timers.Wait()
	o.logExpired(expired)
	return err
}

// await returns a channel that is closed once all receipts are delivered.
func (o *Outbox) await() <-chan struct{} {
	if o.idle == nil {
		o.idle = make(chan struct{})
	}
	return o.idle
}

// Fail ends all pending and future messages with f.
func (o *Outbox) Fail(f *core.Fault) {
	o.mu.Lock()
	o.failed = f
	o.mu.Unlock()
	o.end(f)
}

// end gives every message a receipt. Messages in a live link's buffer may still be sent, so their outcome is unknown.
func (o *Outbox) end(why *core.Fault) {
	o.mu.Lock()
	for e := o.queue.first; e != nil && o.link != nil; e = e.next {
		e.maybe = e.maybe || e.given
	}
	o.unlink(EndOther)
	for e := o.released.first; e != nil; e = o.released.first {
		o.finish(e, o.unsent(e, why))
	}
	for e := o.queue.first; e != nil; e = o.queue.first {
		o.finish(e, o.unsent(e, why))
	}
	o.unlock()
}

// arm sets a timer that calls Outbox.ring at the given time. If a timer is already set, arm does nothing,
// because that timer fires no later.
func (o *Outbox) arm(at time.Time) {
	if o.timer != nil {
		return
	}
	o.timers.Add(1)
	o.alarm++
	alarm := o.alarm
	o.timer = time.AfterFunc(time.Until(at), func() {
		defer o.timers.Done()
		o.ring(alarm)
	})
}

func (o *Outbox) stopTimer() {
	if o.timer != nil && o.timer.Stop() {
		o.timers.Done()
	}
	o.timer = nil
}

// ring refuses the unsent messages that have waited too long for a connection.
func (o *Outbox) ring(alarm uint64) {
	o.mu.Lock()
	now := time.Now()
	if o.timer == nil || o.alarm != alarm {
		o.mu.Unlock()
		return
	}
	o.timer = nil
	why := fault.Transient(core.FaultUnavailable, "check that the broker is reachable", "there has been no connection for %s", shown(o.c.Wait))
	var next time.Time
	for e := o.queue.first; e != nil; {
		following := e.next
		since := o.since
		if e.since.After(since) {
			since = e.since
		}
		switch due := since.Add(o.c.Wait); {
		case e.maybe:
		case due.After(now):
			if next.IsZero() || due.Before(next) {
				next = due
			}
		default:
			o.finish(e, o.unsent(e, why))
		}
		e = following
	}
	if !next.IsZero() {
		o.arm(next)
	}
	o.unlock()
}

func shown(d time.Duration) string { return fmt.Sprint(d.Round(time.Millisecond)) }
