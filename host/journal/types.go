// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/longshore-go/longshore/host/journaltype"
)

// Inspector lists and changes the contents of any journal, for the admin API and the CLI. [Admin]
// implements it for SQLite and documents the methods.
type Inspector = journaltype.Inspector

// Editor is the optional interface of an [Inspector] that can change and add dead letters.
type Editor = journaltype.Editor

// Entry is a stored retry or a scheduled message. See [journaltype.Entry].
type Entry = journaltype.Entry

// State is the status of an entry, such as waiting or parked. See [journaltype.State].
type State = journaltype.State

// Filter selects entries. See [journaltype.Filter].
type Filter = journaltype.Filter

// Result counts the entries that a change has matched. See [journaltype.Result].
type Result = journaltype.Result

// HeldKey is an order key whose later messages are blocked. See [journaltype.HeldKey].
type HeldKey = journaltype.HeldKey

// Moved counts what [Admin.Move] has moved. See [journaltype.Moved].
type Moved = journaltype.Moved

// DeadLetter is a stored dead letter. See [journaltype.DeadLetter].
type DeadLetter = journaltype.DeadLetter

// DeadLetterFilter selects dead letters. See [journaltype.DeadLetterFilter].
type DeadLetterFilter = journaltype.DeadLetterFilter

// DeadLetterGroup counts the dead letters with a similar error. See [journaltype.DeadLetterGroup].
type DeadLetterGroup = journaltype.DeadLetterGroup

// Page selects a part of a list. See [journaltype.Page].
type Page = journaltype.Page

// The states of an entry. See [journaltype.State].
const (
	StateWaiting    = journaltype.StateWaiting
	StateParked     = journaltype.StateParked
	StatePublishing = journaltype.StatePublishing
	StateHeld       = journaltype.StateHeld
	StateRunning    = journaltype.StateRunning
	StateScheduled  = journaltype.StateScheduled
)
