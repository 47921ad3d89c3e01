// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"slices"
	"time"
)

// unlisted is the Kind of the entry that summarizes the problems left out of a full list.
const unlisted Kind = "unlisted"

// kind has the rules for the findings of one Kind.
type kind struct {
	name     Kind
	describe func(*Finding) text
	critical bool // always critical; if false, Finding.Critical decides
	// If unready is set, a critical finding of this kind makes the host report that it is not ready.
	unready bool
	// explains lists the kinds that this kind can cause in the subscriptions that it holds up.
	explains []Kind
	// after is the minimum duration of a finding that counts as a problem.
	after time.Duration
	// serviceWide means that every replica finds the problem itself, in the journal or at the broker.
	serviceWide bool
	// harmless means that the affected subscription keeps working.
	harmless bool
	// sampled means that the finding can come from a stall, and so outlast its cause until the next sample.
	sampled bool
	// If sums is set, the counts of all replicas are added up.
	sums bool
}

// waiting returns the kinds of finding that appear when a subscription handles no messages, plus the given ones.
func waiting(more ...Kind) []Kind {
	return append([]Kind{Blocked, KeysHeld, Overdue, Backlog}, more...)
}

// kinds lists all kinds in the order of the problem list. Critical problems always come first.
var kinds = []kind{
	{name: Lost, describe: describeLost, critical: true, harmless: true, sums: true},
	{name: Lock, describe: describeLock, critical: true, explains: waiting(Journal, Pool, JournalStalled, HandlerSlow)},
	{
		name: Journal, describe: describeJournal, unready: true, critical: true,
		explains: waiting(Pool, JournalStalled, HandlersFailing, CircuitOpen, HandlerSlow, Parked, Orphaned, DeadLetters),
	},
	{name: Pool, describe: describePool, critical: true, sampled: true, explains: waiting(JournalStalled, HandlerSlow, PoolShort)},
	{name: JournalStalled, describe: describeJournalStalled, critical: true, sampled: true, explains: waiting()},
	{name: MoveMissed, describe: describeMoveMissed, unready: true, critical: true, explains: waiting(Plugin, Broker, SubscriptionDown, BrokerStalled)},
	{name: Plugin, describe: describePlugin, unready: true, sums: true, explains: waiting(SubscriptionDown, Destination, BrokerStalled, Parked)},
	{name: Broker, describe: describeBroker, unready: true, critical: true, explains: waiting(SubscriptionDown, Destination, BrokerStalled, Parked)},
	{name: SubscriptionDown, describe: describeSubscriptionDown, unready: true, critical: true, explains: waiting(BrokerStalled)},
	{name: Registry, describe: describeRegistry, critical: true, explains: waiting(BrokerStalled)},
	{name: Destination, describe: describeDestination, sampled: true, explains: waiting(Parked)},
	{name: BrokerStalled, describe: describeBrokerStalled, critical: true, sampled: true, explains: []Kind{Overdue, Backlog}},
	{name: HandlerDown, describe: describeHandlerDown, unready: true, critical: true, explains: waiting(HandlersFailing, CircuitOpen, BrokerStalled)},
	{name: HandlersFailing, describe: describeHandlersFailing, sums: true, explains: waiting(CircuitOpen, BrokerStalled, Unacked, DeadLetters)},
	{name: CircuitOpen, describe: describeCircuitOpen, critical: true, explains: waiting()},
	{name: Moving, describe: describeMoving, serviceWide: true, explains: waiting()},
	{name: SourceChanged, describe: describeSourceChanged, serviceWide: true, harmless: true},
	{name: Paused, describe: describePaused, explains: waiting()},
	{name: HandlerSlow, describe: describeHandlerSlow, after: time.Minute, explains: waiting()},
	{name: Blocked, describe: describeBlocked, critical: true, explains: []Kind{Backlog, BrokerStalled}},
	{name: Unacked, describe: describeUnacked, sums: true},
	{name: Discarded, describe: describeDiscarded, harmless: true, sums: true},
	{name: PoolShort, describe: describePoolShort, harmless: true},
	{name: MemoryShort, describe: describeMemoryShort, harmless: true},
	{name: SourceWarning, describe: describeSourceWarning, harmless: true},
	{name: Parked, describe: describeParked, serviceWide: true},
	{name: Orphaned, describe: describeOrphaned, serviceWide: true},
	{name: KeysHeld, describe: describeKeysHeld, after: time.Minute, harmless: true},
	{name: Overdue, describe: describeOverdue, after: time.Minute, serviceWide: true},
	{name: Backlog, describe: describeBacklog, serviceWide: true, harmless: true},
	{name: DeadLetters, describe: describeDeadLetters, serviceWide: true, harmless: true},
	{name: SourceUnread, describe: describeSourceUnread, serviceWide: true, harmless: true},
	{name: Starting, describe: describeStarting},
	{name: Stopping, describe: describeStopping},
	{name: unlisted, describe: describeUnlisted},
}

// unknownKind has the rules for a Kind that only a newer release knows.
var unknownKind = kind{describe: describeUnknown}

// rank returns the position of a kind in the list, or -1 if it is unknown.
func rank(name Kind) int {
	return slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
}

func kindOf(name Kind) *kind {
	if i := rank(name); i >= 0 {
		return &kinds[i]
	}
	return &unknownKind
}
