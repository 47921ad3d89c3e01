// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Record is a self-contained message to publish later: a retry copy or a dead letter.
// It refers to neither the delivery nor the plan that produced it.
type Record struct {
	Sender   *Sender
	Endpoint string // the destination's endpoint; the destination's name is Out.Message.Name
	Out      frame.Outgoing
	Due      time.Time
	// ID names the record's row. It is empty until a Store has saved it.
	ID string
	// Key, if set, is the same for the records that redeliveries of one message produce.
	Key string
	// Failures and Reason say how often and why a stored record was parked.
	Failures int
	Reason   string
	// Retains says how long the destination keeps the message.
	Retains core.Retention
	// ResendUnknown sends the message again when its receipt is inconclusive.
	ResendUnknown bool
	// Generation, Delivery and Attempt identify the failed delivery in the log.
	Generation, Delivery, Attempt uint64
	// History lists the failed attempts for operators. Only a Store keeps it.
	History []dlq.Attempt
	// Letter, if set, makes Store.Save add it to the dead-letter store with Out.Message.
	// Nothing is published.
	Letter *dlq.Letter
	// Done, if set, is called once when the record leaves the scheduler. It must not block.
	Done func(Outcome)

	withdrawn atomic.Bool
	size      int64     // the bytes counted against the quota
	seq       uint64    // keeps records with equal due times in order
	claimed   time.Time // when the pacer queued the record
	ticket    *Ticket   // tracks a copy that returns to this host; set before the pacer schedules it
}

// recordOf returns the record of a stored copy.
func recordOf(e *journaltype.JournalEntry) *Record {
	c := &e.Copy
	return &Record{
		Sender: &Sender{Endpoint: c.Endpoint, Subscription: c.Subscription}, Endpoint: c.To.Endpoint, Out: stored.FrameOf(c),
		Due: e.Due, ID: e.ID, Key: e.Key, Failures: e.Failures, Reason: e.Reason, Attempt: e.Attempt,
	}
}

// asCopy returns the record's message as a journal stores it.
func (r *Record) asCopy() journaltype.Copy {
	c := stored.CopyOf(r.Endpoint, &r.Out)
	c.Endpoint, c.Subscription, c.History = r.Sender.Endpoint, r.Sender.Subscription, r.History
	return c
}

// Outcome is how the publishing of a Record ended.
type Outcome struct{ publish.Outcome }

// Published reports whether the message counts as sent.
func (o Outcome) Published() bool {
	return o.Result == fate.ResultDone || o.Result == fate.ResultUnknown
}

// Withdraw lets a Store skip saving the record, because the broker has taken the message back.
func (r *Record) Withdraw() { r.withdrawn.Store(true) }

// Destination returns where the record goes.
func (r *Record) Destination() core.Destination {
	return core.Destination{Endpoint: r.Endpoint, Name: r.Out.Message.Name}
}

// Loopback reports whether only this process reads the destination.
func (r *Record) Loopback() bool { return r.Retains == core.RetainProcess }

// returns reports whether the row of a saved record stays until its copy is settled.
func (r *Record) returns() bool { return r.ticket != nil || r.Loopback() }

// LogUnrouted logs that the record was published to a destination without readers.
func (r *Record) LogUnrouted() {
	what := "copy"
	if r.Out.Purpose == uint8(transportpb.Purpose_PURPOSE_DEAD_LETTER) {
		what = "dead letter"
	}
	r.Sender.unrouted.Warn(what+" is lost: nobody subscribes to its destination",
		"message_id", r.Out.Message.ID(), "attempt", r.Attempt, "destination", r.Destination().String())
}

func (r *Record) logFailure(level slog.Level, code fate.LogCode, text string, f *core.Fault) {
	lograte.Log(r.Sender.Log, level, code, text, r.failureAttrs(f)...)
}

func (r *Record) failureAttrs(f *core.Fault) []any {
	return []any{
		"message_id", r.Out.Message.ID(), "generation", r.Generation, "delivery", r.Delivery, "attempt", r.Attempt,
		"destination", r.Destination().String(), "error", errtext.Fault(f),
	}
}

// LogLost logs that the record could not be published and is not stored anywhere.
func (r *Record) LogLost(f *core.Fault) {
	r.logFailure(slog.LevelError, fate.LogLost, "copy could not be published; the message is lost", f)
}

// Sender is the subscription that records come from.
type Sender struct {
	Endpoint     string
	Subscription string
	Log          *slog.Logger

	unrouted, parks *lograte.Limiter

	// Guarded by the scheduler's lock.
	used    usage
	pending int
	refused time.Time // when a full quota was last logged
	lost    int       // the number of copies abandoned at shutdown and not yet reported
}

// LogAbandoned logs that shutdown lost n of the sender's copies.
func (o *Sender) LogAbandoned(n int) {
	lograte.Log(o.Log, slog.LevelWarn, fate.LogAbandoned, fmt.Sprintf("shutdown abandoned %d retries or dead letters", n), "count", n)
}

// Count is a number of records of one subscription.
type Count struct {
	Endpoint     string
	Subscription string
	Count        int
}
