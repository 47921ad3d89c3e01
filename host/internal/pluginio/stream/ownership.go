// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// confirmRetry is the least time between two requests to confirm ownership.
	confirmRetry = 200 * time.Millisecond
	// leasePoll is the time between readings of the journal's lease.
	leasePoll = time.Second
)

var errLeaseLapsed = &core.Fault{
	Code: core.FaultUnavailable, Transient: true,
	Message: "this replica was frozen or cut off from its journal, so its prefetched messages may have gone to another replica",
}

// ownership is the source's promise to give this stream's messages to no other replica for a
// while. It is measured on the host's clock from the request, so a freeze cannot extend it.
//
// If the plugin cannot confirm ownership, the lease of a shared journal is used instead. That lease
// expires sooner than the session of a silent consumer does on most brokers.
type ownership struct {
	required bool // the subscription keeps key order, and ownership can be confirmed or leased
	until    time.Time
	asked    time.Time // when the pending confirmation request was sent; zero if there is none
	logged   bool      // the warning about waiting messages was logged; reset by a confirmation
	alarm    clock.Alarm
}

// watchOwnership begins to track the ownership of a new stream, if the subscription needs that.
// It must not be called before Grant, when the replica has no lease yet.
func (c *conn) watchOwnership() {
	s, o := c.source, &c.ownership
	var renew func()
	switch {
	case s.o.Owned == nil:
		return
	case c.ConfirmsOwnership:
		renew = c.askOwnership
	case s.o.Lease != nil && !slices.ContainsFunc(c.Profiles, keepsNoOrderAcrossReplicas):
		renew = c.followLease
	default:
		return
	}
	o.required = true
	o.alarm.Fire = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.state == connOpen {
			renew()
		}
	}
	renew()
}

// keepsNoOrderAcrossReplicas reports whether a source never reassigns a key, or cannot be relied on to
// redeliver its messages in order when the subscription is reopened.
func keepsNoOrderAcrossReplicas(c core.Capabilities) bool {
	redelivers := c.Unsettled == core.UnsettledOnDisconnect || c.Unsettled == core.UnsettledOnRebalance ||
		c.Unsettled == core.UnsettledOnTimeout && c.Rewinds
	return !redelivers || c.Exclusive || c.Order == core.OrderNone
}

// followLease extends ownership with the journal's lease. After a lapse it ends the stream, which
// is then reopened, because only the source knows which of the messages are still ours.
func (c *conn) followLease() {
	s, o := c.source, &c.ownership
	now, until := time.Now(), s.o.Lease()
	s.o.Clock.Set(&o.alarm, now.Add(leasePoll))
	switch {
	case !now.Before(until):
	case now.Before(o.until), o.until.IsZero() && c.lastID == 0:
		c.ownUntil(until)
	case s.intake < intakeDraining && !c.ended():
		c.detach(nil)
		s.advance(Ended, errLeaseLapsed)
	}
}

func (c *conn) ownUntil(until time.Time) {
	if o := &c.ownership; until.After(o.until) {
		o.until, o.logged = until, false
		c.source.o.Owned(until)
		c.sink.Wake()
	}
}

// Unconfirmed reports whether there are deliveries that another replica may have been given.
func (s *Source) Unconfirmed() bool {
	c := s.conn
	return c != nil && c.ownership.required && c.window.used.Messages > 0 && !time.Now().Before(c.ownership.until)
}

// OwnedUntil returns when another replica may begin to handle later messages of the item's key.
// The second result is false if key order is not kept, or if no such time is known.
func (i *Item) OwnedUntil() (until time.Time, limited bool) {
	switch {
	case i.OrderKey == "":
		return time.Time{}, false
	case i.Origin != FromPlugin && i.Local.LeasedUntil != nil:
		return i.Local.LeasedUntil(), true
	case !i.conn.ownership.required, i.Void() == fate.VoidGone:
		return time.Time{}, false
	case i.revoked:
		return time.Time{}, true
	}
	return i.conn.ownership.until, true
}

func (c *conn) askOwnership() {
	c.ownership.asked, c.out.confirm = time.Now(), true
	monitor.Signal(c.wake)
}

func (c *conn) onOwnership(m *transportpb.Ownership) error {
	s, o := c.source, &c.ownership
	if o.asked.IsZero() {
		return c.violation("confirmed ownership without being asked")
	}
	asked, validFor := o.asked, max(time.Duration(m.GetValidFor()), 0)
	o.asked = time.Time{}
	s.o.Clock.Set(&o.alarm, asked.Add(max(validFor/3, confirmRetry)))
	if validFor > 0 {
		// Keep a tenth in reserve, for cancelled handlers to return and for clock drift.
		c.ownUntil(asked.Add(validFor - validFor/10))
	}
	if f := errtext.SanitizeFault(convert.ToFault(m.GetFault())); f != nil && !o.logged && s.Unconfirmed() {
		o.logged = true
		c.mu.After(func() {
			lograte.Log(s.o.Log, slog.LevelWarn, fate.LogReassigned,
				"prefetched messages wait until the broker confirms that they still belong to this replica", "error", errtext.Fault(f))
		})
	}
	return nil
}
