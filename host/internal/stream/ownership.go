// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// confirmRetry is the least time between two requests to confirm ownership.
const confirmRetry = 200 * time.Millisecond

// ownership is the source's promise to give this stream's messages to no other replica for a
// while. It is measured on the host's clock from the request, so a freeze cannot extend it.
type ownership struct {
	required bool // the plugin confirms ownership, and the subscription keeps key order
	until    time.Time
	asked    time.Time // zero unless a request is unanswered
	logged   bool      // that messages wait; reset by a confirmation
	alarm    clock.Alarm
}

// Unconfirmed reports whether there are deliveries that another replica may have been given.
func (s *Source) Unconfirmed() bool {
	c := s.conn
	return c != nil && c.ownership.required && c.window.used.Messages > 0 && !time.Now().Before(c.ownership.until)
}

// OwnedUntil returns when another replica may begin to handle later messages of the item's key.
// limited is false if key order is not kept, or if no such time is known.
func (i *Item) OwnedUntil() (until time.Time, limited bool) {
	switch {
	case i.OrderKey == "":
		return time.Time{}, false
	case i.Origin != FromPlugin && i.Local.LeasedUntil != nil:
		return i.Local.LeasedUntil(), true
	case !i.conn.ownership.required, i.Void() == core.VoidGone:
		return time.Time{}, false
	case i.revoked:
		return time.Time{}, true
	}
	return i.conn.ownership.until, true
}

// askOwnership queues a request, unless one is unanswered.
func (c *conn) askOwnership() {
	if o := &c.ownership; o.required && o.asked.IsZero() && c.state == connOpen {
		o.asked, c.out.confirm = time.Now(), true
		monitor.Signal(c.wake)
	}
}

func (c *conn) onOwnershipAlarm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.askOwnership()
}

func (c *conn) onOwnership(m *transportpb.Ownership) error {
	s, o := c.source, &c.ownership
	if o.asked.IsZero() {
		return c.violation("confirmed ownership without being asked")
	}
	asked, validFor := o.asked, max(time.Duration(m.GetValidFor()), 0)
	o.asked = time.Time{}
	s.o.Clock.Set(&o.alarm, asked.Add(max(validFor/3, confirmRetry)))
	// The last tenth is for cancelled handlers to return, and for clocks that run apart.
	if until := asked.Add(validFor - validFor/10); validFor > 0 && until.After(o.until) {
		o.until, o.logged = until, false
		s.o.Owned(until)
		c.sink.Wake()
	}
	if f := errtext.SanitizeFault(convert.ToFault(m.GetFault())); f != nil && !o.logged && s.Unconfirmed() {
		o.logged = true
		c.mu.After(func() {
			lograte.Log(s.o.Log, slog.LevelWarn, core.LogReassigned,
				"prefetched messages wait until the broker confirms that they still belong to this replica", "error", errtext.Fault(f))
		})
	}
	return nil
}
