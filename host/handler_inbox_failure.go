// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/guard"
)

const (
	// maxDisconnects is how many times in a row a message's transaction may lose its connection
	// while the database is up. Only the last time counts as a handler failure, because an operator
	// or a proxy may cause a single loss.
	maxDisconnects = 3
	// maxConflicts is like maxDisconnects, for serialization failures and deadlocks.
	maxConflicts = 10
	// conflictPause is the longest pause after a first conflict. It doubles with each further one,
	// so the pauses of one attempt add up to at most a second.
	conflictPause = 2 * time.Millisecond
)

// inboxBlame is the cause of a failed inbox transaction.
type inboxBlame int

const (
	blameMessage    inboxBlame = iota // the message or its handler failed, which uses an attempt
	blameDatabase                     // the database is down, so all messages wait for it
	blameLock                         // another transaction has locked the message's mark; only this message waits
	blameDisconnect                   // the connection was lost; the message waits, up to maxDisconnects times
	blameConflict                     // a conflict or deadlock; the message runs again at once, up to maxConflicts times
)

// inboxStage says whether a handler has run in a transaction.
type inboxStage bool

const (
	beforeHandler inboxStage = false
	afterHandler  inboxStage = true
)

// blameInbox decides what caused an inbox transaction to fail with err. A message is never at
// fault before its handler has run.
func blameInbox(err error, stage inboxStage) inboxBlame {
	switch {
	case errors.Is(err, shared.ErrLocked):
		return blameLock
	case stage == beforeHandler:
		return blameDatabase
	case errors.Is(err, shared.ErrDisconnected):
		return blameDisconnect
	case errors.Is(err, shared.ErrUnavailable):
		return blameDatabase
	case errors.Is(err, shared.ErrConflict):
		return blameConflict
	}
	return blameMessage
}

// failGroup handles a failure that any member may have caused. The failure counts against a message only
// if it was alone in the transaction. failGroup returns err for a database outage, and otherwise nil.
func (r inboxRunner) failGroup(ctx context.Context, group []*inboxMember, blame inboxBlame, err error) error {
	m := group[0]
	switch {
	case blame == blameDatabase:
		return err
	case len(group) > 1:
		r.warn(ctx, &r.served.inbox.splitLog, "inbox batch failed as a whole; its messages run again in smaller batches without using an attempt",
			"messages", len(group), "error", guard.Printable(err))
	case ctx.Err() != nil, blame == blameMessage:
		r.failMember(ctx, m, err)
	case blame == blameLock:
		r.warn(ctx, &r.served.inbox.lockLog, "inbox message waits for another transaction without using an attempt", "message_id", m.delivery.ID(), "error", err)
		m.finish(r.outageResult(ctx, m.delivery, err))
	case blame == blameDisconnect:
		r.countDisconnect(ctx, m, err)
	case blame == blameConflict:
		r.countConflict(ctx, m, err)
	}
	return nil
}

// failMember sets the result of a member that is known to have caused err.
func (r inboxRunner) failMember(ctx context.Context, m *inboxMember, err error) {
	r.served.inbox.disconnects.reset(m.marks[0])
	if errors.Is(err, errNoResult) { // bypass the OnError rules, which could ack or drop the message
		m.finish(r.missingResult(ctx, m.delivery))
		return
	}
	m.finish(r.classify(ctx, m.delivery, err))
}

// countDisconnect records a lost connection, and snoozes the message without using an attempt.
// After maxDisconnects in a row it fails the message, which would otherwise be snoozed forever.
func (r inboxRunner) countDisconnect(ctx context.Context, m *inboxMember, err error) {
	if r.served.inbox.disconnects.increment(m.marks[0]) >= maxDisconnects {
		r.failMember(ctx, m, fmt.Errorf("the inbox transaction lost its connection %d times in a row while the database was working: %s: "+
			"check whether the handler closes the connection, or exceeds the timeout of a proxy", maxDisconnects, guard.Printable(err).Error()))
		return
	}
	r.warn(ctx, &r.served.inbox.disconnectLog, "inbox transaction lost its connection; the message runs again without using an attempt",
		"message_id", m.delivery.ID(), "error", guard.Printable(err))
	m.finish(r.outageResult(ctx, m.delivery, err))
}

// countConflict records a conflict and sets no result, so that the message runs again. After
// maxConflicts it fails the message.
func (r inboxRunner) countConflict(ctx context.Context, m *inboxMember, err error) {
	m.conflicts++
	if m.conflicts >= maxConflicts {
		r.failMember(ctx, m, fmt.Errorf("%w (%d times in a row): lower Workers, or use ByKey for messages that change the same rows", err, maxConflicts))
		return
	}
	r.warn(ctx, &r.served.inbox.conflictLog, "inbox transaction conflicted with another; the message runs again without using an attempt",
		"message_id", m.delivery.ID(), "error", guard.Printable(err))
	time.Sleep(rand.N(conflictPause << (m.conflicts - 1))) //nolint:gosec // jitter
}
