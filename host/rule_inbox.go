// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const defaultInboxRetention = 7 * 24 * time.Hour

type inboxRules struct {
	shared.InboxOptions
	id func(core.Message) string // set by InboxID; nil for the default ID
}

// InboxOption configures [Inbox].
type InboxOption func(*inboxRules) *problem

// Inbox runs the handler and its middleware in a database transaction, which pgjournal.InboxTx and
// pgjournal.InboxSQLTx return. If the handler returns nil, the host commits its database
// work together with a mark that records the message as handled. Any other outcome
// rolls back. A message that is already marked is acked without calling the handler, so
// its effects happen once. Messages from [Publisher.PublishWith], [Forward] and
// [HandleReply] go to the outbox in the same transaction.
//
// A message is identified by its [core.IDHeader], or else by the transport's own ID. A
// CloudEvent is also a duplicate if an earlier one had the same source, id, type, subject and
// data, with or without [CloudEvents]. A message with no ID fails without reaching the handler;
// see [InboxID].
//
// A message waits and uses no attempt while the database is unavailable, all connections are in
// use, or a duplicate is being handled. A handler fails if it exceeds one of the database's
// transaction timeouts, or if it loses its connection three times in a row while the database is
// working.
//
// Each try of a waiting duplicate occupies a worker for 3 seconds, and is logged as L-JOURNAL. A
// [Timeout] cancels a stuck handler, which frees its connection and its message.
//
// [InboxIsolation] sets the transaction's isolation level. After a serialization failure or a
// deadlock, the handler runs again at once, unless it has returned [Drop], [DeadLetter], [Snooze]
// or [Leave]. The tenth conflict in a row uses an attempt.
//
// With [HandleBatch], the batch has one transaction, and duplicates are left out of it. If
// any message fails, the transaction is rolled back. The others run again at once, in smaller
// batches, and use no attempt. Some failures may come from any message: a failed statement or
// commit, a lost connection, a panic, a [Timeout], or a plain error for every message. The
// batch is then halved until a message fails alone, and only that one uses an attempt. Each
// call has its own Timeout, and each rollback calls the functions of [Message.OnNotAcked].
//
// A message in a batch of 32 can thus run six times, so use smaller batches if failures are common.
//
// With [KeepOrder], the inbox also marks a message that was dead-lettered, dropped or skipped
// with [AsAck], if the transport gives it an ID. A redelivery is then given up without running,
// because its effect would follow those of later messages. A replay does run.
//
// A duplicate request gets no second reply. Inbox needs a PostgreSQL journal.
func Inbox(opts ...InboxOption) Rule {
	return Rule{"Inbox", caller(), func(s *ruleSet) *problem {
		s.inbox = &inboxRules{InboxOptions: shared.InboxOptions{Retention: defaultInboxRetention}}
		for _, o := range opts {
			if o == nil {
				continue
			}
			if p := o(s.inbox); p != nil {
				return p
			}
		}
		return nil
	}}
}

// InboxID makes f identify messages. f must return the same ID for every duplicate, and
// different IDs for different messages of the subscription. If it returns "", the message is
// identified as without this option. f must not retain the message.
func InboxID(f func(m core.Message) string) InboxOption {
	return func(r *inboxRules) *problem {
		r.id = f
		return require(f != nil, "InboxID has no function", "pass one, or omit the option")
	}
}

// InboxRetention sets how long a handled message's duplicates are recognised. The default is 7 days.
func InboxRetention(d time.Duration) InboxOption {
	return func(r *inboxRules) *problem {
		r.Retention = d
		return require(d > 0, fmt.Sprintf("invalid InboxRetention %v", d), "use a positive duration, or omit the option for 7 days")
	}
}

// InboxIsolation sets the isolation level of the handler's transaction to "read committed",
// "repeatable read" or "serializable". The default, "", leaves it to the database. A handler cannot
// set the level itself, because the inbox has already run a query.
func InboxIsolation(level string) InboxOption {
	return func(r *inboxRules) *problem {
		r.Isolation = level
		supported := []string{"", "read committed", "repeatable read", "serializable"}
		return require(slices.Contains(supported, level), fmt.Sprintf("invalid InboxIsolation %q", level),
			`use "read committed", "repeatable read" or "serializable"`)
	}
}

// inboxFindings reports an Inbox rule without a PostgreSQL journal, or with too few connections.
func (s *servedSubscription) inboxFindings() []Finding {
	if s.rules().inbox == nil {
		return nil
	}
	f := s.newFinding()
	f.Option, f.Places = "Inbox", locationStrings(s.locationOf("Inbox"))
	if !s.journal().IsShared() {
		f.Message, f.Fix = "needs a PostgreSQL journal", "pass the result of pgjournal.Open to WithJournal"
		return []Finding{f}
	}
	size := s.journal().InboxLimit()
	workers, busiest := s.endpoint.run.host.inboxWorkers()
	if size == 0 || workers <= size || s.config != busiest { // the subscriptions share the pool, so one warning is enough
		return nil
	}
	f.Warning = true
	f.Message = fmt.Sprintf("the service has %d inbox workers, but the pool's size lets only %d run at once", workers, size)
	f.Fix = fmt.Sprintf("set pool_max_conns=%d in the database's URL, or lower Workers", workers)
	return []Finding{f}
}

// inboxWorkers returns the number of workers that use the inbox, and the subscription with the most.
func (h *Host) inboxWorkers() (total int, busiest *Subscription) {
	most := 0
	for _, e := range h.endpoints {
		for _, s := range e.subs {
			if s.handler == nil || s.handler.rules.inbox == nil {
				continue
			}
			workers := max(s.handler.rules.workers, 1)
			total += workers
			if workers > most {
				most, busiest = workers, s
			}
		}
	}
	return total, busiest
}
