// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Delivery is a message as a handler sees it. It and everything it points to are valid
// until the handler returns.
type Delivery struct {
	Message     core.Message // the message, without core.JournalHeader
	Attempt     fate.Attempt
	Number      uint64 // the attempt number, from 1; 0 if unknown
	Last        bool   // this attempt reaches the attempt limit
	Scope       string
	Identity    []byte
	Position    []byte
	Published   time.Time // zero if unknown
	Received    time.Time
	Undecodable *core.Fault // the transport could not read the message
	KeyErr      error       // the ordering key function failed
	Snoozes     int
	Returned    uint32 // for the backoff: redeliveries that the broker does not count, as far as the host remembers
	Value       any    // the decoded message, in a batch
	Trace       *Trace // nil unless a tracer links attempts
	MessageID   string // empty until ID is called
	// Type is the type of the message, if the subscription routes by type or reads CloudEvents. It
	// may be any text from the message, and shares no memory with the frame.
	Type string
	// These are set only under Options.Inbox, and only until the handler has returned.
	FirstIdentity []byte // like Identity, but the same in a replay
	Carry         []byte
	Replayed      bool // the message is a replayed dead letter
}

// ID returns the ID of the message, which it computes once.
func (d *Delivery) ID() string {
	if d.MessageID == "" {
		d.MessageID = d.Message.ID()
	}
	return d.MessageID
}

// shortType returns Type as it is logged and stored. It is a copy, so that a huge type is not retained.
func (d *Delivery) shortType() string {
	return strings.Clone(errtext.OneLine(d.Type, core.MaxNameBytes))
}

// dropData clears the fields that point into the frame.
func (d *Delivery) dropData() {
	d.FirstIdentity, d.Carry = nil, nil
	d.Message, d.Scope, d.Identity, d.Position, d.Undecodable, d.Value = core.Message{}, "", nil, nil, nil, nil
}

// cloneData replaces the fields that point into the frame with copies.
func (d *Delivery) cloneData() {
	d.Message, d.Scope = d.Message.Clone(), strings.Clone(d.Scope)
	d.Identity, d.Position = bytes.Clone(d.Identity), bytes.Clone(d.Position)
	d.Undecodable, d.Value, d.FirstIdentity, d.Carry = nil, nil, nil, nil
}

// HandlerResult is what a handler returned.
type HandlerResult struct {
	Outcome core.Outcome
	Err     error  // the error for the log and the dead letter
	Stack   string // the stack trace of a panic, or the end of a failed command's output
	Thrown  string // the panic value, if Err does not describe it
	// Publishes must be confirmed before Outcome applies. If one cannot be sent at all,
	// none is. They are queued in order before the worker's next delivery. They wait
	// for a plugin that is down or disconnected, and for a fixed destination that is failing.
	Publishes []Publish
	// Failed returns the result that applies when a publish is not confirmed. err is a
	// *PublishError. If Failed is nil the delivery is retried. Its result must not be a snooze.
	Failed func(d *Delivery, err error) HandlerResult
	// Spent treats a retry as if the attempt limit were reached.
	Spent bool
	// Snooze runs the handler again after Outcome.After without counting an attempt.
	// Outcome applies if the snooze limits or the lease do not allow that.
	Snooze bool
	// Outage, with Snooze, means that a destination, a connection or the database made the
	// handler fail. The snooze then has a backoff of its own and no limit, but shutdown ends it.
	Outage bool
	// Awaits is the destination of the publish that failed in that outage, if any. Its Name is empty if
	// the name was computed from the message.
	Awaits *core.Destination
	// HandlerDown means that the subscription's only handler cannot start, so no other message can run either.
	HandlerDown bool
	// TypeDown means that the handler of the message's type cannot start, but those of other types may.
	TypeDown bool
	// PanicLogged means that another delivery of the same batch logs the panic.
	PanicLogged bool
}

func (r *HandlerResult) succeeded() bool { return r.Outcome.Kind == core.OutcomeAck && r.Err == nil }

