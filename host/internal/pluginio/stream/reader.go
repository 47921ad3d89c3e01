// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// MaxBacklog is how many windows of verdicts a plugin may leave unread or unanswered.
// Credit returns when a verdict is queued, so a correct plugin reaches one window, and
// one more each time it voids everything.
const MaxBacklog = 4

func (c *conn) read() {
	defer func() {
		if c.preparing != nil { // user code called runtime.Goexit
			c.source.o.Goroutines.Go(c.read)
			return
		}
		close(c.done)
	}()
	r := frame.SubscribeResponse{Deliveries: c.preparing}
	err := c.handle(&r)
	for err == nil {
		r = frame.SubscribeResponse{Settled: r.Settled[:0]}
		if err = c.Stream.Recv(&r); err == nil {
			err = c.handle(&r)
		}
	}
	c.onClose(errtext.Sanitize(err))
}

func (c *conn) handle(r *frame.SubscribeResponse) error {
	if d := r.Deliveries; d != nil {
		c.preparing = d
		c.sink.Prepare(d)
		c.preparing = nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Deliveries != nil {
		defer r.Deliveries.Release()
	}
	switch {
	case r.Report != nil:
		c.onReport(r.Report)
	case c.state == connDetached: // ignore a detached stream, because the source may already have a new one
		return ErrDetached
	case r.Deliveries != nil:
		return c.onDeliveries(r.Deliveries)
	case len(r.Settled) > 0:
		return c.onAnswers(r.Settled)
	case r.Void != nil:
		c.onVoid(r.Void)
	case r.Sought != nil:
		if r.Sought.GetNext() > 0 {
			c.requeues.rewound()
		}
		return c.onSought(r.Sought)
	case r.CaughtUp:
		if c.source.status.Progress == Reading {
			c.source.advance(CaughtUp, nil)
		}
		c.mu.Notify()
	case r.Ended != nil:
		c.onEnded(r.Ended)
	case r.Handover != nil:
		c.onHandover(r.Handover)
	case r.Ownership != nil:
		return c.onOwnership(r.Ownership)
	}
	return nil
}

func (c *conn) onDeliveries(d *frame.Deliveries) (err error) {
	s, now := c.source, time.Now()
	items := c.admitted[:0]
	for n := range d.Items {
		if err = c.check(&d.Items[n]); err != nil {
			break
		}
		items = append(items, c.admit(d, n, now))
		c.arrived(items[n], &d.Items[n])
	}
	if n := len(items); n > 0 {
		d.Retain(n)
		position := d.Items[n-1].Position
		s.position = append(s.position[:0], position[:min(len(position), errtext.Long)]...)
		s.status.Received += uint64(n)
		s.expectMore()
		s.reportMemory()
		c.sink.Enqueue(items)
	}
	c.admitted = items
	return err
}

// check returns an error if the plugin was not allowed to send d.
func (c *conn) check(d *frame.Delivery) error {
	backlog := MaxBacklog * c.window.limit.Messages
	switch {
	case c.ended():
		return c.violation("delivered after the end of the subscription")
	case d.ID != c.lastID+1:
		return c.violation("sent delivery %d after delivery %d", d.ID, c.lastID)
	case int(d.Profile) >= len(c.Profiles):
		return c.violation("sent delivery %d with profile %d of %d", d.ID, d.Profile, len(c.Profiles))
	case d.Attempt == 0 && c.Profiles[d.Profile].Counts == core.CountNative: // without an attempt number, the attempt limit could never apply
		return c.violation("sent delivery %d with attempt 0, and profile %d says that the source counts", d.ID, d.Profile)
	case c.answers.len() > backlog:
		return c.violation("leaves %d verdicts unanswered", c.answers.len())
	case c.out.verdicts > backlog:
		return c.violation("keeps delivering and leaves %d verdicts unread", c.out.verdicts)
	case !c.window.granted, c.window.fills(c.window.limit):
		return c.violation("sent delivery %d without credit for it", d.ID)
	}
	return nil
}

func (c *conn) admit(f *frame.Deliveries, index int, now time.Time) *Item {
	s, d := c.source, &f.Items[index]
	var i *Item
	if n := len(s.free) - 1; n >= 0 {
		i, s.free = s.free[n], s.free[:n]
	} else {
		i = new(Item)
	}
	i.ID, i.Received, i.Caps = d.ID, now, &c.Profiles[d.Profile]
	i.conn, i.frame, i.index, i.scope = c, f, index, d.Scope
	i.weight, i.redelivered = uint64(frame.Weight(&d.Message)), d.Attempt > 1
	c.lastID = d.ID
	c.sawLosing = c.sawLosing || i.Caps.Unsettled == core.UnsettledLost
	c.window.add(i)
	if extends(i.Caps) {
		i.extendAt = extension(i.Caps) / 2
		s.extendBy(now.Add(i.extendAt))
	}
	return i
}

func (c *conn) onVoid(v *transportpb.Void) {
	first, count := v.GetFirst(), v.GetCount()
	returning := make(map[string]uint64) // by ordering key, the first delivery that the broker will redeliver
	for i := c.window.first; i != nil; i = i.next {
		if v.GetAll() || i.ID >= first && i.ID-first < count || count == 0 && i.scope == v.GetScope() {
			if v.GetReturns() && i.OrderKey != "" && i.Void() == fate.VoidLive && returning[i.OrderKey] == 0 {
				returning[i.OrderKey] = i.ID
			}
			i.taken = i.taken || v.GetReassigned()
			i.markVoid(v.GetReturns())
		}
	}
	// Also return the later messages of those keys now, to keep their order. Their voids may be in the next frame.
	giveBackLater := func(i *Item) {
		if id := returning[i.OrderKey]; id != 0 && i.conn == c && i.ID > id {
			i.GiveBack()
		}
	}
	if c.ownership.required { // include started items, so that their queued journal writes are dropped
		for i := c.window.first; i != nil; i = i.next {
			giveBackLater(i)
		}
	}
	c.sink.Sweep(giveBackLater)
}

// onReport logs a receive error. Unreadable input is only a warning.
func (c *conn) onReport(r *transportpb.Report) {
	c.source.status.Reports++
	f := errtext.SanitizeFault(convert.ToFault(r.GetFault()))
	level := slog.LevelError
	if f != nil && (f.Code == core.FaultInvalid || f.Code == core.FaultTooLarge) {
		level = slog.LevelWarn
	}
	c.mu.After(func() {
		c.source.reports.Log(level, "receive failed; the subscription continues", "plugin", c.Plugin, "generation", c.Number,
			"position", errtext.OneLine(r.GetPosition(), errtext.Long), "error", errtext.Fault(f))
	})
}

func (c *conn) onEnded(e *transportpb.Ended) {
	s, f := c.source, errtext.SanitizeFault(convert.ToFault(e.GetFault()))
	s.advance(Ended, f)
	c.endSeek(s.unseekable())
	c.closeIfDone()
	c.sink.Wake()
	c.mu.Notify()
	c.mu.After(func() {
		lograte.Log(s.o.Log, slog.LevelDebug, fate.LogEnd, "subscription ended",
			"plugin", c.Plugin, "generation", c.Number, "error", errtext.Fault(f))
	})
}

// onClose detaches a stream that has closed, and reports it unless that was expected.
func (c *conn) onClose(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch eof := errors.Is(err, io.EOF); {
	case c.state == connDetached:
		return
	case eof && (c.ended() || c.state == connClosing):
		c.detach(nil)
		return
	case eof:
		err = &link.LostError{Cause: io.ErrUnexpectedEOF}
	}
	c.detach(err)
	if broken := c.source.o.Broken; broken != nil {
		c.mu.After(func() { broken(c.Number, err) })
	}
}
