// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// These limits keep a subscription's attempt histories below about 50 MB.
const (
	maxHistories = 16 << 10
	maxAttempts  = 10
)

// StoreRoute returns the route to the dead-letter store.
func StoreRoute() core.Route {
	return core.Route{
		To: core.Destination{Endpoint: "journal", Name: "dead-letters"}, State: core.RouteOpen, Store: true,
		Caps: core.Publishing{Headers: core.HeadersNativeBytes, Confirms: core.ConfirmStored, Retains: core.RetainTransport},
	}
}

// AppendAttempt returns a new history that ends with a. A full history keeps its first
// attempt and the latest ones.
func AppendAttempt(history []dlq.Attempt, a dlq.Attempt) []dlq.Attempt {
	a.Error = strings.Clone(errtext.Truncate(a.Error, errtext.Short))
	history = slices.Concat(history, []dlq.Attempt{a})
	return slices.Delete(history, 1, 1+max(len(history)-maxAttempts, 0))
}

// failureText returns the error text of a failed attempt, as the journal and the source store it.
func (p planner) failureText() string {
	if err := p.run.result.Err; err != nil {
		return strings.Clone(errtext.Truncate(err.Error(), core.MaxReasonBytes))
	}
	return "the handler's result was " + p.decision.Outcome.Kind.String()
}

// lastError returns the error text to send with a requeue. It is empty unless a handler has just failed,
// so that the source keeps the text of the last real failure.
func (p planner) lastError() string {
	switch r := p.run; {
	case r.purpose != settling, !p.decision.ran():
		return ""
	case r.result.Snooze && r.result.Err == nil: // a snooze over its limits is not an error
		return ""
	default:
		return convert.LastError(p.failureText())
	}
}

// noteFailure remembers a failed attempt, and returns the message's history. If the plan stores
// a dead letter, it builds the record.
func (p planner) noteFailure() []dlq.Attempt {
	e, d, in := p.e, p.decision, &p.Delivery
	ran := d.ran()
	// A rule can ack a panic or an undecodable message, but that is no success.
	succeeded := d.Outcome.Kind == core.OutcomeAck && d.Outcome.Cause != core.CausePanic && d.Outcome.Cause != core.CauseUndecodable
	if ran && (succeeded || d.Outcome.Kind == core.OutcomeLeave && e.Phase() != Running) {
		return nil
	}
	l := &dlq.Letter{Time: time.Now().UTC(), Error: p.failureText()}
	l.Type = in.shortType()
	if r := &p.run.result; r.Err != nil {
		l.ErrorType = errtext.TypeName(r.Err)
		l.Stack = errtext.Truncate(r.Stack, core.MaxStackBytes)
	}
	if p.replayed() {
		p.item.Local.Letter = l
		return nil
	}
	attempt := dlq.Attempt{Number: in.Number, Time: l.Time, Error: l.Error}
	if past := p.item.Past; past != nil {
		l.History = past.History
	}
	if p.retriesLocally() {
		return AppendAttempt(l.History, attempt)
	}
	l.Endpoint, l.Subscription, l.MessageID, l.Attempts = e.Sender.Endpoint, e.Sender.Subscription, strings.Clone(in.ID()), in.Number
	key := []byte(l.MessageID)
	switch {
	case e.o.Collect != nil:
	case p.item.Past != nil:
		l.History = AppendAttempt(l.History, attempt)
	case ran:
		l.History = e.attempts.update(key, func(h []dlq.Attempt) []dlq.Attempt {
			// If the history already has this attempt number, its entries from there on are of an earlier message with this ID.
			if i := slices.IndexFunc(h, func(a dlq.Attempt) bool { return a.Number >= in.Number }); i >= 0 {
				h = h[:i]
			}
			return AppendAttempt(h, attempt)
		})
	default:
		l.History, _ = e.attempts.get(key)
		l.Error, l.Attempts = "redelivered after the last attempt, probably because of a crash or an ack timeout", uint64(e.o.Policy.MaxAttempts)
	}
	if d.copyStep() != nil && d.route().Store {
		p.run.copy = p.newLetterRecord(l)
	}
	return l.History
}

// newLetterRecord completes l with the message. The result shares no memory with the delivery.
func (p planner) newLetterRecord(l *dlq.Letter) *copies.Record {
	l.Message, l.Carry, l.Unreadable = p.Delivery.Message.Clone(), bytes.Clone(p.item.Delivery().Carry), p.Delivery.Undecodable != nil
	if p.Key != "" && p.Key != stored.KeyOf(&l.Message) {
		l.OrderKey = []byte(stored.OrderKey(p.Key))
	}
	if p.e.o.Inbox {
		l.Identity = bytes.Clone(p.Delivery.Identity)
	}
	if from := p.e.o.Collect; from != nil {
		readCause(l, *from)
	} else {
		l.Origin = p.origin()
	}
	l.Message.Headers = l.Message.Headers.Without(core.CountHeader, core.FirstFailureHeader)
	r := &copies.Record{Sender: p.e.Sender, Out: frame.Outgoing{Message: l.Message}, Letter: l}
	l.Key = p.journalKey(r.Destination(), l.Message.Payload)
	return r
}

// origin describes where the broker had the message. A stored retry keeps the position and the
// identity of its first delivery.
func (p planner) origin() string {
	place := p.Delivery.Position
	if len(place) == 0 {
		place = p.Delivery.Identity
	}
	return strings.Clone(errtext.OneLine(frame.DescribeOrigin(p.e.o.OriginFormat, place), errtext.Short))
}

// letterOf returns the dead letter of a record from newLetterRecord.
func letterOf(r *copies.Record) *dlq.Letter {
	r.Letter.Message = r.Out.Message
	return r.Letter
}

// readCause restores the original message and its failure from the headers of a dead letter. If
// from is not zero, it overrides the subscription that the headers name.
func readCause(l *dlq.Letter, from core.Destination) {
	h := l.Message.Headers
	take := func(name string, limit int) string {
		value := errtext.Truncate(h.Value(name), limit)
		h = h.Without(name)
		return value
	}
	if encoded, err := core.DecodeHeaders(h.Value(core.EncodedHeader)); err == nil {
		h = slices.Concat(encoded, h.Without(core.EncodedHeader))
	}
	from = cmp.Or(from, core.Destination{Endpoint: take(core.EndpointHeader, core.MaxNameBytes), Name: take(core.SubscriptionHeader, core.MaxNameBytes)})
	if from.Endpoint != "" && from.Name != "" {
		l.Endpoint, l.Subscription, l.Message.Name = from.Endpoint, from.Name, from.Name
	}
	if !l.Unreadable {
		l.Error = cmp.Or(take(core.ReasonHeader, core.MaxReasonBytes), "unknown: the message has no "+core.ReasonHeader+" header")
	}
	l.ErrorType, l.Stack = take(core.ErrorHeader, core.MaxNameBytes), take(core.StackHeader, core.MaxStackBytes)
	l.Type = errtext.OneLine(take(core.TypeHeader, core.MaxNameBytes), core.MaxNameBytes)
	l.Attempts, _ = h.Count()
	if at, err := time.Parse(time.RFC3339, take(core.TimeHeader, core.MaxNameBytes)); err == nil && at.Unix() > 0 && at.Before(l.Time.AddDate(1, 0, 0)) {
		l.History = AppendAttempt(nil, dlq.Attempt{Number: l.Attempts, Time: at.UTC(), Error: l.Error})
	}
	l.Message.Headers = h.Without(core.AttemptsHeader)
	l.MessageID, l.Carry = l.Message.ID(), nil // the carry data belongs to the dead-letter topic's transport
}
