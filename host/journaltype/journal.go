// SPDX-License-Identifier: Apache-2.0

// Package journaltype defines the types that a host, its journals and their tools share. You need it
// only to write a journal or a tool. Packages host and journal have aliases with the same names.
//
// A host uses a [Journal] or a [BatchJournal], which stores each outgoing message as a [Copy]. Tools
// use an [Inspector], which lists an [Entry] or a [DeadLetter] for each stored message. Packages dlq
// and localretry define the optional interfaces of a BatchJournal. A built-in journal also passes each
// [Problem] of a running host to the tools.
package journaltype

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/pluginapi"
)

// Journal stores delayed retries and unpublishable messages so that they survive a
// restart. It must be safe for concurrent use. Arguments are valid only until a
// method returns, and writes must be durable by then.
//
// The host calls Forget when the publish of a stored copy is confirmed. If only
// this process reads the copy's destination, the host waits until the copy has been
// delivered and settled. The next run that uses the journal publishes any remaining
// rows.
//
// With a plain Journal, retries also wait in memory, within host.WithWaitingLimits, and parked
// messages are not tried again. See [BatchJournal].
type Journal interface {
	// Store saves a copy that is due after delay and returns its row ID.
	Store(ctx context.Context, c Copy, delay time.Duration) (row string, err error)
	// Forget deletes a row. A missing row is not an error.
	Forget(ctx context.Context, row string) error
	// Park saves a message that could not be published, with the reason. If the
	// copy was stored earlier, row is its ID and that row becomes the parked one.
	// Otherwise row is empty.
	Park(ctx context.Context, c Copy, row string, reason string) error
	// Due returns up to n copies stored by previous runs, oldest first, with their
	// remaining delays. It must not return rows stored by this run, or the same row
	// twice.
	Due(ctx context.Context, n int) ([]Row, error)
}

// Copy is a message that the host publishes later: a retry, a dead letter, or a publish
// with host.WithDelay.
type Copy struct {
	To           core.Destination
	Message      core.Message
	Purpose      pluginapi.Purpose
	Carry        []byte // opaque transport data, to be returned unchanged
	Endpoint     string // the endpoint that received the original delivery
	Subscription string // the subscription that received it; empty for a delayed publish
	DedupID      string // the ID by which the destination discards duplicates, if any
	Options      []byte // the transport's publish options, as JSON
	// History lists the known failed attempts, oldest first. A journal need not store it.
	History []dlq.Attempt
}

// Row is a copy stored in a [Journal].
type Row struct {
	ID    string
	Copy  Copy
	Delay time.Duration // time until it is due; zero or negative means now
}
