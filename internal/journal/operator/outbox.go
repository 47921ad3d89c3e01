// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
)

// Outbox inspects and changes the outbox of a PostgreSQL journal. Its changes are refused, with an
// error that matches fs.ErrInvalid, if they select another service that is running.
type Outbox interface {
	// OutboxBacklogs returns the backlogs of the service's outbox. They are followed by those of
	// services that the database knows only from the outbox, whose names may be mistyped.
	OutboxBacklogs(ctx context.Context) ([]Backlog, error)
	// Serves reports whether a live replica has the subscription at, or its endpoint if at.Name is empty.
	Serves(ctx context.Context, at core.Destination) (bool, error)
	// ListOutbox returns up to limit matching messages, oldest first, and fewer if they are large.
	// A message without a delay is listed as due now.
	ListOutbox(ctx context.Context, f OutboxFilter, limit int) ([]journaltype.Entry, error)
	// ParkOutbox turns a message of the journal's service into a parked retry, so that later ones
	// can pass it. It returns the retry's ID. Its error can match journal.ErrNotFound.
	ParkOutbox(ctx context.Context, id string) (retryID string, err error)
	// CountOutbox returns the number of matching messages, and the highest ID among them.
	CountOutbox(ctx context.Context, f OutboxFilter) (n int, lastID int64, err error)
	// DeleteOutbox permanently deletes the matching messages.
	DeleteOutbox(ctx context.Context, f OutboxFilter) (int, error)
	// RenameOutbox gives the matching messages to the journal's service, and changes their endpoint
	// and destination to the non-empty fields of to. They keep their order. After an error, the
	// result counts the messages moved so far.
	RenameOutbox(ctx context.Context, f OutboxFilter, to core.Destination) (int, error)
}

// OutboxFilter selects the outbox messages that match all of its non-empty fields.
type OutboxFilter struct {
	Service     string // empty selects the journal's own service
	Endpoint    string
	Destination string
	IDs         []string
	After       string // leaves out the message with this ID, and those that were stored before it
	LastID      int64  // leaves out the messages that were stored after this one
}

// Backlog is the outbox messages for one endpoint of a service.
type Backlog struct {
	Service        string
	Endpoint       string
	Messages       int
	UnknownService bool // the messages are not for the journal's own service
	Served         bool // a live replica of the service has the endpoint
	// Destinations lists the few destinations with the oldest messages.
	Destinations []Destination
}

// Destination is the part of a Backlog for one topic or queue.
type Destination struct {
	Name     string // empty if the first message is damaged
	Messages int
	OutboxID string // the outbox ID of the oldest message
	FirstID  string // the message ID of the oldest message
	Preview  []byte // the start of the oldest message's payload
}
