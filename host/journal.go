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

// The arguments and results of a journal's methods. Package [journaltype] documents their fields.
type (
	Copy         = journaltype.Copy         // a message that the host publishes later
	Row          = journaltype.Row          // a copy in a [Journal]
	JournalEntry = journaltype.JournalEntry // a copy in a [BatchJournal]
	JournalBatch = journaltype.JournalBatch // a group of writes
	JournalClaim = journaltype.JournalClaim // selects due entries
	JournalStats = journaltype.JournalStats // counts the entries for one endpoint
)