// publicFailure returns the text of Err and the stack for the readers of a dead-letter topic. It leaves out the
// output of a command or a server; see [hostlink.OutputError]. Err must not be nil.
func (r *HandlerResult) publicFailure() (reason, stack string) {
	var quoting hostlink.OutputError
	guard.Call(func() { quoting, _ = errors.AsType[hostlink.OutputError](r.Err) }) // a user's Unwrap method can panic
	if quoting != nil {
		return quoting.Summary(hostlink.Token{}), ""
	}
	return r.Err.Error(), r.Stack
}

func (r *HandlerResult) asksForRetry() bool {
	return r.Outcome.Kind == core.OutcomeRetry || r.Outcome.Kind == core.OutcomeRetryAfter
}

// Publish is a message that a HandlerResult depends on. It may point into the delivery.
type Publish struct {
	To           core.Destination
	Caps         *core.Publishing // the destination's capabilities; may be nil
	Message      core.Message
	Purpose      uint8        // a transportpb.Purpose
	Type         string       // the type of the published value, for the log
	WithCarry    bool         // send the delivery's Carry data with the message
	Fixed        bool         // the destination does not depend on the message
	Tries        stored.Tries // the state of earlier tries, for a message from the journal
	LacksSchema  bool         // the delivery's core.SchemaHeader did not fit into Message
	Options      []byte
	DedupID      string
	DeliverAfter time.Duration
	Schedule     *frame.Schedule // package host removes named messages from Publishes, and stores them itself
}

// Frame returns the message to send. carry is that of the delivery.
func (p *Publish) Frame(carry []byte) frame.Outgoing {
	out := frame.Outgoing{Message: p.Message, Purpose: p.Purpose, Options: p.Options, DedupID: p.DedupID, DeliverAfter: p.DeliverAfter, Schedule: p.Schedule}
	out.Message.Name = p.To.Name
	if p.WithCarry {
		out.Carry = carry
	}
	return out
}

// Finished describes a delivery whose settlement is over.
type Finished struct {
	// Delivery has a Message, Scope, Identity and Position only if Options.Keep asked for
	// them. They may be kept but not changed.
	Delivery Delivery
	Handler  HandlerResult // the handler's result, without Publishes and Failed
	Over     bool          // the broker's count was over the limit, so no handler ran
	Result   Result
	Lost     bool
	Took     time.Duration // the time since the delivery arrived
}

// Trace connects the spans of a message's attempts. Its fields are W3C traceparent values,
// or empty.
type Trace struct {
	Failed string // the previous attempt, if the broker redelivered the message
	Span   string // this attempt
}

// Span returns the traceparent of the attempt, or "".
func (d *Delivery) Span() string {
	if d.Trace == nil {
		return ""
	}
	return d.Trace.Span
}

var errNoReason = errors.New("the transport gave no reason")

// PublishError reports that a publish was not confirmed.
type PublishError struct {
	To        core.Destination
	Purpose   uint8       // a transportpb.Purpose
	Type      string      // Publish.Type
	MaybeSent bool        // the receipt was inconclusive
	Fault     *core.Fault // may be nil
	Down      bool        // the endpoint was down
	Rejected  bool        // the publish is a reply that no retry can deliver; see publish.Window.RejectsReply
}

// Error names the destination and the reason.
func (e *PublishError) Error() string {
	what := "not sent"
	if e.MaybeSent {
		what = "perhaps sent"
	}
	return fmt.Sprintf("publish to %s: %s: %s", e.To, what, e.Text())
}

// Reason returns the cause. It is never nil.
func (e *PublishError) Reason() error {
	switch {
	case e.Down:
		return publish.ErrDown
	case e.Fault != nil:
		return e.Fault
	default:
		return errNoReason
	}
}

// Text returns the reason without the plugin's own "publish to NAME" prefix.
func (e *PublishError) Text() string {
	text := e.Reason().Error()
	for _, name := range []string{strconv.Quote(e.To.Name), e.To.Name} {
		if rest, ok := strings.CutPrefix(text, "publish to "+name+": "); ok {
			return rest
		}
	}
	return text
}

// Unwrap returns the reason and the fault.
func (e *PublishError) Unwrap() []error {
	if e.Down && e.Fault != nil {
		return []error{publish.ErrDown, e.Fault}
	}
	return []error{e.Reason()}
}
