// SPDX-License-Identifier: Apache-2.0

// Package journaltype defines the types that a host, its journals and their tools share. You need it
// only to write a journal or a tool. Packages host and journal have aliases with the same names.
//
// A host uses a [Journal], which stores each outgoing message as a [Copy]. Tools use an [Inspector],
// which lists an [Entry] or a [DeadLetter] for each stored message. A built-in journal also passes each
// [Problem] of a running host to the tools.
package journaltype

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/pluginapi"
)

// Journal stores retries, dead letters and delayed publishes so that they survive a restart.
// It must be safe for concurrent use. Arguments are valid only until a method returns.
// Package journaltest checks an implementation.
//
// Write, Claim and Stats keep copies until they are published. The host calls them from one
// goroutine, and groups its writes. It removes an entry when its publish is confirmed. If only this
// process reads the copy's destination, it waits until the copy has been delivered and settled.
//
// Claims have leases and the journal assigns the IDs, so an implementation can be shared
// by several hosts with the same configuration.
type Journal interface {
	dlq.Store
	localretry.Store

	// Write applies a batch atomically and durably, and returns the ID of each added
	// entry. IDs are never empty and never reused.
	Write(ctx context.Context, b JournalBatch) (ids []string, err error)
	// Claim leases and returns due entries, earliest first. An entry is not returned
	// again until its lease expires or it is rescheduled. Leases need not be durable.
	// The host retains the returned entries, so the journal must not reuse their
	// memory.
	Claim(ctx context.Context, c JournalClaim) ([]JournalEntry, error)
	// Stats describes each destination endpoint that has entries. The host calls it after
	// every batch and once a second, so it must not scan the entries.
	Stats(ctx context.Context) ([]JournalStats, error)
}

// BatchJournal is another name for [Journal].
type BatchJournal = Journal

// Tx is a journal's outbox within a database transaction.
type Tx interface {
	// Enqueue stores a message that is published after the commit, and not before delay has passed.
	Enqueue(ctx context.Context, c Copy, delay time.Duration) error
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

// Row is a stored copy with its remaining delay. The host does not use it. It is the result of a
// method named Due, which a [Journal] may have but does not need.
type Row struct {
	ID    string
	Copy  Copy
	Delay time.Duration // time until it is due; zero or negative means now
}
