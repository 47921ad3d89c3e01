// SPDX-License-Identifier: Apache-2.0

package host

import (
	"github.com/longshore-go/longshore/host/journaltype"
)

// Journal stores retries, dead letters and delayed publishes so that they survive a restart. See
// [journaltype.Journal] for its methods.
type Journal = journaltype.Journal

// BatchJournal is another name for [Journal].
type BatchJournal = journaltype.BatchJournal

// Copy is a message that the host publishes later. See [journaltype.Copy].
type Copy = journaltype.Copy

// Row is a stored copy with its remaining delay. See [journaltype.Row].
type Row = journaltype.Row

// JournalEntry is a copy in a [Journal]. See [journaltype.JournalEntry].
type JournalEntry = journaltype.JournalEntry

// JournalBatch is a group of writes. See [journaltype.JournalBatch].
type JournalBatch = journaltype.JournalBatch

// JournalClaim selects due entries. See [journaltype.JournalClaim].
type JournalClaim = journaltype.JournalClaim

// JournalStats counts the entries for one endpoint. See [journaltype.JournalStats].
type JournalStats = journaltype.JournalStats
