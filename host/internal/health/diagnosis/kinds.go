// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"slices"
	"time"
)

// unlisted stands for the problems that a list has no room for.
const unlisted Kind = "unlisted"

// kind has the rules for the findings of one Kind.
type kind struct {
	name     Kind
	describe func(*Finding) text
	critical bool // otherwise Finding.Critical decides
	// unready means that it makes the host unready, if it is critical.
	unready bool
	// explains lists the kinds that are its effects, where it holds up their work.
	explains []Kind
	// after is how long it must last to be a problem.
	after time.Duration
	// serviceWide means that every replica finds it, in the journal or at the broker.
	serviceWide bool
	// harmless means that its subscription keeps working.
	harmless bool
	// sampled means that it can come from a stall, which outlasts its cause until the next sample.
	sampled bool
	// sums means that the counts of several replicas add up.
	sums bool
}

// waiting has the kinds that follow when a subscription handles no messages, plus more.
func waiting(more ...Kind) []Kind {
	return append([]Kind{Blocked, KeysHeld, Overdue, Backlog}, more...)
}

// kinds is in the order of the list, except that critical problems come first.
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

// unknownKind is that of a finding from a newer release.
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
