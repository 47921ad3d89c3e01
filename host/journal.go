// SPDX-License-Identifier: Apache-2.0

package host

import (
	"github.com/longshore-go/longshore/host/journaltype"
)

// Journal stores delayed retries and unpublishable messages so that they survive a restart. See
// [journaltype.Journal] for its methods.
type Journal = journaltype.Journal

// BatchJournal is a [Journal] that the host reads while it runs, so that waiting retries take no
// memory. See [journaltype.BatchJournal] for its methods.
type BatchJournal = journaltype.BatchJournal

// Copy is a message that the host publishes later. See [journaltype.Copy].
type Copy = journaltype.Copy

// Row is a copy in a [Journal]. See [journaltype.Row].
type Row = journaltype.Row

// JournalEntry is a copy in a [BatchJournal]. See [journaltype.JournalEntry].
type JournalEntry = journaltype.JournalEntry

// JournalBatch is a group of writes. See [journaltype.JournalBatch].
type JournalBatch = journaltype.JournalBatch

// JournalClaim selects due entries. See [journaltype.JournalClaim].
type JournalClaim = journaltype.JournalClaim

// JournalStats counts the entries for one endpoint. See [journaltype.JournalStats].
type JournalStats = journaltype.JournalStats
