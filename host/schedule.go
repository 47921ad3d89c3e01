// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// maxScheduleName is the maximum length of a schedule name in bytes. A name must fit in an index entry.
	maxScheduleName = 255
	// maxYearsAhead limits WithSendAt, to catch a timestamp in the wrong unit. Journals store times up to 2262.
	maxYearsAhead = 100
)

var errNoSchedule = newFault(core.FaultUnsupported,
	"a message with a schedule name needs a SQLite or PostgreSQL journal; %s", addJournalHint)

// WithSendAt is like [WithDelay], for a point in time up to 100 years ahead. A time in the past
// means now. If the host has a journal, the message waits there. If both options are given, the
// last one applies.
//
// With a PostgreSQL journal, the message waits until the database's clock has reached the time too.
func WithSendAt(t time.Time) SendOption {
	return func(s *send) {
		s.sendAt, s.delay = t, 0
		if t.IsZero() {
			s.fail(newFault(core.FaultInvalid, "WithSendAt: the time is zero; set it, or omit the option"))
		}
	}
}

// WithScheduleName names a message that is sent later, so that you can replace or cancel it. Set its
// time with [WithSendAt] or [WithDelay]. A message with the name of one that is still waiting takes
// its place, even if it has another destination. Names are shared by all replicas of a service, and
// have 1 to 255 bytes of UTF-8.
//
// The message waits in a SQLite or PostgreSQL journal, even if the broker could delay it. Its publish
// begins once it is due and its endpoint is connected. From then on the name is free, and the message
// is published at least once. Like an outbox message, it gets a [core.IDHeader] if it has none.
//
// In a transaction, the name stays locked until the end. Other calls with that name wait, for up to
// 30 seconds if they are not in a transaction themselves.
//
// To cancel the message, use [Host.CancelScheduled], [CancelScheduledTx] or [CancelScheduledWith].
func WithScheduleName(name string) SendOption {
	return func(s *send) {
		s.scheduleName = name
		if err := checkScheduleName(name); err != nil {
			s.fail(err)
		}
	}
}

// CancelScheduled deletes the message that was published with [WithScheduleName]. If it returns
// true, the message is never sent. It returns false if nothing was waiting: the name is unknown, or
// the message's publish has begun. After an error, the message may or may not have been cancelled.
//
// The host must be running, but the message's endpoint need not be connected.
func (h *Host) CancelScheduled(ctx context.Context, name string) (cancelled bool, err error) {
	h.mustExist("CancelScheduled")
	return cancelScheduled(name, func() (bool, error) { return h.cancelInJournal(ctx, name) })
}

// CancelScheduledTx is like [Host.CancelScheduled], as part of tx. It needs no host. The message is
// held back while tx is open, and waits again after a rollback. Roll back after an error.
func CancelScheduledTx(ctx context.Context, tx Tx, name string) (cancelled bool, err error) {
	return cancelScheduled(name, func() (bool, error) { return durable.TxOf(tx).CancelScheduled(ctx, name) })
}

// CancelScheduledWith is like [Host.CancelScheduled], for the handler of m. It also cancels a message
// that the handler has just passed to [Publisher.PublishWith].
//
// Under the [Inbox] rule, it is a statement in the handler's transaction, so it counts only if the
// handler succeeds. Without that rule it takes effect at once, and a later attempt finds nothing.
func CancelScheduledWith(m Incoming, name string) (cancelled bool, err error) {
	return cancelScheduled(name, func() (found bool, err error) {
		e := envelopeOf(m)
		if !e.isHandled() {
			return false, errNotHandled
		}
		if e.inbox != nil {
			found, err = e.inbox.CancelScheduled(e.handlerContext(), name)
		} else {
			found, err = e.subscription.endpoint.host.cancelInJournal(e.handlerContext(), name)
		}
		if err != nil {
			return false, err
		}
		return e.cancelBuffered(name) || found, nil
	})
}

func cancelScheduled(name string, cancel func() (bool, error)) (cancelled bool, err error) {
	if err = checkScheduleName(name); err == nil {
		cancelled, err = cancel()
	}
	if err != nil {
		return false, fmt.Errorf("cancel scheduled message %.80q: %w", name, err)
	}
	return cancelled, nil
}

func (h *Host) cancelInJournal(ctx context.Context, name string) (bool, error) {
	if !h.options.journal.KeepsNames() {
		return false, errNoSchedule
	}
	r := h.startedRun("CancelScheduled")
	if r == nil {
		return false, h.notServingError()
	}
	cancel := schedule.Change{Name: strings.Clone(name)} // clone the name, which may point into a reused buffer
	return r.durable.ChangeSchedule(ctx, cancel).Wait(ctx)
}

func checkScheduleName(name string) error {
	switch {
	case name == "":
		return newFault(core.FaultInvalid, "the schedule name is empty; use a name such as payment-timeout-17")
	case len(name) > maxScheduleName:
		return newFault(core.FaultInvalid, "the schedule name has %d bytes, and the limit is %d; use a shorter one, or a hash", len(name), maxScheduleName)
	case !utf8.ValidString(name):
		return newFault(core.FaultInvalid, "the schedule name %q is not UTF-8; encode it", name)
	}
	return nil
}

// applySchedule sets when out is sent. A message with only a delay needs no schedule.
func (s *send) applySchedule(out *frame.Outgoing) error {
	out.DeliverAfter = s.delay
	if s.sendAt.IsZero() && s.scheduleName == "" {
		return nil
	}
	at, now := s.sendAt, time.Now()
	// The journal converts the time to the database's clock. Add that clock's lag, or the message
	// would be sent early if the clock were corrected in the meantime.
	if at.After(now) && s.clock != nil {
		at = at.Add(s.clock.ClockLag())
	}
	if at.IsZero() {
		at = now.Add(s.delay)
	} else {
		out.DeliverAfter = max(at.Sub(now), 0)
	}
	if at.After(now.AddDate(maxYearsAhead, 0, 0)) {
		return newFault(core.FaultInvalid, "the time %s is over %d years ahead; check its unit", at.UTC().Format(time.DateOnly), maxYearsAhead)
	}
	if at.Before(now) { // a time in the past must not let the message overtake others that are already due
		at = now
	}
	out.Schedule = &frame.Schedule{Name: strings.Clone(s.scheduleName), At: at}
	return nil
}
