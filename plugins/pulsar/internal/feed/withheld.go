// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"fmt"
	"sync"
	"sync/atomic"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
)

// maxTurn is how many consecutive entries a broker sends to one consumer, by default, before it picks another.
const maxTurn = 20

// The broker's limits of unacked messages.
const (
	consumerLimit     = "maxUnackedMessagesPerConsumer"
	subscriptionLimit = "maxUnackedMessagesPerSubscription"
)

// arrivals tracks the new entries that a consumer receives.
type arrivals struct {
	unreadable atomic.Int64 // the number of unreadable messages that were left unacked

	mu     sync.Mutex
	newest lib.MessageID
	streak int  // the length of the gapless run of entries that ends at a.newest
	moved  bool // whether a new entry has arrived since the last call of the method sample
}

func (a *arrivals) add(m lib.Message) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id := m.ID()
	if !follows(id, a.newest) {
		return
	}
	// Entry 0 starts a new ledger, so it does not count as a gap.
	if a.newest == nil || id.EntryID() != 0 && (id.LedgerID() != a.newest.LedgerID() || id.EntryID() != a.newest.EntryID()+1) {
		a.streak = 0
	}
	a.newest, a.moved = id, true
	a.streak++
}

func (a *arrivals) sample() (newest lib.MessageID, streak int, moved bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	moved, a.moved = a.moved, false
	return a.newest, a.streak, moved
}

// follows reports whether id is in a later entry than the other ID, which may be nil.
func follows(id, earlier lib.MessageID) bool {
	if earlier == nil || id.LedgerID() > earlier.LedgerID() {
		return true
	}
	return id.LedgerID() == earlier.LedgerID() && id.EntryID() > earlier.EntryID()
}

// sameEntry reports whether two IDs are in the same entry. The second ID may be nil.
func sameEntry(id, other lib.MessageID) bool {
	return other != nil && id.LedgerID() == other.LedgerID() && id.EntryID() == other.EntryID()
}

// withheld returns a stall report if the broker sends c nothing because of its limit on unacked messages,
// and otherwise "". It is a stall only if waiting retries, held-back acks or unreadable messages use up the limit.
// remote holds the admin API's statistics for the subscription, or is nil if that API has not answered.
func (c *consumer) withheld(remote *client.Subscription) string {
	p := c.partition
	newest, streak, moved := c.arrivals.sample()
	config := &p.feed.config
	if moved || config.Intake.Profile.Counts != core.CountNative || config.Options.Temporary {
		return ""
	}
	unacked := p.lane.Unacked()
	unreadable := int(c.arrivals.unreadable.Load())
	waiting := unacked.Retries + unacked.Behind + unreadable
	// A slow handler can also reach the limit, but that is not a stall, because it still has work.
	if waiting == 0 || c.prefetch.len() > 0 || 2*waiting < unacked.InFlight {
		return ""
	}
	// Without the admin API, guess. If c's entries have no gaps, it is probably the only consumer of the
	// shared subscription, so any newer entries should have been sent to it.
	limit, certainty := "", ""
	switch {
	case remote != nil:
		limit = reachedLimit(remote, config.Options.ConsumerName)
	case config.Intake.Shared && streak > maxTurn && waiting >= maxTurn/2:
		limit, certainty = consumerLimit+" or "+subscriptionLimit, " probably"
	}
	if limit == "" || !c.topicHasMore(newest) {
		return ""
	}
	cause, fix := "waiting retries", "use local retries"
	switch max(unacked.Retries, unacked.Behind, unreadable) {
	case unreadable:
		cause, fix = "unreadable messages", "remove them"
	case unacked.Behind:
		cause, fix = "the messages behind an unfinished batch", "give the handler a timeout"
	}
	return fmt.Sprintf("%s delivers no new messages, because %s have%s reached the broker's limit %s; %s, or raise the limit",
		p.Scope, cause, certainty, limit, fix)
}

// reachedLimit returns the limit that blocks the named consumer, or "".
func reachedLimit(s *client.Subscription, name string) string {
	if s.Blocked {
		return subscriptionLimit
	}
	for _, consumer := range s.Consumers {
		if consumer.Name == name && consumer.Blocked {
			return consumerLimit
		}
	}
	return ""
}

// topicHasMore reports whether the partition is known to have entries after id.
func (c *consumer) topicHasMore(id lib.MessageID) bool {
	last := c.lastMessageID()
	return last != nil && follows(last, id)
}
