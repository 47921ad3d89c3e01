// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
)

// Outgoing is a message that the application has published, and that waits in the outbox or under
// a schedule name.
type Outgoing struct {
	Copy journaltype.Copy
	Due  time.Time // when to publish the message; zero unless it is delayed or parked
	Name string    // the schedule name, if it has one

	// These two fields are stored only as part of Publishes.
	Chosen bool // the topic was chosen per message, so a refusal may be the message's fault
	Tries  Tries

	// The outbox sets the remaining fields.
	ID, Lane int64
	Server   int64  // the start time of the database server that the row was read from
	Reason   string // why the message is parked
	// Token is a random deduplication ID. Message IDs and row numbers would not do, because they can
	// repeat. It is empty in the rows of earlier releases.
	Token string
}

// NewOutgoing returns the stored form of a message for an endpoint. The result shares memory with out.
func NewOutgoing(endpoint string, out *frame.Outgoing) Outgoing {
	o := Outgoing{Copy: CopyOf(endpoint, out), Name: out.ScheduleName()}
	if out.Schedule != nil {
		o.Due = out.Schedule.At
	} else if out.DeliverAfter > 0 {
		o.Due = time.Now().Add(out.DeliverAfter)
	}
	return o
}

// Entry returns the copy that replaces a delayed or parked message when it leaves the outbox. Its
// key keeps the message from being stored twice.
func (o *Outgoing) Entry() journaltype.JournalEntry {
	e := journaltype.JournalEntry{Copy: o.Copy, Due: o.Due, Key: OutboxID(o.ID), Reason: o.Reason}
	if o.Reason != "" {
		e.Failures = 1
	}
	return e
}

// CopyOf returns a message for an endpoint as a journal stores it. The two share their memory.
func CopyOf(endpoint string, out *frame.Outgoing) journaltype.Copy {
	return journaltype.Copy{
		To: core.Destination{Endpoint: endpoint, Name: out.Message.Name}, Message: out.Message,
		Purpose: pluginapi.Purpose(out.Purpose), Carry: out.Carry, DedupID: out.DedupID, Options: out.Options,
	}
}

// FrameOf reverses CopyOf.
func FrameOf(c *journaltype.Copy) frame.Outgoing {
	out := frame.Outgoing{Message: c.Message, Purpose: uint8(c.Purpose), Carry: c.Carry, DedupID: c.DedupID, Options: c.Options}
	out.Message.Name = c.To.Name
	return out
}

// KeyOf returns the key of a message, or "".
func KeyOf(m *core.Message) string { return m.Headers.Value("partition-key") }

// IsScheduled reports whether a copy is a message that the application has published for a later
// time. Any other copy is a retry, including such a message once its publish has failed. The
// journals repeat this rule in SQL, as isUnnamed, and package journaltest compares them.
func IsScheduled(e *journaltype.JournalEntry) bool {
	return e.Copy.Subscription == "" && e.Failures <= 0
}

// ShowNamed returns a named message as an entry. If it is damaged, its Copy has only To.Endpoint.
func ShowNamed(name, endpoint string, due time.Time, body []byte) journaltype.Entry {
	e := journaltype.Entry{State: journaltype.StateScheduled, Name: name}
	e.ID, e.Due = NamedID(name), due
	e.Copy, e.Err = DecodeCopy(body)
	e.Copy.To.Endpoint = endpoint
	return e
}
