// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
)

const defaultInboxRetention = 7 * 24 * time.Hour

type inboxRules struct {
	id        func(core.Message) string // nil for the default
	retention time.Duration
}

// InboxOption configures [Inbox].
type InboxOption func(*inboxRules) *problem

// Inbox runs the handler and its middleware in a database transaction, which pgjournal.InboxTx
// returns. If the handler returns nil, its database work commits together with a mark for the
// message and with the messages of [Publisher.PublishWith], [Forward] and [HandleReply], which go
// through the outbox. A message whose mark exists is acked without calling the handler, so its
// effects happen once. Any other outcome rolls back.
//
// A message is identified by its [core.IDHeader], or else by the transport's own ID. One that has
// neither fails without reaching the handler; see [InboxID]. While the database is unavailable,
// messages wait. That costs no attempt within the [SnoozeLimit], by default for about 50 minutes.
//
// Inbox needs a PostgreSQL journal, and cannot be used with [HandleBatch].
func Inbox(opts ...InboxOption) Rule {
	return Rule{"Inbox", caller(), func(s *ruleSet) *problem {
		s.inbox = &inboxRules{retention: defaultInboxRetention}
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

// InboxID makes f identify messages. f must return the same non-empty ID for every duplicate, and
// different IDs for different messages of the subscription. It must not retain the message.
func InboxID(f func(m core.Message) string) InboxOption {
	return func(r *inboxRules) *problem {
		r.id = f
		return require(f != nil, "InboxID has no function", "pass one, or omit the option")
	}
}

// InboxRetention sets how long a handled message's duplicates are recognised. The default is 7 days.
func InboxRetention(d time.Duration) InboxOption {
	return func(r *inboxRules) *problem {
		r.retention = d
		return require(d > 0, fmt.Sprintf("invalid InboxRetention %v", d), "use a positive duration, or omit the option for 7 days")
	}
}

// inboxFindings reports an Inbox rule without a PostgreSQL journal.
func (s *servedSubscription) inboxFindings() []Finding {
	if s.rules().inbox == nil || s.endpoint.run.shared != nil {
		return nil
	}
	f := s.newFinding()
	f.Option, f.Places = "Inbox", locationStrings(s.locationOf("Inbox"))
	f.Message, f.Fix = "needs a PostgreSQL journal", "pass the result of pgjournal.Open to WithJournal"
	return []Finding{f}
}
