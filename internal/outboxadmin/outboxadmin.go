// SPDX-License-Identifier: Apache-2.0

// Package outboxadmin is how the CLI and doctor inspect and change the outbox of a PostgreSQL
// journal. It is internal so that it can change.
package outboxadmin

import (
	"context"

	"github.com/longshore-go/longshore/core"
)

// Admin is implemented by the result of pgjournal.Journal.Admin. Its changes are refused, with an
// error that matches fs.ErrInvalid, if they select another service that is running.
type Admin interface {
	// OutboxBacklogs returns what waits in the service's outbox, followed by the outboxes of
	// services that the database has no other record of. Their names may be mistyped.
	OutboxBacklogs(ctx context.Context) ([]Backlog, error)
	// Serves reports whether a live replica has a subscription, or the endpoint if at has no Name.
	Serves(ctx context.Context, at core.Destination) (bool, error)
	// CountOutbox returns the number of matching messages, and the highest ID among them.
	CountOutbox(ctx context.Context, f Filter) (n int, lastID int64, err error)
	// DeleteOutbox permanently deletes the matching messages.
	DeleteOutbox(ctx context.Context, f Filter) (int, error)
	// MoveOutbox gives the matching messages to the journal's service, and changes their endpoint
	// and destination to the non-empty fields of to. They keep their order. After an error, the
	// result counts the messages moved so far.
	MoveOutbox(ctx context.Context, f Filter, to core.Destination) (int, error)
}

// Filter selects the outbox messages that match all of its non-empty fields.
type Filter struct {
	Service     string // empty for the journal's own
	Endpoint    string
	Destination string
	LastID      int64 // leaves out the messages that were stored after this one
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
	FirstID  string // the message ID of the oldest message
	Preview  []byte // the start of its payload
}
